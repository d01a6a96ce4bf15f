//! Shares processor time between tenants. Selects the next call to run when ready calls outnumber the processors.
//!
//! Invariants:
//! - The waiting tenant that has run the least relative to its weight is next. Its longest-waiting call runs.
//! - An idle tenant accumulates only a little credit.
//! - A place is a permit to use a processor. If a call does not take its assigned place, the next call gets it.
//! - While only one tenant has instances, no call waits here, and the overhead is one atomic load.

mod places;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use millrace_types::{SandboxLimits, TenantId};

pub use places::InstanceUse;
use places::{Holder, InstanceLimit, Places, Waiter};

use crate::memory_budget::is_inside_work;

/// The processors of a process, shared by the guests of all tenants.
#[derive(Debug)]
pub(crate) struct Shares {
    state: Mutex<State>,
    /// Tenants that have instances.
    tenants: AtomicUsize,
}

#[derive(Debug)]
struct State {
    places: Places,
    /// The wakers of waiting calls; `None` once a place is assigned.
    waiting: BTreeMap<Waiter, Option<Waker>>,
}

impl State {
    /// Releases a place. Returns the waker of the call that gets it.
    fn end(&mut self, tenant: &TenantId) -> Option<Waker> {
        let next = self.places.end(tenant)?;
        self.waiting.insert(next, None).flatten()
    }
}

impl Shares {
    /// Creates the shares of a process with this many processors and at most this many instances.
    pub(crate) fn new(processors: usize, instances_max: usize) -> Arc<Self> {
        let state = State { places: Places::new(processors, instances_max), waiting: BTreeMap::new() };
        Arc::new(Self { state: Mutex::new(state), tenants: AtomicUsize::new(0) })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether more than one tenant has instances.
    pub(crate) fn has_several_tenants(&self) -> bool {
        self.tenants.load(Ordering::Relaxed) > 1
    }

    pub(crate) fn memory_of(&self, tenant: &TenantId) -> u64 {
        self.lock().places.memory_of(tenant)
    }

    pub(crate) fn instance_use(&self, tenant: &TenantId) -> InstanceUse {
        self.lock().places.instance_use(tenant)
    }

    fn change_members<T>(&self, change: impl FnOnce(&mut Places) -> T) -> T {
        let mut state = self.lock();
        let changed = change(&mut state.places);
        self.tenants.store(state.places.tenants(), Ordering::Relaxed);
        changed
    }

    /// Registers an instance of a tenant until the returned member is dropped.
    ///
    /// # Errors
    /// If the tenant may have no more instances.
    pub(crate) fn join(self: &Arc<Self>, tenant: &TenantId, limits: &SandboxLimits) -> Result<Member, InstanceLimit> {
        let holder = if is_inside_work() { Holder::Request } else { Holder::Task };
        let memory = self.change_members(|places| {
            places.join(tenant, holder, limits.processor_weight, limits.tenant_instances_max)
        })?;
        Ok(Member { shares: Arc::clone(self), tenant: tenant.clone(), holder, memory })
    }
}

/// An instance that shares the processors.
#[derive(Debug)]
pub(crate) struct Member {
    shares: Arc<Shares>,
    tenant: TenantId,
    holder: Holder,
    memory: Arc<AtomicU64>,
}

impl Drop for Member {
    fn drop(&mut self) {
        self.shares.change_members(|places| places.leave(&self.tenant, self.holder));
    }
}

impl Member {
    /// Returns the size of the linear memory of all instances of the tenant, in bytes.
    pub(crate) fn tenant_memory(&self) -> &Arc<AtomicU64> {
        &self.memory
    }

    /// Returns the claim of a new call, which does not wait yet.
    pub(crate) fn claim(&self) -> Claim<'_> {
        Claim { member: self, stand: Stand::Away }
    }
}

/// A call's claim to a processor.
#[derive(Debug)]
pub(crate) struct Claim<'a> {
    member: &'a Member,
    stand: Stand,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stand {
    /// It needs no processor, or runs without competition.
    Away,
    Waits(Waiter),
    Holds,
}

