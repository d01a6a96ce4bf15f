//! A leader hands over, so that the group does not wait for an election timeout. It does so when its process is about to
//! end, or when it cannot reach the storage (`health_checks.rs`).
//!
//! The leader gives up the lease of its tenure, and waits until a voter has its whole log. It then releases the voters
//! from their promises, and asks that voter to stand. The election is an ordinary one: if a step fails, the released
//! voters elect somebody by themselves.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use futures::future::join_all;
use tokio::time::{Instant, timeout, timeout_at};

use crate::group::Group;
use crate::leadership::Leadership;
use crate::types::{MemberId, Members, Metrics};
use crate::voter::Voter;

/// Makes this member stand no more. If it leads, hands over and returns the new leader.
pub(crate) async fn leave(group: Group, voter: Voter) -> Option<MemberId> {
    voter.is_leaving.store(true, Ordering::Release);
    let with_storage = group.members().into_keys().filter(|id| !group.health.lacks_storage(*id)).collect();
    run(&group, &voter, &with_storage).await
}

/// If this member leads, hands over and returns the new leader. It chooses one of the `preferred` members, unless none
/// of them answers. Takes at most one election timeout: by then the others act by themselves.
pub(crate) async fn run(group: &Group, voter: &Voter, preferred: &BTreeSet<MemberId>) -> Option<MemberId> {
    if !group.acks.has_lease() {
        return None;
    }
    let began = Instant::now();
    let handed = timeout(voter.timing.election_timeout, hand_over(group, voter, preferred)).await;
    match handed.unwrap_or_else(|_| Err("no successor was elected in time".to_owned())) {
        Ok(Some(successor)) => {
            tracing::info!(successor, ms = began.elapsed().as_millis(), "this member has handed over the leadership");
            Some(successor)
        }
        Ok(None) => None,
        Err(error) => {
            tracing::warn!(error, "leadership handover failed: the other members will elect a leader");
            None
        }
    }
}

async fn hand_over(group: &Group, voter: &Voter, preferred: &BTreeSet<MemberId>) -> Result<Option<MemberId>, String> {
    let peers = &group.peers;
    let position = voter.promise.position(&group.raft).await?;
    let mut others: Members = position.members;
    others.retain(|id, _| {
        let answers = group.acks.last(*id).is_some_and(|at| at.elapsed() < group.lease);
        *id != voter.member && answers && position.voters.iter().any(|set| set.contains(id))
    });
    if others.is_empty() || position.vote.leader_id.node_id != voter.member {
        return Ok(None);
    }
    let mut candidates = others.clone();
    if candidates.keys().any(|id| preferred.contains(id)) {
        candidates.retain(|id, _| preferred.contains(id));
    }

    let mut leadership = group.leadership.clone();
    group.acks.resign(position.vote);
    // From then on, proposals are refused and the log stops growing.
    let ended = leadership.wait_for(|leadership| !matches!(leadership, Leadership::Leader { .. })).await.map(drop);
    ended.map_err(|cause| cause.to_string())?;
    let step = voter.timing.election_timeout / 4;
    let successor =
        choose(group, &candidates, Instant::now() + step).await.ok_or("another member is already the leader")?;
    let addresses = others.remove(&successor).unwrap_or_default();

    voter.release(position.vote, successor).await?;
    // The successor is told last, so that the others are free to vote for it. It may win without some of them.
    let released = others.iter().map(|(id, addresses)| peers.release(*id, addresses, position.vote, successor));
    let _ = timeout(step, join_all(released)).await;
    if let Err(error) = peers.release(successor, &addresses, position.vote, successor).await {
        tracing::warn!(%error, "the chosen successor is gone");
    }
    let next = leadership.wait_for(|leadership| matches!(leadership, Leadership::Follower { .. })).await;
    Ok(match *next.map_err(|cause| cause.to_string())? {
        Leadership::Follower { leader, .. } => Some(leader),
        _ => None,
    })
}

/// Waits until one of the voters has the whole log, and returns the one with the most of it. Among equals it is the one
/// with the lowest id, which a StatefulSet deletes and restarts last.
async fn choose(group: &Group, voters: &Members, deadline: Instant) -> Option<MemberId> {
    let best = |metrics: &Metrics| {
        let matched = metrics.replication.iter().flatten().filter(|(id, _)| voters.contains_key(id));
        matched.map(|(id, matched)| (matched.map(|entry| entry.index), std::cmp::Reverse(*id))).max()
    };
    let mut metrics = group.raft.metrics();
    let complete = metrics.wait_for(|metrics| best(metrics).is_none_or(|(index, _)| index == metrics.last_log_index));
    let _ = timeout_at(deadline, complete).await.map(drop);
    best(&metrics.borrow()).map(|(_, id)| id.0)
}
