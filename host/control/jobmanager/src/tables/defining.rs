//! Creates or changes a materialized table: finds out whether the change keeps its rows, and what a rebuild would lose.

use std::collections::BTreeSet;

use millrace_connector_api::Saved;
use millrace_graph::StreamGraph;
use millrace_sql_catalog::{Entry, ReplayHazard, Skipping};
use millrace_table_core::{
    Catalog, Definition, Effect, InputCheck, Listing, Materialized, Rejection, SwapPolicy, TableVersion,
};
use millrace_types::JobStatus;

use super::reading::no_such_table;
use super::server_objects::stays;
use super::service::TenantTables;
use super::sources::{Inputs, needs_consent, unbounded_sources};
use crate::clock;
use crate::error::DispatcherError;

pub(super) fn rejected(listing: &Listing, rejection: &Rejection) -> DispatcherError {
    match rejection {
        Rejection::NoSuchTable(name) => no_such_table(listing, name),
        Rejection::NotMaterialized(_) => DispatcherError::NotFound(rejection.to_string()),
        _ => DispatcherError::Conflict(rejection.to_string()),
    }
}

fn describe(hazard: ReplayHazard) -> &'static str {
    match hazard {
        ReplayHazard::Clock => {
            "its query uses processing time or the clock, so all earlier records count as arriving now"
        }
        ReplayHazard::ChangeHistory => {
            "its query uses the times or earlier versions of a database's rows, which a new snapshot does not have"
        }
        ReplayHazard::Lookup => "its lookup join matches all earlier records with the lookup table as it is now",
        ReplayHazard::Random => "its query draws new random values for all earlier records",
    }
}

/// Refuses a rebuild whose job would take a slot or a session from the job that it is to replace.
fn check_shares_nothing(graph: &StreamGraph, in_use: &[String]) -> Result<(), DispatcherError> {
    let mut objects =
        unbounded_sources(graph).into_iter().filter_map(|(_, it)| it.server_objects().kept(&Saved::default()));
    let Some(shared) = objects.find(|object| in_use.contains(&object.description)) else { return Ok(()) };
    Err(DispatcherError::Conflict(format!(
        "this change rebuilds the table beside its current version, but only one of them can use {}: remove the option \
         'input-names' with CREATE OR ALTER and then REFRESH the table, or DROP the table first",
        shared.description
    )))
}

impl TenantTables {
    /// Plans the job of a new version, and creates or changes its table. Returns warnings.
    pub(super) async fn materialize(
        &self,
        draft: &mut Catalog,
        listing: &Listing,
        entry: Entry,
        mut version: TableVersion,
        swap_policy: SwapPolicy,
        is_refresh: bool,
    ) -> Result<Vec<String>, DispatcherError> {
        let name = entry.name.clone();
        let borrowed = self.note_objects(draft, &name).await?;
        let existing = draft.materialized(&name).cloned();
        if let Some(table) = &existing {
            version = table.inherit_settings(version);
        }

        let graph = self.plan_version(&version).await?.stream_graph;
        let inputs = self.survey(&graph).await?;
        version.input_ids.clone_from(&inputs.ids);
        version.input_marks = inputs.marks();
        version.missing_input = inputs.truncation();

        let mut definition = Definition {
            entry,
            version: version.clone(),
            swap_policy,
            may_have_rows: false,
            equivalents: BTreeSet::new(),
            is_refresh,
        };
        if let Some(table) = &existing {
            definition.equivalents = self.equivalents(table, &version).await?;
            definition.may_have_rows = self.may_have_rows(&table.current)?;
        }
        let effect = draft.define(clock::now(), listing, definition).map_err(|why| rejected(listing, &why))?;

        let mut warnings = match (effect, &existing) {
            (Effect::Reconfigured, Some(table)) => return self.reconfiguration_warnings(draft, &name, table).await,
            (Effect::RebuildStarted, Some(table)) => {
                check_shares_nothing(&graph, &borrowed)?;
                self.check_rebuild(&table.current, &version, &inputs).await?
            }
            _ => Vec::from_iter(inputs.truncation()),
        };
        Box::pin(self.check_names_are_free(draft, &name, &version)).await?;

        warnings.extend(borrowed.iter().map(|object| stays(object)));
        warnings.extend(self.unused_objects(&graph).await);
        Ok(warnings.iter().map(|warning| format!("the materialized table \"{name}\": {warning}")).collect())
    }

    /// Returns whether a version has a checkpoint, or may complete one at any moment.
    fn may_have_rows(&self, version: &TableVersion) -> Result<bool, DispatcherError> {
        let job = self.catalog().table_job(&self.catalog().listing()?, &version.table);
        Ok(job.checkpoint.is_some() || job.status == Some(JobStatus::Running) && job.error.is_none())
    }

    /// Returns the versions with another text whose rows the wanted one would not alter.
    async fn equivalents(
        &self,
        table: &Materialized,
        wanted: &TableVersion,
    ) -> Result<BTreeSet<String>, DispatcherError> {
        let mut equivalents = BTreeSet::new();
        for known in table.versions().filter(|known| known.query != wanted.query) {
            if known.query.columns != wanted.query.columns || known.query.functions != wanted.query.functions {
                continue;
            }

            // Some uids depend on the name of the version.
            let changed = TableVersion { query: wanted.query.clone(), ..known.clone() };
            let Some(old) = self.table_plan(known).await? else { continue };
            let Some(new) = self.table_plan(&changed).await? else { continue };

            let has_same_ids = !known.input_ids.is_empty() && known.input_ids == wanted.input_ids;
            let skipping = Skipping { before: known.may_have_skipped(), after: wanted.may_have_skipped() };
            if new.keeps_rows_of(&old, skipping) && (new.addresses == old.addresses || has_same_ids) {
                equivalents.insert(known.table.clone());
            }
        }
        Ok(equivalents)
    }

    /// Refuses a rebuild that is known to lose history, unless the user has accepted that. Returns warnings.
    async fn check_rebuild(
        &self,
        current: &TableVersion,
        next: &TableVersion,
        inputs: &Inputs,
    ) -> Result<Vec<String>, DispatcherError> {
        let mut losses = inputs.losses_since(current)?;
        let mut warnings = inputs.changed_files(current);

        let plan = self.table_plan(current).await?;
        let (sources, earlier_hazards) = plan.map(|plan| (plan.sources, plan.hazards)).unwrap_or_default();
        if losses.is_empty() {
            let (earlier, unanswered) = self.survey_earlier(sources.into_values().collect()).await;
            losses.extend(earlier.iter().filter_map(|input| inputs.loss_of(input, current)));
            warnings.extend(inputs.moved_starts(&earlier));
            warnings.extend(unanswered);
        }

        for hazard in self.table_plan(next).await?.map(|plan| plan.hazards).unwrap_or_default() {
            // The table has such a history only if its current query has recorded it.
            let is_certain = matches!(hazard, ReplayHazard::Clock | ReplayHazard::ChangeHistory);
            if is_certain && earlier_hazards.contains(&hazard) {
                losses.push(describe(hazard).to_owned());
            } else {
                warnings.push(describe(hazard).to_owned());
            }
        }

        match (losses.first(), next.input_check) {
            (Some(loss), InputCheck::Pending) => Err(DispatcherError::Invalid(needs_consent(loss))),
            _ => Ok([losses, warnings].concat()),
        }
    }
}
