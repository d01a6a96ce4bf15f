//! Keeps an operator from getting another one's state through a default uid.
//!
//! An SDK calls an operator without a uid `POSITION-KIND-NAME`. Operators that differ only in their positions are
//! *namesakes*. When a namesake is added, removed or moved, its position may be the former one of another.

use std::collections::{BTreeMap, BTreeSet};

use millrace_graph::{JobGraph, NodeKind, StreamNode};
use millrace_protocol::Note;
use millrace_types::{Failure, FailureKind, NodeId};

use super::completed::{CompletedCheckpoint, OperatorState};

/// Returns `KIND-NAME`, if a uid has the default form.
fn stem(uid: &str) -> Option<&str> {
    uid.split_once('-').filter(|(position, _)| position.parse::<u32>().is_ok()).map(|(_, stem)| stem)
}

fn namesakes<'a>(uid: &str, all: impl Iterator<Item = &'a str>) -> BTreeSet<&'a str> {
    all.filter(|other| stem(other).is_some() && stem(other) == stem(uid)).collect()
}

fn nodes(graph: &JobGraph) -> impl Iterator<Item = &(NodeId, StreamNode)> {
    graph.vertices.iter().flat_map(|vertex| &vertex.nodes)
}

fn has_state(state: &OperatorState) -> bool {
    !state.is_empty() || state.source.is_some()
}

/// FNV-1a, which is stored and so must never change.
fn hash(seed: u64, bytes: &[u8]) -> u64 {
    bytes
        .iter()
        .fold(seed ^ 0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3))
}

/// Returns what tells namesakes apart, by uid: a hash of an operator's own options and of all that leads to it.
fn origins(graph: &JobGraph) -> BTreeMap<&str, String> {
    let mut inputs: BTreeMap<NodeId, Vec<NodeId>> = BTreeMap::new();
    let chained = graph.vertices.iter().flat_map(|vertex| &vertex.chained_edges);
    let exchanges = graph.edges.iter().map(|edge| (edge.source, edge.target));
    for (source, target) in chained.map(|edge| (edge.source, edge.target)).chain(exchanges) {
        inputs.entry(target).or_default().push(source);
    }
    let mut hashes: BTreeMap<NodeId, u64> = BTreeMap::new();
    // The nodes are in topological order.
    for (id, node) in nodes(graph) {
        let before = inputs.get(id).into_iter().flatten().filter_map(|input| hashes.get(input));
        let seed = before.fold(0, |sum: u64, hash| sum.wrapping_add(*hash));
        let options = match &node.kind {
            NodeKind::NativeSource(native) | NodeKind::NativeSink(native) | NodeKind::NativeOperator(native) => {
                &native.options
            }
            NodeKind::Source(code) | NodeKind::Operator(code) => &code.function,
        };
        hashes.insert(*id, hash(hash(seed, stem(&node.uid).unwrap_or(&node.uid).as_bytes()), options.as_bytes()));
    }
    nodes(graph).filter_map(|(id, node)| Some((node.uid.as_str(), format!("{:016x}", hashes.get(id)?)))).collect()
}

/// Notes the origin of each operator that has state and a namesake.
pub(super) fn note_origins(graph: &JobGraph, operators: &mut BTreeMap<String, OperatorState>) {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    nodes(graph).filter_map(|(_, node)| stem(&node.uid)).for_each(|stem| *counts.entry(stem).or_default() += 1);
    if counts.values().all(|count| *count == 1) {
        return;
    }
    for (uid, origin) in origins(graph).into_iter().filter(|(uid, _)| stem(uid).is_some_and(|stem| counts[stem] > 1)) {
        if let Some(state) = operators.get_mut(uid).filter(|state| has_state(state)) {
            Note::Origin.write(&mut state.subtasks.entry(0).or_default().fingerprints, origin);
        }
    }
}

/// Returns whether the source of a default uid is still in the graph, under another uid. It would read its input again.
pub(super) fn has_new_uid(uid: &str, graph: &JobGraph, checkpoint: &CompletedCheckpoint) -> bool {
    let state = checkpoint.operators.get(uid).filter(|state| state.source.is_some());
    let Some((state, saved)) = state.zip(stem(uid)) else { return false };
    let new = nodes(graph).map(|(_, node)| node).filter(|node| !checkpoint.operators.contains_key(&node.uid));
    new.filter(|node| matches!(node.kind, NodeKind::NativeSource(_) | NodeKind::Source(_))).any(|node| {
        // A new uid is the way to start a source again that has ended.
        let has_name = saved.ends_with(&format!("-{}", node.name.to_lowercase().replace(' ', "-")));
        stem(&node.uid) == Some(saved) || (has_name && !state.is_finished())
    })
}

