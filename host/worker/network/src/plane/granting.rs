//! Grants a gate's credits to a producer in another TaskManager.
//!
//! Invariant: a credit is taken from the local channel before it is granted, so every arriving item has a reserved
//! place.

use std::sync::Arc;

use millrace_wire::Frame;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::budget::BufferBudget;
use crate::credit::{Credit, CreditSources};
use crate::item::CHANNEL_ITEMS_MAX;

/// Number of returned places that triggers a grant.
const PLACES_STEP: u32 = CHANNEL_ITEMS_MAX as u32 / 2;

/// Credits that were granted but not used yet.
#[derive(Debug, Default)]
pub(crate) struct Outstanding {
    places: Option<OwnedSemaphorePermit>,
    exclusive: Option<OwnedSemaphorePermit>,
    /// Places of overtaking barriers.
    barriers: Option<OwnedSemaphorePermit>,
    /// Bytes of the budget.
    window: Option<OwnedSemaphorePermit>,
    /// The window needs a refill when it has fewer bytes than this.
    low_bytes: usize,
}

/// Joins permits of one semaphore.
fn merge(sum: &mut Option<OwnedSemaphorePermit>, more: OwnedSemaphorePermit) {
    match sum {
        Some(sum) => sum.merge(more),
        None => *sum = Some(more),
    }
}

fn number(permit: Option<&OwnedSemaphorePermit>) -> usize {
    permit.map_or(0, OwnedSemaphorePermit::num_permits)
}

impl Outstanding {
    /// Takes the credit for an item of `len` bytes; `None` if it was not granted.
    pub(crate) fn take(&mut self, len: u32, exclusive: bool) -> Option<Credit> {
        let enough = number(self.places.as_ref()) > 0
            && (len == 0 || if exclusive { self.exclusive.is_some() } else { self.window_bytes() >= len as usize });
        if !enough {
            return None;
        }
        let place = self.places.as_mut()?.split(1)?;
        let buffer = match len {
            0 => None,
            _ if exclusive => self.exclusive.take(),
            _ => self.window.as_mut()?.split(len as usize),
        };
        Some(Credit::of(place, buffer))
    }

    /// Takes the credit for an overtaking barrier; `None` if it was not granted.
    pub(crate) fn take_barrier(&mut self) -> Option<Credit> {
        Some(Credit::of(self.barriers.as_mut()?.split(1)?, None))
    }

    fn window_bytes(&self) -> usize {
        number(self.window.as_ref())
    }

    /// Returns whether more bytes should be granted.
    pub(crate) fn is_low(&self) -> bool {
        self.window_bytes() < self.low_bytes
    }

    /// Refills the window from the budget if the window is low or a grant is due anyway. Returns the bytes added. Never
    /// waits: the exclusive credit is enough to make progress.
    fn refill(&mut self, budget: &BufferBudget, is_worth_a_grant: bool) -> u32 {
        let target = budget.window_bytes();
        self.low_bytes = target / 2;
        let missing = target.saturating_sub(self.window_bytes());
        if missing == 0 || !(is_worth_a_grant || self.is_low()) {
            return 0;
        }
        match budget.try_take(missing) {
            Some(bytes) => {
                merge(&mut self.window, bytes);
                u32::try_from(missing).unwrap_or(u32::MAX)
            }
            None => 0,
        }
    }
}

/// Credits that the gate has returned.
#[derive(Debug, Default)]
pub(crate) struct Returned {
    places: Option<OwnedSemaphorePermit>,
    exclusive: Option<OwnedSemaphorePermit>,
    barriers: Option<OwnedSemaphorePermit>,
}

impl Returned {
    /// Waits until the returned credits justify a grant, or `low` reports that few granted bytes are left.
    pub(crate) async fn wait(rights: &CreditSources, low: &tokio::sync::Notify) -> Self {
        let mut returned = Self::default();
        // The semaphores are never closed, so `ok` discards no error.
        tokio::select! {
            right = Arc::clone(&rights.exclusive).acquire_owned() => returned.exclusive = right.ok(),
            places = Arc::clone(&rights.places).acquire_many_owned(PLACES_STEP) => returned.places = places.ok(),
            place = Arc::clone(&rights.barriers).acquire_owned() => returned.barriers = place.ok(),
            () = low.notified() => {}
        }
        returned.add_all_available(rights);
        returned
    }

    fn add_all_available(&mut self, rights: &CreditSources) {
        let all = |from: &Arc<Semaphore>| {
            let there = u32::try_from(from.available_permits()).ok().filter(|there| *there > 0)?;
            Arc::clone(from).try_acquire_many_owned(there).ok()
        };
        if self.exclusive.is_none() {
            self.exclusive = all(&rights.exclusive);
        }
        if let Some(places) = all(&rights.places) {
            merge(&mut self.places, places);
        }
        if let Some(places) = all(&rights.barriers) {
            merge(&mut self.barriers, places);
        }
    }

    /// Grants the returned credits again, together with bytes of the budget.
    pub(crate) fn grant(self, handle: u32, budget: &BufferBudget, outstanding: &mut Outstanding) -> Option<Frame> {
        let items = u32::try_from(number(self.places.as_ref())).unwrap_or(u32::MAX);
        let barriers = u32::try_from(number(self.barriers.as_ref())).unwrap_or(u32::MAX);
        let exclusive = self.exclusive.is_some();
        let bytes = outstanding.refill(budget, exclusive || items >= PLACES_STEP);
        if let Some(places) = self.places {
            merge(&mut outstanding.places, places);
        }
        if let Some(places) = self.barriers {
            merge(&mut outstanding.barriers, places);
        }
        outstanding.exclusive = self.exclusive.or(outstanding.exclusive.take());
        let is_any = items > 0 || bytes > 0 || barriers > 0 || exclusive;
        is_any.then_some(Frame::Credit { handle, items, bytes, barriers, exclusive })
    }
}
