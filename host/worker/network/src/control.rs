//! The control RPC between JobManager and TaskManagers. It uses tonic for gRPC, and serde for the messages.
//!
//! A TaskManager connects to the JobManager and keeps one bidirectional stream open while it is registered. The stream
//! carries the messages of [`millrace_protocol`] in order. The registration ends with the stream. Separate calls on the
//! same connection fetch components, so that a large component delays no message.
//!
//! Invariants:
//! - The first message states the TaskManager's versions and id; nothing else is accepted before the welcome.
//! - A message that cannot be decoded, is too large or comes out of turn ends its connection and is counted; other
//!   connections are not affected.
//! - Both directions are bounded: if a peer does not read, the sender waits. Either side closes the connection after
//!   the heartbeat timeout passes without a message.

mod client;
mod codec;
mod error;
mod handler;
mod link;
mod messages;
mod questions;
mod server;
mod session;

pub use client::{ComponentClient, ControlClient, ControlClientOptions, ControlEvent, LogAnswers};
pub use error::{ControlError, LinkClosed};
pub use handler::{
    ControlHandler, ControlServerOptions, ControlServerStats, HttpRequest, HttpResponse, LeaderHandler, Mounted,
};
pub use link::TaskManagerLink;
pub use server::ControlServer;
