//! Tests the limit on the rate of watermarks.
#![allow(clippy::unwrap_used, reason = "tests")]

use millrace_types::Alignment;
use rand::SeedableRng;

use super::*;
use crate::Gate;
use crate::tests_support::{barrier, channels, keyed_batch};
use crate::watermark_limit::{BURST_MAX, NARROW_CHANNELS_MAX};

const INTERVAL: Duration = Duration::from_millis(200);
const BUFFER_TIMEOUT: Duration = Duration::from_millis(5);
const WIDE: u32 = NARROW_CHANNELS_MAX as u32 + 1;
const BURST: usize = BURST_MAX as usize;

struct Edge {
    writer: OutputEdgeWriter,
    gate: Gate,
    now: Instant,
    watermark: EventTime,
}

impl Edge {
    async fn new(count: u32, watermark_interval: Duration, buffer_timeout: Duration) -> Self {
        let budget = BufferBudget::default();
        let (senders, gate) = channels(count, &budget).await;
        let options = EdgeOptions {
            partitioning: Partitioning::Broadcast,
            target_parallelism: count,
            target_max_parallelism: 128,
            subtask: 0,
            buffer_timeout,
            watermark_interval,
        };
        let writer = OutputEdgeWriter::new(&options, senders, budget, StdRng::seed_from_u64(7)).unwrap();
        Self { writer, gate, now: Instant::now(), watermark: 0 }
    }

    async fn wide() -> Self {
        Self::new(WIDE, INTERVAL, BUFFER_TIMEOUT).await
    }

    /// Returns the items that have reached the first channel since the last call.
    fn received(&mut self) -> Vec<Item> {
        assert!(self.writer.try_drain().unwrap());
        let mut items = Vec::new();
        while let Some(received) = self.gate.try_recv().unwrap() {
            if received.channel == 0 {
                items.push(received.item);
            }
        }
        items
    }

    /// Pushes rising watermarks with a pause after each. Returns how many were sent at once.
    fn push_watermarks(&mut self, count: usize, pause_ms: u64) -> usize {
        let mut sent = 0;
        for _ in 0..count {
            self.watermark += 1;
            self.writer.push_watermark(self.watermark, self.now);
            sent += usize::from(self.received().contains(&Item::Watermark(self.watermark)));
            self.now += Duration::from_millis(pause_ms);
        }
        sent
    }
}

#[tokio::test]
async fn dense_watermarks_are_sent_once_per_interval() {
    assert_eq!(Edge::wide().await.push_watermarks(201, 10), BURST + 10);
}

#[tokio::test]
async fn sparse_watermarks_are_not_delayed() {
    let mut edge = Edge::wide().await;
    assert_eq!(edge.push_watermarks(20, 200), 20);
    assert_eq!(edge.push_watermarks(BURST, 1), BURST);
}

#[tokio::test]
async fn few_channels_or_a_duration_of_zero_turn_the_limit_off() {
    for mut edge in [
        Edge::new(WIDE - 1, INTERVAL, BUFFER_TIMEOUT).await,
        Edge::new(WIDE, Duration::ZERO, BUFFER_TIMEOUT).await,
        Edge::new(WIDE, INTERVAL, Duration::ZERO).await,
    ] {
        assert_eq!(edge.push_watermarks(20, 0), 20);
    }
}

#[tokio::test]
async fn the_newest_watermark_follows_the_buffered_rows_at_its_deadline() {
    let mut edge = Edge::wide().await;
    let deadline = edge.now + INTERVAL;
    edge.push_watermarks(9, 0);

    edge.now = deadline - Duration::from_millis(1);
    edge.writer.push_batch(&keyed_batch(&[1], 0, 10), edge.now).unwrap();
    edge.writer.flush_due(edge.now);
    assert_eq!(edge.push_watermarks(1, 0), 0);
    assert_eq!(edge.writer.next_flush_deadline(), Some(deadline));

    edge.writer.flush_due(deadline);
    assert!(matches!(edge.received()[..], [Item::Batch(_), Item::Watermark(10)]));
    assert_eq!(edge.writer.next_flush_deadline(), None);
}

#[tokio::test]
async fn a_held_watermark_precedes_barriers_idleness_and_the_end() {
    let events: [fn(&mut Edge); 4] = [
        |edge| edge.writer.push_barrier(&barrier(1, Alignment::Aligned)),
        |edge| edge.writer.push_status(true),
        |edge| edge.writer.push_watermark(MAX_EVENT_TIME, edge.now),
        |edge| edge.writer.push_end(),
    ];
    for event in events {
        let mut edge = Edge::wide().await;
        edge.push_watermarks(10, 0);

        event(&mut edge);
        let items = edge.received();
        assert!(matches!(items[..], [Item::Watermark(10), _]), "{items:?}");
    }
}

#[tokio::test]
async fn an_output_that_has_to_catch_up_after_idleness_holds_no_watermark() {
    let mut edge = Edge::wide().await;
    // The first time, it has had no watermark, so consumers wait for it.
    for expected in [BURST, 20] {
        edge.writer.push_status(true);
        edge.received();
        edge.writer.push_status(false);
        assert_eq!(edge.push_watermarks(20, 0), expected);
    }
}
