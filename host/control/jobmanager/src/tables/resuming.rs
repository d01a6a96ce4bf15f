//! `ALTER MATERIALIZED TABLE … RESUME`, which can also change the options of a table's jobs.

use std::collections::BTreeMap;

use millrace_rest_api::SqlRequest;
use millrace_table_core::Catalog;

use super::service::TenantTables;
use crate::error::DispatcherError;
use crate::job::run_settings::RunSettings;

/// The prefix of the options that `RESUME` takes from its session. Others may be meant for the session's own jobs.
const FAILED_RECORDS: &str = "execution.failed-records";
const CHECKPOINT_INTERVAL: &str = "execution.checkpointing.interval";
const JOB_NAME: &str = "pipeline.name";

impl TenantTables {
    /// Resumes a table with the `options` of the statement. Returns warnings, as for ignored options of the session.
    pub(super) async fn resume(
        &self,
        draft: &mut Catalog,
        name: &str,
        mut options: BTreeMap<String, String>,
        set_options: BTreeMap<String, String>,
        request: &SqlRequest,
    ) -> Result<Vec<String>, DispatcherError> {
        if options.contains_key(CHECKPOINT_INTERVAL) {
            return Err(DispatcherError::Invalid(format!(
                "RESUME cannot set '{CHECKPOINT_INTERVAL}': use ALTER MATERIALIZED TABLE … SET FRESHNESS"
            )));
        }
        let sets_parallelism = RunSettings::parse(&options)?.parallelism().is_some();

        let mut session = request.options.clone().unwrap_or_default();
        session.extend(set_options);
        session.retain(|key, _| !options.contains_key(key) && key != CHECKPOINT_INTERVAL && key != JOB_NAME);
        options.extend(session.clone().into_iter().filter(|(key, _)| key.starts_with(FAILED_RECORDS)));

        let before = draft.materialized(name).cloned();
        let resumed = draft.resume_with(name, |version| {
            version.options.extend(options.clone());
            if sets_parallelism {
                version.parallelism = None;
            }
        });
        resumed.map_err(|why| DispatcherError::NotFound(why.to_string()))?;

        let Some((table, before)) = draft.materialized(name).zip(before) else { return Ok(Vec::new()) };
        if !options.is_empty() {
            // Options that no job could start with must not be stored.
            self.plan_version(&table.current).await?;
        }

        let ignored = session.iter().filter(|(key, value)| table.current.options.get(*key) != Some(value));
        let warning = |(key, value)| {
            format!("the table \"{name}\" keeps its own '{key}': to change it, write RESUME WITH ('{key}' = '{value}')")
        };
        let mut warnings: Vec<_> = ignored.map(warning).collect();
        warnings.extend(self.reconfiguration_warnings(draft, name, &before).await?);
        Ok(warnings)
    }
}
