//! Clients increment a counter while members crash and the network is partitioned. A public checker of linearizability
//! checks the history.
//!
//! A seed determines the schedule of faults. It is printed when the check fails, and `MILLRACE_SEED` replays it.
//! Threads and clocks are real, so the same schedule may interleave differently.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, RwLock};
use std::time::Duration;

use millrace_types::LeaderEpoch;
use todc_utils::linearizability::WGLChecker;
use todc_utils::linearizability::history::{Action, History};
use todc_utils::specifications::Specification;

use super::cluster::Cluster;
use crate::{MemberId, MetadataError, MetadataHandle, Timing};

const CLIENTS: usize = 4;
const FAULTS: usize = 14;

/// An operation of a client on the counter, which is the newest epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Operation {
    /// Increments the counter, and holds the response. Without a response, the increment may happen at any later time,
    /// or never.
    Count(Option<u64>),
    Read(u64),
}

struct Counter;

impl Specification for Counter {
    type State = u64;
    type Operation = Operation;

    fn init() -> u64 {
        0
    }

    fn apply(operation: &Operation, state: &u64) -> (bool, u64) {
        match operation {
            Operation::Count(None) => (true, state + 1),
            Operation::Count(Some(answer)) => (*answer == state + 1, state + 1),
            Operation::Read(answer) => (answer == state, *state),
        }
    }
}

struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % bound
    }
}

type Members = Arc<RwLock<Vec<(MemberId, MetadataHandle)>>>;

#[derive(Default)]
struct Record {
    /// Actions by client id. After a call without a response, the client continues under a new id.
    actions: Mutex<Vec<(usize, Action<Operation>)>>,
    clients: AtomicUsize,
    answered: AtomicUsize,
}

impl Record {
    fn client(&self) -> usize {
        self.clients.fetch_add(1, Ordering::Relaxed)
    }

    fn push(&self, client: usize, action: Action<Operation>) -> usize {
        let mut actions = self.actions.lock().unwrap();
        actions.push((client, action));
        actions.len() - 1
    }

    /// Marks a call that is known to have had no effect.
    fn withdraw(&self, at: usize) {
        // The client makes no other call under this id.
        self.actions.lock().unwrap()[at].0 = usize::MAX;
    }
}

async fn client(members: Members, record: Arc<Record>, stop: Arc<AtomicBool>, seed: u64) {
    let mut random = Random(seed | 1);
    while !stop.load(Ordering::Relaxed) {
        let handle = {
            let members = members.read().unwrap();
            members.get(random.below(members.len().max(1) as u64) as usize).map(|(_, handle)| handle.clone())
        };
        let Some(handle) = handle else {
            tokio::time::sleep(Duration::from_millis(5)).await;
            continue;
        };
        let me = record.client();
        if random.below(2) == 0 {
            let at = record.push(me, Action::Call(Operation::Count(None)));
            match handle.begin_epoch().await {
                Ok(LeaderEpoch(answer)) => {
                    record.push(me, Action::Response(Operation::Count(Some(answer))));
                    record.answered.fetch_add(1, Ordering::Relaxed);
                }
                Err(MetadataError::NotLeader { .. } | MetadataError::Poisoned { .. }) => record.withdraw(at),
                Err(MetadataError::OutcomeUnknown(_) | MetadataError::Closed | MetadataError::WriteFailed { .. }) => {}
                Err(other) => panic!("{other}"),
            }
        } else {
            let at = record.push(me, Action::Call(Operation::Read(0)));
            match handle.read().await {
                Ok(state) => {
                    record.push(me, Action::Response(Operation::Read(state.epoch().0)));
                    record.answered.fetch_add(1, Ordering::Relaxed);
                }
                Err(_) => record.withdraw(at),
            }
        }
        tokio::time::sleep(Duration::from_millis(1 + random.below(20))).await;
    }
}

fn publish(cluster: &Cluster, members: &Members) {
    *members.write().unwrap() = cluster.running.iter().map(|(id, running)| (*id, running.handle.clone())).collect();
}