/// Fails if an operator with a default uid might get the state of a namesake.
pub(super) fn check(graph: &JobGraph, checkpoint: &CompletedCheckpoint) -> Result<(), Failure> {
    let origins = origins(graph);
    let saved_origin = |uid: &str| Note::Origin.read(&checkpoint.operators.get(uid)?.subtasks.get(&0)?.fingerprints);
    for (id, StreamNode { uid, name, .. }) in nodes(graph) {
        // A uid with another position was set on purpose.
        if !uid.starts_with(&format!("{id}-")) || !checkpoint.operators.get(uid).is_some_and(has_state) {
            continue;
        }
        let before = namesakes(uid, checkpoint.operators.keys().map(String::as_str));
        let now = namesakes(uid, origins.keys().copied());
        let (saved, own) = (saved_origin(uid), origins.get(uid.as_str()));
        let has_moved = saved != own
            && (now.iter().any(|other| origins.get(other) == saved)
                || before.iter().any(|other| saved_origin(other) == own));
        let is_proved = saved == own && now.iter().filter(|other| origins.get(*other) == own).count() == 1;
        if has_moved || (before != now && !is_proved) {
            let list =
                |uids: BTreeSet<&str>| uids.into_iter().map(|uid| format!("\"{uid}\"")).collect::<Vec<_>>().join(", ");
            let message = format!(
                "the operators \"{name}\" have no uids, and have changed since checkpoint {}. Millrace cannot tell \
                 which of them owns the state of \"{uid}\"",
                checkpoint.id
            );
            let remedy = format!(
                "give each of these operators a uid. Operators that existed before need their former default uids, in \
                 their original declaration order: {}",
                list(before)
            );
            return Err(Failure::new(FailureKind::InvalidApplication, message).with_remedy(remedy));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_graph::{Format, GraphContext, GraphLimits, NativeConnector, Partitioning, StreamEdge, StreamGraph};
    use millrace_types::{CheckpointId, SnapshotKind, Timestamp};

    use super::*;
    use crate::SourceState;

    /// Returns a job that has a source for each file, and their default uids unless `file=uid` sets one.
    fn reading(files: &str) -> JobGraph {
        let native = |options: &str| NativeConnector { connector: "file".to_owned(), options: format!("{options:?}") };
        let source = |(at, file): (usize, &str)| {
            let default = format!("{at}-source-file");
            let (file, uid) = file.split_once('=').unwrap_or((file, &default));
            StreamNode::new(uid, NodeKind::NativeSource(native(file)))
        };
        let mut nodes: Vec<_> = files.split(' ').enumerate().map(source).collect();
        let target = NodeId(nodes.len() as u32);
        nodes.push(StreamNode::new("out", NodeKind::NativeSink(native("out"))));
        let (partitioning, format) = (Partitioning::Rebalance, Format::Raw);
        let edge = |at| StreamEdge { source: NodeId(at), source_port: 0, target, target_port: 0, partitioning, format };
        let graph = StreamGraph { name: "job".to_owned(), nodes, edges: (0..target.0).map(edge).collect() };
        let (limits, components) = (GraphLimits::default(), &BTreeSet::new());
        JobGraph::build(&graph, &GraphContext { limits, components, entry_component: None, default_parallelism: 1 })
            .unwrap()
    }

    fn checkpoint(graph: &JobGraph, has_origins: bool) -> CompletedCheckpoint {
        let state = OperatorState { source: Some(SourceState::default()), ..OperatorState::default() };
        let mut operators = nodes(graph).map(|(_, node)| (node.uid.clone(), state.clone())).collect();
        if has_origins {
            note_origins(graph, &mut operators);
        }
        CompletedCheckpoint {
            id: CheckpointId(1),
            kind: SnapshotKind::Savepoint { stop: false },
            triggered_at: Timestamp(1),
            completed_at: Timestamp(2),
            folder: None,
            operators,
            in_flight: Vec::new(),
            stats: BTreeMap::new(),
        }
    }

    #[test]
    fn a_restore_is_refused_if_a_source_might_get_the_position_of_another() {
        for (before, now, has_origins, is_refused) in [
            ("a b", "a b", true, false),
            ("a b", "a b", false, false),
            ("a", "moved", true, false),
            ("a b", "a moved", true, false),
            ("a b", "a b c", true, false),
            ("a b", "c=new a=0-source-file b=1-source-file", true, false),
            ("a b", "b a", true, true),
            ("a b", "b", true, true),
            ("a", "c a", true, true),
            ("a b", "c a b", true, true),
            ("a b", "c a b", false, true),
        ] {
            let checked = check(&reading(now), &checkpoint(&reading(before), has_origins));
            assert_eq!(checked.is_err(), is_refused, "{before} -> {now}");
            assert!(checked.err().is_none_or(|refusal| refusal.remedy.unwrap().contains("\"0-source-file\"")));
        }
    }
}
