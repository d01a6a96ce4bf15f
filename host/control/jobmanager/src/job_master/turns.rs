//! Limits the checkpoints that jobs take for waiting callers. Each of them needs a *turn* (decision 124).
//!
//! Invariants:
//! - All other checkpoints go first: they never wait here, and each one that is stored uses up a turn.
//! - Each tenant has at most one job in the leader's queue, so tenants alternate.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use millrace_graph::{JobGraph, NodeKind};
use millrace_job_core::{Input, JobCore};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::inbox::MasterInbox;
use crate::job::stream_names::stream_of;
use crate::waiting_callers::{StreamUse, TenantCallers};

/// Time between two turns. This allows 200 a second, about half of the checkpoints that a small leader can store.
const TURN_INTERVAL: Duration = Duration::from_millis(5);

/// Unused turns are saved up for this long.
const SAVED_MAX: Duration = Duration::from_millis(100);

/// The longest that other checkpoints delay a turn. Without it, one tenant's short intervals could use up all turns.
const DELAY_MAX: Duration = Duration::from_millis(20);

/// The turns of one leader.
pub(crate) struct Turns {
    queue: tokio::sync::Mutex<()>,
    next_at: Mutex<Instant>,
}

impl Default for Turns {
    fn default() -> Self {
        Self { queue: tokio::sync::Mutex::default(), next_at: Mutex::new(Instant::now()) }
    }
}

impl Turns {
    fn next_at(&self) -> MutexGuard<'_, Instant> {
        self.next_at.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn use_one(&self) {
        let now = Instant::now();
        let oldest_saved = now.checked_sub(SAVED_MAX).unwrap_or(now);
        let mut next_at = self.next_at();
        *next_at = ((*next_at).max(oldest_saved) + TURN_INTERVAL).min(now + DELAY_MAX);
    }

    async fn take(&self, tenant: &TenantCallers) {
        // Both locks serve their waiters in order.
        let _first_of_tenant = tenant.job_queue.lock().await;
        let _first_of_all = self.queue.lock().await;

        let next_at = *self.next_at();
        if next_at > Instant::now() {
            tokio::time::sleep_until(next_at).await;
        }
        self.use_one();
    }
}

/// Gets turns for one job.
pub(super) struct JobTurns {
    turns: Arc<Turns>,
    callers: Arc<TenantCallers>,
    /// Waits for a caller, and then for a turn.
    request: Option<JoinHandle<()>>,
    /// Whether the job has had a turn since it last stored a checkpoint.
    has_paid: bool,
}

impl JobTurns {
    pub(super) fn new(turns: Arc<Turns>, callers: Arc<TenantCallers>) -> Self {
        Self { turns, callers, request: None, has_paid: false }
    }

    /// Asks for a turn if the core wants one, and otherwise withdraws the request.
    pub(super) fn follow(&mut self, core: &JobCore, inbox: &MasterInbox) {
        if !core.wants_turn() {
            return self.withdraw();
        }
        if self.request.is_some() {
            return;
        }

        let uses = stream_uses(&core.view().graph);
        let turns = self.turns.clone();
        let callers = self.callers.clone();
        let inbox = inbox.clone();
        self.request = Some(tokio::spawn(async move {
            callers.wait_for_any(&uses).await;
            turns.take(&callers).await;
            inbox.send(Input::TurnGranted).await;
        }));
    }

    pub(super) fn note_granted(&mut self) {
        self.has_paid = true;
    }

    pub(super) fn note_stored_checkpoint(&mut self) {
        if !std::mem::take(&mut self.has_paid) {
            self.turns.use_one();
        }
    }

    fn withdraw(&mut self) {
        if let Some(request) = self.request.take() {
            request.abort();
        }
    }
}

impl Drop for JobTurns {
    fn drop(&mut self) {
        self.withdraw();
    }
}

fn stream_uses(graph: &JobGraph) -> Vec<StreamUse> {
    let nodes = graph.vertices.iter().flat_map(|vertex| &vertex.nodes);
    let uses = nodes.filter_map(|(_, node)| match &node.kind {
        NodeKind::NativeSource(connector) => stream_of(connector).map(StreamUse::Events),
        NodeKind::NativeSink(connector) => stream_of(connector).map(StreamUse::Answers),
        _ => None,
    });
    uses.collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use futures::future::join_all;

    use super::*;

    /// Returns how many turns each tenant gets in a second, if all of its jobs want one all the time.
    async fn turns_in_a_second(turns: &Turns, jobs_of_tenants: &[usize]) -> Vec<usize> {
        let end = Instant::now() + Duration::from_secs(1);
        let of_tenant = async |jobs: &usize| {
            let tenant = TenantCallers::default();
            let of_job = async |_| {
                let mut taken = 0;
                while tokio::time::timeout_at(end, turns.take(&tenant)).await.is_ok() && Instant::now() < end {
                    taken += 1;
                }
                taken
            };
            join_all((0..*jobs).map(of_job)).await.into_iter().sum::<usize>()
        };
        join_all(jobs_of_tenants.iter().map(of_tenant)).await
    }

    #[tokio::test(start_paused = true)]
    async fn tenants_share_the_limit_equally_however_many_jobs_they_have() {
        let taken = turns_in_a_second(&Turns::default(), &[1, 30]).await;
        assert!(taken.iter().all(|taken| (98..=102).contains(taken)), "{taken:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn other_checkpoints_go_first_but_leave_some_turns() {
        for (pause_ms, expected) in [(10, 95..=105), (1, 45..=55)] {
            let turns = Turns::default();
            let periodic = async {
                loop {
                    turns.use_one();
                    tokio::time::sleep(Duration::from_millis(pause_ms)).await;
                }
            };
            tokio::select! {
                taken = turns_in_a_second(&turns, &[1]) => assert!(expected.contains(&taken[0]), "{taken:?}"),
                () = periodic => {}
            }
        }
    }
}
