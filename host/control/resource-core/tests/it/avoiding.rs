//! Jobs keep away from TaskManagers that cannot reach their storage, or each other.

use millrace_protocol::Draining;
use millrace_resource_core::{Command, Input, KeptSlots, ProbeOutcome, ResourceCore, ResourceOptions};
use millrace_types::{LeaderEpoch, TenantId, Timestamp};

use crate::harness::{Harness, grant, job, registration, requests, slot, tm};

const STORAGE: &str = "s3://bucket/checkpoints";
const ROUND_MS: u64 = 5_000;

fn cluster(task_managers: &[(&str, u32)]) -> Harness {
    let options = ResourceOptions { heartbeat_timeout_ms: 10_000_000, ..ResourceOptions::default() };
    let mut harness = Harness { core: ResourceCore::new(options, LeaderEpoch(5), 7), now: Timestamp(0) };
    for (name, slots) in task_managers {
        harness.step(Input::Registered(registration(name, *slots)));
    }
    harness
}

fn outcome(has_failed: bool) -> ProbeOutcome {
    if has_failed { Err("no answer".to_owned()) } else { Ok(()) }
}

fn announce(harness: &mut Harness, number: u8) {
    harness.step(Input::StorageAnnounced { job: job(number), storage: STORAGE.into() });
}

fn probe_storage(harness: &mut Harness, failing: &[&str]) -> Vec<Command> {
    harness.pass_ms(ROUND_MS);
    let ids = harness.core.task_managers().map(|view| view.registration.id);
    let outcomes = ids.map(|id| (id.clone(), outcome(failing.contains(&id.0.as_str())))).collect();
    harness.step(Input::StorageProbed { storage: STORAGE.into(), outcomes })
}

fn probe_link(harness: &mut Harness, from: &str, to: &str, has_failed: bool) -> Vec<Command> {
    let outcomes = [(tm(to), outcome(has_failed))].into();
    harness.step(Input::LinksProbed { task_manager: tm(from), outcomes, clock_skew_ms: None })
}

fn break_link(harness: &mut Harness, from: &str, to: &str) -> Vec<Command> {
    assert_eq!(probe_link(harness, from, to, true), [], "one failed probe may be a lost packet");
    probe_link(harness, from, to, true)
}

/// Returns the TaskManager of each slot that is requested.
fn chosen(commands: &[Command]) -> Vec<String> {
    requests(commands).into_iter().map(|(slot, ..)| slot.task_manager.0).collect()
}

fn reason(commands: &[Command]) -> Option<&str> {
    commands.iter().find_map(|command| match command {
        Command::NotifyUnusable { reason, .. } => Some(reason.as_str()),
        _ => None,
    })
}

#[test]
fn a_task_manager_gets_tasks_only_after_it_has_reached_their_storage() {
    let mut harness = cluster(&[("a", 2), ("b", 1)]);
    announce(&mut harness, 1);
    announce(&mut harness, 2);
    assert_eq!(requests(&harness.request(1, 1)), []);

    assert_eq!(chosen(&probe_storage(&mut harness, &["a"])), ["b"]);
    assert_eq!(requests(&harness.request(2, 1)), []);
    assert_eq!(chosen(&harness.request(3, 1)), ["a"], "this job has no storage");
    assert_eq!(harness.core.task_manager(&tm("a")).unwrap().health.storage_problem(STORAGE), Some("no answer"));

    assert_eq!(chosen(&probe_storage(&mut harness, &[])), ["a"]);
}

