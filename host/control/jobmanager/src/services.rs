//! The services of a leading JobManager, and what each of them is given.
//!
//! ```text
//! Statements ──▶ Tables ──▶ NamedJobs ──▶ Dispatcher ──▶ Catalogs, Quotas
//!               Mirrors ──▶ NamedJobs
//!              Previews ──▶ Dispatcher, Statements
//!               Tenants ──▶ NamedJobs, Dispatcher
//!            Accounting ──▶ Dispatcher
//!  Alerting, Accounting ──▶ Quotas
//! ```
//!
//! Invariant: no service holds [`Services`]. It uses only the services and parts that are passed to it here.

use std::sync::Arc;
use std::time::Duration;

use millrace_types::{LeaderEpoch, TenantId};
use tokio::task::JoinHandle;

use crate::alerts::raising::Alerts;
use crate::alerts::service::Alerting;
use crate::clock;
use crate::dispatcher::Dispatcher;
use crate::dispatcher::services::JobServices;
use crate::leadership::group::Group;
use crate::mandates::Mandates;
use crate::mirrors;
use crate::named_jobs::service::NamedJobs;
use crate::previews::Previews;
use crate::statements::service::{QueryPool, Statements};
use crate::streams::Streams;
use crate::tables::readers::Readers;
use crate::tables::service::Tables;
use crate::tenancy::access::AccessControl;
use crate::tenancy::accounting::Accounting;
use crate::tenancy::file_meter::FileMeter;
use crate::tenancy::files::Files;
use crate::tenancy::quotas::Quotas;
use crate::tenancy::request_rates::RequestRates;
use crate::tenancy::secrets::Secrets;
use crate::tenancy::server_paths::ServerPaths;
use crate::tenancy::tenants::Tenants;

/// How long a stopping process waits for its last writes.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// The services of one tenure. [`crate::Scoped`] and [`Dispatcher::as_tenant`] restrict them to a tenant.
pub struct Services {
    pub dispatcher: Dispatcher,
    pub named_jobs: Arc<NamedJobs>,
    pub tables: Arc<Tables>,
    pub statements: Arc<Statements>,
    pub previews: Arc<Previews>,
    pub streams: Arc<Streams>,
    pub tenants: Arc<Tenants>,
    pub access: Arc<AccessControl>,
    pub quotas: Arc<Quotas>,
    pub accounting: Arc<Accounting>,
    pub files: Arc<Files>,
    pub secrets: Arc<Secrets>,
    pub alerting: Arc<Alerting>,
    /// For the code that connects TaskManagers and runs the tenure.
    pub(crate) jobs: Arc<JobServices>,
}

millrace_types::prove_once!(Services {
    dispatcher, named_jobs, tables, statements, previews,
    streams, tenants, access, quotas, accounting, files, secrets, alerting, jobs
}: Send + Sync);

impl Services {
    pub(crate) fn new(jobs: Arc<JobServices>, streams: Streams, files: FileMeter, readers: Readers) -> Self {
        let JobServices { options, records, registry, calls, quotas, .. } = &*jobs;
        let sandbox = jobs.bundles.sandbox();
        let meters = &jobs.monitoring.meters;

        let dispatcher = Dispatcher::new(jobs.clone());
        let named_jobs = Arc::new(NamedJobs::new(
            dispatcher.clone(),
            options.clone(),
            records.clone(),
            registry.clone(),
            jobs.resources.clone(),
            Box::new(mirrors::steps::Steps),
            jobs.runtime.clone(),
        ));
        let tables = Arc::new(Tables::new(
            jobs.catalogs.clone(),
            dispatcher.clone(),
            named_jobs.clone(),
            calls.clone(),
            options.storage.clone(),
            readers,
            jobs.runtime.clone(),
        ));

        let statements = Arc::new(Statements {
            records: records.clone(),
            dispatcher: dispatcher.clone(),
            tables: tables.clone(),
            registry: registry.clone(),
            sandbox: sandbox.clone(),
            planner: jobs.planner.clone(),
            calls: calls.clone(),
            meters: meters.clone(),
            pool: QueryPool::default(),
        });

        Self {
            previews: Arc::new(Previews {
                dispatcher: dispatcher.clone(),
                statements: statements.clone(),
                sandbox: sandbox.clone(),
            }),
            statements,
            tenants: Arc::new(Tenants {
                named_jobs: named_jobs.clone(),
                tables: tables.clone(),
                options: options.clone(),
                records: records.clone(),
                dispatcher: dispatcher.clone(),
                gateways: jobs.gateways.clone(),
                resources: jobs.resources.clone(),
                sandbox: sandbox.clone(),
                streams: streams.clone(),
                files: files.clone(),
                meters: meters.clone(),
                logs: jobs.monitoring.logs.clone(),
                request_rates: RequestRates::default(),
                purging: tokio::sync::Mutex::default(),
            }),
            accounting: Arc::new(Accounting {
                records: records.clone(),
                dispatcher: dispatcher.clone(),
                quotas: quotas.clone(),
                streams: streams.clone(),
                files: files.clone(),
                meters: meters.clone(),
            }),
            alerting: Arc::new(Alerting {
                options: options.clone(),
                records: records.clone(),
                registry: registry.clone(),
                calls: calls.clone(),
                quotas: quotas.clone(),
                stats: jobs.monitoring.stats.clone(),
                alerts: Alerts::new(records.clone()),
                began_at: clock::now(),
            }),
            access: Arc::new(AccessControl { options: options.clone(), records: records.clone() }),
            files: Arc::new(Files {
                options: options.clone(),
                meter: files,
                folders: jobs.folders.clone(),
                epoch: records.epoch,
            }),
            secrets: Arc::new(Secrets { options: options.clone(), records: records.clone(), calls: calls.clone() }),
            streams: Arc::new(streams),
            quotas: quotas.clone(),
            dispatcher,
            named_jobs,
            tables,
            jobs,
        }
    }

    /// Returns the epoch of this leader.
    pub fn epoch(&self) -> LeaderEpoch {
        self.jobs.records.epoch
    }

    /// Stores the usage and the logs that are only in memory. Call this before the process stops.
    pub async fn flush(&self) {
        let monitoring = &self.jobs.monitoring;
        let writes = futures::future::join(monitoring.meters.write(), monitoring.logs.flush());
        if tokio::time::timeout(FLUSH_TIMEOUT, writes).await.is_err() {
            tracing::warn!("the latest usage and logs of tenants could not be stored");
        }
    }

    /// Returns the mandates under which requests have to run.
    pub fn mandates(&self) -> &Mandates {
        &self.jobs.records.mandates
    }

    /// Returns the paths that messages for a tenant must not contain.
    pub fn server_paths(&self, tenant: &TenantId) -> ServerPaths {
        ServerPaths::of(&self.jobs.options, tenant)
    }

    /// Returns the group of JobManagers.
    pub fn group(&self) -> Group {
        Group::new(
            self.jobs.records.metadata().clone(),
            self.jobs.monitoring.control_server.clone(),
            self.jobs.own_storage.clone(),
        )
    }

    /// Runs `work`, and drops it unfinished when this leader's tenure ends. Every call that changes the cluster has to
    /// run this way.
    pub fn spawn<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        self.jobs.runtime.spawn(work)
    }

    /// Returns when this process's certificate for internal connections expires, in seconds since 1970.
    pub fn certificate_expires_at_s(&self) -> Option<i64> {
        self.jobs.options.tls.expires_at_s()
    }
}
