//! Runs the passes of the table lifecycle ([`Pass`]) in the background, for the tenants that need them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use millrace_job_core::declared::{TIMEOUT_MS, Version};
use millrace_rest_api::SqlRequest;
use millrace_sql_catalog::TablePlan;
use millrace_table_core::{Catalog, Input, Pass, Phase, TableVersion};
use tokio::time::Instant;

use super::catalogs::CatalogLock;
use super::executor::Executor;
use super::service::{Tables, TenantTables};
use crate::clock;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::mandates::Mandate;
use crate::planning::planner::Plan;
use crate::planning::sql::{TABLE_VARIABLE, arguments, catalog_argument};
use crate::tenancy::visits::Visits;

const ROUND_INTERVAL: Duration = Duration::from_millis(500);

/// How often the caches forget removed tenants and expired jobs.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

impl Tables {
    /// Starts rounds until the tenure ends. A tenant whose catalog is locked skips a round, and delays nobody else.
    pub(crate) async fn maintain(self: Arc<Self>) {
        // Old metadata would take the tables that it lacks for dropped ones.
        self.records.ledger.compared_at_last().await;

        let mut visits = Visits::default();
        let mut swept_at = Instant::now();
        loop {
            tokio::time::sleep(ROUND_INTERVAL).await;
            let state = self.records.state();
            if swept_at.elapsed() >= SWEEP_INTERVAL {
                self.catalogs.sweep(&state);
                swept_at = Instant::now();
            }
            self.snapshots.sweep();
            self.readers.lock().sweep(|tenant| state.knows_tenant(tenant));

            for tenant in visits.take(&state) {
                if TenantTables::new(&self, &tenant, &Mandate::CLUSTER).start_round() {
                    visits.again_in(&tenant, Duration::ZERO);
                }
            }
        }
    }
}

impl TenantTables {
    /// Starts a round if there is work. Returns `false` if there will be none until the tenant's metadata changes.
    fn start_round(self) -> bool {
        let catalog = self.catalog();
        let Ok(listing) = catalog.listing() else { return false };
        if listing.tables.is_empty() && *listing.catalog == Catalog::default() {
            return false;
        }
        let Some(mut lock) = catalog.try_lock() else { return true };

        let has_work = catalog.with_ended_jobs(&listing) != *listing.catalog
            || Phase::ALL.into_iter().any(|phase| !Pass::new(phase, &listing, &mut lock).is_empty());
        if has_work {
            tokio::spawn(self.run_round(lock));
        }
        has_work
    }

    async fn run_round(self, mut lock: CatalogLock) {
        let warn = |error: DispatcherError| {
            tracing::warn!(tenant = %self.tenant, %error, "the tables could not be brought up to date");
        };

        if let Err(error) = self.catalog().note_ended_jobs().await {
            warn(error);
        }
        for phase in Phase::ALL {
            if let Err(error) = self.run_pass(&mut lock, phase).await {
                warn(error);
            }
        }
    }

    /// Runs one pass to its end. Returns its warnings, or the first error of its commands.
    pub(super) async fn run_pass(&self, lock: &mut CatalogLock, phase: Phase) -> Result<Vec<String>, DispatcherError> {
        // A suspended tenant's jobs would be refused. Its requests stay due until it is resumed.
        if phase == Phase::Declare && self.service.records.state().is_suspended(&self.tenant) {
            return Ok(Vec::new());
        }

        let listing = self.catalog().listing()?;
        let mut pass = Pass::new(phase, &listing, lock);
        let mut executor = Executor::new(self, &listing);

        let mut input = Input::Done;
        let mut first_error = None;
        while let Some(command) = pass.step(clock::now(), input) {
            input = match Box::pin(executor.execute(command)).await {
                Ok(input) => input,
                Err(error) => {
                    first_error.get_or_insert(error);
                    Input::Failed
                }
            };
        }

        match first_error {
            Some(error) => Err(error),
            None => Ok(pass.into_warnings()),
        }
    }

    /// Returns the job of a version, as its declaration stores it.
    pub(super) async fn job_version(&self, version: &TableVersion) -> Result<Version, DispatcherError> {
        let args = job_arguments(version)?;
        let mut options = version.options.clone();
        // Only the newest checkpoint is deleted with its table.
        options.insert("execution.checkpointing.num-retained".to_owned(), "1".to_owned());
        Ok(Version {
            bundle: self.dispatcher().sql_bundle(version.query.functions.as_deref()).await?,
            content: None,
            rebinds: false,
            args,
            env: Default::default(),
            parallelism: version.parallelism,
            options,
            generation: 0,
            start_from: None,
            allow_non_restored_state: false,
            // It may have to wait for slots, and nothing else would fill its table meanwhile.
            timeout_ms: *TIMEOUT_MS.end(),
            definition: None,
            deployed_at: None,
        })
    }

    /// Returns what the rows of a version depend on; `None` if this release cannot plan its query.
    pub(super) async fn table_plan(&self, version: &TableVersion) -> Result<Option<TablePlan>, DispatcherError> {
        Ok(Box::pin(self.dispatcher().describe_script(&job_arguments(version)?)).await?.work.table_plan)
    }

    /// Plans the job of a version, which also probes its connectors.
    pub(super) async fn plan_version(&self, version: &TableVersion) -> Result<Plan, DispatcherError> {
        let job = self.job_version(version).await?;
        let request = self.named_jobs().request_of(&DeclaredName::of_table(&version.table), &job, None)?;
        self.dispatcher().plan(&job.bundle, &request).await
    }
}

fn job_arguments(version: &TableVersion) -> Result<Vec<String>, DispatcherError> {
    let request = SqlRequest {
        statement: version.query.settings.values().chain([&version.query.script]).cloned().collect(),
        variables: Some(BTreeMap::from([(TABLE_VARIABLE.to_owned(), version.table.clone())])),
        ..SqlRequest::default()
    };
    let mut args = arguments(&request)?;
    args.push(catalog_argument(&version.query.entries)?);
    if version.has_own_names {
        args.push(format!("--sql.input-owner={}", version.table));
    }
    Ok(args)
}
