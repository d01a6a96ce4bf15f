//! The items of a channel.

use std::sync::Arc;

use millrace_types::{Barrier, EventTime};
use millrace_wire::BatchView;

/// Maximum number of items in a channel, batches and watermarks together. The end of input does not count.
pub const CHANNEL_ITEMS_MAX: usize = 8;

/// Maximum number of overtaking barriers in a channel: one for the current checkpoint, and one for an earlier
/// checkpoint that was aborted.
pub const BARRIERS_MAX: usize = 2;

/// Maximum number of a channel's entries in its gate's queue: items, overtaking barriers, the end, and the report that
/// the producer is gone.
pub(crate) const ARRIVALS_MAX: usize = CHANNEL_ITEMS_MAX + BARRIERS_MAX + 2;

/// An item in a channel. Items arrive in the order in which they were sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Item {
    /// Records.
    Batch(BatchView),
    /// A time in milliseconds since 1970. No record with this or an earlier timestamp follows.
    Watermark(EventTime),
    /// Whether to expect records and watermarks: Flink's `WatermarkStatus`. A channel is active at first.
    Status {
        /// Whether the channel is idle from here on.
        idle: bool,
    },
    /// Earlier items belong to the checkpoint, later ones do not.
    Barrier(Arc<Barrier>),
    /// Announces that a barrier is in a channel and that its checkpoint may become unaligned. The gate creates this
    /// item and returns it ahead of the queued items; it is never sent. The barrier itself follows in order.
    Announced {
        barrier: Arc<Barrier>,
        /// Whether the barrier has overtaken unsent items at the producer. If so, it should overtake here too.
        overtaking: bool,
    },
    /// Nothing follows.
    EndOfInput,
}

impl Item {
    /// Returns the buffer space that the item needs, in bytes.
    pub fn byte_len(&self) -> usize {
        match self {
            Self::Batch(batch) => batch.byte_len(),
            Self::Watermark(_) | Self::Status { .. } | Self::Barrier(_) | Self::Announced { .. } | Self::EndOfInput => {
                0
            }
        }
    }
}
