//! A follower's promise to its leader: it helps to elect nobody else until the leader has been silent for a while.
//!
//! The leader's lease rests on these promises (`acks.rs`). Members may have different election timeouts, for example
//! during a rolling restart. So each call of the leader states its timeout, and the follower keeps to the longer one.
//!
//! Invariants:
//! - The leader's timeout is on disk before its call is accepted, so the promise outlives a restart with other options.
//! - Calls of leaders and elections take turns. No call is accepted between the check of the promise and the vote.
//! - Only the leader itself ends a promise early, after it has given up its lease (`handover.rs`).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::ServerState;
use openraft::raft::AppendEntriesRequest;
use tokio::sync::{Mutex, MutexGuard, watch};
use tokio::time::Instant;

use crate::disk::WeakDisk;
use crate::store::Write;
use crate::types::{LogId, MemberAddresses, MemberId, Members, Raft, Vote};

/// No member has this id. A vote for it begins a term in which the member is still free to vote.
const NOBODY: MemberId = 0;

/// What a member knows when it decides about an election.
#[derive(Debug)]
pub(crate) struct Position {
    pub(crate) vote: Vote,
    /// When the vote was last cast, or confirmed by a call of its leader, or read from the disk.
    pub(crate) voted_at: Instant,
    pub(crate) role: ServerState,
    pub(crate) last_entry: Option<LogId>,
    /// Two sets while the members change. A quorum is a majority of each.
    pub(crate) voters: Vec<BTreeSet<MemberId>>,
    pub(crate) members: Members,
}

impl Position {
    pub(crate) fn is_voter(&self, member: MemberId) -> bool {
        self.voters.iter().any(|set| set.contains(&member))
    }

    pub(crate) fn other_voters(&self, own: MemberId) -> Vec<(MemberId, &MemberAddresses)> {
        let members = self.members.iter().map(|(id, addresses)| (*id, addresses));
        members.filter(|(id, _)| *id != own && self.is_voter(*id)).collect()
    }

    pub(crate) fn is_quorum(&self, members: &BTreeSet<MemberId>) -> bool {
        self.voters.iter().all(|set| 2 * set.intersection(members).count() > set.len())
    }
}

/// The promise of one member.
#[derive(Debug)]
pub(crate) struct Promise {
    own_timeout: Duration,
    /// The leader's election timeout, or a longer time. The value on disk is never shorter.
    leader_timeout_ms: AtomicU64,
    last_entry: watch::Receiver<Option<LogId>>,
    disk: WeakDisk,
    turn: Mutex<()>,
}

impl Promise {
    pub(crate) fn new(
        own_timeout: Duration,
        leader_timeout_ms: u64,
        last_entry: watch::Receiver<Option<LogId>>,
        disk: WeakDisk,
    ) -> Arc<Self> {
        let leader_timeout_ms = AtomicU64::new(leader_timeout_ms);
        Arc::new(Self { own_timeout, leader_timeout_ms, last_entry, disk, turn: Mutex::default() })
    }

    /// Returns how long the leader has to be silent before this member helps to replace it.
    pub(crate) fn timeout(&self) -> Duration {
        self.own_timeout.max(Duration::from_millis(self.leader_timeout_ms.load(Ordering::Acquire)))
    }

    /// Returns whether this member is still bound to a leader.
    pub(crate) fn binds(&self, position: &Position) -> bool {
        position.vote.is_committed() && position.voted_at.elapsed() <= self.timeout()
    }

    /// Keeps the calls of leaders waiting while the caller decides about an election.
    pub(crate) async fn turn(&self) -> MutexGuard<'_, ()> {
        self.turn.lock().await
    }

    pub(crate) async fn position(&self, raft: &Raft) -> Result<Position, String> {
        let last_entry = self.last_entry.clone();
        let position = raft.with_raft_state(move |state| {
            let membership = state.membership_state.effective().membership();
            Position {
                vote: *state.vote_ref(),
                voted_at: state.vote_last_modified().unwrap_or_else(Instant::now),
                role: state.server_state,
                last_entry: *last_entry.borrow(),
                voters: membership.get_joint_config().clone(),
                members: membership.nodes().map(|(id, addresses)| (*id, addresses.clone())).collect(),
            }
        });
        position.await.map_err(|cause| cause.to_string())
    }

    /// Lets Raft process the `call` of a leader that has this election timeout.
    pub(crate) async fn follow<T>(
        &self,
        timeout_ms: u64,
        call: impl Future<Output = T>,
        is_accepted: impl Fn(&T) -> bool,
    ) -> Result<T, String> {
        let _turn = self.turn().await;
        let known_ms = self.leader_timeout_ms.load(Ordering::Acquire);
        if timeout_ms > known_ms {
            self.store(timeout_ms).await?;
            self.leader_timeout_ms.store(timeout_ms, Ordering::Release);
        }
        let answer = call.await;
        // The leases of earlier leaders ended before this one was elected.
        if timeout_ms < known_ms && is_accepted(&answer) {
            self.leader_timeout_ms.store(timeout_ms, Ordering::Release);
            self.store(timeout_ms).await?;
        }
        Ok(answer)
    }

    async fn store(&self, timeout_ms: u64) -> Result<(), String> {
        self.disk.write(Write::LeaderTimeout { ms: timeout_ms }).await.map_err(|cause| cause.to_string())
    }

    /// Ends the promise to the leader with this vote, by moving on to the next term. If this member is that leader, it
    /// steps down. Has no effect on a member that has a later vote.
    pub(crate) async fn release(&self, raft: &Raft, leader: Vote) -> Result<(), String> {
        let _turn = self.turn().await;
        // Another leader may have been elected in the same term. The promise to that one holds.
        if self.position(raft).await?.vote.leader_id > leader.leader_id {
            return Ok(());
        }

        // openraft has no call for this, but it adopts the term of any append request, as Raft demands. This request
        // follows an entry beyond every log, so it is rejected and has no other effect.
        let vote = Vote::new(leader.leader_id.term.saturating_add(1), NOBODY);
        let prev_log_id = Some(LogId::new(vote.leader_id, u64::MAX / 2));
        let empty = AppendEntriesRequest { vote, prev_log_id, entries: Vec::new(), leader_commit: None };
        raft.append_entries(empty).await.map(drop).map_err(|cause| cause.to_string())
    }
}
