//! The memory budget for batches between tasks, shared by a whole TaskManager.
//!
//! # Why no task waits forever for a buffer
//!
//! A batch needs one of two kinds of credit. The channel's own *exclusive* credit covers one batch of any size and is
//! tried first. Otherwise the batch takes its size in bytes from the shared budget. A sender therefore waits for
//! buffers only while a batch of the same channel is queued in its gate. The consumer needs no buffer to take that
//! batch, and taking it returns the credit. So a sender waits only for its own consumer, never for another channel,
//! however the budget is spread.
//!
//! The task graph has no cycle, and sinks wait for no task, so some task can always continue. The same holds during
//! barrier alignment, when a task leaves some channels unread: the other channels still deliver their data with their
//! exclusive credits.
//!
//! Between two TaskManagers a batch needs credits on both sides, and the argument holds for each:
//!
//! - *The consumer.* Its TaskManager reserves credits for the channel: places in the gate's queue, the exclusive
//!   credit, and some bytes of the budget ([`BufferBudget::window_bytes`]). It grants them to the producer in advance,
//!   so reserved memory backs each grant. It grants a returned exclusive credit again at once. It never waits for the
//!   budget, and takes only bytes that are free. Each item that leaves the gate returns a place, and places are granted
//!   again once half of them are back. So the producer waits for the consumer's credits only while an item of this
//!   channel is on the wire or queued in the gate.
//! - *The wire.* Each arriving item has a reserved place. The connection's reader therefore never waits for a gate, a
//!   budget or its own writer, whatever the connection's channels do. So all data on the wire arrives.
//! - *The producer.* Until a batch is written to the socket, it holds the channel's local exclusive credit or bytes of
//!   the producer's budget. The exclusive credit is in use only while a batch of this channel waits to be written. That
//!   write completes, because the reader at the other end never waits.
//!
//! Granted bytes that stay unused block nobody, since no channel needs the budget to make progress.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use millrace_types::BATCH_BYTES;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Number of batches budgeted per channel: one in transit, and one that the writer is filling.
const BATCHES_PER_CHANNEL: usize = 2;

/// Remote producers may be granted `1 / WINDOWS_PART` of the budget in advance.
const WINDOWS_PART: usize = 4;

/// Maximum number of bytes granted in advance to a channel's remote producer, besides the exclusive credit. This is
/// enough to keep the producer sending while a grant is in transit.
pub(crate) const WINDOW_BYTES_MAX: usize = 4 * BATCH_BYTES as usize;

/// Minimum target size of a batch, however many channels share the budget, in bytes.
const BATCH_BYTES_MIN: usize = 1024;

/// The buffer space that a batch may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Buffers {
    Any,
    /// Only the channel's exclusive credit, so the batch waits until the gate has taken the one before it.
    Exclusive,
}

/// The buffer budget of a TaskManager. Cheap to clone; all clones share one budget.
#[derive(Debug, Clone)]
pub struct BufferBudget {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    /// One permit for each byte.
    floating: Arc<Semaphore>,
    total_bytes: u32,
    channels: AtomicUsize,
}

/// A guard that counts a channel as a user of the budget.
#[derive(Debug)]
pub(crate) struct ChannelShare(Arc<Shared>);

impl Drop for ChannelShare {
    fn drop(&mut self) {
        self.0.channels.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Default for BufferBudget {
    fn default() -> Self {
        Self::new(Self::DEFAULT_BYTES)
    }
}

impl BufferBudget {
    /// Default size of a budget, in bytes.
    pub const DEFAULT_BYTES: u32 = 64 * 1024 * 1024;

    pub fn new(bytes: u32) -> Self {
        let floating = Arc::new(Semaphore::new(bytes as usize));
        Self { shared: Arc::new(Shared { floating, total_bytes: bytes, channels: AtomicUsize::new(0) }) }
    }

    /// Returns the target size of a batch in bytes: [`BATCH_BYTES`], or less if the budget could not hold batches of
    /// that size for all channels.
    pub fn batch_bytes(&self) -> usize {
        let channels = self.live_channels().max(1);
        let share = self.shared.total_bytes as usize / channels.saturating_mul(BATCHES_PER_CHANNEL);
        share.clamp(BATCH_BYTES_MIN, BATCH_BYTES as usize)
    }

    /// Returns how many bytes a channel with a remote producer may be granted in advance. All such channels together
    /// take a quarter of the budget.
    pub(crate) fn window_bytes(&self) -> usize {
        let share = self.shared.total_bytes as usize / self.live_channels().max(1).saturating_mul(WINDOWS_PART);
        share.min(WINDOW_BYTES_MAX)
    }

    pub fn live_channels(&self) -> usize {
        self.shared.channels.load(Ordering::Relaxed)
    }

    /// Returns the size of the whole budget, in bytes.
    pub fn total_bytes(&self) -> usize {
        self.shared.total_bytes as usize
    }

    /// Returns the number of unused bytes. Exclusive credits do not count.
    pub fn free_bytes(&self) -> usize {
        self.shared.floating.available_permits()
    }

    pub(crate) fn share(&self) -> ChannelShare {
        self.shared.channels.fetch_add(1, Ordering::Relaxed);
        ChannelShare(Arc::clone(&self.shared))
    }

    /// Returns the permits for a batch. A batch larger than the whole budget takes all of it.
    fn permits(&self, bytes: usize) -> u32 {
        u32::try_from(bytes).unwrap_or(u32::MAX).min(self.shared.total_bytes)
    }

    pub(crate) fn try_take(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.shared.floating).try_acquire_many_owned(self.permits(bytes)).ok()
    }

    /// Waits until the bytes are free, and takes them. Never returns `None`, since the semaphore is never closed.
    /// Cancel-safe.
    pub(crate) async fn take(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.shared.floating).acquire_many_owned(self.permits(bytes)).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_shrink_so_that_very_many_channels_fit() {
        let budget = BufferBudget::default();
        assert_eq!(budget.batch_bytes(), BATCH_BYTES as usize);
        let shares: Vec<_> = (0..128 * 128).map(|_| budget.share()).collect();
        assert!(budget.batch_bytes() * shares.len() * BATCHES_PER_CHANNEL <= BufferBudget::DEFAULT_BYTES as usize);
        drop(shares);
        assert_eq!(budget.live_channels(), 0);
        assert_eq!(budget.batch_bytes(), BATCH_BYTES as usize);
    }

    #[tokio::test]
    async fn a_batch_larger_than_the_budget_takes_all_of_it() {
        let budget = BufferBudget::new(1_000);
        let taken = budget.take(5_000).await;
        assert!(taken.is_some());
        assert!(budget.try_take(1).is_none());
        drop(taken);
        assert_eq!(budget.free_bytes(), 1_000);
    }
}
