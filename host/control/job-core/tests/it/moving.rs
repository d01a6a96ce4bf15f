//! Jobs that leave a draining TaskManager.

use std::collections::BTreeSet;

use millrace_job_core::{
    AdaptiveOptions, AdoptionOptions, Command, Input, ParallelismBounds, RestartStrategy, StoredCheckpoint,
};
use millrace_protocol::{Draining, Presence, ReaderPresence, TaskPresence};
use millrace_resource_core as resources;
use millrace_types::{CheckpointId, ExecutionState, JobStatus, LeaderEpoch, TenantId};

use crate::cluster::Cluster;
use crate::graphs::{JOB, guest_source, job_graph, spec, word_count};
use crate::harness::{Harness, tm};

/// Runs word count in both slots of `tm1`, without checkpoints. Any failure would end it.
fn started(task_managers: &[&str]) -> Cluster {
    run(Cluster::new(word_count(), RestartStrategy::None, task_managers))
}

fn run(mut cluster: Cluster) -> Cluster {
    cluster.send_to_job(Input::Start);
    cluster.run_all();
    cluster
}

fn hosts(cluster: &Cluster) -> Vec<&str> {
    let hosts: BTreeSet<_> = cluster.granted.values().map(|slot| &*slot.task_manager.0).collect();
    hosts.into_iter().collect()
}

/// Checks that all tasks were deployed from this checkpoint, and that nothing counts as a failure.
fn assert_moved(cluster: &Cluster, checkpoint: u64) {
    let deployed = cluster.commands.iter().filter_map(|command| match command {
        Command::Deploy { task, .. } if cluster.running.contains_key(&task.attempt) => Some(task),
        _ => None,
    });
    let from: BTreeSet<_> = deployed.map(|task| task.restore.as_ref().map(|restore| restore.checkpoint)).collect();
    assert_eq!(from, [Some(CheckpointId(checkpoint))].into());
    let view = cluster.job.view();
    assert_eq!((view.status, view.restarts, view.exceptions.entries.len()), (JobStatus::Running, 0, 0));
}

#[test]
fn a_job_runs_on_until_it_has_other_slots_and_then_moves() {
    let mut cluster = started(&["tm1"]);
    cluster.drain("tm1", Draining::WhenReplaced);
    assert!(cluster.running.len() == 4 && cluster.running.keys().all(|attempt| attempt.attempt == 0));
    cluster.register("tm2");
    assert_moved(&cluster, 1);
    assert_eq!((hosts(&cluster), cluster.manager.slots_free()), (vec!["tm2"], 0));
    cluster.kill("tm1");
    assert_moved(&cluster, 1);
}

#[test]
fn a_job_stops_at_a_barrier_for_a_task_manager_that_cannot_wait() {
    let mut cluster = started(&["tm1"]);
    cluster.drain("tm1", Draining::Now);
    assert_eq!((cluster.status(), hosts(&cluster)), (JobStatus::Restarting, vec![]));
    cluster.kill("tm1");
    cluster.register("tm2");
    assert_moved(&cluster, 1);
}

#[test]
fn an_adaptive_job_waits_for_slots_however_long_the_maintenance_takes() {
    let mut cluster = run(Cluster::adaptive(word_count(), RestartStrategy::None, AdaptiveOptions::default(), &["tm1"]));
    cluster.drain("tm1", Draining::Now);
    cluster.kill("tm1");
    cluster.now = cluster.now.plus_ms(86_400_000);
    cluster.send_to_job(Input::DeadlineReached);
    cluster.register("tm2");
    assert_moved(&cluster, 1);
}

#[test]
fn a_job_moves_again_if_its_new_task_manager_drains_while_its_tasks_start() {
    let mut cluster = started(&["tm1", "tm2", "tm3"]);
    cluster.drain("tm1", Draining::Now);
    cluster.drain("tm2", Draining::Now);
    assert_moved(&cluster, 1);
    cluster.run_all();
    assert_moved(&cluster, 2);
    assert_eq!(hosts(&cluster), ["tm3"]);
}

#[test]
fn a_full_quota_does_not_keep_a_job_from_moving() {
    let mut cluster = started(&["tm1", "tm2"]);
    cluster.send_to_manager(resources::Input::SlotQuotas([(TenantId::default_tenant(), 2)].into()));
    cluster.drain("tm1", Draining::WhenReplaced);
    assert_moved(&cluster, 1);
}

