//! The core of one subtask: watermarks, the end of input, timers, barriers, uploads. Pure.
//!
//! Invariants:
//! - A watermark never decreases. It passes an operator only after all timers up to that watermark have fired.
//! - An operator finishes once: after the end of all its inputs and after its last watermark. Rows that it emits while
//!   finishing reach downstream operators before their last watermark.
//! - No clock and no IO: the runner passes events in and executes the resulting commands.
//!
//! The runner passes the events of each gate's channels to a [`WatermarkValve`]. It passes the per-split watermarks of
//! a source to [`SplitWatermarks`]. It applies the results of both to [`ChainProgress`], and executes the returned
//! [`Command`]s. [`TimerService`] holds the timers. [`BarrierAligner`] decides when a snapshot is taken. [`Orders`]
//! holds the JobMaster's pending orders for the task. [`TaskProtocol`] and [`Gates`] combine these parts: they decide
//! how a task handles each order, barrier and end of input, independently of its operators. [`UploadCore`] decides
//! how a snapshot becomes durable, and when it is acknowledged.

mod aligner;
pub mod catching_up;
mod error;
mod gates;
pub mod lookahead;
mod orders;
mod pending_output;
mod presence_tracker;
mod progress;
mod protocol;
mod slots;
pub mod split_queue;
mod splits;
mod stale;
mod timers;
mod topology;
mod uploads;
mod valve;

pub use aligner::{AlignerCommand, BarrierAligner, CHECKPOINTS_TRACKED_MAX};
pub use error::{ProgressError, TimerError};
pub use gates::{GatedBody, Gates, Signal};
pub use orders::{ORDERED_CHECKPOINTS_MAX, Orders};
pub use pending_output::PendingOutput;
pub use presence_tracker::PresenceTracker;
pub use progress::{ChainProgress, Command, Input};
pub use protocol::{Alignment, SourceBody, TaskBody, TaskProtocol};
pub use slots::{EpochFence, Grant, SlotTable};
pub use splits::{SplitProgress, SplitWatermarks};
pub use stale::{StaleCounts, StaleReason};
pub use timers::{TIMER_CHUNK_BYTES_MAX, TimerLimits, TimerService};
pub use uploads::{
    BlobContent, ChainSegment, Chains, Folder, Merge, MergePolicy, MergeTicket, OperatorParts, OvertakenRecords,
    SegmentChain, SegmentHandle, SegmentsWritten, Snapshot, UNWRITTEN_MAX, UploadCommand, UploadCore, UploadInput,
    UploadSpec,
};
pub use valve::{GateProgress, WatermarkValve};
