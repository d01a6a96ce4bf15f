//! Members on empty disks: those of a new group, and those that have lost their data.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use millrace_metadata_core::{Command, MetadataState};

use super::cluster::{Cluster, addresses};
use super::{history, timing, until};
use crate::{Formation, Leadership, MemberId, MetadataOptions};

fn initial() -> Formation {
    Formation::Bootstrap((1..=3).map(|member| (member, addresses(member))).collect())
}

/// Commits commands through whichever member leads, and returns the resulting state.
pub(super) async fn commit(cluster: &Cluster, commands: &[Command]) -> Arc<MetadataState> {
    for command in commands {
        while cluster.leader().await.1.propose(command.clone()).await.is_err_and(|error| !is_rejection(&error)) {}
    }
    read(cluster).await
}

/// A repeated command is rejected if its first attempt has succeeded.
fn is_rejection(error: &crate::MetadataError) -> bool {
    matches!(error, crate::MetadataError::Rejected(_))
}

pub(super) async fn read(cluster: &Cluster) -> Arc<MetadataState> {
    loop {
        if let Ok(state) = cluster.leader().await.1.barrier().await {
            return state;
        }
    }
}

pub(super) fn anybody_leads(cluster: &Cluster) -> bool {
    cluster.running.values().any(|running| matches!(running.handle.leadership().current(), Leadership::Leader { .. }))
}

/// Checks that nobody leads and that the blank members write nothing, for longer than an election takes.
async fn nothing_happens(cluster: &Cluster, blank: &[MemberId]) {
    for _ in 0..150 {
        assert!(!anybody_leads(cluster));
        assert!(blank.iter().all(|member| cluster.handle(*member).status().last_log_index.is_none()));
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_lost_its_disk_does_not_elect_one_that_lags() {
    for formation in [initial(), Formation::Join] {
        let mut cluster = Cluster::of(&[1, 2, 3], timing());
        let leader = cluster.leader().await.0;
        let (lost, lagging) = (leader % 3 + 1, (leader + 1) % 3 + 1);
        cluster.stop(lagging);
        let confirmed = commit(&cluster, &history()).await;
        cluster.stop(leader);
        cluster.wipe(lost);
        cluster.start(lost, &formation).unwrap();
        cluster.restart(lagging);
        nothing_happens(&cluster, &[lost]).await;
        cluster.restart(leader);
        assert_eq!(read(&cluster).await, confirmed);
        cluster.settle();
        cluster.stop(leader);
        assert_eq!(read(&cluster).await, confirmed, "it has caught up, and votes again");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_lost_its_disk_is_no_part_of_a_quorum() {
    let mut cluster = Cluster::of(&[1, 2, 3], timing());
    commit(&cluster, &history()).await;
    let (leader, handle, lease) = cluster.leader().await;
    let (lost, away) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    cluster.net.partition(&[BTreeSet::from([leader, lost]), BTreeSet::from([away])]);
    cluster.wipe(lost);
    cluster.start(lost, &initial()).unwrap();
    assert!(handle.begin_epoch().await.is_err());
    until(|| !lease.is_valid()).await;
    assert_eq!(cluster.handle(lost).status().last_log_index, None);
    cluster.net.heal();
    let state = commit(&cluster, &[Command::BeginEpoch]).await;
    until(|| cluster.handle(lost).state() == state).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_member_in_turn_loses_its_disk_and_nothing_is_lost() {
    let mut cluster = Cluster::of(&[1, 2, 3], timing());
    commit(&cluster, &history()).await;
    // The snapshot needs several messages.
    let find = |command| if let Command::AddJob { tenant, job } = command { Some((tenant, job)) } else { None };
    let (tenant, mut job) = history().into_iter().find_map(find).unwrap();
    job.id = millrace_types::JobId::from_bytes([100; 16]);
    job.stream_graph = vec![7; 3 << 19].into();
    commit(&cluster, &[Command::AddJob { tenant, job }]).await;
    for member in 1..=3 {
        let confirmed = commit(&cluster, &[Command::BeginEpoch]).await;
        cluster.wipe(member);
        cluster.start(member, &initial()).unwrap();
        cluster.settle();
        assert_eq!(cluster.handle(member).state(), confirmed);
        cluster.crash(member, member);
        cluster.restart(member);
        cluster.settle();
        assert_eq!(cluster.handle(member).state(), confirmed, "it is on the new disk");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_members_that_lost_their_disks_found_no_new_group() {
    let mut cluster = Cluster::of(&[1, 2, 3], timing());
    commit(&cluster, &history()).await;
    cluster.stop(1);
    for member in [2, 3] {
        cluster.wipe(member);
    }
    for member in [2, 3] {
        cluster.start(member, &initial()).unwrap();
    }
    nothing_happens(&cluster, &[2, 3]).await;
    cluster.restart(1);
    nothing_happens(&cluster, &[2, 3]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_majority_of_new_members_founds_the_group_and_the_last_one_joins() {
    let mut cluster = Cluster::empty(timing());
    for (member, formation) in [(1, initial()), (2, Formation::Join)] {
        cluster.start_with(&MetadataOptions { is_first_run: true, ..cluster.options(member, &formation) }).unwrap();
    }
    let confirmed = commit(&cluster, &history()).await;
    cluster.start(3, &initial()).unwrap();
    until(|| cluster.handle(3).state() == confirmed).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_has_founded_a_group_of_one_again_stays_out_of_its_old_group() {
    let mut cluster = Cluster::of(&[1, 2, 3], timing());
    commit(&cluster, &history()).await;
    cluster.wipe(1);
    cluster.start(1, &MetadataOptions::new("unused").formation).unwrap();
    let alone = cluster.running.remove(&1).unwrap();
    commit(&cluster, &[Command::BeginEpoch]).await;
    let (leader, handle, lease) = cluster.leader().await;
    cluster.stop(5 - leader);
    assert!(handle.begin_epoch().await.is_err());
    until(|| !lease.is_valid()).await;
    assert_eq!(*alone.handle.state(), MetadataState::default());
}
