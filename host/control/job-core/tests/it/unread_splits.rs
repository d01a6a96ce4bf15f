//! Unread splits hold back watermarks, and no longer than they have to.

use bytes::Bytes;
use millrace_graph::{Partitioning, StreamNode};
use millrace_job_core::{Boundedness, Handout, SplitAssigner, SplitListing};
use millrace_protocol::{Lookahead, ReadReport, SplitId, WatermarkRelease};
use millrace_types::{AttemptId, NodeId, VertexId};

use crate::graphs::{JOB, edge, guest_source, job_graph, operator, sink};

const GENERATOR: NodeId = NodeId(1);

fn reader(subtask: u32) -> AttemptId {
    AttemptId { job: JOB, vertex: VertexId::from_bytes([1; 16]), subtask, attempt: 0 }
}

fn files(count: usize) -> SplitListing {
    SplitListing { splits: vec![Vec::new(); count], seen: Some(Bytes::new()) }
}

/// Sends the request of a reader that has read all splits that it has received.
fn ask(assigner: &mut SplitAssigner, subtask: u32, received: u64, watermark: i64) -> Handout {
    let report = ReadReport { received, first_unread: None, watermarks: vec![(GENERATOR, watermark)] };
    assigner.report(reader(subtask), &report);
    assigner.request(reader(subtask), &[], &[0, 1])
}

fn released(watermark: i64, is_all_read: bool) -> WatermarkRelease {
    WatermarkRelease { watermarks: vec![(GENERATOR, watermark)], is_all_read }
}

#[test]
fn all_readers_get_the_highest_watermark_once_all_files_are_read() {
    let mut assigner = SplitAssigner::new(files(2)).unwrap();
    assert_eq!(ask(&mut assigner, 0, 0, 0).splits.len(), 1);
    assert_eq!(ask(&mut assigner, 1, 0, 0).splits.len(), 1);
    assert!(ask(&mut assigner, 0, 1, 90).waits);

    // This request has crossed its answer, so the split is still unread.
    assert!(ask(&mut assigner, 1, 0, 0).waits && assigner.awaiting_release().is_empty());

    assert_eq!(ask(&mut assigner, 1, 1, 10).release, Some(released(90, true)));
    assert_eq!(assigner.awaiting_release(), [reader(0)]);
}

#[test]
fn the_watermark_advances_although_a_file_is_always_unread() {
    let mut assigner = SplitAssigner::new(files(0)).unwrap();
    ask(&mut assigner, 0, 0, 0);
    ask(&mut assigner, 1, 0, 0);
    for read in 0..5u32 {
        assigner.extend(Some(files(1))).unwrap();
        let handout = ask(&mut assigner, 0, read.into(), read.into());
        assert_eq!(handout.release, Some(released(read.saturating_sub(1).into(), false)));
    }
}

#[test]
fn a_reader_learns_that_another_has_taken_the_last_new_partition() {
    let mut assigner = SplitAssigner::new(files(0)).unwrap();
    let request = |assigner: &mut SplitAssigner, subtask| {
        let handout = assigner.request(reader(subtask), &[], &[0, 1]);
        (!handout.waits).then_some((handout.splits.len(), handout.no_more))
    };
    request(&mut assigner, 0);
    request(&mut assigner, 1);

    assigner.extend(Some(files(2))).unwrap();
    let answers = [0, 1, 0, 0].map(|subtask| request(&mut assigner, subtask));
    assert_eq!(answers, [Some((1, false)), Some((1, true)), Some((0, true)), None]);
}

#[test]
fn the_watermark_may_reach_the_earliest_start_of_an_unassigned_split() {
    let look = |assigner: &mut SplitAssigner, starts: &[(u32, i64)]| {
        let starts = starts.iter().map(|&(split, start)| (SplitId(split), start)).collect();
        let answer = assigner.look_ahead(&Lookahead { watermarks: vec![(GENERATOR, 50)], starts, can_preview: true });
        (answer.watermarks.first().map(|(_, watermark)| *watermark), answer.previews.len())
    };
    let mut assigner = SplitAssigner::new(files(2)).unwrap();
    assert_eq!(look(&mut assigner, &[]), (None, 2));
    assert_eq!(look(&mut assigner, &[(1, 70)]), (None, 1));
    assert_eq!(look(&mut assigner, &[(0, 20)]), (Some(20), 0));

    ask(&mut assigner, 0, 0, 0);
    assert_eq!(look(&mut assigner, &[]), (Some(50), 0));
    assigner.extend(Some(files(1))).unwrap();
    assert_eq!(look(&mut assigner, &[]), (None, 1));
}

#[test]
fn a_generator_outside_the_source_task_is_held_if_several_splits_end() {
    let generator = StreamNode { generates_watermarks: true, ..operator("times", 2, "main") };
    let graph = job_graph(
        vec![guest_source("files", 2), generator, sink("out", 2)],
        vec![edge(0, 1, Partitioning::Rebalance), edge(1, 2, Partitioning::Hash)],
    );
    let summary = |boundedness: &Boundedness, splits| {
        let holds = boundedness.holds(&graph, |_| splits);
        (holds[0].announces_idleness, holds[1].generators == [GENERATOR], holds[2].may_spill)
    };

    let bounded = Boundedness { bounded: [NodeId(0)].into(), ..Boundedness::default() };
    let watched = Boundedness { watched: [NodeId(0)].into(), ..Boundedness::default() };
    assert_eq!(summary(&bounded, 1), (false, false, false));
    assert_eq!(summary(&bounded, 2), (false, true, true));
    assert_eq!(summary(&watched, 0), (true, true, true));
    assert_eq!(summary(&Boundedness::default(), 2), (false, false, false));
}
