//! Runs SQL statements. They become ordinary jobs of an ordinary bundle, so all of a tenant's quotas apply.
//! Only changes of the catalog and queries on stored tables need no job.

use millrace_rest_api::{SqlOutcome, SqlRequest, SqlStarted};
use millrace_types::{JobId, Role, Warning};

use super::planning::Script;
use super::service::TenantStatements;
use crate::dispatcher::jobs::{RunRequest, Submitted};
use crate::error::DispatcherError;
use crate::job::run_settings::{RECOVERY_PATH, RECOVERY_SKIP};
use crate::planning::sql::{arguments, catalog_argument, query_mark, schemas_argument};
use crate::tables::entries::{UsedEntries, entries_of, used_entries};

/// How often a statement makes its bundle, if others delete it before the job starts.
const ATTEMPTS_MAX: usize = 4;
const RESTART_STRATEGY: &str = "restart-strategy.type";

impl TenantStatements {
    /// Answers a script that only reads the catalog or stored tables. It begins in the tenant's catalog.
    pub async fn query_sql(&self, request: &SqlRequest) -> Result<SqlStarted, DispatcherError> {
        let declarations = format!("USE CATALOG millrace; {}", request.declarations.as_deref().unwrap_or_default());
        let request = &SqlRequest { declarations: Some(declarations), ..request.clone() };
        let script = self.plan_correct_sql(request, Role::Viewer).await?;
        let needs_no_job = script.work.reads_stored || script.description.outcome == SqlOutcome::Answer;
        if script.description.changes_catalog || !needs_no_job {
            return Err(DispatcherError::Invalid(
                "this endpoint accepts only SELECT on stored tables, SHOW, DESCRIBE and EXPLAIN: post the script to \
                 /sql/run"
                    .to_owned(),
            ));
        }
        Box::pin(self.start_sql(request, None, script)).await
    }

    /// Makes a script's changes of the catalog, all or none, and then starts its job if it needs one.
    pub async fn run_sql(&self, request: &SqlRequest, job: Option<JobId>) -> Result<SqlStarted, DispatcherError> {
        let mut script = self.plan_correct_sql(request, Role::Developer).await?;
        let mut warnings = Vec::new();
        if script.description.changes_catalog {
            let tables = self.tables();
            let mut lock = tables.catalog().lock().await;
            if entries_of(&tables.catalog().listing()?) != entries_of(&script.listing) {
                script = self.plan_correct_sql(request, Role::Developer).await?;
            }
            let is_repeated = job.is_some_and(|job| self.dispatcher().job(job).is_ok());
            let has_job = matches!(script.description.outcome, SqlOutcome::Query | SqlOutcome::Insert);
            let starts_job = has_job && !script.work.reads_stored && !is_repeated;
            if starts_job {
                self.check_quotas_of_job(request, &script).await?;
            }

            let changes = script.work.catalog.as_mut().map(|catalog| std::mem::take(&mut catalog.changes));
            warnings =
                Box::pin(tables.change_catalog(&mut lock, changes.unwrap_or_default(), request, starts_job)).await?;
            if script.work.lists_materialized {
                tables.show_status(&mut script.description).await?;
            }
        }
        let mut started = Box::pin(self.start_sql(request, job, script)).await?;
        started.warnings.splice(..0, warnings);
        Ok(started)
    }

    /// Fails if a quota would refuse the script's job after its changes of the catalog were made.
    async fn check_quotas_of_job(&self, request: &SqlRequest, script: &Script) -> Result<(), DispatcherError> {
        let mut options = script.description.options.clone();
        options.extend(request.options.clone().unwrap_or_default());

        let quotas = self.dispatcher().quotas();
        quotas.check_parallelism(quotas.parallelism_of(request.parallelism, &options)?)?;
        quotas.check_state_beside(options.get(RECOVERY_PATH).map(String::as_str)).await?;
        self.dispatcher().sql_bundle(request.functions.as_deref()).await.map(drop)
    }

