//! Asks the sources of a materialized table whether their input can be read again, and where it ends.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use millrace_connector_api::{ConnectorError, Replay, SourceConnector};
use millrace_graph::{NativeConnector, NodeKind, StreamGraph, StreamNode};
use millrace_sql_catalog::{ALLOW_HISTORY_LOSS, SourceSpec};
use millrace_table_core::{Catalog, SourceEnds, TableCheckpoint, TableVersion};
use millrace_types::Failure;

use super::service::TenantTables;
use crate::checkpoints::checkpoint_files;
use crate::checkpoints::description::saved_source;
use crate::error::DispatcherError;

/// The connector that has no input to change. `VALUES` uses it too.
const GENERATOR: &str = "datagen";

/// How long a change waits for each source that it replaces. That server may no longer exist.
const REPLACED_SOURCE_TIMEOUT: Duration = Duration::from_secs(5);

/// What a job would find in its sources if it started now.
pub(super) struct Inputs {
    /// The ids of the unbounded inputs, by name.
    pub ids: BTreeMap<String, String>,
    /// Each with the name of its source table. Only a rebuild depends on getting an answer.
    replays: Vec<(String, Result<Replay, Failure>)>,
    /// The names in `ids` of the inputs that are read from their first record.
    complete: BTreeSet<String>,
}

/// A source of a table's current version, as it is now.
pub(super) struct EarlierInput {
    pub connector: String,
    pub ids: Vec<(String, String)>,
    pub replay: Replay,
}

impl Inputs {
    /// Returns what a version has to remember, so that a rebuild can tell whether it gets the same input.
    pub fn marks(&self) -> BTreeSet<String> {
        let mark = |replay: &Replay| match replay {
            Replay::Truncated { start, .. } => Some(start.clone()),
            Replay::Files { fingerprint, .. } => Some(fingerprint.clone()),
            Replay::Complete | Replay::Partial { .. } | Replay::Unavailable { .. } => None,
        };
        self.replays.iter().filter_map(|(_, replay)| mark(replay.as_ref().ok()?)).collect()
    }

    /// Returns whether any source reads files. Fails unless all sources have answered.
    pub fn has_files(&self) -> Result<bool, Failure> {
        let mut has_files = false;
        for (_, replay) in &self.replays {
            has_files |= matches!(replay.clone()?, Replay::Files { .. });
        }
        Ok(has_files)
    }

    /// Describes the input that a version has read, and that a new job would miss.
    pub fn losses_since(&self, current: &TableVersion) -> Result<Vec<String>, Failure> {
        let mut losses = Vec::new();
        for (name, id) in &self.ids {
            if current.input_ids.get(name).is_some_and(|earlier| earlier != id) {
                losses.push(format!("the input cannot be read again: {name} was deleted and created again"));
            }
        }

        for (source, replay) in &self.replays {
            match replay.clone()? {
                Replay::Truncated { start, .. } if current.input_marks.contains(&start) => {}
                Replay::Truncated { reason, .. } | Replay::Unavailable { reason } => {
                    losses.push(format!("the input \"{source}\" cannot be read again: {reason}"));
                }
                Replay::Complete | Replay::Partial { .. } | Replay::Files { .. } => {}
            }
        }
        Ok(losses)
    }

    /// Describes the history that only the table still has, and that a new job with another source or start would not
    /// even ask for.
    pub fn loss_of(&self, earlier: &EarlierInput, current: &TableVersion) -> Option<String> {
        let is_recreated =
            |(name, id): &&(String, String)| current.input_ids.get(name).is_some_and(|known| known != id);
        if let Some((name, _)) = earlier.ids.iter().find(is_recreated) {
            return Some(format!("its earlier input cannot be read again: {name} was deleted"));
        }

        let is_read_in_full =
            !earlier.ids.is_empty() && earlier.ids.iter().all(|(name, _)| self.complete.contains(name));
        match &earlier.replay {
            Replay::Truncated { start, .. } if current.input_marks.contains(start) => None,
            Replay::Truncated { reason, .. } | Replay::Unavailable { reason } if !is_read_in_full => {
                Some(format!("its earlier {} source cannot be read again: {reason}", earlier.connector))
            }
            _ => None,
        }
    }

