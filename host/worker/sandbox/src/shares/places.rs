//! Assigns places to tenants. A place is a permit to use one processor. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use millrace_types::{Quota, TenantId};

use crate::pool;

/// Why a tenant gets no further instance.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InstanceLimit {
    #[error("the tenant has {0} instances in this process, as many as its quota {quota} allows", quota = Quota::Instances)]
    Tenant(usize),
    #[error("there are {0} instances in this process, as many as taskmanager.sandbox.max-instances allows")]
    Process(usize),
}

impl InstanceLimit {
    pub(crate) fn is_quota(&self) -> bool {
        matches!(self, Self::Tenant(_))
    }
}

/// How many instances a process has, and whether a tenant could add one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InstanceUse {
    /// The instances of the tenant's tasks.
    pub of_tenant: usize,
    pub of_process: usize,
    pub of_process_max: usize,
    /// Whether the process has room for another instance of the tenant, whatever that tenant's quota.
    pub has_room: bool,
}

/// What an instance belongs to. A tenant's quota applies to each kind separately, so a standalone process allows what a
/// JobManager and a TaskManager would, and a tenant whose tasks fill the quota can still upgrade them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Holder {
    Task,
    /// Work on the leader, such as a plan, a test or a query.
    Request,
}

/// Maximum credit that an idle tenant accumulates, in nanoseconds: it makes up for time missed between two calls.
const CREDIT_NS: u64 = 10_000_000;

/// A tenant with fewer instances than this gets another one even if others have used up the limit.
const FEW_INSTANCES: usize = 8;

/// A call that waits for a place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Waiter(u64);

#[derive(Debug)]
pub(super) struct Places {
    processors: usize,
    /// Limit on the total number of instances. Only tenants with fewer than [`FEW_INSTANCES`] may exceed it.
    instances_max: usize,
    taken: usize,
    waiters: u64,
    /// Number of waiting calls of all tenants. It saves a scan of perhaps a thousand tenants when no call waits, which
    /// is the usual case.
    waiting: usize,
    tenants: BTreeMap<TenantId, Tenant>,
    /// Charge of the waiting tenant that was selected last. New tenants start with this charge.
    level: u64,
}

#[derive(Debug)]
struct Tenant {
    instances: usize,
    /// How many of those belong to requests.
    instances_of_requests: usize,
    /// Size of the linear memory of all instances, in bytes.
    memory: Arc<AtomicU64>,
    weight: u64,
    /// Running time in nanoseconds, divided by the weight: it grows more slowly for tenants with a larger share.
    charged: u64,
    taken: usize,
    waiting: VecDeque<Waiter>,
}

impl Tenant {
    fn instances_of(&self, holder: Holder) -> usize {
        match holder {
            Holder::Task => self.instances - self.instances_of_requests,
            Holder::Request => self.instances_of_requests,
        }
    }
}

impl Places {
    pub(super) fn new(processors: usize, instances_max: usize) -> Self {
        let processors = processors.max(1);
        Self { processors, instances_max, taken: 0, waiters: 0, waiting: 0, tenants: BTreeMap::new(), level: 0 }
    }

    /// Returns the number of tenants that have instances.
    pub(super) fn tenants(&self) -> usize {
        self.tenants.len()
    }

    /// Returns the size of the linear memory of a tenant's instances, in bytes.
    pub(super) fn memory_of(&self, id: &TenantId) -> u64 {
        self.tenants.get(id).map_or(0, |tenant| tenant.memory.load(std::sync::atomic::Ordering::Relaxed))
    }

    pub(super) fn instance_use(&self, id: &TenantId) -> InstanceUse {
        let tenant = self.tenants.get(id);
        let of_tenant = tenant.map_or(0, |tenant| tenant.instances_of(Holder::Task));
        let of_process = self.tenants.values().map(|tenant| tenant.instances).sum();
        let pool_size = pool::size_for(u32::try_from(self.instances_max).unwrap_or(u32::MAX)) as usize;
        let limit = if self.has_few_instances(id) { pool_size } else { self.instances_max };
        InstanceUse { of_tenant, of_process, of_process_max: self.instances_max, has_room: of_process < limit }
    }

    fn has_few_instances(&self, id: &TenantId) -> bool {
        self.tenants.get(id).is_none_or(|tenant| tenant.instances < FEW_INSTANCES)
    }

