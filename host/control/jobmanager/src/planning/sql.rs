//! Passes a script to the SQL runtime, and asks it for a description. `host/runtimes/sql/runtime` is the other side.
//!
//! The script travels in the arguments of a run, so that all statements share one component and one bundle.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace_rest_api::{SqlDescription, SqlError, SqlOutcome, SqlRequest};
use millrace_sandbox::{CompiledComponent, Sandbox};
use millrace_sql_catalog::{CatalogUse, Entry, InputColumns, TablePlan};
use serde::Deserialize;

use crate::error::DispatcherError;
use crate::job::run_settings::RunSettings;
use crate::monitoring::data_warnings::data_warning;
use crate::query_threads::run_guests;

/// Maximum size of a script with its declarations. It leaves room for the other arguments of a run.
pub const SCRIPT_BYTES_MAX: usize = 200 * 1024;

/// The prefix of the argument that carries the script.
pub(crate) const STATEMENT_ARGUMENT: &str = "--sql.statement=";

/// The prefix of the argument that carries catalog entries.
pub(super) const CATALOG_ARGUMENT: &str = "--sql.catalog=";

/// The variable that tells the script of a materialized table which version to fill.
pub(crate) const TABLE_VARIABLE: &str = "millrace-table";

/// Marks the job of a query. Being an argument, it is recorded, and so a new leader knows it too.
const IDLE_TIMEOUT: &str = "--sql.idle-timeout-ms=";
const IDLE_TIMEOUT_MS_DEFAULT: u64 = 60_000;
const IDLE_TIMEOUT_MS_MIN: u64 = 1_000;
const IDLE_TIMEOUT_MS_MAX: u64 = 3_600_000;

#[derive(Deserialize)]
struct Described {
    description: SqlDescription,
    /// Where each option is set, as an error without a message.
    places: BTreeMap<String, SqlError>,
    #[serde(default)]
    work: HostWork,
}

/// What the planner makes of a script.
pub(crate) struct PlannedScript {
    pub description: SqlDescription,
    pub work: HostWork,
}

/// What a script needs from the host, besides a job.
#[derive(Default, Deserialize)]
pub(crate) struct HostWork {
    /// The connector and the options of an input whose schema the planner lacks.
    pub unknown_schema: Option<(String, String)>,
    /// What the planner has inferred from a sample: the key under which it expects that among the schemas, the columns,
    /// and warnings about its guesses.
    pub inferred_schema: Option<(String, InputColumns, Vec<String>)>,
    /// Set if the script says `USE CATALOG millrace`.
    pub catalog: Option<CatalogUse>,
    /// Whether it is a query on stored tables.
    pub reads_stored: bool,
    /// Set if its job does nothing but fill one stored table.
    pub table_plan: Option<TablePlan>,
    /// Whether its answer lists materialized tables, whose status the host adds.
    #[serde(default)]
    pub lists_materialized: bool,
    /// The data counters that the plan alone raises, for which the host has the words.
    #[serde(default)]
    pub data_warnings: Vec<String>,
}

/// Returns the argument that gives the runtime these entries of the catalog.
pub(crate) fn catalog_argument(entries: &[Entry]) -> Result<String, DispatcherError> {
    let json = serde_json::to_string(entries).map_err(|error| DispatcherError::Internal(error.to_string()))?;
    Ok(format!("{CATALOG_ARGUMENT}{json}"))
}

/// Returns the argument that gives the runtime the schemas of inputs.
pub(crate) fn schemas_argument(schemas: &BTreeMap<String, InputColumns>) -> Option<String> {
    (!schemas.is_empty()).then(|| format!("--sql.schemas={}", serde_json::json!(schemas)))
}

/// Returns the arguments that make the runtime run a request's script.
pub(crate) fn arguments(request: &SqlRequest) -> Result<Vec<String>, DispatcherError> {
    let bytes = request.statement.len() + request.declarations.as_ref().map_or(0, String::len);
    if bytes > SCRIPT_BYTES_MAX {
        return Err(DispatcherError::Invalid(format!(
            "the script has {bytes} bytes, but the limit is {SCRIPT_BYTES_MAX}: read long lists of values from a table"
        )));
    }
    let mut args = vec![format!("{STATEMENT_ARGUMENT}{}", request.statement)];
    for (name, value) in [("name", &request.name), ("declarations", &request.declarations), ("folder", &request.folder)]
    {
        args.extend(value.iter().map(|value| format!("--sql.{name}={value}")));
    }
    for (name, value) in request.variables.iter().flatten() {
        if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-')) {
            let text = format!("\"{name:.100}\" cannot be the name of a variable: use letters, digits, '_' and '-'");
            return Err(DispatcherError::Invalid(text));
        }
        args.push(format!("--{name}={value}"));
    }
    Ok(args)
}

/// Returns the argument that marks a job as a query.
pub(crate) fn query_mark(request: &SqlRequest) -> Result<String, DispatcherError> {
    match request.idle_timeout_ms.unwrap_or(IDLE_TIMEOUT_MS_DEFAULT) {
        ms @ IDLE_TIMEOUT_MS_MIN..=IDLE_TIMEOUT_MS_MAX => Ok(format!("{IDLE_TIMEOUT}{ms}")),
        ms => Err(DispatcherError::Invalid(format!(
            "idle-timeout-ms is {ms}: choose one from {IDLE_TIMEOUT_MS_MIN} to {IDLE_TIMEOUT_MS_MAX}"
        ))),
    }
}

/// Returns how long a job with these arguments may run without a reader; `None` unless it is a query.
pub(crate) fn idle_timeout(args: &[String]) -> Option<Duration> {
    let timeout_ms = args.iter().find_map(|arg| arg.strip_prefix(IDLE_TIMEOUT))?;
    timeout_ms.parse().ok().map(Duration::from_millis)
}

/// Plans a script in the sandbox. A mistake in the script is part of the description, not an error.
pub async fn describe_sql(
    sandbox: &Sandbox,
    runtime: &CompiledComponent,
    args: &[String],
) -> Result<SqlDescription, DispatcherError> {
    plan_script(sandbox, runtime, args).await.map(|planned| planned.description)
}

pub(crate) async fn plan_script(
    sandbox: &Sandbox,
    runtime: &CompiledComponent,
    args: &[String],
) -> Result<PlannedScript, DispatcherError> {
    let (sandbox, runtime, args) = (sandbox.clone(), runtime.clone(), args.to_vec());
    let json = run_guests(async move { Ok(sandbox.describe(&runtime, &args).await?) }).await?;

    let Described { mut description, places, work } = serde_json::from_str(&json)
        .map_err(|error| DispatcherError::Internal(format!("the SQL runtime's answer cannot be read: {error}")))?;
    for (key, place) in places {
        let value = description.options.get(&key).cloned().unwrap_or_default();
        if let Err(error) = RunSettings::parse(&BTreeMap::from([(key, value)])) {
            description.outcome = SqlOutcome::Error;
            description.error = Some(SqlError { message: error.to_string(), ..place });
            break;
        }
    }

    let warnings = work.data_warnings.iter().filter_map(|accumulator| data_warning(accumulator, 1));
    description.warnings.extend(warnings.map(|warning| warning.to_string()));
    Ok(PlannedScript { description, work })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_is_recognised_by_the_name_of_its_argument() {
        let mark = format!("{IDLE_TIMEOUT}2000");
        let statement = format!("{STATEMENT_ARGUMENT}SELECT '{mark}'");
        assert_eq!(idle_timeout(&[mark, statement.clone()]), Some(Duration::from_secs(2)));
        assert_eq!(idle_timeout(&[statement]), None);
    }
}
