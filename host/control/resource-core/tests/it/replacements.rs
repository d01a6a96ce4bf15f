//! A job keeps its slots while it is being replaced.

use std::collections::BTreeMap;

use millrace_resource_core::{
    Command, Input, JobProfile, KeptSlots, RESERVATION_MS_MAX, ResourceCore, ResourceOptions,
};
use millrace_types::{AllocationId, JobId, LeaderEpoch, SlotId, TenantId, Timestamp};

use crate::harness::{Harness, job, registration, requests};

const OLD: u8 = 1;
const NEW: u8 = 2;
const ROLLBACK: u8 = 3;
const WAITING: u8 = 4;
const OTHER: u8 = 5;

/// Plays the jobs and the TaskManager.
struct Cluster {
    harness: Harness,
    grants: BTreeMap<JobId, Vec<(SlotId, AllocationId)>>,
}

impl Cluster {
    fn with_slots(slots: u32) -> Self {
        let options = ResourceOptions { heartbeat_timeout_ms: 10_000_000, ..ResourceOptions::default() };
        let harness = Harness { core: ResourceCore::new(options, LeaderEpoch(5), 7), now: Timestamp(0) };
        let mut cluster = Self { harness, grants: BTreeMap::new() };
        cluster.step(Input::Registered(registration("a", slots)));
        cluster
    }

    fn step(&mut self, input: Input) {
        let commands = self.harness.step(input);
        self.accept(&commands);
    }

    fn accept(&mut self, commands: &[Command]) {
        for (slot, allocation, job) in requests(commands) {
            self.grants.entry(job).or_default().push((slot.clone(), allocation));
            self.step(Input::SlotAccepted { job, slot, allocation });
        }
    }

    fn start(&mut self, number: u8, count: u32) {
        self.step(Input::JobAnnounced { job: job(number), profile: JobProfile::default() });
        self.step(Input::SlotsRequested { job: job(number), tenant: TenantId::default_tenant(), count, partly: false });
    }

    fn end(&mut self, number: u8) {
        let tenant = TenantId::default_tenant();
        self.step(Input::SlotsRequested { job: job(number), tenant, count: 0, partly: false });
        self.step(Input::JobGone { job: job(number) });
        for (slot, allocation) in self.grants.remove(&job(number)).unwrap_or_default() {
            self.step(Input::SlotFreed { slot, allocation });
        }
    }

    fn begin_change(&mut self, count: u32) {
        let jobs = [OLD, NEW, ROLLBACK].map(job).into();
        let slots = KeptSlots { tenant: TenantId::default_tenant(), jobs, count, uses_named_job_slots: false };
        self.step(Input::ChangeBegan { change: job(NEW), slots });
    }

    fn end_change(&mut self, running: Option<u8>) {
        self.step(Input::ChangeEnded { change: job(NEW), running: running.map(job) });
    }

    fn slots_of(&self, number: u8) -> usize {
        self.grants.get(&job(number)).map_or(0, Vec::len)
    }

    fn lacking(&self) -> u32 {
        self.harness.core.slots_lacking()[&job(NEW)]
    }
}

#[test]
fn a_waiting_job_gets_no_slot_between_the_stop_the_new_version_and_the_rollback() {
    let full_cluster = Cluster::with_slots(2);
    let mut full_quota = Cluster::with_slots(8);
    full_quota.step(Input::SlotQuotas([(TenantId::default_tenant(), 2)].into()));

    for mut cluster in [full_cluster, full_quota] {
        cluster.start(OLD, 2);
        cluster.start(WAITING, 1);
        cluster.begin_change(2);
        cluster.end(OLD);
        cluster.start(NEW, 1);
        assert_eq!((cluster.slots_of(NEW), cluster.slots_of(WAITING)), (1, 0));

        cluster.end(NEW);
        cluster.end_change(Some(ROLLBACK));
        cluster.start(ROLLBACK, 2);
        assert_eq!((cluster.slots_of(ROLLBACK), cluster.slots_of(WAITING)), (2, 0));
    }
}

#[test]
fn the_slots_that_a_new_version_does_not_need_are_released_with_the_change() {
    let mut cluster = Cluster::with_slots(2);
    cluster.start(OLD, 2);
    cluster.start(WAITING, 1);
    cluster.begin_change(2);
    cluster.end(OLD);
    cluster.start(NEW, 1);

    cluster.end_change(Some(NEW));
    assert_eq!(cluster.slots_of(WAITING), 1);
}

#[test]
fn a_change_keeps_nothing_more_while_its_job_still_runs() {
    let mut cluster = Cluster::with_slots(2);
    cluster.start(OLD, 1);
    cluster.begin_change(1);
    cluster.start(OTHER, 1);
    assert_eq!(cluster.slots_of(OTHER), 1);
}

#[test]
fn additional_slots_are_kept_only_once_all_of_them_are_free() {
    let mut cluster = Cluster::with_slots(3);
    cluster.start(OLD, 1);
    cluster.start(OTHER, 1);
    cluster.begin_change(1);
    cluster.step(Input::SlotsWanted { change: job(NEW), count: 3 });
    assert_eq!(cluster.lacking(), 2);

    cluster.start(WAITING, 1);
    assert_eq!(cluster.slots_of(WAITING), 1);
    cluster.end(WAITING);
    cluster.end(OTHER);
    assert_eq!(cluster.lacking(), 0);

    cluster.start(WAITING, 1);
    cluster.end(OLD);
    cluster.start(NEW, 3);
    assert_eq!((cluster.slots_of(NEW), cluster.slots_of(WAITING)), (3, 0));
}

#[test]
fn additional_slots_count_against_the_quota() {
    let mut cluster = Cluster::with_slots(8);
    cluster.step(Input::SlotQuotas([(TenantId::default_tenant(), 2)].into()));
    cluster.start(OLD, 1);
    cluster.begin_change(1);

    cluster.step(Input::SlotsWanted { change: job(NEW), count: 3 });
    assert_eq!(cluster.lacking(), 2);
}

#[test]
fn slots_are_kept_for_as_long_as_the_change_has_a_job_and_then_expire() {
    let mut cluster = Cluster::with_slots(1);
    cluster.start(OLD, 1);
    cluster.start(WAITING, 1);
    cluster.begin_change(1);
    cluster.harness.deadline();

    cluster.end(OLD);
    assert_eq!(cluster.slots_of(WAITING), 0);

    let commands = cluster.harness.deadline();
    cluster.accept(&commands);
    assert_eq!((cluster.slots_of(WAITING), cluster.harness.now), (1, Timestamp(2 * RESERVATION_MS_MAX)));
}