impl Claim<'_> {
    /// Waits for a processor, before the call is polled.
    pub(crate) fn poll_begin(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let shares = &self.member.shares;
        match self.stand {
            Stand::Holds => return Poll::Ready(()),
            Stand::Away if !shares.has_several_tenants() => return Poll::Ready(()),
            Stand::Away => {
                let mut state = shares.lock();
                if let Some(waiter) = state.places.begin(&self.member.tenant) {
                    state.waiting.insert(waiter, Some(cx.waker().clone()));
                    self.stand = Stand::Waits(waiter);
                    return Poll::Pending;
                }
            }
            Stand::Waits(waiter) => {
                let mut state = shares.lock();
                if let Some(Some(waker)) = state.waiting.get_mut(&waiter) {
                    waker.clone_from(cx.waker());
                    return Poll::Pending;
                }
                state.waiting.remove(&waiter);
            }
        }
        self.stand = Stand::Holds;
        Poll::Ready(())
    }

    /// Charges the call for a poll. A call that is ready to continue keeps its processor if its tenant has run less
    /// than all waiting tenants.
    pub(crate) fn end(&mut self, ran_ns: u64, would_go_on: bool) {
        if self.stand != Stand::Holds {
            return;
        }
        let mut state = self.member.shares.lock();
        state.places.charge(&self.member.tenant, ran_ns);
        if would_go_on && state.places.may_go_on(&self.member.tenant) {
            return;
        }
        self.stand = Stand::Away;
        let next = state.end(&self.member.tenant);
        drop(state);
        next.into_iter().for_each(Waker::wake);
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        let tenant = &self.member.tenant;
        let next = match self.stand {
            Stand::Away => return,
            Stand::Holds => self.member.shares.lock().end(tenant),
            Stand::Waits(waiter) => {
                let mut state = self.member.shares.lock();
                match state.waiting.remove(&waiter).flatten() {
                    Some(_) => {
                        state.places.give_up(tenant, waiter);
                        None
                    }
                    None => state.end(tenant),
                }
            }
        };
        next.into_iter().for_each(Waker::wake);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_place_that_is_given_up_goes_to_the_next_one() {
        let shares = Shares::new(1, 10);
        let join = |name| shares.join(&TenantId::new(name).unwrap(), &SandboxLimits::default()).unwrap();
        let one = join("one");
        let other = join("other");
        let mut context = Context::from_waker(Waker::noop());
        let mut holds = one.claim();
        let mut first = other.claim();
        let mut second = other.claim();
        let mut third = one.claim();
        assert!(holds.poll_begin(&mut context).is_ready());
        for waits in [&mut first, &mut second, &mut third] {
            assert!(waits.poll_begin(&mut context).is_pending());
        }
        drop(second);
        holds.end(1_000, false);
        // The first call gets the place, but is dropped before it is polled again.
        drop(first);
        assert!(third.poll_begin(&mut context).is_ready());
        assert!(holds.poll_begin(&mut context).is_pending(), "there is one place");
    }

    #[test]
    fn whoever_has_few_instances_finds_room_where_others_fill_the_process() {
        let shares = Shares::new(1, 20);
        let join = |name, limits: &SandboxLimits| shares.join(&TenantId::new(name).unwrap(), limits);
        let limits = SandboxLimits::default();
        let many: Vec<_> = (0..20).map(|_| join("many", &limits).unwrap()).collect();
        assert!(!join("many", &limits).unwrap_err().is_quota());
        let few = join("few", &limits).unwrap();
        let limited = SandboxLimits { tenant_instances_max: 1, ..limits.clone() };
        assert!(join("few", &limited).unwrap_err().is_quota());
        drop((many, few));
        assert!(join("many", &limits).is_ok());
    }

    #[test]
    fn a_tenant_alone_is_never_held_up() {
        let shares = Shares::new(1, 10);
        let alone = shares.join(&TenantId::default_tenant(), &SandboxLimits::default()).unwrap();
        let mut context = Context::from_waker(Waker::noop());
        let mut claims = [alone.claim(), alone.claim(), alone.claim()];
        assert!(claims.iter_mut().all(|claim| claim.poll_begin(&mut context).is_ready()));
    }
}
