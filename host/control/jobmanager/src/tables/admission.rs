//! What the Dispatcher asks the catalog before it submits a job or deletes a bundle.

use std::collections::BTreeMap;

use millrace_connector_api::table::Table;
use millrace_graph::StreamGraph;
use millrace_job_core::CompletedCheckpoint;
use millrace_table_core::is_version;
use millrace_types::BundleId;

use super::catalogs::{CATALOG_FULL_BYTES, TenantCatalog};
use super::directory::table_of;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::job::run_settings::DECLARATION;

impl TenantCatalog {
    /// Checks the tables that a job is about to fill.
    pub(crate) fn check_tables(
        &self,
        graph: &StreamGraph,
        options: &BTreeMap<String, String>,
        is_checkpointed: bool,
    ) -> Result<(), DispatcherError> {
        let names: Vec<_> = graph.nodes.iter().filter_map(table_of).map(|table| table.name).collect();
        let state = self.service.records.state();
        for (at, name) in names.iter().enumerate() {
            let catalog = self.service.records.tables.catalog(&state, &self.tenant)?;
            let is_declared = options.get(DECLARATION) == Some(&DeclaredName::of_table(name).to_string());
            let is_full = state.tenant(&self.tenant).is_some_and(|it| it.catalog.json.len() > CATALOG_FULL_BYTES);
            let refusal = if catalog.materialized(name).is_some() {
                "it is a materialized table; choose another name"
            } else if !is_checkpointed {
                "rows become visible only at checkpoints, so set execution.checkpointing.interval, for example to 1s"
            } else if names[..at].contains(name) {
                "the job has two sinks for it; combine their streams with a union"
            } else if is_version(name) && !(is_declared && catalog.version(name).is_some()) {
                "names with a dot are reserved for the versions of materialized tables"
            } else if is_full && !is_version(name) && !self.listing()?.tables.contains_key(name) {
                "the catalog is full; drop some tables"
            } else {
                continue;
            };
            return Err(DispatcherError::Invalid(format!("the job cannot write to the table \"{name}\": {refusal}")));
        }
        Ok(())
    }

    /// Refuses a job that would begin a table anew or from older rows, unless its sink says so.
    pub(crate) fn check_keeps_rows(
        &self,
        graph: &StreamGraph,
        from: Option<&CompletedCheckpoint>,
    ) -> Result<(), DispatcherError> {
        for node in &graph.nodes {
            let Some(Table { name, may_overwrite: false, .. }) = table_of(node) else { continue };
            let restored = from.filter(|from| from.operators.contains_key(&node.store_uid()));
            if let Some(rows) = self.listing()?.checkpoint(&name)
                && restored.is_none_or(|from| from.completed_at < rows.pointer.completed_at)
            {
                return Err(DispatcherError::Conflict(format!(
                    "the table \"{name}\" has the rows of job {}, and this job would start without them. To keep the \
                     rows, start it with -s {} and the same sink uid. To discard them, set the sink's option \
                     \"overwrite\" or drop the table",
                    rows.job, rows.pointer.folder
                )));
            }
        }
        Ok(())
    }

    /// A job that soon has rows of its own would hide the one before it, whose files would then stay.
    pub(crate) async fn note_replaced_jobs(&self, next: &StreamGraph) -> Result<(), DispatcherError> {
        if next.nodes.iter().filter_map(table_of).all(|table| is_version(&table.name)) {
            return Ok(());
        }
        let _lock = self.lock().await;
        self.note_ended_jobs().await
    }

    /// Refuses to remove a bundle whose functions the catalog has.
    pub(crate) fn check_no_function_in(&self, bundle: &BundleId) -> Result<(), DispatcherError> {
        let catalog = self.service.records.tables.catalog(&self.service.records.state(), &self.tenant)?;
        let is_meant = |id: &String| id.parse().is_ok_and(|id: BundleId| id == *bundle);
        for (name, object) in &catalog.objects {
            let versions = object.materialized.iter().flat_map(|table| table.versions());
            if versions.flat_map(|version| &version.query.functions).chain(&object.bundle).any(is_meant) {
                return Err(DispatcherError::Conflict(format!(
                    "the catalog object \"{name}\" needs the bundle {bundle}: drop or replace that object first"
                )));
            }
        }
        Ok(())
    }
}
