//! Tests a reader with several splits: each has a watermark, and the lowest one counts.

use bytes::Bytes;
use millrace_graph::{Partitioning, StreamNode};
use millrace_protocol::{SplitAssignment, SplitId, ToJobManager, ToTaskManager};
use millrace_storage::digest_of;
use millrace_types::ExecutionState;

use crate::graphs::{Pipeline, Relay};
use crate::relay;
use crate::support::{Cluster, EPOCH, allocation, job};

/// Number of watermark reports after which both splits have had many turns.
const REPORTS: usize = 30;

fn pipeline(component: &[u8], seed: Option<u64>, options: &str) -> Pipeline {
    let component = digest_of(component);
    Pipeline {
        source: ("datagen", options.to_owned(), 1),
        partitioning: Partitioning::Forward,
        relay: Some(Relay { component, discard_instances_seed: seed, generates_watermarks: true }),
        sink: ("discard", String::from("{}"), 1),
    }
}

/// Gives both splits to the one reader and returns the watermarks that its source reports.
async fn reported(seed: Option<u64>) -> Vec<i64> {
    let component = relay::Relay::of_splits().component();
    let pipeline = pipeline(&component, seed, "{\"rows-per-second\": 2000}");
    let mut cluster = Cluster::start_with(Some(component), |_| ());
    cluster.grant(0, allocation(1), job(1)).await;
    let tasks = pipeline.deployments(job(1), cluster.handle.id(), allocation(1));
    assert_eq!(tasks.len(), 1, "one chain");
    cluster.deploy(&tasks[0]).await;
    let splits = pipeline.splits(2).await.unwrap();
    let mut reported = Vec::new();
    while reported.iter().filter(|watermark| **watermark > i64::MIN).count() < REPORTS {
        match cluster.next().await {
            ToJobManager::SplitRequest(request) => {
                let splits = (0..).map(SplitId).zip(splits.clone()).map(|(id, split)| (id, split, Bytes::new()));
                let attempt = request.attempt;
                let node = request.node;
                let splits = splits.collect();
                let assignment =
                    SplitAssignment { attempt, node, splits, no_more: true, release: None, lookahead: None };
                cluster.send(ToTaskManager::AssignSplits { epoch: EPOCH, assignment }).await;
            }
            ToJobManager::WatermarkReached { watermark, .. } => reported.push(watermark),
            ToJobManager::TaskReport(report) => assert!(report.failure.is_none(), "{report:?}"),
            other => panic!("unexpected: {other:?}"),
        }
    }
    cluster.cancel(tasks[0].attempt).await;
    loop {
        if let ToJobManager::TaskReport(report) = cluster.next().await {
            assert_eq!(report.state, ExecutionState::Canceled, "{report:?}");
            break;
        }
    }
    cluster.assert_clean();
    reported
}

#[tokio::test]
async fn the_watermark_of_two_splits_is_that_of_the_slower_one() {
    for seed in [None, Some(1)] {
        let reported = reported(seed).await;
        assert!(reported.iter().all(|watermark| [i64::MIN, 10].contains(watermark)), "{reported:?}");
    }
}

/// The options of a source, and its number of splits.
type Source = (&'static str, u32);

/// Reads one split and waits for another that never arrives. Returns the watermarks that the source reports until one
/// reaches `last`.
async fn reported_until(
    last: i64,
    relay: &relay::Relay,
    (options, splits): Source,
    change: impl Fn(&mut StreamNode),
) -> Vec<i64> {
    let component = relay.component();
    let pipeline = pipeline(&component, None, options);
    let mut cluster = Cluster::start_with(Some(component), |_| ());
    cluster.grant(0, allocation(1), job(1)).await;
    let mut tasks = pipeline.deployments(job(1), cluster.handle.id(), allocation(1));
    tasks[0].vertex.nodes.iter_mut().filter(|(_, node)| node.generates_watermarks).for_each(|(_, node)| change(node));
    cluster.deploy(&tasks[0]).await;
    let mut splits = pipeline.splits(splits).await.unwrap();
    splits.truncate(1);
    let mut reported = Vec::new();
    while reported.last() != Some(&last) {
        match cluster.next().await {
            // The second request gets no answer.
            ToJobManager::SplitRequest(request) => {
                let attempt = request.attempt;
                let node = request.node;
                let Some(split) = splits.pop() else { continue };
                let assignment = SplitAssignment {
                    attempt,
                    node,
                    splits: vec![(SplitId(0), split, Bytes::new())],
                    no_more: false,
                    release: None,
                    lookahead: None,
                };
                cluster.send(ToTaskManager::AssignSplits { epoch: EPOCH, assignment }).await;
            }
            ToJobManager::WatermarkReached { watermark, .. } => reported.push(watermark),
            ToJobManager::TaskReport(_) => {}
            other => panic!("unexpected: {other:?}"),
        }
    }
    cluster.cancel(tasks[0].attempt).await;
    cluster.wait_for(tasks[0].attempt, ExecutionState::Canceled).await;
    cluster.assert_clean();
    reported.dedup();
    reported
}

const FEW_ROWS: Source = ("{\"rows\": 4, \"rows-per-second\": 100000}", 1);
/// One row per second over all splits: each split has its first row after an hour.
const SELDOM: Source = ("{\"rows-per-second\": 1}", 3_600);

/// The split is read completely before the next report is due.
#[tokio::test]
async fn a_source_that_waits_for_splits_pauses_no_other() {
    // It reports nothing before it has a watermark, as in Flink.
    let reported = reported_until(i64::MAX, &relay::Relay::of_splits(), FEW_ROWS, |_| ()).await;
    assert!(reported.iter().all(|watermark| [10, i64::MAX].contains(watermark)), "{reported:?}");
}

/// Flink's `SourceOperator` reports the maximum watermark while it is idle.
#[tokio::test]
async fn a_source_that_is_idle_holds_nobody_back() {
    let idle_soon = |node: &mut StreamNode| node.idle_timeout_ms = Some(50);
    let reported = reported_until(i64::MAX, &relay::Relay::of_splits(), SELDOM, idle_soon).await;
    assert!(reported.iter().all(|watermark| [10, i64::MAX].contains(watermark)), "{reported:?}");
}

#[tokio::test]
async fn a_watermark_that_depends_on_the_time_advances_while_there_are_no_records() {
    let timers = "(call $emit-watermark (local.get $node) (i64.const 7000))".to_owned();
    let relay = relay::Relay { timers, ..relay::Relay::of_splits() };
    let periodic = |node: &mut StreamNode| node.periodic_watermarks = true;
    assert_eq!(reported_until(7_000, &relay, SELDOM, periodic).await, [7_000]);
}
