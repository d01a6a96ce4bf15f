//! Plans a script with the tenant's catalog, and with the schemas of the inputs whose columns it leaves out.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace_connector_api::{ConnectorError, InputSchema};
use millrace_graph::NativeConnector;
use millrace_rest_api::{SqlDescription, SqlRequest};
use millrace_sql_catalog::InputColumns;
use millrace_table_core::Listing;
use millrace_types::{Failure, Role};

use super::service::TenantStatements;
use crate::dispatcher::jobs::RunRequest;
use crate::error::DispatcherError;
use crate::planning::headers::visible_entries;
use crate::planning::sql::{HostWork, PlannedScript, arguments, catalog_argument, plan_script, schemas_argument};
use crate::tables::entries::entries_of;

/// Maximum number of a script's tables without columns. It is planned up to twice more for each.
const SCHEMAS_MAX: usize = 64;
const SCHEMA_TIMEOUT: Duration = Duration::from_secs(20);

/// A planned script, and what the planner has seen.
pub(super) struct Script {
    pub description: SqlDescription,
    pub work: HostWork,
    pub listing: Listing,
    pub schemas: BTreeMap<String, InputColumns>,
}

/// What an input tells about its columns.
enum Answer {
    Schema(InputSchema),
    /// The JSON of sampled files. Only the planner's next run gets it, so it is never stored.
    Sample(String),
}

impl TenantStatements {
    /// Describes a script for a caller with this role. Stores nothing, and starts nothing.
    pub async fn check_sql(&self, request: &SqlRequest, role: Role) -> Result<SqlDescription, DispatcherError> {
        Ok(self.plan_sql(request, role).await?.description)
    }

    pub(super) async fn plan_correct_sql(&self, request: &SqlRequest, role: Role) -> Result<Script, DispatcherError> {
        let script = self.plan_sql(request, role).await?;
        match &script.description.error {
            Some(error) => Err(DispatcherError::Invalid(error.to_string())),
            None => Ok(script),
        }
    }

    async fn plan_sql(&self, request: &SqlRequest, role: Role) -> Result<Script, DispatcherError> {
        let run = RunRequest { args: arguments(request)?, ..RunRequest::default() };
        run.check_size()?;
        let (_, runtime) = self.compiled_sql().await?;
        let listing = self.tables().catalog().listing()?;
        let mut schemas = BTreeMap::new();
        let mut sample: Option<String> = None;
        // These quote the sample, so they are kept out of the schemas, which become arguments of the job.
        let mut doubts = Vec::new();
        loop {
            let mut args = run.args.clone();
            args.push(catalog_argument(&visible_entries(entries_of(&listing), role))?);
            args.extend(schemas_argument(&schemas));
            args.extend(sample.take().map(|json| format!("--sql.sample={json}")));
            let PlannedScript { mut description, mut work } =
                plan_script(&self.service.sandbox, &runtime, &args).await?;
            if let Some((key, columns, warnings)) = work.inferred_schema.take() {
                schemas.insert(key, columns);
                doubts.extend(warnings);
                continue;
            }

            // Asking an input sends it the tenant's secrets, which only those may do who can run a job.
            let unknown = work.unknown_schema.take().filter(|_| role >= Role::Developer);
            if let Some(((connector, options), error)) = unknown.zip(description.error.as_mut()) {
                let source = NativeConnector { connector, options };
                match Box::pin(self.schema_of(&source, schemas.len())).await {
                    Ok(Answer::Schema(InputSchema { row_type, key, text_numbers })) => {
                        let schema = row_type.text().to_owned();
                        schemas.insert(source.options, InputColumns { schema, key, options: Vec::new(), text_numbers });
                        continue;
                    }
                    Ok(Answer::Sample(json)) => {
                        sample = Some(json);
                        continue;
                    }
                    Err(failure) => error.message = failure.message,
                }
            }
            if work.lists_materialized {
                self.tables().show_status(&mut description).await?;
            }
            description.warnings.splice(..0, doubts);
            return Ok(Script { description, work, listing, schemas });
        }
    }

    async fn schema_of(&self, connector: &NativeConnector, known: usize) -> Result<Answer, Failure> {
        if known == SCHEMAS_MAX {
            return Err(ConnectorError::no_schema(format!(
                "a script can infer the schemas of at most {SCHEMAS_MAX} inputs"
            ))
            .into());
        }
        let policy = self.service.calls.policy_of(&self.tenant);
        let ask = async {
            let source = millrace_connector_registry::source(connector)?;
            source.check(&policy).await?;
            match source.sample(&policy).await? {
                Some(files) => Ok(Answer::Sample(serde_json::json!(files).to_string())),
                None => source.schema(&policy).await.map(Answer::Schema),
            }
        };
        let answer = tokio::time::timeout(SCHEMA_TIMEOUT, ask).await;
        let answer =
            answer.unwrap_or_else(|_| Err(ConnectorError::no_schema("the request for the input's schema timed out")));
        answer.map_err(|error| policy.secrets.used.hide_in(error.into()))
    }
}
