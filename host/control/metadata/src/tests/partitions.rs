//! A majority whose members reach each other gets a leader, whatever happens to the other links.
//!
//! A seed determines the links, and `MILLRACE_SEED` replays it. Threads and clocks are real.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::cluster::{Cluster, Link};
use super::until;
use crate::{Leadership, Lease, MemberId, Tenure, Timing};

/// Time limit for the first commit after the links have changed.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(30);

const POLL_INTERVAL: Duration = Duration::from_millis(10);

fn timing() -> Timing {
    Timing::with_election_timeout(Duration::from_millis(300))
}

/// Starts a group. Also returns its members, the leader first.
async fn group(size: u64) -> (Cluster, Vec<MemberId>) {
    let mut members: Vec<MemberId> = (1..=size).collect();
    let cluster = Cluster::of(&members, timing());
    let leader = cluster.leader().await.0;
    members.sort_by_key(|member| *member != leader);
    (cluster, members)
}

/// Keeps the links within `majority` open, and lets `other` decide the rest.
fn connect(cluster: &Cluster, majority: &[MemberId], mut other: impl FnMut(MemberId, MemberId) -> Link) {
    for from in cluster.running.keys() {
        for to in cluster.running.keys().filter(|to| *to != from) {
            let is_within = majority.contains(from) && majority.contains(to);
            cluster.net.set_link(*from, *to, if is_within { Link::Open } else { other(*from, *to) });
        }
    }
}

/// Waits until some member commits a command. Checks meanwhile that no leader acts after a later one has started.
async fn assert_commits(cluster: &Cluster) {
    let mut leases: Vec<(Tenure, Lease)> = Vec::new();
    let watching = async {
        loop {
            for running in cluster.running.values() {
                let Leadership::Leader { tenure, lease } = running.handle.leadership().current() else { continue };
                let earlier = leases.iter().find(|(earlier, lease)| *earlier < tenure && lease.is_valid());
                assert!(earlier.is_none(), "{earlier:?} still acts after {tenure:?} has begun");
                if leases.iter().all(|(known, _)| *known != tenure) {
                    leases.push((tenure, lease));
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let commits = cluster.running.values().map(|running| {
        Box::pin(async {
            while running.handle.reserve_ids(1).await.is_err() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        })
    });

    tokio::select! {
        biased;
        () = watching => {}
        _ = futures::future::select_all(commits) => {}
        () = tokio::time::sleep(COMMIT_TIMEOUT) => panic!("no leader with these links: {:?}", cluster.net.links()),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_reaches_only_one_of_four_followers_is_replaced() {
    let (cluster, members) = group(5).await;
    let (old, bridge) = (members[0], members[1]);
    connect(&cluster, &members[1..4], |from, to| {
        if [(old, bridge), (bridge, old)].contains(&(from, to)) { Link::Open } else { Link::Silent }
    });
    assert_commits(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_is_heard_but_gets_no_answers_is_replaced() {
    let (cluster, members) = group(3).await;
    connect(&cluster, &members[1..], |from, _| if from == members[0] { Link::Unanswered } else { Link::Refused });
    assert_commits(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_has_stepped_down_is_elected_again_if_only_it_has_the_whole_log() {
    let (mut cluster, members) = group(3).await;
    let old = cluster.handle(members[0]);
    let term = old.status().term;
    connect(&cluster, &[], |_, _| Link::Refused);
    let undecided = old.clone();
    tokio::spawn(async move { undecided.reserve_ids(1).await });
    until(|| old.status().term > term).await;

    cluster.stop(members[2]);
    cluster.net.heal();
    assert_commits(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_keeps_its_term_during_a_long_transfer_to_its_only_follower() {
    let timing = Timing::with_election_timeout(Duration::from_secs(1));
    let cluster = Cluster::of(&[1, 2], timing);
    let (leader, handle, lease) = cluster.leader().await;
    let term = handle.status().term;
    cluster.net.set_link(leader, 3 - leader, Link::Narrow);
    let slow = handle.clone();
    tokio::spawn(async move { slow.reserve_ids(1).await });

    until(|| !lease.is_valid()).await;
    tokio::time::sleep(2 * timing.election_timeout).await;
    assert_eq!(handle.status().term, term);
    cluster.net.heal();
    until(|| lease.is_valid()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_handover_was_interrupted_steps_down() {
    let (cluster, members) = group(3).await;
    let voter = cluster.running[&members[0]].service.endpoint().server.voter;
    voter.acks.resign(voter.promise.position(&voter.raft).await.unwrap().vote);
    until(|| cluster.handle(members[0]).status().leader != Some(members[0])).await;
    assert_commits(&cluster).await;
}

/// Changes the links of a group several times, without healing them in between.
async fn check_random_links(size: u64, seed: u64) {
    const CHANGES: usize = 4;
    const LINKS: [Link; 4] = [Link::Open, Link::Refused, Link::Silent, Link::Unanswered];

    println!("{size} members, MILLRACE_SEED={seed}");
    let mut random = StdRng::seed_from_u64(seed);
    let (cluster, mut members) = group(size).await;
    for _ in 0..CHANGES {
        // The hard cases leave the leader outside the majority.
        let leader = cluster.leader().await.0;
        members.sort_unstable();
        members.shuffle(&mut random);
        if random.random_bool(0.75) {
            members.sort_by_key(|member| *member == leader);
        }
        connect(&cluster, &members[..=members.len() / 2], |_, _| LINKS[random.random_range(..LINKS.len())]);
        assert_commits(&cluster).await;
    }
}

fn seeds() -> Vec<u64> {
    if let Ok(seed) = std::env::var("MILLRACE_SEED") {
        return vec![seed.parse().unwrap()];
    }
    let count = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 50 } else { 1 };
    (1..=count).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn two_connected_members_of_three_get_a_leader_with_random_other_links() {
    for seed in seeds() {
        check_random_links(3, seed).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn three_connected_members_of_five_get_a_leader_with_random_other_links() {
    for seed in seeds() {
        check_random_links(5, seed).await;
    }
}
