//! The types that Raft needs: log entries, responses and members.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Cursor;

use millrace_metadata_core::{Applied, Command, Rejection};
use millrace_types::LeaderEpoch;
use serde::{Deserialize, Serialize};

openraft::declare_raft_types!(
    pub(crate) RaftTypes:
        D = Batch,
        R = Answers,
        NodeId = MemberId,
        Node = MemberAddresses,
        Entry = openraft::Entry<RaftTypes>,
        SnapshotData = Cursor<Vec<u8>>,
        AsyncRuntime = openraft::TokioRuntime,
);

pub(crate) type Raft = openraft::Raft<RaftTypes>;
pub(crate) type Entry = openraft::Entry<RaftTypes>;
pub(crate) type LogId = openraft::LogId<MemberId>;
pub(crate) type Vote = openraft::Vote<MemberId>;
pub(crate) type StoredMembership = openraft::StoredMembership<MemberId, MemberAddresses>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<MemberId, MemberAddresses>;
pub(crate) type Metrics = openraft::RaftMetrics<MemberId, MemberAddresses>;

/// Id of a member, from 1.
pub type MemberId = u64;

/// Members by id.
pub(crate) type Members = BTreeMap<MemberId, MemberAddresses>;

/// The addresses of a member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberAddresses {
    /// Address for the other members and TaskManagers, `HOST:PORT`; empty while the member is alone and embedded.
    pub rpc: String,
    /// Address for clients, `HOST:PORT`; may be empty.
    pub rest: String,
}

impl fmt::Display for MemberAddresses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.rpc.is_empty() { "no address" } else { &self.rpc })
    }
}

/// What a member that follows its list of peers keeps telling the leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Announcement {
    pub(crate) member: MemberId,
    pub(crate) peers: Members,
    /// Time since the start of its process.
    pub(crate) uptime_ms: u64,
}

/// A command, and the epoch of the leader that proposed it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Proposed {
    /// The command is refused if a later epoch has begun; `None` if any process may propose it.
    pub(crate) epoch: Option<LeaderEpoch>,
    pub(crate) command: Command,
}

/// The commands of one log entry. An empty entry changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Batch {
    pub(crate) commands: Vec<Proposed>,
}

/// The effects of an entry's commands. They never leave the process, but Raft requires a serializable type.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Answers {
    #[serde(skip)]
    pub(crate) of_commands: Vec<Result<Applied, Rejection>>,
}
