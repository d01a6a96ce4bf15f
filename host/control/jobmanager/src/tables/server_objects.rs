//! Finds and removes what materialized tables keep on the servers of their sources, such as replication slots.
//!
//! Invariant: only an object whose name Millrace has made up is removed. Any other may belong to the user.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace_connector_api::{ConnectorError, Saved, ServerObject};
use millrace_graph::{NativeConnector, StreamGraph};
use millrace_sql_catalog::SourceSpec;
use millrace_table_core::{Catalog, Input, OwnedObject, TableVersion};
use serde_json::{Map, Value};

use super::service::TenantTables;
use super::sources::unbounded_sources;
use crate::checkpoints::checkpoint_files;
use crate::checkpoints::description::saved_source;
use crate::error::DispatcherError;

/// How long a server may take to answer. The tenant's statements wait meanwhile.
const SERVER_TIMEOUT: Duration = Duration::from_secs(10);

fn native(source: &SourceSpec) -> NativeConnector {
    NativeConnector { connector: source.connector.clone(), options: source.options.clone() }
}

fn object_of(source: &SourceSpec, saved: &Saved) -> Option<ServerObject> {
    millrace_connector_registry::source(&native(source)).ok()?.server_objects().kept(saved)
}

/// Returns the warning for an object that outlasts the version which has used it.
pub(super) fn stays(object: &str) -> String {
    format!(
        "{object} stays on its server, because it may not belong to the table. The server retains data for it, so \
         remove it once nothing reads it"
    )
}

/// An object whose name the user has chosen.
#[derive(PartialEq)]
struct DeclaredObject {
    description: String,
    server: [Value; 3],
}

fn declared_object(source: &SourceSpec) -> Option<DeclaredObject> {
    let options: Value = serde_json::from_str(&source.options).ok()?;
    if options["slot"].is_null() && options["client-id"].is_null() {
        return None;
    }

    let description = object_of(source, &Saved::default())?.description;
    Some(DeclaredObject { description, server: ["url", "host", "port"].map(|option| options[option].clone()) })
}

impl TenantTables {
    async fn declared_objects(&self, version: &TableVersion) -> Result<Vec<DeclaredObject>, DispatcherError> {
        if version.has_own_names {
            return Ok(Vec::new());
        }
        let Some(plan) = self.table_plan(version).await? else { return Ok(Vec::new()) };
        Ok(plan.sources.values().filter_map(declared_object).collect())
    }

    /// Refuses a new version that would advance the slot or session of another table, even a suspended one.
    pub(super) async fn check_names_are_free(
        &self,
        draft: &Catalog,
        name: &str,
        version: &TableVersion,
    ) -> Result<(), DispatcherError> {
        let wanted = self.declared_objects(version).await?;
        if wanted.is_empty() {
            return Ok(());
        }

        let others: Vec<_> = draft.materialized_tables().filter(|(other, _)| *other != name).collect();
        for (other, table) in others {
            for known in table.versions() {
                let used = self.declared_objects(known).await?;
                if let Some(shared) = used.iter().find(|object| wanted.contains(object)) {
                    return Err(DispatcherError::Conflict(format!(
                        "the materialized table \"{other}\" already uses {}, which allows only one reader: remove the \
                         option 'input-names' from \"{name}\", or declare another name",
                        shared.description
                    )));
                }
            }
        }
        Ok(())
    }

    /// Records the objects that a table's versions own. Returns the descriptions of those that they only use.
    pub(super) async fn note_objects(&self, draft: &mut Catalog, name: &str) -> Result<Vec<String>, DispatcherError> {
        let Some(table) = draft.materialized(name).cloned() else { return Ok(Vec::new()) };
        let mut borrowed = Vec::new();

        for version in table.versions() {
            let Some(plan) = self.table_plan(version).await? else { continue };
            let mut positions = self.positions_with_names(version).await;
            let mut owned = Vec::new();
            for (uid, mut source) in plan.sources {
                let saved = positions.remove(&uid).unwrap_or_default();
                let Some(ServerObject { description, generated_name }) = object_of(&source, &saved) else { continue };

                if let Some((option, name)) = generated_name {
                    let mut options: Map<String, Value> = serde_json::from_str(&source.options).unwrap_or_default();
                    options.insert(option.to_owned(), name.into());
                    source.options = Value::Object(options).to_string();
                } else if !version.has_own_names {
                    borrowed.push(description);
                    continue;
                }
                owned.push(OwnedObject { description, source });
            }

            // A checkpoint that cannot be read now must not erase the names that an earlier statement has found.
            if let Some(version) = draft.version_mut(&version.table)
                && owned.len() >= version.owned_objects.len()
            {
                version.owned_objects = owned;
            }
        }
        Ok(borrowed)
    }

    /// Returns the state of a version's sources by uid, if it may hold names that their options lack. A table whose
    /// checkpoint is lost can still be dropped, and its objects then count as borrowed.
    async fn positions_with_names(&self, version: &TableVersion) -> BTreeMap<String, Saved> {
        if version.has_own_names {
            return BTreeMap::new();
        }

        let read = async {
            let at = self.catalog().listing().ok()?.checkpoint(&version.table)?.clone();
            let stored = checkpoint_files::read_pointer(&self.service.storage, at.job, &at.pointer).await.ok()?;
            let operators = stored.checkpoint.operators.iter();
            Some(operators.filter_map(|(uid, operator)| Some((uid.clone(), saved_source(operator)?))).collect())
        };
        read.await.unwrap_or_default()
    }

    /// Returns why the server of an object cannot be reached, if so.
    pub(super) async fn connection_error(&self, object: &OwnedObject) -> Option<String> {
        let policy = self.service.calls.policy_of(&self.tenant);
        let reach =
            async { millrace_connector_registry::source(&native(&object.source))?.history().input_ids(&policy).await };
        let why = in_time(reach).await.err()?;
        Some(policy.secrets.used.hide(&why).into_owned())
    }

    /// Returns a warning for each declared object that exists, but that a new version leaves alone.
    pub(super) async fn unused_objects(&self, graph: &StreamGraph) -> Vec<String> {
        let policy = self.service.calls.policy_of(&self.tenant);
        let mut warnings = Vec::new();
        for (_, source) in unbounded_sources(graph) {
            if let Ok(Some(object)) = in_time(source.server_objects().unused(&policy)).await {
                warnings.push(format!(
                    "it has a position of its own, and does not advance {object}. The server retains data for that, so \
                     remove it once the table is running, unless something else reads it"
                ));
            }
        }
        warnings
    }

    pub(super) async fn remove_object(&self, object: &OwnedObject) -> Input {
        let policy = self.service.calls.policy_of(&self.tenant);
        let removed = match self.dispatcher().built_in_source(&native(&object.source)).await {
            Ok(source) => in_time(source.server_objects().remove(&policy)).await,
            Err(error) => Err(error.to_string()),
        };

        let Err(why) = removed else { return Input::Deleted };
        let error = policy.secrets.used.hide(&why);
        tracing::warn!(tenant = %self.tenant, object = object.description, %error, "a table's object was not removed");
        Input::RetryLater
    }
}

async fn in_time<T>(request: impl Future<Output = Result<T, ConnectorError>>) -> Result<T, String> {
    match tokio::time::timeout(SERVER_TIMEOUT, request).await {
        Ok(answer) => answer.map_err(|error| error.to_string()),
        Err(_) => Err("the server does not answer".to_owned()),
    }
}
