//! The members of the group and their status.

use std::time::Duration;

use crate::types::{MemberAddresses, MemberId};

/// The status of the group, as one member sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupStatus {
    /// The member that reports this status.
    pub member: MemberId,
    /// `None` if no leader is known.
    pub leader: Option<MemberId>,
    pub term: u64,
    /// The newest entry in this member's log.
    pub last_log_index: Option<u64>,
    /// The newest entry that this member has applied.
    pub applied_index: Option<u64>,
    /// The newest entry in this member's snapshot.
    pub snapshot_index: Option<u64>,
    /// How often this member has synced its file since it started.
    pub syncs: u64,
    /// The members, by id.
    pub members: Vec<MemberStatus>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    pub id: MemberId,
    pub addresses: MemberAddresses,
    pub role: MemberRole,
    /// The newest entry that the member is known to have. Known to the leader only, once it has reached the member.
    pub matched_index: Option<u64>,
    /// Number of entries that the member lacks. Known to the leader only.
    pub lag: Option<u64>,
    /// Time since the leader sent the last call that the member answered. Known to the leader only; `None` if it never
    /// answered.
    pub last_answer: Option<Duration>,
    /// Whether the member answered within the lease. Known to the leader only.
    pub reachable: Option<bool>,
    /// Why the member's newest probe of the storage has failed; `None` if it succeeded, or the outcome is unknown.
    pub storage_problem: Option<String>,
    /// The member's wall clock minus the leader's, corrected for the round trip; `None` if it is unknown.
    pub clock_skew_ms: Option<i64>,
    /// The members that do not answer this member's calls; empty if that is unknown.
    pub unreachable_members: Vec<MemberId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberRole {
    Leader,
    Voter,
    /// Receives the log without a vote, because it is new or being removed.
    Learner,
}
