//! Assigns turns at a slow resource that tenants share: the tenant with the fewest turns is next.
//!
//! Invariants:
//! - [`KEPT`] extra places are reserved for tenants without a turn, so that no tenant waits only because of another
//!   tenant's work.
//! - If a waiter is gone, its turn goes to the next waiter.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use millrace_types::TenantId;
use tokio::sync::oneshot;

/// Number of extra places, reserved for tenants that hold no turn.
const KEPT: usize = 1;

/// Assigns turns. Clones share one state.
#[derive(Debug, Clone)]
pub(crate) struct Turns {
    places: usize,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// Number of turns of each tenant that has any.
    taken: BTreeMap<TenantId, usize>,
    /// Waiting tenants, in order of arrival.
    waiting: VecDeque<(TenantId, oneshot::Sender<Turn>)>,
}

/// A turn, which ends when this is dropped.
#[derive(Debug)]
pub(crate) struct Turn {
    turns: Turns,
    tenant: TenantId,
}

impl Turns {
    pub(crate) fn new(places: usize) -> Self {
        Self { places: places.max(1), state: Arc::default() }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for a turn.
    pub(crate) async fn take(&self, tenant: &TenantId) -> Turn {
        loop {
            let (sender, turn) = oneshot::channel();
            self.lock().waiting.push_back((tenant.clone(), sender));
            self.give();
            // Every waiter that leaves the queue is sent a turn, so nobody waits twice.
            if let Ok(turn) = turn.await {
                return turn;
            }
        }
    }

    /// Assigns the free turns.
    fn give(&self) {
        loop {
            // Releases the lock before sending the turn. If the waiter is gone, the turn is dropped, and its `drop`
            // takes the lock to assign the next turn.
            let next = self.lock().next(self.places);
            let Some((tenant, sender)) = next else { return };
            let _ = sender.send(Turn { turns: self.clone(), tenant });
        }
    }
}

impl State {
    fn has(&self, tenant: &TenantId) -> usize {
        self.taken.get(tenant).copied().unwrap_or(0)
    }

    /// Removes the next waiter from the queue, if there is a place.
    fn next(&mut self, places: usize) -> Option<(TenantId, oneshot::Sender<Turn>)> {
        let taken: usize = self.taken.values().sum();
        let may = |has: usize| taken < places || (has == 0 && taken < places + KEPT);
        let waiting = self.waiting.iter().enumerate().map(|(at, (tenant, _))| (self.has(tenant), at));
        let (_, at) = waiting.filter(|(has, _)| may(*has)).min()?;
        let (tenant, sender) = self.waiting.remove(at)?;
        *self.taken.entry(tenant.clone()).or_default() += 1;
        Some((tenant, sender))
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut state = self.turns.lock();
        if let Some(has) = state.taken.get_mut(&self.tenant) {
            *has -= 1;
            if *has == 0 {
                state.taken.remove(&self.tenant);
            }
        }
        drop(state);
        self.turns.give();
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::future::Future;
    use std::pin::pin;
    use std::task::{Context, Waker};

    use super::*;

    fn tenant(name: &str) -> TenantId {
        TenantId::new(name).unwrap()
    }

    /// Returns a turn if it is available at once.
    fn now(turns: &Turns, name: &str) -> Option<Turn> {
        let tenant = tenant(name);
        match pin!(turns.take(&tenant)).poll(&mut Context::from_waker(Waker::noop())) {
            std::task::Poll::Ready(turn) => Some(turn),
            std::task::Poll::Pending => None,
        }
    }

    #[test]
    fn a_tenant_that_has_none_does_not_wait_for_one_that_has_all() {
        let turns = Turns::new(2);
        let all = [now(&turns, "busy").unwrap(), now(&turns, "busy").unwrap()];
        assert!(now(&turns, "busy").is_none());
        let other = now(&turns, "other").unwrap();
        assert!(now(&turns, "other").is_none() && now(&turns, "third").is_none(), "one place is kept, not more");
        drop(other);
        assert!(now(&turns, "third").is_some());
        drop(all);
        assert!(now(&turns, "busy").is_some(), "those who gave up waiting hold nothing");
    }

    #[test]
    fn whoever_has_the_least_comes_next() {
        let turns = Turns::new(2);
        let busy = tenant("busy");
        let third = tenant("third");
        let first = now(&turns, "busy").unwrap();
        let second = now(&turns, "busy").unwrap();
        let other = now(&turns, "other").unwrap();
        let mut context = Context::from_waker(Waker::noop());
        let mut again = pin!(turns.take(&busy));
        let mut new = pin!(turns.take(&third));
        assert!(again.as_mut().poll(&mut context).is_pending() && new.as_mut().poll(&mut context).is_pending());
        drop(other);
        assert!(new.as_mut().poll(&mut context).is_ready(), "it came later, and has none");
        drop(first);
        assert!(again.as_mut().poll(&mut context).is_ready());
        drop(second);
    }
}
