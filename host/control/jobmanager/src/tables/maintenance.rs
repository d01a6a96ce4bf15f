//! Runs the passes of the table lifecycle ([`Pass`]) for every tenant, in the background.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use millrace_job_core::declared::{TIMEOUT_MS, Version};
use millrace_rest_api::SqlRequest;
use millrace_sql_catalog::TablePlan;
use millrace_table_core::{Catalog, Input, Listing, Pass, Phase, TableVersion};
use millrace_types::ProtocolVersion;

use super::catalogs::CatalogLock;
use super::executor::Executor;
use super::service::{Tables, TenantTables};
use crate::clock;
use crate::error::DispatcherError;
use crate::job::declaration_store::DeclaredName;
use crate::planning::planner::Plan;
use crate::planning::sql::{TABLE_VARIABLE, arguments, catalog_argument};

const ROUND_INTERVAL: Duration = Duration::from_millis(500);

impl Tables {
    /// Starts rounds until the tenure ends. A tenant whose catalog is locked skips a round, and delays nobody else.
    pub(crate) async fn maintain(self: Arc<Self>) {
        // Old metadata would take the tables that it lacks for dropped ones.
        self.records.ledger.compared_at_last().await;

        loop {
            tokio::time::sleep(ROUND_INTERVAL).await;
            let state = self.records.state();
            self.catalogs.sweep(&state);
            self.snapshots.sweep();
            self.readers.lock().sweep(|tenant| state.knows_tenant(tenant));
            if state.version() < ProtocolVersion::TABLES {
                continue;
            }

            let tenants: BTreeSet<_> = state.tenants().chain(state.added_tenants().map(|(tenant, _)| tenant)).collect();
            for tenant in tenants {
                let tables = TenantTables::new(&self, tenant);
                let has_work = |listing: Listing| !listing.tables.is_empty() || *listing.catalog != Catalog::default();
                if tables.catalog().listing().is_ok_and(has_work)
                    && let Some(lock) = tables.catalog().try_lock()
                {
                    tokio::spawn(tables.run_round(lock));
                }
            }
        }
    }
}

impl TenantTables {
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
        })
    }

    /// Returns what the rows of a version depend on; `None` if this release cannot plan its query.
    pub(super) async fn table_plan(&self, version: &TableVersion) -> Result<Option<TablePlan>, DispatcherError> {
        Ok(Box::pin(self.dispatcher().describe_script(&job_arguments(version)?)).await?.work.table_plan)
    }

    /// Plans the job of a version, which also probes its connectors.
    pub(super) async fn plan_version(&self, version: &TableVersion) -> Result<Plan, DispatcherError> {
        let job = self.job_version(version).await?;
        let request = self.dispatcher().request_of(&DeclaredName::of_table(&version.table), &job, None)?;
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
