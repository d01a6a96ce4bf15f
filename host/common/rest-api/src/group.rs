//! The group of JobManagers: a Millrace extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::health::ProcessHealth;

/// `GET /cluster/members`: the group, as seen by the member that answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct GroupInfo {
    /// Id of the member that answers.
    pub answered_by: u64,
    /// Id of the leader, if known.
    pub leader: Option<u64>,
    /// The current Raft term.
    pub term: u64,
    /// Index of the newest entry in the answering member's log.
    pub last_log_index: Option<u64>,
    /// Index of the newest entry that the answering member has applied.
    pub applied_index: Option<u64>,
    /// The protocol version that all processes speak. It rises when the last process of a rolling upgrade is replaced.
    #[serde(default)]
    pub cluster_version: u32,
    /// The newest protocol version that the answering member can speak.
    #[serde(default)]
    pub newest_version: u32,
    /// The members, by id.
    pub members: Vec<MemberInfo>,
}

/// A member of the group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct MemberInfo {
    /// Its id.
    pub id: u64,
    /// The address for other members and TaskManagers; empty if it has none yet.
    pub rpc: String,
    /// The address for clients.
    pub rest: String,
    /// `leader`, `voter` or `learner`. A learner does not vote.
    pub role: String,
    /// Number of log entries that the member lacks. Only the leader reports it.
    pub lag: Option<u64>,
    /// Milliseconds since the leader sent the last request that this member answered. Only the leader reports it.
    pub last_answer_ms: Option<u64>,
    /// Whether the member answered within the leader's lease. Only the leader reports this field.
    pub reachable: Option<bool>,
    /// Its storage, links and clock. Only the leader reports this field.
    #[serde(default)]
    pub health: Option<ProcessHealth>,
}

/// Body of `POST /cluster/members`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct NewMember {
    /// An id that no member of the group has ever had.
    pub id: u64,
    /// The address for other members and TaskManagers, `HOST:PORT`.
    pub rpc: String,
    /// The address for clients, `HOST:PORT`.
    pub rest: String,
}

/// Body of `PUT /cluster/members/:id`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct NewAddresses {
    /// The address for other members and TaskManagers, `HOST:PORT`.
    pub rpc: String,
    /// The address for clients, `HOST:PORT`.
    pub rest: String,
}