    /// Adds an instance to a tenant and sets the tenant's weight. Returns the tenant's shared memory counter.
    ///
    /// # Errors
    /// If the tenant may have no more instances.
    pub(super) fn join(
        &mut self,
        id: &TenantId,
        holder: Holder,
        weight: u32,
        own_max: u32,
    ) -> Result<Arc<AtomicU64>, InstanceLimit> {
        let own = self.tenants.get(id).map_or(0, |tenant| tenant.instances_of(holder));
        if own >= own_max as usize {
            return Err(InstanceLimit::Tenant(own));
        }
        let all = self.instance_use(id).of_process;
        if all >= self.instances_max && !self.has_few_instances(id) {
            return Err(InstanceLimit::Process(all));
        }

        let charged = self.level;
        let tenant = self.tenants.entry(id.clone()).or_insert_with(|| Tenant {
            instances: 0,
            instances_of_requests: 0,
            memory: Arc::default(),
            weight: 1,
            charged,
            taken: 0,
            waiting: VecDeque::new(),
        });
        tenant.instances += 1;
        tenant.instances_of_requests += usize::from(holder == Holder::Request);
        tenant.weight = u64::from(weight.max(1));
        Ok(Arc::clone(&tenant.memory))
    }

    /// Removes an instance of a tenant. The instance must neither hold a place nor wait for one.
    pub(super) fn leave(&mut self, id: &TenantId, holder: Holder) {
        if let Some(tenant) = self.tenants.get_mut(id) {
            tenant.instances -= 1;
            tenant.instances_of_requests -= usize::from(holder == Holder::Request);
            if tenant.instances == 0 {
                self.tenants.remove(id);
            }
        }
    }

    /// Takes a place, or returns a waiter if none is free. The tenant that has run the least gets the next free place
    /// and is woken at once. An extra place would not help that tenant: its call would still wait in the runtime's
    /// queue.
    pub(super) fn begin(&mut self, id: &TenantId) -> Option<Waiter> {
        let tenant = self.tenants.get_mut(id)?;
        if tenant.taken == 0 && tenant.waiting.is_empty() {
            tenant.charged = tenant.charged.max(self.level.saturating_sub(CREDIT_NS));
        }
        if self.taken < self.processors {
            tenant.taken += 1;
            self.taken += 1;
            return None;
        }
        self.waiters += 1;
        self.waiting += 1;
        tenant.waiting.push_back(Waiter(self.waiters));
        Some(Waiter(self.waiters))
    }

    /// Charges a tenant for running time.
    pub(super) fn charge(&mut self, id: &TenantId, ran_ns: u64) {
        if let Some(tenant) = self.tenants.get_mut(id) {
            tenant.charged = tenant.charged.saturating_add(ran_ns / tenant.weight);
        }
    }

    /// Returns whether a call may keep its place: true if its tenant has run less than all waiting tenants.
    pub(super) fn may_go_on(&self, id: &TenantId) -> bool {
        if self.waiting == 0 {
            return true;
        }
        let own = self.tenants.get(id).map_or(0, |tenant| tenant.charged);
        self.tenants.values().filter(|tenant| !tenant.waiting.is_empty()).all(|tenant| own < tenant.charged)
    }

    /// Releases a place. Returns the waiter that gets it.
    pub(super) fn end(&mut self, id: &TenantId) -> Option<Waiter> {
        self.taken -= 1;
        if let Some(tenant) = self.tenants.get_mut(id) {
            tenant.taken -= 1;
        }
        if self.waiting == 0 {
            return None;
        }
        let waiting = self.tenants.values_mut().filter(|tenant| !tenant.waiting.is_empty());
        let next = waiting.min_by_key(|tenant| tenant.charged)?;
        self.level = self.level.max(next.charged);
        next.taken += 1;
        self.taken += 1;
        self.waiting -= 1;
        next.waiting.pop_front()
    }

