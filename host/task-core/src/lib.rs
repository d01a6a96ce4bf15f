//! The core of one subtask: watermarks, the end of input, timers, barriers. Pure.
//!
//! Invariants:
//! - A watermark never decreases. It passes an operator only after all timers up to that watermark have fired.
//! - An operator finishes once: after the end of all its inputs and after its last watermark. What it emits while it
//!   finishes still precedes the last watermark of downstream operators.
//! - No clock and no IO: the runner passes events in and executes the resulting commands.
//!
//! The runner passes the events of each gate's channels to a [`WatermarkValve`], and the watermarks that guests emit
//! for the splits of a source to [`SplitWatermarks`]. It applies their results to [`ChainProgress`], and executes the
//! [`Command`]s that this returns. [`TimerService`] holds the timers that watermarks make due. [`BarrierAligner`]
//! decides when a snapshot is taken. [`Orders`] holds the JobMaster's pending orders for the task. [`TaskProtocol`] and
//! [`Gates`] combine these: they decide how a task handles each order, barrier and end, independently of its operators.

mod aligner;
mod error;
mod gates;
mod orders;
mod progress;
mod protocol;
mod splits;
mod timers;
mod topology;
mod valve;

pub use aligner::{AlignerCommand, BarrierAligner, CHECKPOINTS_TRACKED_MAX};
pub use error::{ProgressError, TimerError};
pub use gates::{GatedBody, Gates, Signal};
pub use orders::{ORDERED_CHECKPOINTS_MAX, Orders};
pub use progress::{ChainProgress, Command, Input};
pub use protocol::{Alignment, SourceBody, TaskBody, TaskProtocol};
pub use splits::{SplitProgress, SplitWatermarks};
pub use timers::{TIMER_CHUNK_BYTES_MAX, TimerLimits, TimerService};
pub use valve::{GateProgress, WatermarkValve};