#[test]
fn tasks_go_on_while_the_checkpoint_fails_and_the_job_tries_again() {
    let mut cluster = started(&["tm1", "tm2"]);
    cluster.is_storage_broken = true;
    cluster.drain("tm1", Draining::Now);
    cluster.deadline();
    assert!(cluster.running.len() == 4 && cluster.running.keys().all(|attempt| attempt.attempt == 0));
    assert_eq!(cluster.job.view().checkpoints.counts.failed, 2);
    cluster.is_storage_broken = false;
    cluster.deadline();
    assert_moved(&cluster, 3);
}

#[test]
fn a_drain_that_is_undone_gives_the_replacements_back() {
    let mut cluster = started(&["tm1", "tm2"]);
    cluster.is_storage_broken = true;
    cluster.drain("tm1", Draining::WhenReplaced);
    assert_eq!(hosts(&cluster), ["tm1", "tm2"]);
    cluster.drain("tm1", Draining::No);
    cluster.deadline();
    assert_eq!((hosts(&cluster), cluster.job.view().checkpoints.counts.total), (vec!["tm1"], 1));
}

#[test]
fn all_regions_that_run_move_and_one_that_has_finished_stays_finished() {
    let sources = ["a", "b", "c"].map(|name| guest_source(name, 1));
    let mut cluster = run(Cluster::new(job_graph(sources.to_vec(), vec![]), RestartStrategy::None, &["tm1", "tm2"]));
    let finished = *cluster.running.keys().next().unwrap();
    cluster.report(finished, ExecutionState::Finished);
    cluster.drain("tm1", Draining::WhenReplaced);
    assert_moved(&cluster, 1);
    assert!(cluster.running.len() == 2 && cluster.running.keys().all(|attempt| attempt.vertex != finished.vertex));
    assert_eq!(hosts(&cluster), ["tm2"]);
}

#[test]
fn a_rescale_without_periodic_checkpoints_keeps_the_state() {
    let mut cluster =
        run(Cluster::adaptive(word_count(), RestartStrategy::None, AdaptiveOptions::default(), &["tm1", "tm2"]));
    cluster.is_storage_broken = true;
    cluster.send_to_job(Input::RequirementsChanged { bounds: vec![ParallelismBounds { lower: 1, upper: 3 }; 2] });
    assert!(cluster.running.len() == 4 && cluster.running.keys().all(|attempt| attempt.attempt == 0));
    cluster.is_storage_broken = false;
    cluster.deadline();
    assert_eq!(cluster.running.len(), 6);
    assert_moved(&cluster, 2);
}

#[test]
fn a_new_leader_adopts_a_job_whose_finished_region_was_left_on_a_drained_task_manager() {
    let graph = || job_graph(vec![guest_source("a", 1), guest_source("b", 1)], vec![]);
    let mut cluster = run(Cluster::new(graph(), RestartStrategy::None, &["tm1", "tm2"]));
    cluster.report(*cluster.running.keys().next().unwrap(), ExecutionState::Finished);
    cluster.drain("tm1", Draining::WhenReplaced);
    let (mut spec, mut deployed) = (spec(graph()), None);
    for command in cluster.commands {
        match command {
            Command::StoreCheckpoint { checkpoint } => {
                spec.restored = vec![StoredCheckpoint { checkpoint, location: "/c".into() }]
            }
            Command::PersistAttempts { attempts, .. } => spec.recorded_attempts = attempts,
            Command::Deploy { task, .. } => deployed = Some(task),
            _ => {}
        }
    }
    (spec.first_attempt, spec.adoption) = (2, Some(AdoptionOptions { epoch: LeaderEpoch(2), timeout_ms: 3_000 }));
    let task = deployed.unwrap();
    let node = task.vertex.nodes[0].0;
    let reader =
        ReaderPresence { node, received: vec![], finished: vec![], requested: false, no_more: false, drained: false };
    let running = TaskPresence {
        attempt: task.attempt,
        parallelism: 1,
        allocation: task.allocation,
        restored_from: Some(CheckpointId(1)),
        reader: Some(reader),
        ..crate::adopting::task(0, 0)
    };
    let slots = vec![(cluster.granted[&task.allocation].clone(), task.allocation)];
    let mut harness = Harness::of(spec);
    harness.step(Input::Start);
    harness.step(Input::Present(Box::new(Presence { task_manager: tm("tm2"), job: JOB, slots, tasks: vec![running] })));
    let states = BTreeSet::from([harness.state(0, 0), harness.state(1, 0)]);
    assert_eq!(
        (harness.status(), states),
        (JobStatus::Running, [ExecutionState::Running, ExecutionState::Finished].into())
    );
}