#[test]
fn a_job_leaves_a_task_manager_that_alone_has_lost_the_storage_unless_it_recovers() {
    let mut harness = cluster(&[("a", 1), ("b", 1)]);
    announce(&mut harness, 1);
    probe_storage(&mut harness, &[]);
    harness.request(1, 1);
    harness.accept(slot("a", 0), grant(1));

    assert_eq!(probe_storage(&mut harness, &["a"]), []);
    let commands = probe_storage(&mut harness, &["a"]);
    assert_eq!(reason(&commands), Some("TaskManager a cannot use the job's storage: no answer"));
    assert_eq!(chosen(&commands), ["b"]);

    let revoked = Command::NotifyDraining { job: job(1), allocations: vec![grant(1)], draining: Draining::No };
    assert_eq!(probe_storage(&mut harness, &[]), [revoked]);
}

#[test]
fn an_outage_of_the_storage_itself_moves_no_job() {
    let mut harness = cluster(&[("a", 1), ("b", 1)]);
    announce(&mut harness, 1);
    probe_storage(&mut harness, &[]);
    harness.request(1, 1);

    // The outage begins and ends between the probes of one round.
    for failing in [&["a"][..], &["a", "b"], &["a", "b"], &["a"], &[]] {
        assert_eq!(probe_storage(&mut harness, failing), [], "{failing:?}");
    }
}

#[test]
fn a_change_does_not_count_on_slots_without_its_storage() {
    let mut harness = cluster(&[("a", 1), ("b", 1)]);
    announce(&mut harness, 1);
    probe_storage(&mut harness, &["b"]);
    harness.request(1, 1);

    let jobs = vec![job(1), job(2), job(3)];
    let slots = KeptSlots { tenant: TenantId::default_tenant(), jobs, count: 1, uses_named_job_slots: false };
    harness.step(Input::ChangeBegan { change: job(2), slots });
    harness.step(Input::SlotsWanted { change: job(2), count: 2 });
    assert_eq!(harness.core.slots_lacking()[&job(2)], 1);

    probe_storage(&mut harness, &[]);
    assert_eq!(harness.core.slots_lacking()[&job(2)], 0);
}

#[test]
fn a_new_job_avoids_a_broken_link_if_it_can() {
    let mut harness = cluster(&[("a", 1), ("b", 1), ("c", 1)]);
    break_link(&mut harness, "b", "a");
    assert_eq!(chosen(&harness.request(1, 2)), ["a", "c"]);

    let mut harness = cluster(&[("a", 1), ("b", 1)]);
    break_link(&mut harness, "b", "a");
    assert_eq!(chosen(&harness.request(1, 2)), ["a", "b"]);
}

#[test]
fn a_job_leaves_the_end_of_a_broken_link_that_others_cannot_reach_either() {
    let mut harness = cluster(&[("a", 1), ("b", 1), ("c", 1)]);
    harness.request(1, 2);
    break_link(&mut harness, "c", "b");

    let commands = break_link(&mut harness, "a", "b");
    assert_eq!(reason(&commands), Some("the TaskManagers b and a cannot exchange records"));
    assert_eq!(chosen(&commands), ["c"]);
    assert_eq!(probe_link(&mut harness, "a", "b", true), [], "it is moving already");
}

#[test]
fn a_job_stays_on_a_broken_link_if_all_others_are_broken_too() {
    let mut harness = cluster(&[("a", 1), ("b", 1), ("c", 1)]);
    harness.request(1, 2);
    break_link(&mut harness, "c", "a");
    break_link(&mut harness, "c", "b");

    assert_eq!(break_link(&mut harness, "a", "b"), []);
}

#[test]
fn a_link_is_whole_again_after_one_probe_or_when_its_peer_is_gone() {
    let mut harness = cluster(&[("a", 1), ("b", 1), ("c", 1)]);
    break_link(&mut harness, "a", "b");
    break_link(&mut harness, "a", "c");
    assert_eq!(harness.core.task_manager(&tm("a")).unwrap().health.broken_links().count(), 2);

    probe_link(&mut harness, "a", "b", false);
    harness.step(Input::TaskManagerLost { task_manager: tm("c"), reason: String::new() });
    assert_eq!(harness.core.task_manager(&tm("a")).unwrap().health.broken_links().count(), 0);
}
