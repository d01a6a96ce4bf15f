//! Runs one kind of storage work for the tenants that are due.
//!
//! Invariant: a tenant has at most one visit under way, so slow or failing storage of one tenant holds up no other.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use millrace_types::TenantId;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::tenancy::visits::Schedule;

/// How long the queue runs before its owner looks for changed tenants again.
const ROUND: Duration = Duration::from_millis(500);

/// Maximum number of concurrent visits. They share the leader's threads and connections with checkpoints.
const VISITS_MAX: usize = 8;

/// The distance between tenants when a new leader visits all of them.
const FIRST_PASS_SPACING: Duration = Duration::from_millis(20);

/// The time after which a tenant needs another visit; `None` if it needs none until it changes.
pub(super) type NextVisit = Option<Duration>;

#[derive(Default)]
pub(super) struct VisitQueue<'a> {
    schedule: Schedule,
    visits: FuturesUnordered<BoxFuture<'a, (TenantId, NextVisit)>>,
    visiting: BTreeSet<TenantId>,
}

impl<'a> VisitQueue<'a> {
    /// Creates a queue that visits these tenants in order, at a limited rate.
    pub(super) fn with_first_pass(tenants: impl IntoIterator<Item = TenantId>) -> Self {
        let mut queue = Self::default();
        for (position, tenant) in (0_u32..).zip(tenants) {
            queue.add(&tenant, FIRST_PASS_SPACING * position);
        }
        queue
    }

    /// Makes a tenant due after a delay, unless it is due earlier.
    pub(super) fn add(&mut self, tenant: &TenantId, delay: Duration) {
        self.schedule.add(tenant, delay);
    }

    /// Runs visits for a short while. Unfinished ones continue in the next round.
    pub(super) async fn run_round<F>(&mut self, mut visit: impl FnMut(TenantId) -> F)
    where
        F: Future<Output = NextVisit> + Send + 'a,
    {
        let end = Instant::now() + ROUND;
        loop {
            while self.visits.len() < VISITS_MAX
                && let Some(tenant) = self.schedule.pop_due()
            {
                if self.visiting.insert(tenant.clone()) {
                    let work = visit(tenant.clone());
                    self.visits.push(Box::pin(async move { (tenant, work.await) }));
                } else {
                    // The visit under way may have missed the change.
                    self.add(&tenant, ROUND);
                }
            }

            let Ok(Some((tenant, next))) = timeout_at(end, self.visits.next()).await else { break };
            self.visiting.remove(&tenant);
            if let Some(delay) = next {
                self.add(&tenant, delay.max(ROUND));
            }
        }
        sleep_until(end).await;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    async fn visit(tenant: TenantId) -> NextVisit {
        match tenant.as_str() {
            "hanging" => std::future::pending().await,
            "failing" => Some(ROUND * 2),
            _ => None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_tenant_whose_storage_hangs_or_fails_delays_no_other() {
        let tenants = ["hanging", "failing", "idle"].map(|name| TenantId::new(name).unwrap());
        let mut queue = VisitQueue::with_first_pass(tenants.clone());

        let mut visited = Vec::new();
        for _ in 0..5 {
            queue.add(&tenants[0], Duration::ZERO);
            let noting = |tenant: TenantId| {
                visited.push(tenant.to_string());
                visit(tenant)
            };
            queue.run_round(noting).await;
        }
        assert_eq!(visited, ["hanging", "failing", "idle", "failing"]);
    }
}
