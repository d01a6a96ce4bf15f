//! The requests that have posted an event and wait for its answer. Jobs take additional checkpoints for them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use millrace_types::{StreamName, TenantId};
use tokio::sync::watch;

/// How a caller or a job uses a stream.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum StreamUse {
    /// A caller has posted to it, or a job reads it.
    Events(StreamName),
    /// A caller expects its answer there, or a job writes to it.
    Answers(StreamName),
}

/// The waiting callers of one tenant.
#[derive(Default)]
pub(crate) struct TenantCallers {
    counts: watch::Sender<BTreeMap<StreamUse, usize>>,
    /// Orders the tenant's jobs that wait for a turn.
    pub(crate) job_queue: tokio::sync::Mutex<()>,
}

impl TenantCallers {
    /// Waits until some caller uses a stream in one of these ways.
    pub(crate) async fn wait_for_any(&self, uses: &[StreamUse]) {
        // This cannot fail, because `self` holds the sender.
        let _ = self.counts.subscribe().wait_for(|counts| uses.iter().any(|used| counts.contains_key(used))).await;
    }
}

/// The waiting callers of all tenants; cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct WaitingCallers(Arc<Mutex<BTreeMap<TenantId, Weak<TenantCallers>>>>);

impl WaitingCallers {
    pub(crate) fn of(&self, tenant: &TenantId) -> Arc<TenantCallers> {
        let mut tenants = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        tenants.get(tenant).and_then(Weak::upgrade).unwrap_or_else(|| {
            tenants.retain(|_, callers| callers.strong_count() > 0);
            let callers = Arc::default();
            tenants.insert(tenant.clone(), Arc::downgrade(&callers));
            callers
        })
    }

    pub(crate) fn add(&self, tenant: &TenantId, events: StreamName, answers: StreamName) -> WaitingCaller {
        let caller =
            WaitingCaller { callers: self.of(tenant), uses: [StreamUse::Events(events), StreamUse::Answers(answers)] };
        caller.callers.counts.send_if_modified(|counts| {
            let streams_before = counts.len();
            for used in &caller.uses {
                *counts.entry(used.clone()).or_default() += 1;
            }
            counts.len() > streams_before
        });
        caller
    }
}

/// Counts as a waiting caller until it is dropped.
pub struct WaitingCaller {
    callers: Arc<TenantCallers>,
    uses: [StreamUse; 2],
}

impl Drop for WaitingCaller {
    fn drop(&mut self) {
        self.callers.counts.send_if_modified(|counts| {
            for used in &self.uses {
                match counts.get_mut(used) {
                    Some(count) if *count > 1 => *count -= 1,
                    _ => drop(counts.remove(used)),
                }
            }
            // No job waits for a caller to leave.
            false
        });
    }
}
