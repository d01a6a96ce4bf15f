//! The Raft group as one member sees it: its status, and consistent reads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use openraft::LogIdOptionExt;
use openraft::error::{CheckIsLeaderError, Fatal, ForwardToLeader, RaftError};
use tokio::runtime::Handle;
use tokio::sync::watch;

use crate::acks::Acks;
use crate::disk::Fault;
use crate::error::MetadataError;
use crate::health::Health;
use crate::leadership::Leadership;
use crate::membership::{GroupStatus, MemberRole, MemberStatus};
use crate::peers::Peers;
use crate::types::{MemberAddresses, MemberId, Metrics, Raft};

/// Time limit for a read that needs a quorum.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// The Raft group as one member sees it. Clones share it.
#[derive(Clone)]
pub(crate) struct Group {
    pub(crate) raft: Raft,
    pub(crate) runtime: Handle,
    pub(crate) acks: Arc<Acks>,
    pub(crate) health: Arc<Health>,
    pub(crate) peers: Peers,
    pub(crate) fault: Fault,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) lease: Duration,
    pub(crate) proposal_timeout: Duration,
    /// Held from the check of a change of the voters until its end.
    pub(crate) changing: Arc<tokio::sync::Mutex<()>>,
    /// Whether a proposal of this process was committed.
    pub(crate) has_decided: Arc<AtomicBool>,
    /// Whether the leader has confirmed this member's place since it started; true unless it follows its peers.
    pub(crate) has_place: Arc<AtomicBool>,
    /// How often this member's file was synced.
    pub(crate) syncs: Arc<AtomicU64>,
}

impl std::fmt::Debug for Group {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Group").finish_non_exhaustive()
    }
}

impl Group {
    pub(crate) async fn ensure_linearizable(&self) -> Result<(), MetadataError> {
        let raft = self.raft.clone();
        let read = self.runtime.spawn(async move { raft.ensure_linearizable().await });
        let read = tokio::time::timeout(READ_TIMEOUT, read).await;
        let Ok(Ok(read)) = read else { return Err(self.stopped_or(MetadataError::NotLeader { leader: None })) };
        read.map(drop).map_err(|error| match error {
            RaftError::APIError(CheckIsLeaderError::ForwardToLeader(forward)) => not_leader(forward),
            RaftError::APIError(CheckIsLeaderError::QuorumNotEnough(_)) => MetadataError::NotLeader { leader: None },
            RaftError::Fatal(fatal) => self.fatal(&fatal),
        })
    }

    /// Fails if this member does not consider itself the leader. The proposal then never reaches Raft or the disk.
    pub(crate) fn may_propose(&self) -> Result<(), MetadataError> {
        let leads = match &*self.leadership.borrow() {
            Leadership::Leader { .. } => Ok(()),
            Leadership::Follower { leader, addresses } => {
                Err(MetadataError::NotLeader { leader: Some((*leader, addresses.clone())) })
            }
            Leadership::NoLeader => Err(MetadataError::NotLeader { leader: None }),
        };
        // Checked second: a fault also ends the leadership, and the caller has to learn the cause.
        self.fault.cause().map_or(leads, Err)
    }

    /// Returns why Raft has stopped.
    pub(crate) fn fatal(&self, fatal: &Fatal<MemberId>) -> MetadataError {
        let unnamed = match fatal {
            Fatal::Stopped => MetadataError::Closed,
            other => MetadataError::Internal(other.to_string()),
        };
        self.stopped_or(unnamed)
    }

    pub(crate) fn stopped_or(&self, otherwise: MetadataError) -> MetadataError {
        self.fault.cause().unwrap_or(otherwise)
    }

    /// [`crate::MetadataHandle::unreadiness`].
    pub(crate) fn unreadiness(&self) -> Option<&'static str> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        if metrics.last_applied.is_none() {
            Some("this member does not have the group's data yet")
        } else if !metrics.membership_config.voter_ids().any(|voter| voter == metrics.id) {
            Some("this member does not vote")
        } else if !self.has_place.load(Ordering::Acquire) {
            Some("the group does not match this member's --peers yet")
        } else {
            None
        }
    }

    pub(crate) fn members(&self) -> BTreeMap<MemberId, MemberAddresses> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        metrics.membership_config.nodes().map(|(id, addresses)| (*id, addresses.clone())).collect()
    }

    pub(crate) fn status(&self) -> GroupStatus {
        let metrics: Metrics = self.raft.metrics().borrow().clone();
        let leader = match &*self.leadership.borrow() {
            Leadership::Leader { tenure, .. } => Some(tenure.member),
            Leadership::Follower { leader, .. } => Some(*leader),
            Leadership::NoLeader => None,
        };
        let membership = metrics.membership_config.membership();
        let voters: BTreeSet<MemberId> = membership.voter_ids().collect();
        let members = membership.nodes().map(|(id, addresses)| {
            let role = match (leader == Some(*id), voters.contains(id)) {
                (true, _) => MemberRole::Leader,
                (false, true) => MemberRole::Voter,
                (false, false) => MemberRole::Learner,
            };
            self.member_status(&metrics, *id, addresses, role, leader)
        });
        GroupStatus {
            member: metrics.id,
            leader,
            term: metrics.current_term,
            last_log_index: metrics.last_log_index,
            applied_index: metrics.last_applied.index(),
            snapshot_index: metrics.snapshot.index(),
            syncs: self.syncs.load(Ordering::Relaxed),
            members: members.collect(),
        }
    }

    fn member_status(
        &self,
        metrics: &Metrics,
        id: MemberId,
        addresses: &MemberAddresses,
        role: MemberRole,
        leader: Option<MemberId>,
    ) -> MemberStatus {
        let replication = metrics.replication.as_ref();
        let matched_index = replication.and_then(|known| known.get(&id)).and_then(|matched| matched.index());
        let is_self = id == metrics.id;
        let last_answer = replication.filter(|_| !is_self).and_then(|_| self.acks.last(id)).map(|at| at.elapsed());
        let lag = replication.map(|_| {
            let next = |index: Option<u64>| index.map_or(0, |index| index + 1);
            next(metrics.last_log_index).saturating_sub(next(matched_index))
        });
        let reachable = replication.map(|_| is_self || last_answer.is_some_and(|ago| ago < self.lease));

        let heard = self.health.of(id);
        let offset_ms = heard.as_ref().map(|heard| heard.clock_offset_ms);
        let leader_offset_ms = leader.and_then(|leader| self.health.of(leader)).map(|heard| heard.clock_offset_ms);
        let report = heard.map(|heard| heard.report);
        MemberStatus {
            id,
            addresses: addresses.clone(),
            role,
            matched_index,
            lag,
            last_answer,
            reachable,
            storage_problem: report.as_ref().and_then(|report| report.storage_problem.clone()),
            clock_skew_ms: offset_ms.zip(leader_offset_ms).map(|(member, leader)| member.saturating_sub(leader)),
            unreachable_members: report.map(|report| report.unreachable_members).unwrap_or_default(),
        }
    }
}

/// Returns the error that names the current leader.
pub(crate) fn not_leader(forward: ForwardToLeader<MemberId, MemberAddresses>) -> MetadataError {
    let ForwardToLeader { leader_id, leader_node } = forward;
    MetadataError::NotLeader { leader: leader_id.map(|id| (id, leader_node.unwrap_or_default())) }
}
