//! Makes room for the Wasm instances of tasks: they open in turn, and idle ones are asked to rest when room runs short.
//!
//! Invariants:
//! - The instances that have been idle for longest are asked first.
//! - No instance is asked to make room for its own job. A job that is too large fails with the limit's name, instead of
//!   reopening its instances for ever.
//! - A turn ends after [`TURN_MAX`], and a tenant has only some of the turns, so slow code holds up no other tenant.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use millrace_os::memory;
use millrace_sandbox::Sandbox;
use millrace_types::{JobId, SandboxLimits, TenantId};
use tokio::sync::{Notify, Semaphore};
use tokio::time::{Instant, sleep, timeout};

/// An instance that is still opening after this time lets the next one begin.
const TURN_MAX: Duration = Duration::from_secs(2);

/// Number of tenants that can use all of their turns at once.
const TENANTS_AT_ONCE: usize = 4;

/// An instance that was used within this time is not asked to rest.
const IDLE_MIN: Duration = Duration::from_millis(250);

/// An instance that has not rested this long after it was asked is in a long call, so another one is asked.
const ANSWER_TIME: Duration = Duration::from_secs(1);

/// How long an opening waits for others to rest before it is tried anyway, and how often it looks.
const ROOM_WAIT_MAX: Duration = Duration::from_secs(10);
const ROOM_POLL: Duration = Duration::from_millis(50);

/// One part in this many of the instances is kept free for builders, tests and bursts.
const INSTANCES_PER_FREE_ONE: usize = 4;

/// One part in this many of the machine's memory, and of a tenant's quota, is kept free for instances and state to grow.
const BYTES_PER_FREE_ONE: u64 = 8;

/// An open instance that could rest.
#[derive(Debug)]
pub(crate) struct OpenInstance {
    tenant: TenantId,
    job: JobId,
    /// Wakes the task when its instance is asked to rest.
    task: Arc<Notify>,
    status: Mutex<Status>,
}

#[derive(Debug, Clone, Copy)]
struct Status {
    used_at: Instant,
    memory_bytes: u64,
    asked_at: Option<Instant>,
}

impl OpenInstance {
    fn status(&self) -> MutexGuard<'_, Status> {
        self.status.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes the end of a call that had work for the instance.
    pub(crate) fn note_use(&self, memory_bytes: u64) {
        *self.status() = Status { used_at: Instant::now(), memory_bytes, asked_at: None };
    }
}

/// An instance that is about to be opened.
pub(crate) struct Opening<'a> {
    pub tenant: &'a TenantId,
    pub job: JobId,
    pub limits: &'a SandboxLimits,
    /// The size of the tenant's state in memory, which counts against the same quota as its instances.
    pub state_bytes: u64,
    /// How much memory it had before it rested; `None` if it is new.
    pub earlier_memory_bytes: Option<u64>,
}

/// How much has to be freed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Shortage {
    instances: usize,
    memory_bytes: u64,
}

/// The open instances of a TaskManager.
pub(crate) struct OpenInstances {
    sandbox: Sandbox,
    rest_after: Option<Duration>,
    open: Mutex<Vec<Weak<OpenInstance>>>,
    turns: Semaphore,
    turns_per_tenant: usize,
    turns_of_tenants: Mutex<BTreeMap<TenantId, Weak<Semaphore>>>,
}

impl OpenInstances {
    pub(crate) fn new(sandbox: Sandbox, cores: usize, rest_after: Option<Duration>) -> Self {
        let turns_per_tenant = cores.max(1);
        let turns = Semaphore::new(turns_per_tenant * TENANTS_AT_ONCE);
        Self {
            sandbox,
            rest_after,
            open: Mutex::default(),
            turns,
            turns_per_tenant,
            turns_of_tenants: Mutex::default(),
        }
    }

    pub(crate) fn sandbox(&self) -> &Sandbox {
        &self.sandbox
    }