    /// Describes the inputs that start at another offset or time than before.
    pub fn moved_starts(&self, earlier: &[EarlierInput]) -> Vec<String> {
        let mut found = Vec::new();
        for (source, replay) in &self.replays {
            if let Ok(replay @ Replay::Partial { .. }) = replay
                && earlier.iter().all(|input| input.replay != *replay)
            {
                found.push(format!(
                    "it is rebuilt from the declared start of \"{source}\", and loses the rows of any earlier records"
                ));
            }
        }
        found
    }

    /// Describes the inputs whose beginning is gone.
    pub fn truncation(&self) -> Option<String> {
        let mut found = Vec::new();
        for (source, replay) in &self.replays {
            if let Ok(Replay::Truncated { reason, .. }) = replay {
                found.push(format!("the input \"{source}\" is incomplete: {reason}"));
            }
        }
        (!found.is_empty()).then(|| found.join("; "))
    }

    /// Describes the inputs whose files are not known to be those that a version has read.
    pub fn changed_files(&self, current: &TableVersion) -> Vec<String> {
        let mut found = Vec::new();
        for (source, replay) in &self.replays {
            if let Ok(Replay::Files { fingerprint, is_watched }) = replay
                && (*is_watched || !current.input_marks.contains(fingerprint))
            {
                found.push(format!(
                    "it is rebuilt from the current files of \"{source}\", and loses the rows of any file that was \
                     changed or deleted"
                ));
            }
        }
        found
    }
}

/// Returns the error for a rebuild with this loss.
pub(super) fn needs_consent(loss: &str) -> String {
    format!(
        "this change rebuilds the table, and would lose or distort its history: {loss}. Create a table with another \
         name, or accept the loss: run SET '{ALLOW_HISTORY_LOSS}' = 'true', and repeat the statement"
    )
}

pub(super) fn unbounded_sources(graph: &StreamGraph) -> Vec<(&StreamNode, Box<dyn SourceConnector>)> {
    native_sources(graph).into_iter().filter(|(_, source)| source.is_endless()).collect()
}

fn native_sources(graph: &StreamGraph) -> Vec<(&StreamNode, Box<dyn SourceConnector>)> {
    let source = |node: &StreamNode| match &node.kind {
        NodeKind::NativeSource(connector) => millrace_connector_registry::source(connector).ok(),
        _ => None,
    };
    graph.nodes.iter().filter_map(|node| Some((node, source(node)?))).collect()
}

fn of_source(node: &StreamNode) -> impl Fn(ConnectorError) -> Failure {
    |error| Failure::from(error).in_operator(&node.name)
}

impl TenantTables {
    pub(super) async fn survey(&self, graph: &StreamGraph) -> Result<Inputs, DispatcherError> {
        let policy = self.service.calls.policy_of(&self.tenant);
        let mut inputs = Inputs { ids: BTreeMap::new(), replays: Vec::new(), complete: BTreeSet::new() };
        for (node, source) in native_sources(graph) {
            let failed = |error| policy.secrets.used.hide_in(of_source(node)(error));
            let ids = if source.is_endless() {
                source.history().input_ids(&policy).await.map_err(failed)?
            } else {
                Vec::new()
            };
            let replay = source.history().replay(&policy).await.map_err(failed);

            if replay == Ok(Replay::Complete) {
                inputs.complete.extend(ids.iter().map(|(name, _)| name.clone()));
            }
            inputs.ids.extend(ids);
            inputs.replays.push((node.name.clone(), replay));
        }
        Ok(inputs)
    }

