//! The data plane: channels with credits, the gates that read them, and the writers that distribute records over them.
//!
//! Invariants:
//! - Every item waits for credit before it is sent. An overtaking barrier never waits: it is sent only if there is
//!   room.
//! - A channel holds at most [`CHANNEL_ITEMS_MAX`] items and [`BARRIERS_MAX`] overtaking barriers.
//! - All channels of a TaskManager together hold at most its [`BufferBudget`] plus one batch per channel. A writer
//!   holds a few more batches that have no credit yet.
//! - A channel whose consumer takes its items always makes progress, whatever other channels do ([`BufferBudget`]'s
//!   module explains why).
//! - A batch is moved or shared. It is copied only where rows are regrouped: partitioned by key, or joined because a
//!   batch is too small.
//! - When either end of a channel is lost, the other end learns of it, and nothing of the channel remains.
//!
//! A channel leads from a [`ChannelSender`] to a [`Gate`]. Within one process, the two share a queue. Between
//! processes, tasks use the same two types, and a [`DataPlane`] on each side connects them. The receiving data plane
//! gets a sender from the [`Exchange`] and uses it to pass arriving frames to the gate. When the gate returns credits,
//! that data plane grants them to the producer.

mod budget;
mod capture;
mod channel;
pub mod control;
mod credit;
mod error;
mod exchange;
mod gate;
mod item;
mod pace;
mod plane;
mod priority;
mod selector;
#[cfg(test)]
mod tests_support;
mod watermark_limit;
mod writer;

pub use budget::BufferBudget;
pub use capture::{CaptureError, InFlight};
pub use channel::ChannelSender;
pub use credit::Credit;
pub use error::{Cause, ChannelClosed, DataPlaneError, ExchangeError, GateError, WriteError};
pub use exchange::{CONNECT_TIMEOUT, Exchange};
pub use gate::{Gate, Received};
pub use item::{BARRIERS_MAX, CHANNEL_ITEMS_MAX, Item};
pub use plane::{DataPlane, DataPlaneOptions, DataPlaneStats};
pub use writer::{EdgeOptions, OutputEdgeWriter};