    /// Lets an instance be asked to rest until the result is dropped.
    pub(crate) fn add(&self, tenant: &TenantId, job: JobId, task: Arc<Notify>) -> Arc<OpenInstance> {
        let status = Mutex::new(Status { used_at: Instant::now(), memory_bytes: 0, asked_at: None });
        let instance = Arc::new(OpenInstance { tenant: tenant.clone(), job, task, status });

        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        open.retain(|other| other.strong_count() > 0);
        open.push(Arc::downgrade(&instance));
        instance
    }

    /// Returns when an instance should rest, unless it is used before.
    pub(crate) fn rest_deadline(&self, instance: &OpenInstance) -> Option<Instant> {
        let Status { used_at, asked_at, .. } = *instance.status();
        asked_at.or_else(|| used_at.checked_add(self.rest_after?))
    }

    /// Waits for a turn and for room, and then opens an instance.
    pub(crate) async fn open_in_turn<T>(&self, opening: Opening<'_>, open: impl Future<Output = T>) -> T {
        let turns_of_tenant = self.turns_of(opening.tenant);
        let mut deadline = None;
        let turn = loop {
            // Neither semaphore is ever closed.
            let turn = (turns_of_tenant.acquire().await, self.turns.acquire().await);
            let is_overdue = *deadline.get_or_insert_with(|| Instant::now() + ROOM_WAIT_MAX) <= Instant::now();
            let openings = self.turns_per_tenant - turns_of_tenant.available_permits();
            if !self.make_room(&opening, openings) || is_overdue {
                break turn;
            }

            drop(turn);
            sleep(ROOM_POLL).await;
        };

        let mut open = pin!(open);
        if let Ok(opened) = timeout(TURN_MAX, &mut open).await {
            return opened;
        }
        drop(turn);
        open.await
    }

    /// Asks idle instances to rest if the machine has little memory left. Both sizes are 0 if they are unknown.
    pub(crate) fn free_memory(&self, machine_bytes: (u64, u64)) {
        let memory_bytes = memory_shortage(machine_bytes);
        if memory_bytes > 0 {
            ask_to_rest(&self.open_where(|_| true), Shortage { instances: 0, memory_bytes });
        }
    }

    /// Asks idle instances to make room. Returns whether the opening should wait for them.
    ///
    /// `openings` is the number of the tenant's instances that are being opened, including this one.
    fn make_room(&self, opening: &Opening<'_>, openings: usize) -> bool {
        let used = self.sandbox.instance_use(opening.tenant);
        let mut others = self.open_where(|other| other.job != opening.job);

        let comfortable = used.of_process_max - used.of_process_max / INSTANCES_PER_FREE_ONE;
        let instances = (used.of_process + 1).saturating_sub(comfortable);
        ask_to_rest(&others, Shortage { instances, memory_bytes: memory_shortage(memory::machine_bytes()) });

        // Another opening may not be counted yet, and take the last place.
        let all_openings = self.turns_per_tenant * TENANTS_AT_ONCE - self.turns.available_permits();
        let is_contested = all_openings > 1 && used.of_process + all_openings > used.of_process_max;
        if (!used.has_room || is_contested) && !others.is_empty() {
            return true;
        }

        // Where tasks rest, a tenant's quotas may have room for only some of its jobs at a time.
        if opening.earlier_memory_bytes.is_none() && self.rest_after.is_none() {
            return false;
        }
        others.retain(|other| other.tenant == *opening.tenant);
        if others.is_empty() {
            return false;
        }

        let total_bytes: u64 = others.iter().map(|other| other.status().memory_bytes).sum();
        let expected_bytes = opening.earlier_memory_bytes.unwrap_or(total_bytes / others.len() as u64);
        let used_bytes = self.sandbox.memory_of(opening.tenant) + opening.state_bytes;
        let needed_bytes = used_bytes + expected_bytes * openings as u64;
        let quota_bytes = opening.limits.tenant_memory_bytes_max;

        let instances = (used.of_tenant + openings).saturating_sub(opening.limits.tenant_instances_max as usize);
        let memory_bytes = needed_bytes.saturating_sub(quota_bytes - quota_bytes / BYTES_PER_FREE_ONE);
        ask_to_rest(&others, Shortage { instances, memory_bytes });
        instances > 0 || needed_bytes > quota_bytes
    }

