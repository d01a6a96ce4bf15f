//! The members' health, and leaders that cannot reach the storage.

use std::time::Instant;

use millrace_metadata_core::Command;
use millrace_types::VersionRange;

use super::blank::commit;
use super::cluster::{Cluster, Link};
use super::{timing, until};
use crate::storage_rule::FAILURE_DURATION_MIN;
use crate::{MemberId, MemberStatus};

const PROBLEM: &str = "the bucket does not answer";

/// Starts three members. Also returns the leader, followed by the others in the order of ids.
async fn group() -> (Cluster, [MemberId; 3]) {
    let cluster = Cluster::of(&[1, 2, 3], timing());
    commit(&cluster, &[Command::RaiseVersion { version: VersionRange::THIS_RELEASE.max }]).await;
    cluster.settle();
    let leader = cluster.leader().await.0;
    let mut members = [1, 2, 3];
    members.sort_by_key(|member| *member != leader);
    (cluster, members)
}

/// Pretends that a member's probes have had this outcome for long enough to justify a handover.
fn probe_for_long(cluster: &Cluster, member: MemberId, problem: Option<&str>) {
    let problem = problem.map(str::to_owned);
    let long_ago = Instant::now().checked_sub(FAILURE_DURATION_MIN).unwrap();
    cluster.running[&member].service.endpoint().server.voter.health.note_probe(long_ago, problem.clone());
    cluster.handle(member).set_storage_problem(problem);
}

fn seen_by(cluster: &Cluster, observer: MemberId, member: MemberId) -> MemberStatus {
    cluster.handle(observer).status().members.into_iter().find(|status| status.id == member).unwrap()
}

/// Checks that the leader stays through several rounds of health checks.
async fn assert_keeps_leading(cluster: &Cluster, leader: MemberId) {
    tokio::time::sleep(2 * timing().election_timeout).await;
    assert_eq!(cluster.leader().await.0, leader);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_shows_the_storage_links_and_clock_of_each_member() {
    let (cluster, [leader, second, third]) = group().await;
    cluster.handle(second).set_storage_problem(Some(PROBLEM.to_owned()));
    cluster.net.set_link(second, third, Link::Refused);
    until(|| {
        let status = seen_by(&cluster, leader, second);
        let has_problem = status.storage_problem.as_deref() == Some(PROBLEM);
        has_problem && status.unreachable_members == [third] && status.clock_skew_ms.is_some()
    })
    .await;
    assert_eq!(seen_by(&cluster, leader, leader).clock_skew_ms, Some(0));

    cluster.handle(second).set_storage_problem(None);
    cluster.net.heal();
    until(|| {
        let status = seen_by(&cluster, leader, second);
        status.storage_problem.is_none() && status.unreachable_members.is_empty()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_without_storage_hands_over_once_and_can_lead_again() {
    let (mut cluster, [old, unprobed, healthy]) = group().await;
    let (_, _, old_lease) = cluster.leader().await;
    probe_for_long(&cluster, healthy, None);
    probe_for_long(&cluster, old, Some(PROBLEM));
    cluster.leader_among(&[healthy]).await;
    assert!(!old_lease.is_valid(), "two leaders act at once");

    // The new leader has heard of the handover, so it is too soon for another.
    probe_for_long(&cluster, old, None);
    probe_for_long(&cluster, healthy, Some(PROBLEM));
    cluster.handle(unprobed).set_storage_problem(Some(PROBLEM.to_owned()));
    assert_keeps_leading(&cluster, healthy).await;

    assert_eq!(cluster.terminate(healthy).await, Some(old));
    cluster.leader_among(&[old]).await.1.begin_epoch().await.unwrap();
    assert!(!old_lease.is_valid(), "the lease of a tenure that is over never comes back");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_ends_passes_over_a_member_without_storage() {
    let (mut cluster, [leader, second, third]) = group().await;
    cluster.handle(second).set_storage_problem(Some(PROBLEM.to_owned()));
    until(|| seen_by(&cluster, leader, second).storage_problem.is_some()).await;
    assert_eq!(cluster.terminate(leader).await, Some(third));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_election_prefers_a_member_with_storage_but_needs_none() {
    let (mut cluster, [first, second, third]) = group().await;
    cluster.handle(third).set_storage_problem(Some(PROBLEM.to_owned()));
    cluster.stop(first);
    assert_eq!(cluster.leader().await.0, second);

    cluster.restart(first);
    cluster.handle(first).set_storage_problem(Some(PROBLEM.to_owned()));
    cluster.stop(second);
    cluster.leader().await;
}
