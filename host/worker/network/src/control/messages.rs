//! The messages of the control RPC, which wrap those of [`millrace_protocol`].

use bytes::Bytes;
use millrace_protocol::{Answer, LogWanted, Question, ToJobManager, ToTaskManager};
use millrace_types::{Digest, LeaderEpoch, ProtocolVersion, TaskManagerId, TenantId, VersionRange};
use serde::{Deserialize, Serialize};

/// Path of the message stream of the releases whose messages had no field names.
pub(crate) const EARLIER_CONNECT_PATH: &str = "/millrace.Control/Connect";

/// Path of the message stream.
pub(crate) const CONNECT_PATH: &str = "/millrace.Control/Session";

/// Path of the call that fetches a component.
pub(crate) const COMPONENT_PATH: &str = "/millrace.Control/FetchComponent";

/// Path of the calls of connectors.
pub(crate) const CALL_PATH: &str = "/millrace.Control/Call";

/// Maximum size of a message, in bytes. The largest in use is the deployment of a task with very many channels.
pub(crate) const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Size of the chunks in which a component is sent, in bytes.
pub(crate) const CHUNK_BYTES: usize = 1024 * 1024;

/// A message from a TaskManager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "nearly every message is of the largest variant")]
pub(crate) enum FromTaskManager {
    /// The first message.
    Hello {
        versions: VersionRange,
        id: TaskManagerId,
    },
    Message(ToJobManager),
    /// The answer to [`FromJobManager::FetchLog`].
    Log {
        /// The number of the request.
        request: u64,
        /// The lines, or the reason why there are none.
        text: Result<String, String>,
    },
    /// The answer to [`FromJobManager::Ask`].
    Answered {
        /// The number of the request.
        request: u64,
        answer: Box<Answer>,
    },
}

/// A message from the JobManager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum FromJobManager {
    /// The JobManager refuses or evicts the TaskManager, and then closes the connection.
    Refused {
        /// The reason, and what to do.
        reason: String,
    },
    /// The TaskManager is accepted. This is repeated when the cluster's version rises.
    Welcome {
        epoch: LeaderEpoch,
        /// The version that both sides speak.
        version: ProtocolVersion,
    },
    Message(Box<ToTaskManager>),
    /// A heartbeat of the JobManager.
    Alive,
    /// Addresses at which the leader's group accepts TaskManagers, `HOST:PORT`: the next leader is one of them.
    JobManagers(Vec<String>),
    /// The JobManager requests a log.
    FetchLog {
        /// Identifies the answer.
        request: u64,
        log: LogWanted,
    },
    /// The JobManager is not, or no longer, the leader; the connection ends after this.
    NotLeader {
        /// Address at which the leader accepts TaskManagers, `HOST:PORT`, if known.
        leader: Option<String>,
    },
    /// The JobManager asks for information. No decision depends on the answer.
    Ask {
        /// Identifies the answer.
        request: u64,
        question: Box<Question>,
    },
}

/// Requests a component.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ComponentRequest {
    /// The tenant whose job needs it.
    pub tenant: TenantId,
    /// The SHA-256 of its bytes.
    pub digest: Digest,
}

/// A part of a component.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ComponentChunk {
    pub bytes: Bytes,
}

#[cfg(test)]
mod tests {
    use millrace_protocol::{CallError, LeaderAnswer, LeaderRequest};
    use millrace_shapes::Shapes;

    use super::*;

    #[test]
    fn the_previous_release_can_read_the_messages_of_task_managers_and_job_managers() {
        let session = Shapes::default().with::<FromTaskManager>().with::<FromJobManager>();
        let components = session.with::<ComponentRequest>().with::<ComponentChunk>();
        let all = components.with::<LeaderRequest>().with::<Result<LeaderAnswer, CallError>>();
        all.check("control").unwrap_or_else(|faults| panic!("{faults}"));
    }
}