    fn open_where(&self, is_wanted: impl Fn(&OpenInstance) -> bool) -> Vec<Arc<OpenInstance>> {
        let open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        open.iter().filter_map(Weak::upgrade).filter(|instance| is_wanted(instance)).collect()
    }

    fn turns_of(&self, tenant: &TenantId) -> Arc<Semaphore> {
        let mut known = self.turns_of_tenants.lock().unwrap_or_else(PoisonError::into_inner);
        known.get(tenant).and_then(Weak::upgrade).unwrap_or_else(|| {
            known.retain(|_, turns| turns.strong_count() > 0);
            let turns = Arc::new(Semaphore::new(self.turns_per_tenant));
            known.insert(tenant.clone(), Arc::downgrade(&turns));
            turns
        })
    }
}

fn memory_shortage((total_bytes, available_bytes): (u64, u64)) -> u64 {
    if available_bytes == 0 { 0 } else { (total_bytes / BYTES_PER_FREE_ONE).saturating_sub(available_bytes) }
}

/// Asks as many instances as it takes to end a shortage, including those that are about to rest.
fn ask_to_rest(candidates: &[Arc<OpenInstance>], mut shortage: Shortage) {
    if shortage == Shortage::default() {
        return;
    }

    let now = Instant::now();
    let mut candidates: Vec<_> = candidates.iter().map(|instance| (*instance.status(), instance)).collect();
    candidates.retain(|(status, _)| status.asked_at.is_none_or(|at| now < at + ANSWER_TIME));
    candidates.sort_by_key(|(status, _)| status.used_at);

    for (status, instance) in candidates {
        if shortage == Shortage::default() || now < status.used_at + IDLE_MIN {
            return;
        }

        instance.status().asked_at.get_or_insert(now);
        instance.task.notify_one();
        shortage.instances = shortage.instances.saturating_sub(1);
        shortage.memory_bytes = shortage.memory_bytes.saturating_sub(status.memory_bytes);
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    /// Returns instances of 10 bytes, each of which was last used 100 ms after the one before.
    async fn instances<const N: usize>() -> Vec<Arc<OpenInstance>> {
        let mut instances = Vec::new();
        for _ in 0..N {
            let status = Mutex::new(Status { used_at: Instant::now(), memory_bytes: 10, asked_at: None });
            let (tenant, job) = (TenantId::default_tenant(), JobId::from_bytes([1; 16]));
            instances.push(Arc::new(OpenInstance { tenant, job, task: Arc::default(), status }));
            advance(Duration::from_millis(100)).await;
        }
        instances
    }

    fn asked(instances: &[Arc<OpenInstance>]) -> Vec<usize> {
        (0..instances.len()).filter(|index| instances[*index].status().asked_at.is_some()).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn only_as_many_rest_as_necessary_beginning_with_the_longest_idle() {
        let instances = instances::<8>().await;
        instances[0].note_use(10);

        for _ in 0..2 {
            ask_to_rest(&instances, Shortage { instances: 1, memory_bytes: 15 });
            assert_eq!(asked(&instances), [1, 2]);
        }

        ask_to_rest(&instances, Shortage { instances: 100, memory_bytes: 0 });
        assert_eq!(asked(&instances), [1, 2, 3, 4, 5], "the others were used a moment ago");
    }

    #[tokio::test(start_paused = true)]
    async fn an_instance_in_a_long_call_does_not_keep_others_from_being_asked() {
        let instances = instances::<5>().await;
        let shortage = Shortage { instances: 1, memory_bytes: 0 };
        ask_to_rest(&instances, shortage);
        advance(ANSWER_TIME).await;
        ask_to_rest(&instances, shortage);
        assert_eq!(asked(&instances), [0, 1]);

        instances[0].note_use(10);
        assert_eq!(asked(&instances), [1]);
    }

    #[test]
    fn memory_is_short_below_an_eighth_unless_it_is_unknown() {
        assert_eq!([(800, 500), (800, 70), (800, 0), (0, 0)].map(memory_shortage), [0, 30, 0, 0]);
    }
}
