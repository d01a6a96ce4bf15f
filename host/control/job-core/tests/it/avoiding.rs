//! Jobs that get away from a bad TaskManager, with the real ResourceManager.

use std::collections::BTreeSet;

use millrace_job_core::{Input, RestartStrategy};
use millrace_resource_core as resources;
use millrace_types::{ExecutionState, Failure, FailureKind, JobStatus};

use crate::cluster::Cluster;
use crate::graphs::{JOB, word_count};
use crate::harness::tm;

const RESTARTS: RestartStrategy = RestartStrategy::FixedDelay { attempts: 100, delay_ms: 1_000 };

/// Runs word count on `tm1`, while `tm2` is idle.
fn started(strategy: RestartStrategy) -> Cluster {
    let mut cluster = Cluster::new(word_count(), strategy, &["tm1", "tm2"]);
    cluster.send_to_manager(resources::Input::StorageAnnounced { job: JOB, storage: "/shared".into() });
    probe_storage(&mut cluster, Ok(()));
    cluster.send_to_job(Input::Start);
    cluster.run_all();
    cluster
}

fn probe_storage(cluster: &mut Cluster, of_first: Result<(), String>) {
    let outcomes = [(tm("tm1"), of_first), (tm("tm2"), Ok(()))].into();
    cluster.send_to_manager(resources::Input::StorageProbed { storage: "/shared".into(), outcomes });
}

fn lose_storage(cluster: &mut Cluster) {
    for _ in 0..2 {
        cluster.now = cluster.now.plus_ms(5_000);
        probe_storage(cluster, Err("no answer".to_owned()));
    }
}

fn hosts(cluster: &Cluster) -> Vec<&str> {
    let hosts: BTreeSet<_> = cluster.running.values().map(|slot| &*slot.task_manager.0).collect();
    hosts.into_iter().collect()
}

fn fail_and_restart(cluster: &mut Cluster, kind: FailureKind) {
    let attempt = *cluster.running.keys().next().unwrap();
    cluster.fail(attempt, Failure::new(kind, "it has failed"));
    while cluster.status() != JobStatus::Running {
        cluster.deadline();
    }
    cluster.run_all();
}

#[test]
fn a_job_that_keeps_failing_tries_another_machine_less_and_less_often() {
    let mut cluster = started(RESTARTS);
    let mut visited = Vec::new();
    for _ in 0..8 {
        fail_and_restart(&mut cluster, FailureKind::Connector);
        visited.push(hosts(&cluster).join(" "));
    }
    assert_eq!(visited, ["tm1", "tm2", "tm2", "tm1", "tm1", "tm1", "tm1", "tm2"]);
}

#[test]
fn a_job_whose_code_traps_stays_where_it_is() {
    let mut cluster = started(RESTARTS);
    for _ in 0..8 {
        fail_and_restart(&mut cluster, FailureKind::Trap);
        assert_eq!(hosts(&cluster), ["tm1"]);
    }
}

#[test]
fn a_job_moves_at_a_barrier_if_its_checkpoint_does_not_need_the_lost_storage() {
    let mut cluster = started(RESTARTS);
    lose_storage(&mut cluster);
    assert_eq!((hosts(&cluster), cluster.job.view().restarts), (vec!["tm2"], 0));
}

#[test]
fn a_job_that_cannot_move_restarts_elsewhere_and_names_the_machine() {
    let mut cluster = started(RESTARTS);
    cluster.is_storage_broken = true;
    lose_storage(&mut cluster);
    assert_eq!(hosts(&cluster), ["tm1"]);

    cluster.deadline();
    let view = cluster.job.view();
    assert_eq!((hosts(&cluster), view.restarts), (vec!["tm2"], 1));
    assert!(view.exceptions.entries[0].failure.message.starts_with("TaskManager tm1 cannot use the job's storage"));
}

#[test]
fn a_job_that_must_not_restart_keeps_trying_to_move() {
    let mut cluster = started(RestartStrategy::None);
    cluster.is_storage_broken = true;
    lose_storage(&mut cluster);
    for _ in 0..3 {
        cluster.deadline();
    }

    let tasks = cluster.job.view().task_counts();
    assert_eq!((hosts(&cluster), tasks[&ExecutionState::Running]), (vec!["tm1"], 4));
}
