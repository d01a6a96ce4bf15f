//! Which input keeps a window from getting watermarks.

use millrace_graph::Partitioning::{Forward, Hash};
use millrace_graph::{GuestCode, HoldUp, NodeKind, OperatorSubtask, StreamGraph, StreamNode, Watermarks};
use millrace_types::NodeId;

use crate::builder::{build, edge, node, operator, source};

const WINDOW: NodeId = NodeId(4);

/// A window that reads two sources. The second has watermarks only if `is_complete` is set.
fn union(is_complete: bool) -> StreamGraph {
    let code = GuestCode { config: "millrace.event-time".to_owned(), ..GuestCode::default() };
    let nodes = vec![
        source("orders"),
        StreamNode { generates_watermarks: true, ..operator("order times") },
        source("refunds"),
        StreamNode { generates_watermarks: is_complete, ..operator("refund times") },
        node("window", NodeKind::Operator(code)),
    ];
    let edges = vec![edge(0, 1, Forward), edge(2, 3, Forward), edge(1, 4, Hash), edge(3, 4, Hash)];
    StreamGraph { name: "union".to_owned(), nodes, edges }
}

/// Explains the window's watermark. `output` returns a subtask's watermark and idleness by node and index.
fn hold_up(is_complete: bool, input: i64, output: fn(u32, u32) -> (i64, bool)) -> (u32, u32, HoldUp) {
    let graph = build(&union(is_complete)).unwrap();
    let waiting = OperatorSubtask { vertex: graph.vertices.len() - 1, node: WINDOW, subtask: 0 };
    let watermarks_of = |of: OperatorSubtask| {
        let (output, is_idle) = output(of.node.0, of.subtask);
        Some(Watermarks { input, output, is_idle })
    };

    let (culprit, why) = graph.watermark_hold_up(waiting, watermarks_of).unwrap();
    (culprit.node.0, culprit.subtask, why)
}

#[test]
fn one_input_without_watermarks_starves_a_window() {
    assert_eq!(union(false).starved_by(NodeId(2)).unwrap().name, "window");
    assert_eq!(union(false).starved_by(NodeId(0)), None);
    assert_eq!(union(true).starved_by(NodeId(2)), None);

    let found = hold_up(false, i64::MIN, |node, _| (if node == 1 { 9 } else { i64::MIN }, false));
    assert_eq!(found, (2, 0, HoldUp::NoGenerator));
}

#[test]
fn the_slowest_subtask_that_is_not_idle_holds_the_watermark_back() {
    let found = hold_up(true, 5, |node, subtask| match (node, subtask) {
        (1, 0) => (2, true),
        (3, 1) => (5, false),
        _ => (9, false),
    });
    assert_eq!(found, (3, 1, HoldUp::SlowestGenerator));
}

#[test]
fn idle_inputs_and_queued_watermarks_are_told_apart() {
    assert_eq!(hold_up(true, 5, |_, _| (5, true)).2, HoldUp::AllIdle);
    assert_eq!(hold_up(true, 5, |_, _| (9, false)), (WINDOW.0, 0, HoldUp::Backlog));
}
