//! Watermark alignment: sources that are ahead of others wait.

use millrace_graph::{JobGraph, Partitioning, WatermarkAlignment};
use millrace_job_core::{Command, DropReason, Input};
use millrace_protocol::{TaskOrder, WatermarkLimit};
use millrace_types::{ExecutionState, NodeId};

use crate::graphs::{edge, guest_source, job_graph, sink};
use crate::harness::{Harness, offer};

fn graph() -> JobGraph {
    let source = |name: &str, parallelism, group: &str| {
        let mut node = guest_source(name, parallelism);
        node.generates_watermarks = true;
        let alignment = WatermarkAlignment { group: group.to_owned(), max_drift_ms: 100, update_interval_ms: 1_000 };
        node.alignment = Some(alignment);
        node
    };
    job_graph(
        vec![source("a", 2, "g"), source("b", 1, "g"), sink("out", 1)],
        vec![edge(0, 2, Partitioning::Rebalance), edge(1, 2, Partitioning::Rebalance)],
    )
}

fn limits(commands: &[Command]) -> Vec<(u32, i64)> {
    let sent = commands.iter().map(|command| match command {
        Command::Order { order: TaskOrder::LimitWatermark(WatermarkLimit { node, watermark_max }), .. } => {
            (node.0, *watermark_max)
        }
        other => panic!("{other:?}"),
    });
    sent.collect()
}

/// Returns the job with all sources running, and the vertices of `a` and `b`.
fn running() -> (Harness, [usize; 2]) {
    let mut harness = Harness::new(graph());
    harness.step(Input::Start);
    harness.splits(0, 1);
    harness.splits(1, 1);
    harness.step(Input::SlotsOffered(vec![offer("a", 0, 1), offer("b", 0, 2)]));
    let harness = harness.all_running();
    let at = |name: &str| harness.core.view().graph.vertices.iter().position(|v| v.nodes[0].1.uid == name).unwrap();
    let vertices = [at("a"), at("b")];
    (harness, vertices)
}

fn report_watermark(
    harness: &mut Harness,
    vertices: [usize; 2],
    (node, subtask): (u32, u32),
    watermark: i64,
) -> Vec<Command> {
    let attempt = harness.attempt(vertices[node as usize], subtask);
    harness.step(Input::WatermarkReached { attempt, node: NodeId(node), watermark })
}

#[test]
fn the_least_watermark_of_the_group_limits_all_at_most_once_in_the_interval() {
    let (mut harness, vertices @ [a, b]) = running();
    assert_eq!(limits(&report_watermark(&mut harness, vertices, (0, 0), 5_000)), [(0, 5_100), (0, 5_100), (1, 5_100)]);
    assert_eq!(report_watermark(&mut harness, vertices, (1, 0), 1_000), [], "the interval has not passed");
    assert_eq!(limits(&harness.deadline()), [(0, 1_100), (0, 1_100), (1, 1_100)]);
    assert_eq!(report_watermark(&mut harness, vertices, (0, 0), 6_000), []);
    harness.now = harness.now.plus_ms(5_000);
    assert_eq!(harness.step(Input::DeadlineReached), [], "nothing has changed");
    // A source that has ended holds nobody back.
    let ended = harness.attempt(b, 0);
    let commands = harness.report(ended, ExecutionState::Finished);
    assert_eq!(limits(&commands), [(0, 6_100), (0, 6_100)]);
    let attempt = harness.attempt(a, 0);
    harness.step(Input::WatermarkReached { attempt, node: NodeId(2), watermark: 1 });
    assert_eq!(harness.dropped(DropReason::UnknownTask), 1);
}

/// Flink's `SourceCoordinatorAlignmentTest`: an idle source reports the maximum watermark.
#[test]
fn who_is_idle_holds_nobody_back() {
    let (mut harness, vertices) = running();
    assert_eq!(limits(&report_watermark(&mut harness, vertices, (0, 0), 5_000))[0], (0, 5_100));
    report_watermark(&mut harness, vertices, (1, 0), i64::MAX);
    harness.now = harness.now.plus_ms(1_000);
    assert_eq!(limits(&report_watermark(&mut harness, vertices, (0, 0), 9_000)), [(0, 9_100), (0, 9_100), (1, 9_100)]);
    // All sources are idle: there is no limit.
    report_watermark(&mut harness, vertices, (0, 0), i64::MAX);
    assert_eq!(limits(&harness.deadline()), [(0, i64::MAX), (0, i64::MAX), (1, i64::MAX)]);
    // The source is active again, and far behind.
    report_watermark(&mut harness, vertices, (1, 0), 1_000);
    assert_eq!(limits(&harness.deadline()), [(0, 1_100), (0, 1_100), (1, 1_100)]);
}
