//! A group that a StatefulSet scales, while a client keeps writing.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::blank::anybody_leads;
use super::cluster::{Cluster, addresses};
use super::{timing, until};
use crate::{Formation, Leadership, MemberId, MemberRole, MetadataHandle, MetadataOptions};

/// Starts, deletes and restarts members as Kubernetes does with the policy `Parallel`.
struct StatefulSet {
    cluster: Cluster,
    /// The running members, for the client.
    handles: Arc<Mutex<BTreeMap<MemberId, MetadataHandle>>>,
    /// The number of replicas that each member was started with.
    lists: BTreeMap<MemberId, u64>,
}

impl StatefulSet {
    fn new() -> Self {
        Self { cluster: Cluster::empty(timing()), handles: Arc::default(), lists: BTreeMap::new() }
    }

    fn start(&mut self, member: MemberId, replicas: u64) {
        let list = Formation::Bootstrap((1..=replicas).map(|id| (id, addresses(id))).collect());
        let options =
            MetadataOptions { follows_peers: true, is_first_run: true, ..self.cluster.options(member, &list) };
        self.cluster.start_with(&options).unwrap();
        self.handles.lock().unwrap().insert(member, self.cluster.handle(member));
        self.lists.insert(member, replicas);
    }

    async fn delete(&mut self, member: MemberId) {
        self.cluster.terminate(member).await;
        self.handles.lock().unwrap().remove(&member);
        self.lists.remove(&member);
    }

    async fn ready(&self, member: MemberId) {
        let handle = self.cluster.handle(member);
        until(|| handle.unreadiness().is_none() && handle.leadership().current() != Leadership::NoLeader).await;
    }

    async fn scale(&mut self, replicas: u64, mut keeps_volume: impl FnMut() -> bool) {
        let before = self.lists.len() as u64;
        for member in (replicas + 1..=before).rev() {
            self.delete(member).await;
            if !keeps_volume() {
                self.cluster.wipe(member);
            }
        }
        (before + 1..=replicas).for_each(|member| self.start(member, replicas));
        for member in (1..=replicas).rev() {
            if self.lists[&member] != replicas {
                self.delete(member).await;
                self.start(member, replicas);
            }
            self.ready(member).await;
        }
        let status = self.cluster.leader().await.1.status();
        let voters = status.members.iter().filter(|member| member.role != MemberRole::Learner);
        assert_eq!(voters.map(|member| member.id).collect::<Vec<_>>(), (1..=replicas).collect::<Vec<_>>());
    }
}

/// Reserves ids through every member that claims to lead. A lost write or a second group would repeat an id.
async fn write(handles: Arc<Mutex<BTreeMap<MemberId, MetadataHandle>>>, reserved: Arc<Mutex<Vec<u64>>>) {
    loop {
        let handles: Vec<_> = handles.lock().unwrap().values().cloned().collect();
        for handle in handles {
            if let Ok(Ok(ids)) = tokio::time::timeout(Duration::from_secs(1), handle.reserve_ids(1)).await {
                reserved.lock().unwrap().push(ids.start);
            }
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn follows(sizes: &[u64], mut keeps_volume: impl FnMut() -> bool) {
    let mut set = StatefulSet::new();
    let reserved = Arc::default();
    let client = tokio::spawn(write(Arc::clone(&set.handles), Arc::clone(&reserved)));
    for replicas in sizes {
        println!("scaling to {replicas}");
        set.scale(*replicas, &mut keeps_volume).await;
        let before = reserved.lock().unwrap().len();
        until(|| reserved.lock().unwrap().len() > before).await;
    }
    client.abort();
    let reserved = reserved.lock().unwrap();
    assert!(reserved.is_sorted_by(|earlier, later| earlier < later), "{reserved:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_group_grows_shrinks_and_grows_again_on_old_and_empty_volumes() {
    let mut keeps = false;
    follows(&[1, 3, 5, 3, 2, 1, 5], move || {
        keeps = !keeps;
        keeps
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "acceptance"]
async fn the_group_follows_random_steps() {
    let seed = std::env::var("MILLRACE_SEED").map_or_else(|_| rand::random(), |seed| seed.parse().unwrap());
    println!("MILLRACE_SEED={seed}");
    let mut random = StdRng::seed_from_u64(seed);
    let mut sizes = vec![random.random_range(1..=5)];
    for step in 0..30 {
        let least = if sizes[step] == 2 { 1 } else { sizes[step] / 2 + 1 };
        sizes.push(random.random_range(least..=6));
    }
    follows(&sizes, || random.random()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_that_is_too_large_stops_the_group_until_it_is_taken_back() {
    let mut set = StatefulSet::new();
    set.scale(3, || true).await;
    let reserved = set.cluster.leader().await.1.reserve_ids(1).await.unwrap();
    for member in [3, 2, 1] {
        set.delete(member).await;
    }
    set.start(1, 1);
    tokio::time::sleep(3 * timing().election_timeout).await;
    assert!(!anybody_leads(&set.cluster) && set.cluster.handle(1).unreadiness().is_some());
    set.scale(3, || true).await;
    assert_eq!(set.cluster.leader().await.1.reserve_ids(1).await.unwrap().start, reserved.end);
}

#[tokio::test(flavor = "multi_thread")]
async fn newcomers_found_no_group_while_the_only_member_is_away_or_lists_differ() {
    let mut growing = StatefulSet::new();
    growing.scale(1, || true).await;
    growing.delete(1).await;
    growing.start(2, 3);
    growing.start(3, 3);
    let mut differing = StatefulSet::new();
    for (member, replicas) in [(1, 3), (2, 3), (3, 5), (4, 5), (5, 5)] {
        differing.start(member, replicas);
    }
    tokio::time::sleep(3 * timing().election_timeout).await;
    for set in [&growing, &differing] {
        assert!(set.cluster.running.values().all(|member| member.handle.status().last_log_index.is_none()));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_member_stays_alone_until_it_has_caught_up() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("metadata.redb");
    let mut set = StatefulSet::new();
    set.scale(1, || true).await;
    set.delete(1).await;
    std::fs::write(crate::restore_marker(&path), "").unwrap();
    let list = Formation::Bootstrap((1..=3).map(|id| (id, addresses(id))).collect());
    let options = MetadataOptions { path: path.clone(), follows_peers: true, ..set.cluster.options(1, &list) };
    set.cluster.start_with(&options).unwrap();
    set.start(2, 3);
    set.start(3, 3);
    tokio::time::sleep(3 * timing().election_timeout).await;
    assert_eq!(set.cluster.handle(1).status().members.len(), 1);
    std::fs::remove_file(crate::restore_marker(&path)).unwrap();
    set.ready(2).await;
    set.ready(3).await;
}
