//! The slots for named jobs, and the precedence of materialized tables after a restart.

use millrace_protocol::TaskManagerRegistration;
use millrace_resource_core::{
    Command, Input, JobProfile, KeptSlots, RESERVATION_MS_MAX, ResourceCore, ResourceOptions,
};
use millrace_types::{JobId, LeaderEpoch, SlotId, TenantId, Timestamp};

use crate::harness::{Harness, grant, job, registration, requests, slot, tm};

fn cluster() -> Harness {
    let options = ResourceOptions { heartbeat_timeout_ms: 10_000_000, ..ResourceOptions::default() };
    Harness { core: ResourceCore::new(options, LeaderEpoch(5), 7), now: Timestamp(0) }
}

fn served(commands: &[Command]) -> Vec<JobId> {
    requests(commands).into_iter().map(|(_, _, job)| job).collect()
}

fn register(harness: &mut Harness, name: &str, slots: u32) -> Vec<JobId> {
    served(&harness.step(Input::Registered(registration(name, slots))))
}

fn offer(harness: &mut Harness, name: &str, slots: u32, named_job_slots: u32) {
    harness.step(Input::Registered(TaskManagerRegistration { named_job_slots, ..registration(name, slots) }));
}

/// Returns the slots that a deployment gets.
fn deploy(harness: &mut Harness, number: u8, slots: u32) -> Vec<SlotId> {
    let profile = JobProfile { uses_named_job_slots: true, ..JobProfile::default() };
    harness.step(Input::JobAnnounced { job: job(number), profile });
    requests(&harness.request(number, slots)).into_iter().map(|(slot, ..)| slot).collect()
}

fn start_table(harness: &mut Harness, number: u8, slots: u32) -> Vec<JobId> {
    let profile = JobProfile {
        is_table: true,
        uses_named_job_slots: true,
        has_run: false,
        submitted_at: Timestamp(number.into()),
    };
    harness.step(Input::JobAnnounced { job: job(number), profile });
    served(&harness.request(number, slots))
}

fn reserve(harness: &mut Harness, number: u8, count: u32) {
    harness.step(Input::SlotsReserved { job: job(number), tenant: TenantId::default_tenant(), count });
}

#[test]
fn named_jobs_take_their_own_slots_first_and_other_jobs_never_get_those() {
    let mut harness = cluster();
    offer(&mut harness, "a", 1, 2);
    assert_eq!(served(&harness.request(1, 2)), []);

    assert_eq!(start_table(&mut harness, 2, 2), [job(2); 2]);
    assert_eq!((harness.core.slots_free(), harness.core.slots_total()), (1, 1));
    assert_eq!(start_table(&mut harness, 3, 1), [job(3)]);
}

#[test]
fn a_waiting_table_does_not_take_the_slots_of_task_managers_that_return_one_by_one() {
    let mut harness = cluster();
    register(&mut harness, "a", 2);
    start_table(&mut harness, 2, 2);
    assert_eq!(start_table(&mut harness, 1, 1), []);

    harness.step(Input::TaskManagerLost { task_manager: tm("a"), reason: String::new() });
    assert_eq!(register(&mut harness, "b", 1), []);
    assert_eq!(register(&mut harness, "c", 1), [job(2); 2]);
    assert_eq!(register(&mut harness, "d", 1), [job(1)]);
}

#[test]
fn a_successor_gets_the_named_job_slot_of_the_job_that_it_replaces() {
    let mut harness = cluster();
    offer(&mut harness, "a", 1, 1);
    harness.request(9, 1);
    start_table(&mut harness, 1, 1);
    start_table(&mut harness, 2, 1);

    let slots = KeptSlots {
        tenant: TenantId::default_tenant(),
        jobs: vec![job(1), job(3)],
        count: 1,
        uses_named_job_slots: true,
    };
    harness.step(Input::ChangeBegan { change: job(3), slots });
    harness.step(Input::JobGone { job: job(1) });
    assert_eq!(served(&harness.step(Input::SlotFreed { slot: slot("a", 1), allocation: grant(2) })), []);
    assert_eq!(start_table(&mut harness, 3, 1), [job(3)]);
}

#[test]
fn a_reservation_counts_against_the_quota_until_it_expires() {
    let mut harness = cluster();
    harness.step(Input::SlotQuotas([(TenantId::default_tenant(), 1)].into()));
    reserve(&mut harness, 2, 1);
    register(&mut harness, "a", 4);
    assert_eq!(start_table(&mut harness, 1, 1), []);

    assert_eq!(served(&harness.deadline()), [job(1)]);
    assert_eq!(harness.now, Timestamp(RESERVATION_MS_MAX));
}

#[test]
fn deployments_are_spread_over_the_task_managers_and_each_stays_on_one() {
    let mut harness = cluster();
    offer(&mut harness, "a", 1, 8_000);
    offer(&mut harness, "b", 1, 8_000);

    assert_eq!(deploy(&mut harness, 1, 1), [slot("a", 1)]);
    assert_eq!(deploy(&mut harness, 2, 2), [slot("b", 1), slot("b", 2)]);
    assert_eq!(deploy(&mut harness, 3, 1), [slot("a", 2)]);
    assert!(harness.core.task_managers().all(|view| view.slots.len() < 10), "unused slots cost nothing");
}

#[test]
fn a_new_leader_knows_which_slots_for_named_jobs_are_taken() {
    let mut harness = cluster();
    let allocated = vec![(slot("a", 2), grant(77), job(7)), (slot("a", 4), grant(78), job(8))];
    harness.step(Input::Registered(TaskManagerRegistration { named_job_slots: 3, allocated, ..registration("a", 1) }));

    assert_eq!(deploy(&mut harness, 1, 4), []);
    assert_eq!(deploy(&mut harness, 2, 3), [slot("a", 0), slot("a", 1), slot("a", 3)]);
}

#[test]
fn a_change_can_grow_into_unused_slots_for_named_jobs() {
    let mut harness = cluster();
    offer(&mut harness, "a", 1, 100);
    deploy(&mut harness, 1, 1);

    let jobs = vec![job(1), job(2)];
    let slots = KeptSlots { tenant: TenantId::default_tenant(), jobs, count: 1, uses_named_job_slots: true };
    harness.step(Input::ChangeBegan { change: job(2), slots });
    harness.step(Input::SlotsWanted { change: job(2), count: 20 });
    assert_eq!(harness.core.slots_lacking(), [(job(2), 0)].into());
}
