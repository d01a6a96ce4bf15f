//! Asynchronous requests for rows, like Flink's `AsyncDataStream`. Many requests run at once. Results are emitted in
//! row order or in completion order.
//!
//! Invariants:
//! - At most `capacity` rows are in flight or wait to be emitted; further rows wait.
//! - A row stays in the queue until its results are emitted. Checkpoints store the queued rows. After a restore, their
//!   requests are repeated before any new request is sent.
//! - Results never overtake a watermark, nor does a watermark overtake them.

mod queue;
mod requests;

pub use queue::ResultOrder;
pub use requests::{AsyncEvent, AsyncFunction, AsyncRequests, AsyncRow, AsyncSettings};