    /// Asks the sources of a table's current version. Also returns a warning for each one that does not answer.
    pub(super) async fn survey_earlier(&self, sources: Vec<SourceSpec>) -> (Vec<EarlierInput>, Vec<String>) {
        let policy = self.service.calls.policy_of(&self.tenant);
        let mut inputs = Vec::new();
        let mut warnings = Vec::new();

        for SourceSpec { connector, options } in sources {
            // Changed files only cause a warning, which needs no second listing.
            if connector == GENERATOR || connector == "file" {
                continue;
            }

            let native = NativeConnector { connector: connector.clone(), options };
            let Ok(source) = millrace_connector_registry::source(&native) else { continue };
            let asked = async {
                let ids = if source.is_endless() { source.history().input_ids(&policy).await } else { Ok(Vec::new()) };
                (ids, source.history().replay(&policy).await)
            };
            match tokio::time::timeout(REPLACED_SOURCE_TIMEOUT, asked).await {
                Ok((Ok(ids), Ok(replay))) => inputs.push(EarlierInput { connector, ids, replay }),
                _ => warnings.push(format!(
                    "its earlier {connector} source does not answer, so it loses any rows that the new sources lack"
                )),
            }
        }
        (inputs, warnings)
    }

    /// Returns a warning if a table has a bounded input that is not known to be as it was when the table read it.
    pub(super) async fn refresh_advice(&self, catalog: &Catalog, name: &str) -> Option<String> {
        let version = catalog.materialized(name)?.versions().last()?;
        let policy = self.service.calls.policy_of(&self.tenant);

        for spec in self.table_plan(version).await.ok()??.sources.into_values() {
            let native = NativeConnector { connector: spec.connector, options: spec.options };
            let Ok(source) = millrace_connector_registry::source(&native) else { continue };
            if source.is_endless() || native.connector == GENERATOR {
                continue;
            }

            let change = match source.history().replay(&policy).await {
                Ok(Replay::Files { fingerprint, .. }) if version.input_marks.contains(&fingerprint) => continue,
                Ok(Replay::Files { .. }) if !version.input_marks.is_empty() => "its files have changed",
                _ => "that input may have changed",
            };
            return Some(format!(
                "the materialized table \"{name}\" reads bounded input only once, and {change}: to read it again, run \
                 ALTER MATERIALIZED TABLE `{name}` REFRESH"
            ));
        }
        None
    }

    pub(super) async fn current_ends(&self, graph: &StreamGraph) -> Result<SourceEnds, DispatcherError> {
        let policy = self.service.calls.policy_of(&self.tenant);
        let mut ends = SourceEnds::new();
        for (node, source) in unbounded_sources(graph) {
            let end = source.history().current_end(&policy).await.map_err(of_source(node));
            ends.insert(node.uid.clone(), end.map_err(|failure| policy.secrets.used.hide_in(failure))?);
        }
        Ok(ends)
    }

    /// Returns whether a checkpoint has read the unbounded sources up to these ends, and all others to their last record.
    pub(super) async fn has_caught_up(
        &self,
        graph: &StreamGraph,
        at: &TableCheckpoint,
        ends: &SourceEnds,
    ) -> Result<bool, DispatcherError> {
        let stored = checkpoint_files::read_pointer(&self.service.storage, at.job, &at.pointer).await?;
        let policy = self.service.calls.policy_of(&self.tenant);
        let unbounded = unbounded_sources(graph);
        for (uid, operator) in &stored.checkpoint.operators {
            let Some(saved) = saved_source(operator) else { continue };
            let has_reached = match unbounded.iter().find(|(node, _)| node.uid == *uid).zip(ends.get(uid)) {
                Some(((node, source), end)) => {
                    let answer = source.history().has_reached(&saved, end, &policy).await.map_err(of_source(node));
                    answer.map_err(|failure| policy.secrets.used.hide_in(failure))?
                }
                None => operator.is_finished(),
            };
            if !has_reached {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
