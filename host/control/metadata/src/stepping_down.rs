//! A leader that has lost its quorum steps down.
//!
//! openraft lets such a leader go on calling the followers that it still reaches. Each call renews their promises
//! (`promise.rs`), so they vote for nobody else, and a majority that needs one of them never elects a leader.
//!
//! Invariants:
//! - The leader gives up its lease first, and releases nobody else. The followers' promises run out as usual.
//! - A leader stays while a quorum answers, even without a lease. It may be sending a snapshot or a large entry, which
//!   would start over after each election.

use std::collections::BTreeSet;

use futures::future::join_all;
use openraft::ServerState;
use tokio::time::{Instant, sleep, timeout};

use crate::admission::Standing;
use crate::group::Group;
use crate::leadership::Leadership;
use crate::promise::Position;
use crate::types::{Members, Vote};
use crate::voter::Voter;

/// Runs until Raft stops.
pub(crate) async fn run(group: Group, voter: Voter) -> Result<(), String> {
    let mut leadership = group.leadership.clone();
    loop {
        let lost = leadership.wait_for(|leadership| *leadership == Leadership::NoLeader).await.map(drop);
        lost.map_err(|cause| cause.to_string())?;

        if let Some(vote) = watch_quorum(&group, &voter).await? {
            tracing::warn!("this leader cannot reach a majority, and steps down so that the others can elect a leader");
            group.acks.resign(vote);
            voter.promise.release(&group.raft, vote).await?;
        }
        sleep(voter.timing.election_pause()).await;
    }
}

/// Returns this leader's vote once it has been unable to lead for an election timeout. Returns `None` as soon as it has a
/// lease or a quorum, or does not lead.
async fn watch_quorum(group: &Group, voter: &Voter) -> Result<Option<Vote>, String> {
    let deadline = Instant::now() + voter.timing.election_timeout;
    loop {
        let position = voter.promise.position(&group.raft).await?;
        // A leader that is removing itself cannot be elected again, and may be the only one with the newest entry.
        if position.role != ServerState::Leader || !position.is_voter(voter.member) {
            return Ok(None);
        }

        // After a handover that ran out of time, no quorum can bring the lease back.
        let can_lead = !group.acks.has_resigned(position.vote) && reaches_quorum(group, voter, &position).await;
        if can_lead || group.acks.has_lease() {
            return Ok(None);
        }
        if Instant::now() >= deadline {
            return Ok(Some(position.vote));
        }
        sleep(voter.timing.election_pause()).await;
    }
}

/// Asks the voters a small question that every release understands and that renews no promise.
async fn reaches_quorum(group: &Group, voter: &Voter, position: &Position) -> bool {
    let mut questions = Vec::new();
    for (id, addresses) in position.other_voters(voter.member) {
        questions.push(async move {
            let no_founders = Members::new();
            let answer =
                timeout(voter.timing.election_timeout, group.peers.standing(id, addresses, &no_founders)).await;
            // A blank member is part of no quorum.
            matches!(answer, Ok(Ok(Standing::Established | Standing::Founding(_)))).then_some(id)
        });
    }

    let mut reached = BTreeSet::from([voter.member]);
    reached.extend(join_all(questions).await.into_iter().flatten());
    position.is_quorum(&reached)
}