    /// Removes a waiter that has given up.
    pub(super) fn give_up(&mut self, id: &TenantId, waiter: Waiter) {
        if let Some(tenant) = self.tenants.get_mut(id) {
            let before = tenant.waiting.len();
            tenant.waiting.retain(|other| *other != waiter);
            self.waiting -= before - tenant.waiting.len();
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const SLICE_NS: u64 = 1_000_000;

    fn tenant(name: &str) -> TenantId {
        TenantId::new(name).unwrap()
    }

    /// Returns how many slices each tenant gets if its tasks always want to run. A tenant has a name, a weight and a
    /// number of tasks; a call lasts for `call` slices.
    fn shares_of(processors: usize, spinning: &[(&str, u32, usize)], call: usize, rounds: usize) -> Vec<usize> {
        let mut places = Places::new(processors, usize::MAX);
        // Tasks run on the threads in the order in which they got their places.
        let mut runnable = VecDeque::new();
        let mut waiting = BTreeMap::new();
        let begin =
            |places: &mut Places, runnable: &mut VecDeque<_>, waiting: &mut BTreeMap<_, _>, at: usize| match places
                .begin(&tenant(spinning[at].0))
            {
                // The task continues at once. It yields its thread only when a slice ends or when it waits.
                None => runnable.push_front((at, call)),
                Some(waiter) => drop(waiting.insert(waiter, at)),
            };
        for (at, (name, weight, tasks)) in spinning.iter().enumerate() {
            (0..*tasks).for_each(|_| drop(places.join(&tenant(name), Holder::Task, *weight, u32::MAX).unwrap()));
            (0..*tasks).for_each(|_| begin(&mut places, &mut runnable, &mut waiting, at));
        }
        let mut got = vec![0; spinning.len()];
        for _ in 0..rounds {
            assert!(runnable.len() >= processors, "no processor rests while somebody waits");
            for (at, left) in runnable.drain(..processors).collect::<Vec<_>>() {
                let id = tenant(spinning[at].0);
                got[at] += 1;
                places.charge(&id, SLICE_NS);
                if left > 1 && places.may_go_on(&id) {
                    runnable.push_back((at, left - 1));
                    continue;
                }
                runnable.extend(places.end(&id).map(|next| (waiting.remove(&next).unwrap(), call)));
                begin(&mut places, &mut runnable, &mut waiting, at);
            }
        }
        got
    }

    #[test]
    fn a_single_task_gets_a_processor_beside_eight_of_a_neighbour() {
        // Between two short calls it waits for the end of a slice.
        for (call, least) in [(1, 600), (10, 900), (1_000, 900)] {
            let got = shares_of(2, &[("busy", 1, 8), ("single", 1, 1)], call, 1_000);
            assert!(got[1] > least, "calls of {call} slices: {got:?}");
        }
    }

    #[test]
    fn the_quota_applies_to_tasks_and_requests_separately() {
        let mut places = Places::new(1, usize::MAX);
        let id = tenant("acme");
        for holder in [Holder::Task, Holder::Request] {
            places.join(&id, holder, 1, 1).unwrap();
            assert!(places.join(&id, holder, 1, 1).unwrap_err().is_quota());
        }

        places.leave(&id, Holder::Request);
        assert!(places.join(&id, Holder::Task, 1, 1).is_err());
        assert!(places.join(&id, Holder::Request, 1, 1).is_ok());
    }

    #[test]
    fn shares_are_those_of_the_weights() {
        let got = shares_of(2, &[("light", 1, 8), ("heavy", 3, 8)], 10, 1_000);
        assert!((1_450..=1_550).contains(&got[1]), "{got:?}");
        let got = shares_of(4, &[("a", 1, 4), ("b", 1, 40), ("c", 2, 10)], 10, 1_000);
        assert!(got.iter().zip([1_000, 1_000, 2_000]).all(|(got, due): (_, usize)| got.abs_diff(due) < 50), "{got:?}");
    }

    #[test]
    fn who_comes_back_from_a_rest_has_saved_little_up() {
        let mut places = Places::new(1, usize::MAX);
        let busy = tenant("busy");
        let rested = tenant("rested");
        for id in [&busy, &busy, &rested] {
            places.join(id, Holder::Task, 1, u32::MAX).unwrap();
        }
        assert!(places.begin(&busy).is_none());
        let waits = places.begin(&busy).unwrap();
        places.charge(&busy, 1_000 * SLICE_NS);
        assert_eq!(places.end(&busy), Some(waits));
        assert!(places.begin(&busy).is_some());
        let back = places.begin(&rested).unwrap();
        assert_eq!(places.end(&busy), Some(back), "it comes next");
        let mut slices = 0;
        while places.may_go_on(&rested) {
            places.charge(&rested, SLICE_NS);
            slices += 1;
        }
        assert_eq!(slices, CREDIT_NS / SLICE_NS, "and not for a thousand slices");
    }
}
