//! Casts this member's votes, for others and for itself.
//!
//! Invariant: a member votes for nobody while its own lease is valid or its promise binds it. Otherwise it could help
//! to elect a successor while a leader still acts.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use openraft::raft::{VoteRequest, VoteResponse};

use crate::acks::Acks;
use crate::health::Health;
use crate::options::Timing;
use crate::promise::{Position, Promise};
use crate::types::{MemberId, Raft, Vote};

/// The votes of one member. Clones share them.
#[derive(Clone)]
pub(crate) struct Voter {
    pub(crate) member: MemberId,
    pub(crate) raft: Raft,
    pub(crate) acks: Arc<Acks>,
    pub(crate) promise: Arc<Promise>,
    pub(crate) health: Arc<Health>,
    pub(crate) timing: Timing,
    /// Whether the process is about to end. It still votes, but no longer stands.
    pub(crate) is_leaving: Arc<AtomicBool>,
}

impl Voter {
    pub(crate) fn is_alone(&self, position: &Position) -> bool {
        position.voters.iter().all(|set| set.iter().eq([&self.member]))
    }

    /// Returns whether this member would vote for the candidate in a new term.
    pub(crate) async fn pre_vote(&self, request: &VoteRequest<MemberId>) -> Result<bool, String> {
        let position = self.promise.position(&self.raft).await?;
        // The candidate that this member has just voted for may be about to win.
        let has_just_voted = position.voted_at.elapsed() < self.timing.election_pause();
        let is_bound = self.acks.has_lease() || self.promise.binds(&position) || has_just_voted;
        Ok(!is_bound && request.last_log_id >= position.last_entry)
    }

    pub(crate) async fn vote(&self, request: VoteRequest<MemberId>) -> Result<VoteResponse<MemberId>, String> {
        let _turn = self.promise.turn().await;
        let position = self.promise.position(&self.raft).await?;
        let election = if self.promise.binds(&position) { None } else { self.acks.admit_election() };
        match election {
            Some(_election) => self.raft.vote(request).await.map_err(|cause| cause.to_string()),
            None => Ok(VoteResponse { vote: position.vote, vote_granted: false, last_log_id: None }),
        }
    }

    /// Stands for election, unless the member has voted or heard of a leader since it had the position `before`.
    /// Returns whether it stands.
    pub(crate) async fn stand(&self, before: &Position) -> Result<bool, String> {
        let _turn = self.promise.turn().await;
        let position = self.promise.position(&self.raft).await?;
        let is_unchanged = position.vote == before.vote && position.voted_at == before.voted_at;
        if !is_unchanged || (self.promise.binds(&position) && !self.is_alone(&position)) {
            return Ok(false);
        }
        tracing::info!(after_term = position.vote.leader_id.term, "this member is starting a leader election");
        self.raft.trigger().elect().await.map_err(|cause| cause.to_string())?;
        Ok(true)
    }

    /// Lets go of a leader that has given up its lease. Its successor stands for election at once.
    pub(crate) async fn release(&self, leader: Vote, successor: MemberId) -> Result<(), String> {
        self.promise.release(&self.raft, leader).await?;
        if successor == self.member {
            self.stand(&self.promise.position(&self.raft).await?).await?;
        }
        Ok(())
    }
}