async fn faults(cluster: &mut Cluster, members: &Members, random: &mut Random) {
    for _ in 0..FAULTS {
        tokio::time::sleep(Duration::from_millis(50 + random.below(350))).await;
        let member = 1 + random.below(3);
        match random.below(5) {
            0 | 1 => {
                let rest: BTreeSet<MemberId> = (1..=3).filter(|other| *other != member).collect();
                cluster.net.partition(&[BTreeSet::from([member]), rest]);
            }
            2 => cluster.net.delay(Duration::from_millis(random.below(40))),
            3 if cluster.running.contains_key(&member) => {
                members.write().unwrap().retain(|(id, _)| *id != member);
                tokio::task::block_in_place(|| cluster.crash(member, random.below(1_000)));
            }
            _ => {
                cluster.net.heal();
                for member in 1..=3 {
                    if !cluster.running.contains_key(&member) {
                        tokio::task::block_in_place(|| cluster.restart(member));
                    }
                }
            }
        }
        publish(cluster, members);
    }
    cluster.net.heal();
    for member in 1..=3 {
        if !cluster.running.contains_key(&member) {
            tokio::task::block_in_place(|| cluster.restart(member));
        }
    }
    publish(cluster, members);
}

async fn check(seed: u64) {
    let timing = Timing { heartbeat_interval: Duration::from_millis(30), election_timeout: Duration::from_millis(200) };
    let mut cluster = Cluster::of(&[1, 2, 3], timing);
    cluster.leader().await;
    let members: Members = Arc::default();
    publish(&cluster, &members);
    let record = Arc::new(Record::default());
    let stop = Arc::new(AtomicBool::new(false));
    let clients: Vec<_> = (0..CLIENTS as u64)
        .map(|number| {
            let seed = seed.wrapping_mul(31).wrapping_add(number);
            tokio::spawn(client(Arc::clone(&members), Arc::clone(&record), Arc::clone(&stop), seed))
        })
        .collect();
    let mut random = Random(seed.wrapping_mul(2).wrapping_add(1));
    faults(&mut cluster, &members, &mut random).await;
    stop.store(true, Ordering::Relaxed);
    for client in clients {
        client.await.unwrap();
    }
    // All open calls are settled now, and one more read has to agree with the outcome.
    let (_, handle, _) = cluster.leader().await;
    let me = record.client();
    record.push(me, Action::Call(Operation::Read(0)));
    let last = loop {
        match handle.barrier().await {
            Ok(state) => break state.epoch().0,
            Err(error) => println!("seed {seed}: {error}, which is tried again"),
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    };
    record.push(me, Action::Response(Operation::Read(last)));
    let answered = record.answered.load(Ordering::Relaxed);
    println!("seed {seed}: {answered} answers, the counter is at {last}");
    let actions = std::mem::take(&mut *record.actions.lock().unwrap());
    assert!(answered > 20, "seed {seed}: hardly anything was answered");
    if !WGLChecker::<Counter>::is_linearizable(complete(actions.clone())) {
        for (client, action) in actions.iter().filter(|(client, _)| *client != usize::MAX) {
            println!("client {client}: {action:?}");
        }
        panic!("not linearizable: replay with MILLRACE_SEED={seed}");
    }
}

/// Returns the history with an end for every call. A call without a response may take effect until the very end.
fn complete(actions: Vec<(usize, Action<Operation>)>) -> History<Operation> {
    let mut actions: Vec<_> = actions.into_iter().filter(|(client, _)| *client != usize::MAX).collect();
    let answered: BTreeSet<usize> =
        actions.iter().filter(|(_, action)| matches!(action, Action::Response(_))).map(|(client, _)| *client).collect();
    let open: Vec<usize> =
        actions.iter().map(|(client, _)| *client).filter(|client| !answered.contains(client)).collect();
    actions.extend(open.into_iter().map(|client| (client, Action::Response(Operation::Count(None)))));
    History::from_actions(actions)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn what_clients_see_is_linearizable_whatever_fails() {
    let replayed = std::env::var("MILLRACE_SEED").ok().and_then(|seed| seed.parse().ok());
    let seeds: Vec<u64> = replayed.map_or_else(|| (1..=3).collect(), |seed| vec![seed]);
    for seed in seeds {
        check(seed).await;
    }
}

#[test]
fn the_checker_finds_a_lost_count() {
    let call = |client, operation| (client, Action::Call(operation));
    let answer = |client, operation| (client, Action::Response(operation));
    let lost = vec![
        call(0, Operation::Count(None)),
        answer(0, Operation::Count(Some(1))),
        call(1, Operation::Read(0)),
        answer(1, Operation::Read(0)),
    ];
    assert!(!WGLChecker::<Counter>::is_linearizable(complete(lost)));
    let unanswered = vec![call(0, Operation::Count(None)), call(1, Operation::Read(0)), answer(1, Operation::Read(1))];
    assert!(WGLChecker::<Counter>::is_linearizable(complete(unanswered)));
}
