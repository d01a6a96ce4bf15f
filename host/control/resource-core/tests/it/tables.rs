//! The slots of materialized tables, and their precedence after a restart.

use millrace_resource_core::{
    Command, Input, JobProfile, KeptSlots, RESERVATION_MS_MAX, ResourceCore, ResourceOptions,
};
use millrace_types::{JobId, LeaderEpoch, TenantId, Timestamp};

use crate::harness::{Harness, grant, job, registration, requests, slot, tm};

fn cluster(table_slots: u32) -> Harness {
    let options = ResourceOptions { table_slots, heartbeat_timeout_ms: 10_000_000, ..ResourceOptions::default() };
    Harness { core: ResourceCore::new(options, LeaderEpoch(5), 7), now: Timestamp(0) }
}

fn served(commands: &[Command]) -> Vec<JobId> {
    requests(commands).into_iter().map(|(_, _, job)| job).collect()
}

fn register(harness: &mut Harness, name: &str, slots: u32) -> Vec<JobId> {
    served(&harness.step(Input::Registered(registration(name, slots))))
}

fn start_table(harness: &mut Harness, number: u8, slots: u32) -> Vec<JobId> {
    let profile = JobProfile { is_table: true, has_run: false, submitted_at: Timestamp(number.into()) };
    harness.step(Input::JobAnnounced { job: job(number), profile });
    served(&harness.request(number, slots))
}

fn reserve(harness: &mut Harness, number: u8, count: u32) {
    harness.step(Input::SlotsReserved { job: job(number), tenant: TenantId::default_tenant(), count });
}

#[test]
fn table_slots_go_to_tables_first_and_never_to_other_jobs() {
    let mut harness = cluster(2);
    register(&mut harness, "a", 3);
    assert_eq!(served(&harness.request(1, 2)), []);

    assert_eq!(start_table(&mut harness, 2, 2), [job(2); 2]);
    assert_eq!((harness.core.slots_free(), harness.core.slots_total()), (1, 1));
    assert_eq!(start_table(&mut harness, 3, 1), [job(3)]);
}

#[test]
fn a_waiting_table_does_not_take_the_slots_of_task_managers_that_return_one_by_one() {
    let mut harness = cluster(0);
    register(&mut harness, "a", 2);
    start_table(&mut harness, 2, 2);
    assert_eq!(start_table(&mut harness, 1, 1), []);

    harness.step(Input::TaskManagerLost { task_manager: tm("a"), reason: String::new() });
    assert_eq!(register(&mut harness, "b", 1), []);
    assert_eq!(register(&mut harness, "c", 1), [job(2); 2]);
    assert_eq!(register(&mut harness, "d", 1), [job(1)]);
}

#[test]
fn a_successor_gets_the_table_slot_of_the_job_that_it_replaces() {
    let mut harness = cluster(1);
    register(&mut harness, "a", 1);
    start_table(&mut harness, 1, 1);
    start_table(&mut harness, 2, 1);

    let slots = KeptSlots { tenant: TenantId::default_tenant(), jobs: vec![job(1), job(3)], count: 1, is_table: true };
    harness.step(Input::ChangeBegan { change: job(3), slots });
    harness.step(Input::JobGone { job: job(1) });
    assert_eq!(served(&harness.step(Input::SlotFreed { slot: slot("a", 0), allocation: grant(1) })), []);
    assert_eq!(start_table(&mut harness, 3, 1), [job(3)]);
}

#[test]
fn a_reservation_counts_against_the_quota_until_it_expires() {
    let mut harness = cluster(0);
    harness.step(Input::SlotQuotas([(TenantId::default_tenant(), 1)].into()));
    reserve(&mut harness, 2, 1);
    register(&mut harness, "a", 4);
    assert_eq!(start_table(&mut harness, 1, 1), []);

    assert_eq!(served(&harness.deadline()), [job(1)]);
    assert_eq!(harness.now, Timestamp(RESERVATION_MS_MAX));
}
