//! Decides when this member stands for election. openraft's own timer is off, because it has no pre-vote.
//!
//! A member whose leader is silent first asks the voters whether they *would* elect it. The question changes nothing,
//! and a member that still hears its leader says no. Only with a quorum of yeses does the member raise its term. So a
//! member that is cut off, restarts or was removed does not end the term of a healthy leader.
//!
//! A member that cannot reach the storage stands one election timeout later than the others. It still votes, and it wins
//! if nobody else can.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use openraft::ServerState;
use openraft::raft::VoteRequest;
use tokio::time::Instant;

use crate::admission::Admission;
use crate::peers::Peers;
use crate::promise::Position;
use crate::voter::Voter;

/// How long the only voter waits for its own vote to reach the disk, before it stands again.
const LONE_ELECTION_TIMEOUT: Duration = Duration::from_secs(10);

/// Stands for election, when it is time.
pub(crate) struct Candidate {
    pub(crate) voter: Voter,
    pub(crate) peers: Peers,
    pub(crate) admission: Arc<Admission>,
}

impl Candidate {
    /// Runs until Raft stops.
    pub(crate) async fn run(self) -> Result<(), String> {
        let Voter { raft, promise, timing, .. } = &self.voter;
        let mut role = raft.server_metrics();
        // Doubles with each election in a row, so that slow disks get the time that they need.
        let mut patience = timing.election_pause();
        let mut not_before = Instant::now();
        loop {
            role.mark_unchanged();
            let position = promise.position(raft).await?;
            if position.vote.is_committed() {
                patience = timing.election_pause();
            }
            let due = self.due(&position, patience).map(|due| due.max(not_before));
            if due.is_some_and(|due| due <= Instant::now()) {
                if self.would_win(&position).await && self.voter.stand(&position).await? {
                    patience = (patience * 2).min(timing.election_timeout);
                }
                not_before = Instant::now() + timing.election_pause();
                continue;
            }
            // Members that lose their leader at the same moment should not stand at the same moment.
            let spread = (timing.election_timeout / 4).mul_f64(rand::random());
            let wake = due.unwrap_or_else(|| Instant::now() + timing.election_timeout) + spread;
            tokio::select! {
                () = tokio::time::sleep_until(wake) => {}
                changed = role.changed() => changed.map_err(|cause| cause.to_string())?,
            }
        }
    }

    /// Returns when this member should stand unless it hears of a leader; `None` if it must not.
    fn due(&self, position: &Position, patience: Duration) -> Option<Instant> {
        let Voter { member, promise, health, is_leaving, .. } = &self.voter;
        let votes = position.is_voter(*member);
        let is_out = self.admission.blank().is_some() || is_leaving.load(Ordering::Acquire);
        if position.role == ServerState::Leader || !votes || is_out {
            return None;
        }
        let wait = match (self.voter.is_alone(position), position.role) {
            (true, ServerState::Candidate) => LONE_ELECTION_TIMEOUT,
            (true, _) => Duration::ZERO,
            (false, _) if position.vote.is_committed() => promise.timeout(),
            (false, _) => patience,
        };

        let gives_way = health.lacks_storage(*member) && !self.voter.is_alone(position);
        let head_start = if gives_way { promise.timeout() } else { Duration::ZERO };
        Some(position.voted_at + wait + head_start)
    }

    /// Asks the other voters for their pre-votes, until a quorum agrees or the time is up.
    async fn would_win(&self, position: &Position) -> bool {
        let Voter { member, timing, .. } = &self.voter;
        let request = &VoteRequest::new(position.vote, position.last_entry);
        let mut answers = FuturesUnordered::new();
        for (id, addresses) in position.other_voters(*member) {
            answers.push(async move { (id, self.peers.pre_vote(id, addresses, request.clone()).await) });
        }
        let mut agreed = BTreeSet::from([*member]);
        let deadline = Instant::now() + timing.election_timeout / 2;
        while !position.is_quorum(&agreed) {
            let Ok(Some((id, answer))) = tokio::time::timeout_at(deadline, answers.next()).await else { return false };
            agreed.extend(answer.is_ok_and(|agrees| agrees).then_some(id));
        }
        true
    }
}
