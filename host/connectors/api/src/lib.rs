//! The traits of native sources, sinks and operators, their options, and the rules for what they may access.
//!
//! A connector is checked when the application is submitted. The JobMaster then lists a source's splits, and each task
//! opens its connectors. `entry.rs` explains how to add a connector.
//!
//! Invariants:
//! - Connectors only open what [`AccessPolicy`] covers: no path outside the file roots, even through symbolic links or `..`,
//!   and no endpoint that was not granted.
//! - File IO runs in blocking threads, in big chunks, so that a disk never holds up an async worker.
//! - Memory is limited to one chunk, or the longest allowed record.
//! - Reading a split can resume from every offset that a reader returned, and gives the same rows.
//! - Output becomes visible only when it is complete; with checkpoints, when the checkpoint that covers it is complete.

mod access_policy;
mod async_io;
mod backlog;
mod bad_records;
mod blocking;
pub mod change_events;
mod clock;
mod connector;
mod endpoints;
mod entry;
mod error;
mod event_check;
mod history;
mod leader;
mod mirror_target;
pub mod options;
mod origins;
mod pending;
mod reserved;
mod roots;
mod saved;
mod secret_fragments;
pub mod secret_text;
mod secrets;
mod server_objects;
mod sink;
mod source;
pub mod table;
mod used_secrets;

pub use access_policy::AccessPolicy;
pub use async_io::{AsyncEvent, AsyncFunction, AsyncRequests, AsyncRow, AsyncSettings, ResultOrder};
pub use backlog::{Backlog, EndWatch, Lag};
pub use bad_records::{BadRecord, BadRecords};
pub use blocking::{BLOCKING_NS, blocking, thread_processor_ns};
pub use clock::now_ms;
pub use connector::{
    Arrived, AsyncOperator, Delivery, InputSchema, Listing, OperatorConnector, RecordCheck, Revision, SinkConnector,
    SinkProperties, SourceConnector, SplitOrder,
};
pub use endpoints::{Endpoints, Permit};
pub use entry::{Connectors, Entry};
pub use error::ConnectorError;
pub use event_check::EventCheck;
pub use history::{Replay, SourceHistory};
pub use leader::{Leader, LeaderLink, unexpected_answer};
pub use millrace_protocol::{DataCounter, TableState, TableStatus};
pub use mirror_target::{EachRow, MirrorTarget};
pub use origins::Origin;
pub use pending::Pending;
pub use reserved::{Contents, Reserved};
pub use roots::{FileRoots, OWN_FOLDER_SCHEME};
pub use saved::Saved;
pub use secrets::{PLACEHOLDER, SecretName, Secrets};
pub use server_objects::{Occupancy, ServerObject, ServerObjects};
pub use sink::{CollectSender, RestoredSink, Sink, SinkContext, TaskLog};
pub use source::{PollStatus, Polled, SourceContext, SourceReader};
pub use used_secrets::UsedSecrets;
