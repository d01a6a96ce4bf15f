//! The largest graphs that the limits allow, and those that exceed them by a change of parallelism.

use millrace_graph::{GraphError, GraphLimits, Partitioning, StreamGraph};

use crate::builder::{build, edge, graph, operator, source};

/// Returns a graph of the most nodes, in which each one reads the node that `input` names.
fn largest(input: impl Fn(u32) -> u32, partitioning: Partitioning) -> StreamGraph {
    let count = GraphLimits::default().nodes_max as u32;
    let nodes = (0..count).map(|at| if at == 0 { source("0") } else { operator(&at.to_string()) });
    graph(nodes.collect(), (1..count).map(|target| edge(input(target), target, partitioning)).collect())
}

#[test]
fn the_longest_chain_and_the_widest_fan_out_need_half_the_stack_of_a_thread() {
    let plan_all = || {
        for (partitioning, vertices) in [(Partitioning::Forward, 1), (Partitioning::Rebalance, 1_000)] {
            for graph in [largest(|target| target - 1, partitioning), largest(|_| 0, partitioning)] {
                assert_eq!(build(&graph).unwrap().sinks_first().len(), vertices);
            }
        }
    };
    std::thread::Builder::new().stack_size(1 << 20).spawn(plan_all).unwrap().join().unwrap();
}

#[test]
fn a_resized_graph_is_held_to_the_same_limits() {
    let mut nodes = vec![source("a"), operator("b")];
    nodes.iter_mut().for_each(|node| node.max_parallelism = Some(32_768));
    let planned = build(&graph(nodes, vec![edge(0, 1, Partitioning::Hash)])).unwrap();
    let check = |parallelism| planned.resized(|_| parallelism).check_size(&GraphLimits::default());
    assert!(check(512).is_ok());
    assert!(matches!(check(513), Err(GraphError::TooManyChannels { .. })));
    assert!(matches!(check(32_768), Err(GraphError::Parallelism { .. })));
}
