//! Errors of the channels between tasks.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use millrace_graph::Partitioning;
use millrace_protocol::ChannelId;
use millrace_types::TaskManagerId;
use millrace_wire::ID_BYTES_MAX;

/// Why the other end of a channel is gone, if known.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Cause(pub(crate) Option<Arc<str>>);

impl Cause {
    pub(crate) fn of(text: &str) -> Self {
        Self(Some(Arc::from(text)))
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.as_deref().unwrap_or("its task failed or was cancelled; see that task's failure"))
    }
}

/// The consumer of a channel is gone: its task has ended, and the producer's task is about to be notified.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the consumer of channel {} -> {} (edge {}) is gone: {cause}",
    channel.source_subtask, channel.target_subtask, channel.edge
)]
pub struct ChannelClosed {
    pub channel: ChannelId,
    pub cause: Cause,
}

/// Why a gate returns no more items.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GateError {
    /// The producer was lost before the end of its output.
    #[error(
        "the producer of channel {} -> {} (edge {}) is gone before the end of its output: {cause}",
        channel.source_subtask, channel.target_subtask, channel.edge
    )]
    ProducerGone { channel: ChannelId, cause: Cause },
}

/// Why two tasks could not be connected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ExchangeError {
    /// The other side did not connect in time.
    #[error(
        "channel {} -> {} (edge {}) was not connected within {} s: the task at its other end did not start; see that \
         task's state", channel.source_subtask, channel.target_subtask, channel.edge, waited.as_secs()
    )]
    TimedOut {
        /// The channel, or one of them if several are missing.
        channel: ChannelId,
        waited: Duration,
    },
    /// This end of the channel exists already.
    #[error(
        "channel {} -> {} (edge {}) is already open at this end: the attempt was deployed twice",
        channel.source_subtask, channel.target_subtask, channel.edge
    )]
    Duplicate { channel: ChannelId },
    /// The consumer's TaskManager has no such consumer.
    #[error(
        "channel {} -> {} (edge {}) was refused by TaskManager {peer}: {reason}",
        channel.source_subtask, channel.target_subtask, channel.edge
    )]
    Refused { channel: ChannelId, peer: TaskManagerId, reason: String },
    /// The consumer's TaskManager cannot be reached.
    #[error(
        "channel {} -> {} (edge {}) has no connection to TaskManager {peer} at {address}: {reason}",
        channel.source_subtask, channel.target_subtask, channel.edge
    )]
    Unreachable { channel: ChannelId, peer: TaskManagerId, address: String, reason: String },
}

/// Why a TaskManager cannot accept records from others.
#[derive(Debug, thiserror::Error)]
pub enum DataPlaneError {
    #[error("cannot listen for data exchange on {address}: {source}; choose a free local address and port")]
    Listen { address: String, source: io::Error },
    /// This TaskManager has no address to advertise to others.
    #[error(
        "the data port listens on all interfaces ({address}): set the host name that other TaskManagers should \
         connect to"
    )]
    NoHost { address: SocketAddr },
    /// The id does not fit into a handshake.
    #[error("the id of a TaskManager has {bytes} bytes, but must have 1 to {ID_BYTES_MAX}")]
    Id {
        /// The id's length.
        bytes: usize,
    },
}

/// Why a batch cannot be written to an edge.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// The consumer of a channel is gone.
    #[error(transparent)]
    Closed(#[from] ChannelClosed),
    /// The edge is partitioned by key, and the batch has no keys.
    #[error(
        "a batch without keys was emitted to an edge that is partitioned by key: emit it KEYED, through the port of \
         a keyed stream"
    )]
    NoKeys,
    /// The edge's number of channels does not fit its partitioning.
    #[error("an edge of partitioning {partitioning} has {channels} channels, but needs {expected}")]
    Channels {
        partitioning: Partitioning,
        channels: usize,
        /// The expected number, in words.
        expected: &'static str,
    },
}
