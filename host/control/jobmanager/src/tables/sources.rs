//! Asks the sources of a materialized table whether their input can be read again, and where it ends.

use std::collections::BTreeMap;

use millrace_connector_api::{ConnectorError, Saved, SourceConnector};
use millrace_graph::{NodeKind, StreamGraph, StreamNode};
use millrace_table_core::{SourceEnds, TableCheckpoint, TableVersion};
use millrace_types::Failure;

use super::service::TenantTables;
use crate::checkpoints::checkpoint_files;
use crate::error::DispatcherError;

pub(super) fn unbounded_sources(graph: &StreamGraph) -> Vec<(&StreamNode, Box<dyn SourceConnector>)> {
    let source = |node: &StreamNode| match &node.kind {
        NodeKind::NativeSource(connector) => millrace_connector_registry::source(connector).ok(),
        _ => None,
    };
    graph.nodes.iter().filter_map(|node| Some((node, source(node).filter(|source| source.is_endless())?))).collect()
}

fn of_source(node: &StreamNode) -> impl Fn(ConnectorError) -> Failure {
    |error| Failure::from(error).in_operator(&node.name)
}

impl TenantTables {
    pub(super) async fn input_ids(&self, graph: &StreamGraph) -> Result<BTreeMap<String, String>, DispatcherError> {
        let policy = self.service.calls.policy_of(&self.tenant);
        let mut ids = BTreeMap::new();
        for (node, source) in unbounded_sources(graph) {
            let found = source.input_ids(&policy).await.map_err(of_source(node));
            ids.extend(found.map_err(|failure| policy.secrets.used.hide_in(failure))?);
        }
        Ok(ids)
    }

    /// Checks that a new job of this graph gets all input from its beginning, as the current version did.
    pub(super) async fn check_replay(
        &self,
        graph: &StreamGraph,
        current: &TableVersion,
    ) -> Result<(), DispatcherError> {
        for (name, id) in self.input_ids(graph).await? {
            if current.input_ids.get(&name).is_some_and(|earlier| *earlier != id) {
                let refusal = ConnectorError::no_replay(format!("{name} was deleted and created again"));
                return Err(Failure::from(refusal).into());
            }
        }
        let policy = self.service.calls.policy_of(&self.tenant);
        for (node, source) in unbounded_sources(graph) {
            let checked = source.check_replay(&policy).await.map_err(of_source(node));
            checked.map_err(|failure| policy.secrets.used.hide_in(failure))?;
        }
        Ok(())
    }

    pub(super) async fn current_ends(&self, graph: &StreamGraph) -> Result<SourceEnds, DispatcherError> {
        let policy = self.service.calls.policy_of(&self.tenant);
        let mut ends = SourceEnds::new();
        for (node, source) in unbounded_sources(graph) {
            let end = source.current_end(&policy).await.map_err(of_source(node));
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
        let unbounded = unbounded_sources(graph);
        for (uid, operator) in &stored.checkpoint.operators {
            let Some(state) = &operator.source else { continue };
            let has_reached = match unbounded.iter().find(|(node, _)| node.uid == *uid).zip(ends.get(uid)) {
                Some(((node, source), end)) => {
                    let splits = state.splits.iter().map(|split| (split.split.to_vec(), split.offset.to_vec()));
                    let saved = Saved { splits: splits.collect(), seen: state.seen.as_deref().map(Vec::from) };
                    source.has_reached(&saved, end).map_err(of_source(node))?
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
