//! Each member regularly asks all others for their health. After each round, a leader that cannot reach the storage may
//! hand over (`storage_rule.rs`).
//!
//! This runs on the metadata store's threads, so it also replaces a leader whose start or work hangs on the storage.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures::future::join_all;

use crate::group::Group;
use crate::handover;
use crate::health::{Heard, Round, clock_ms};
use crate::membership::{MemberRole, MemberStatus};
use crate::storage_rule::Successor;
use crate::types::{MemberAddresses, MemberId};
use crate::voter::Voter;

/// Longest pause between two rounds. With a short election timeout, the pause is half of that timeout.
const ROUND_PAUSE_MAX: Duration = Duration::from_secs(1);

/// A member that takes longer to answer counts as unreachable.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs until the runtime ends.
pub(crate) async fn run(group: Group, voter: Voter) {
    loop {
        tokio::time::sleep(ROUND_PAUSE_MAX.min(voter.timing.election_timeout / 2)).await;

        // A round that began before this member's election may miss the handover that led to it.
        let has_led_before = group.acks.has_lease();
        group.health.note_round(ask_all(&group, voter.member).await);
        if !has_led_before || !group.acks.has_lease() {
            continue;
        }

        let successors = group.health.decide(&possible_successors(&group));
        if !successors.is_empty() {
            let problem = group.health.own_report().storage_problem;
            tracing::warn!(problem, "this leader cannot reach the storage, and hands over to a member that can");
            handover::run(&group, &voter, &successors).await;
        }
    }
}

async fn ask_all(group: &Group, own: MemberId) -> Round {
    let others = group.members().into_iter().filter(|(id, _)| *id != own);
    let answers = others.map(|(id, addresses)| async move { (id, ask(group, id, &addresses).await) });
    join_all(answers).await.into_iter().collect()
}

async fn ask(group: &Group, member: MemberId, addresses: &MemberAddresses) -> Option<Heard> {
    let asked_at = Instant::now();
    let clock_ms = clock_ms();
    let answer = tokio::time::timeout(ANSWER_TIMEOUT, group.peers.health_of(member, addresses)).await;
    let report = answer.ok().flatten()?;
    Some(Heard::new(report, asked_at, clock_ms, asked_at.elapsed()))
}

/// Returns the voters that follow this leader and reach a majority themselves.
fn possible_successors(group: &Group) -> Vec<Successor> {
    let mut voters = group.status().members;
    voters.retain(|member| member.role != MemberRole::Learner);
    let ids: BTreeSet<MemberId> = voters.iter().map(|voter| voter.id).collect();

    let is_electable = |voter: &&MemberStatus| {
        let missed = voter.unreachable_members.iter().filter(|id| ids.contains(id)).count();
        voter.role == MemberRole::Voter && voter.reachable == Some(true) && 2 * missed < ids.len()
    };
    let successor = |voter: &MemberStatus| {
        let Heard { report, asked_at, .. } = group.health.of(voter.id)?;
        Some(Successor { member: voter.id, healthy_for: report.healthy_for_ms.map(Duration::from_millis), asked_at })
    };
    voters.iter().filter(is_electable).filter_map(successor).collect()
}
