//! The JobManager's parsers of users' bytes, as targets for `tests/fuzz`. Each panics if a parser breaks its contract.

use std::collections::{BTreeMap, BTreeSet};

use millrace_graph::{GraphContext, GraphLimits, JobGraph, NativeConnector, NodeKind, StreamGraph, StreamNode};
use millrace_job_core::fit_graph;

use crate::checkpoints::description::Description;
use crate::job::run_settings::{RunSettings, run_option_keys};
use crate::options::JobManagerOptions;

/// Parses the metadata of a checkpoint or savepoint, and restores a job with its operators from it.
pub fn checkpoint_metadata(bytes: &[u8]) {
    let Ok(description) = Description::decode(bytes) else { return };
    let again = description.encode().ok().and_then(|written| Description::decode(&written).ok());
    assert_eq!(again.as_ref(), Some(&description));
    let checkpoint = description.checkpoint;
    let source = NodeKind::NativeSource(NativeConnector { connector: "datagen".to_owned(), options: String::new() });
    let nodes = checkpoint.operators.keys().map(|uid| StreamNode::new(uid.as_str(), source.clone())).collect();
    let components = &BTreeSet::new();
    let context =
        GraphContext { limits: GraphLimits::default(), components, entry_component: None, default_parallelism: 2 };
    let Ok(graph) = JobGraph::build(&StreamGraph { name: String::new(), nodes, edges: Vec::new() }, &context) else {
        return;
    };
    let Ok(graph) = fit_graph(&graph, &checkpoint, true) else { return };
    for vertex in 0..graph.vertices.len() {
        assert_eq!(checkpoint.restore(&graph, vertex, 1).checkpoint, checkpoint.id);
    }
}

/// Parses a text as the value of each option of a run, and as the name of one.
pub fn run_options(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let cluster = JobManagerOptions::default();
    for key in run_option_keys().map(str::to_owned).chain([text.to_string()]) {
        if let Ok(settings) = RunSettings::parse(&BTreeMap::from([(key, text.to_string())])) {
            let _any_answer = (settings.job_options(&cluster), settings.checkpoint_options(&cluster));
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_job_core::{CompletedCheckpoint, OperatorState, SourceState};
    use millrace_protocol::{OperatorSnapshot, StateBlob, StateSegment};
    use millrace_types::{CheckpointId, JobId, KeyGroupRange, SnapshotKind, TenantId, Timestamp};
    use proptest::prelude::*;
    use proptest::sample::Index;

    use super::*;

    fn metadata(max_parallelism: u32) -> Vec<u8> {
        let blob = StateBlob::File { path: "shared/a".to_owned(), bytes: 1, checksum: 0 };
        let keyed = vec![StateSegment { key_groups: KeyGroupRange::of_subtask(0, 1, 128), blob }];
        let operator = OperatorState {
            parallelism: 1,
            max_parallelism,
            subtasks: BTreeMap::from([(0, OperatorSnapshot { keyed, ..OperatorSnapshot::default() })]),
            finished: BTreeSet::new(),
            source: Some(SourceState { seen: Some("a file".into()), ..SourceState::default() }),
        };
        let checkpoint = CompletedCheckpoint {
            id: CheckpointId(1),
            kind: SnapshotKind::Checkpoint,
            triggered_at: Timestamp(1),
            completed_at: Timestamp(2),
            folder: None,
            operators: BTreeMap::from([("count".to_owned(), operator)]),
            in_flight: Vec::new(),
            stats: BTreeMap::new(),
        };
        Description { tenant: TenantId::default_tenant(), job: JobId::from_bytes([7; 16]), checkpoint }
            .encode()
            .unwrap()
    }

    #[test]
    fn metadata_with_too_many_key_groups_is_refused() {
        assert!(Description::decode(&metadata(32_768)).is_ok());
        assert!(Description::decode(&metadata(u32::MAX)).unwrap_err().contains("the limit is 32768"));
    }

    proptest! {
        #[test]
        fn damaged_metadata_is_refused_or_restored(groups: u16, edits in prop::collection::vec(any::<(Index, u8)>(), 0..3)) {
            let mut bytes = metadata(groups.into());
            for (at, byte) in edits {
                *at.get_mut(&mut bytes) = byte;
            }
            checkpoint_metadata(&bytes);
        }

        #[test]
        fn no_value_of_an_option_panics(text in "[-+]?[0-9]{0,21}([.e][0-9]{1,3})? ?(ms|s|min|d|h|kb|tb|:1|é)?") {
            run_options(text.as_bytes());
        }
    }
}