    async fn start_sql(
        &self,
        request: &SqlRequest,
        job: Option<JobId>,
        script: Script,
    ) -> Result<SqlStarted, DispatcherError> {
        let Script { description, work, listing, schemas } = script;
        if !matches!(description.outcome, SqlOutcome::Query | SqlOutcome::Insert) {
            let warnings = description.warnings.clone();
            return Ok(SqlStarted { description, jobid: None, warnings, rows: None });
        }
        let mut args = arguments(request)?;
        let used: Vec<_> = work.catalog.iter().flat_map(|catalog| &catalog.used).cloned().collect();
        let UsedEntries { entries, functions } = used_entries(&listing, &listing.catalog, &used, request)?;
        let catalog = work.catalog.map(|_| catalog_argument(&entries)).transpose()?;
        let context: Vec<_> = catalog.into_iter().chain(schemas_argument(&schemas)).collect();
        args.extend(context.clone());
        if work.reads_stored {
            let (rows, notices) = self.query_tables(args, &entries, description.clone()).await?;
            let warnings = [description.warnings.clone(), notices].concat();
            return Ok(SqlStarted { description, jobid: None, warnings, rows: Some(rows) });
        }
        let request = &SqlRequest { functions, ..request.clone() };
        let mut options = description.options.clone();
        options.extend(request.options.clone().unwrap_or_default());
        let is_insert = description.outcome == SqlOutcome::Insert;
        if !is_insert {
            if options.contains_key(RECOVERY_PATH) {
                return Err(DispatcherError::Invalid(format!(
                    "a SELECT cannot resume from a savepoint, because its result would lack the earlier rows: remove \
                     {RECOVERY_PATH}"
                )));
            }
            args.push(query_mark(request)?);
            // A restart would be of no use to the reader (`streaming_queries.rs`), and would hide the failure.
            options.entry(RESTART_STRATEGY.to_owned()).or_insert_with(|| "none".to_owned());
        }
        let run = RunRequest { job, args, parallelism: request.parallelism, options, ..RunRequest::default() };
        let Submitted { job, notes } = match self.resume_with_all_state(request, context, &run).await? {
            Some(submitted) => submitted,
            None => self.run_in_sql_bundle(request.functions.as_deref(), &run).await?,
        };
        // The warnings are about output that a failure loses or repeats, which a query reports by itself.
        let warnings =
            if is_insert { self.dispatcher().warnings_about(job, !description.bounded).await? } else { Vec::new() };
        let warnings = [Warning::texts(&warnings), description.warnings.clone(), Warning::texts(&notes)].concat();
        Ok(SqlStarted { description, jobid: Some(job.to_string()), warnings, rows: None })
    }

    /// Starts the plan that all of a savepoint fits, if there is one. Release 0.3 joined only by the keys that a condition
    /// states.
    async fn resume_with_all_state(
        &self,
        request: &SqlRequest,
        context: Vec<String>,
        run: &RunRequest,
    ) -> Result<Option<Submitted>, DispatcherError> {
        if !run.options.contains_key(RECOVERY_PATH) {
            return Ok(None);
        }
        let declared = request.declarations.as_deref().unwrap_or_default();
        let declarations = Some(format!("SET 'table.optimizer.implied-join-keys' = 'false'; {declared}"));
        let mut earlier = arguments(&SqlRequest { declarations, ..request.clone() })?;
        earlier.extend(context);
        for args in [run.args.clone(), earlier] {
            let mut strict = RunRequest { args, ..run.clone() };
            strict.options.remove(RECOVERY_SKIP);
            match self.run_in_sql_bundle(request.functions.as_deref(), &strict).await {
                Err(DispatcherError::Application(_)) => {}
                outcome => return outcome.map(Some),
            }
        }
        Ok(None)
    }

    async fn run_in_sql_bundle(&self, functions: Option<&str>, run: &RunRequest) -> Result<Submitted, DispatcherError> {
        for _ in 0..ATTEMPTS_MAX {
            let bundle = self.dispatcher().sql_bundle(functions).await?;
            match self.dispatcher().run(&bundle, run.clone()).await {
                // Another statement has made room for its own bundle.
                Err(DispatcherError::NotFound(_)) if self.dispatcher().bundle(&bundle).is_err() => {}
                result => return result,
            }
        }
        Err(DispatcherError::Conflict(
            "too many statements with different functions start at once: try again".to_owned(),
        ))
    }
}
