//! Who may replace a leader, and when.

use std::collections::BTreeSet;
use std::time::Duration;

use millrace_metadata_core::Command;

use super::blank::{commit, read};
use super::cluster::Cluster;
use super::{history, timing, until};
use crate::types::Vote;
use crate::{Formation, Leadership, MemberId, MetadataOptions, Timing};

fn restart_with(cluster: &mut Cluster, member: MemberId, timeout_ms: u64) {
    let timing = Timing::with_election_timeout(Duration::from_millis(timeout_ms));
    cluster.stop(member);
    cluster.start_with(&MetadataOptions { timing, ..cluster.options(member, &Formation::Join) }).unwrap();
}

fn others(member: MemberId) -> Vec<MemberId> {
    (1..=3).filter(|other| *other != member).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_is_cut_off_keeps_its_term_and_returns_as_a_follower() {
    let mut cluster = Cluster::of(&[1, 2, 3], Timing::default());
    let (leader, handle, _) = cluster.leader().await;
    let term = handle.status().term;
    let away = leader % 3 + 1;
    cluster.net.partition(&[BTreeSet::from([away]), others(away).into_iter().collect()]);
    restart_with(&mut cluster, away, 100);
    tokio::time::sleep(Timing::default().election_timeout * 3 / 2).await;
    assert_eq!(cluster.handle(away).status().term, term);
    // It reaches the other follower first, which still hears the leader.
    let third = 6 - leader - away;
    cluster.net.partition(&[BTreeSet::from([away, third]), BTreeSet::from([leader, third])]);
    tokio::time::sleep(Duration::from_millis(300)).await;
    cluster.net.heal();
    cluster.settle();
    assert_eq!((handle.status().leader, handle.status().term), (Some(leader), term));
}

#[tokio::test(flavor = "multi_thread")]
async fn followers_that_restart_with_a_short_timeout_wait_for_the_long_lease_of_their_leader() {
    let mut cluster = Cluster::of(&[1, 2, 3], Timing::default());
    commit(&cluster, &[Command::BeginEpoch]).await;
    cluster.settle();
    let (leader, _, lease) = cluster.leader().await;
    cluster.net.partition(&[BTreeSet::from([leader]), others(leader).into_iter().collect()]);
    for member in others(leader) {
        restart_with(&mut cluster, member, 200);
    }
    cluster.leader_among(&others(leader)).await;
    assert!(!lease.is_valid(), "two leaders act at once");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_hands_over_without_an_election_timeout() {
    for members in [&[1, 2, 3][..], &[1, 2, 3, 4, 5]] {
        // A handover gives up after this time, and nobody else would stand before it.
        let mut cluster = Cluster::of(members, Timing::with_election_timeout(Duration::from_secs(4)));
        let confirmed = commit(&cluster, &history()).await;
        for _ in 0..3 {
            cluster.settle();
            let (old, handle, lease) = cluster.leader().await;
            until(|| handle.status().members.iter().all(|member| member.reachable == Some(true))).await;
            let successor = cluster.running[&old].service.hand_over().await.unwrap();
            assert!(!lease.is_valid());
            assert!(matches!(handle.leadership().current(), Leadership::Follower { .. }));
            cluster.stop(old);
            assert_eq!(cluster.leader().await.0, successor);
            assert_eq!(read(&cluster).await, confirmed);
            cluster.restart(old);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_release_by_an_earlier_leader_of_the_same_term_ends_no_promise() {
    let cluster = Cluster::of(&[2, 3, 4], Timing::default());
    let (leader, handle, _) = cluster.leader().await;
    let follower = if leader == 2 { 3 } else { 2 };
    let voter = cluster.running[&follower].service.endpoint().server.voter;
    voter.release(Vote::new_committed(handle.status().term, 1), leader).await.unwrap();
    assert!(voter.promise.binds(&voter.promise.position(&voter.raft).await.unwrap()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_and_a_lone_leader_have_nothing_to_hand_over() {
    let mut cluster = Cluster::of(&[1, 2, 3], timing());
    let follower = cluster.leader().await.0 % 3 + 1;
    assert_eq!(cluster.terminate(follower).await, None);
    let alone = Cluster::of(&[1], timing());
    assert_eq!(alone.running[&1].service.hand_over().await, None);
    alone.handle(1).begin_epoch().await.unwrap();
}
