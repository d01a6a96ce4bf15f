//! Captures the in-flight data of an unaligned checkpoint: the batches that its barrier has overtaken in the channels.
//!
//! Invariant: a batch is captured once, when it leaves the gate's queue. Whether it is then processed or set aside does
//! not affect the capture.

use millrace_types::{CheckpointId, format_bytes};
use millrace_wire::BatchView;

use crate::item::Item;

/// A batch that a barrier has overtaken. It shares its bytes with the processed batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InFlight {
    /// The channel: its position in the gate, or among the writer's channels.
    pub channel: usize,
    pub batch: BatchView,
}

/// Why the in-flight data is incomplete. The checkpoint then fails.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CaptureError {
    /// A producer took too long to pass the barrier on.
    #[error(
        "checkpoint {checkpoint} has more than {} of in-flight data in one task: a producer took too long to forward \
         the barrier; raise the timeout of aligned checkpoints", format_bytes(*bytes_max as u64)
    )]
    TooLarge {
        checkpoint: CheckpointId,
        /// The limit, in bytes.
        bytes_max: usize,
    },
    /// A channel has delivered the barrier of a newer checkpoint instead of the expected barrier.
    #[error("checkpoint {checkpoint} was abandoned by a producer, which has forwarded checkpoint {newer} instead")]
    Subsumed { checkpoint: CheckpointId, newer: CheckpointId },
}

/// The capture of one checkpoint in one gate.
#[derive(Debug)]
pub(crate) struct Capture {
    pub checkpoint: CheckpointId,
    /// For each channel, whether its barrier has yet to arrive.
    open: Vec<bool>,
    left: usize,
    bytes: usize,
    bytes_max: usize,
    batches: Vec<InFlight>,
    error: Option<CaptureError>,
}

impl Capture {
    pub(crate) fn new(checkpoint: CheckpointId, channels: &[usize], of: usize, bytes_max: usize) -> Self {
        let mut open = vec![false; of];
        channels.iter().for_each(|channel| open[*channel] = true);
        let left = open.iter().filter(|open| **open).count();
        Self { checkpoint, open, left, bytes: 0, bytes_max, batches: Vec::new(), error: None }
    }

    /// Captures an item that leaves the queue, if it is in-flight data. Returns whether the item is this checkpoint's
    /// barrier, which the caller then drops.
    pub(crate) fn see(&mut self, channel: usize, item: &Item) -> bool {
        if !self.open[channel] || self.error.is_some() {
            return matches!(item, Item::Barrier(barrier) if barrier.checkpoint == self.checkpoint);
        }
        match item {
            Item::Batch(batch) => {
                self.bytes += batch.byte_len();
                self.batches.push(InFlight { channel, batch: batch.clone() });
                if self.bytes > self.bytes_max {
                    let checkpoint = self.checkpoint;
                    let bytes_max = self.bytes_max;
                    self.fail(CaptureError::TooLarge { checkpoint, bytes_max });
                }
            }
            Item::Barrier(barrier) if barrier.checkpoint > self.checkpoint => {
                self.fail(CaptureError::Subsumed { checkpoint: self.checkpoint, newer: barrier.checkpoint });
            }
            Item::Barrier(barrier) if barrier.checkpoint == self.checkpoint => {
                self.close(channel);
                return true;
            }
            Item::EndOfInput => self.close(channel),
            Item::Barrier(_) | Item::Watermark(_) | Item::Status { .. } | Item::Announced { .. } => {}
        }
        false
    }

    fn close(&mut self, channel: usize) {
        self.open[channel] = false;
        self.left -= 1;
    }

    fn fail(&mut self, error: CaptureError) {
        self.batches = Vec::new();
        self.error = Some(error);
    }

    pub(crate) fn is_over(&self) -> bool {
        self.left == 0 || self.error.is_some()
    }

    pub(crate) fn finish(self) -> Result<Vec<InFlight>, CaptureError> {
        self.error.map_or(Ok(self.batches), Err)
    }
}

#[cfg(test)]
mod tests;
