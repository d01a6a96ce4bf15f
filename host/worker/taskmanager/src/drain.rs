//! Draining: whether this process wants to get rid of its tasks, and how long it waits for that before it exits.
//!
//! The wish belongs to the process, so it outlasts leaders and registrations. The JobMasters move the tasks.

use std::sync::Arc;
use std::time::Duration;

use millrace_protocol::Draining;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// How long a stopping TaskManager waits for a leader, at least. That is enough for a handover, and short enough for
/// someone who stops a whole cluster.
const LEADER_WAIT_MIN: Duration = Duration::from_secs(2);

/// How long a process drains before it exits.
#[derive(Debug, Clone, Copy)]
pub struct DrainOptions {
    /// After this time, the remaining tasks are cancelled.
    pub timeout: Duration,
    /// After this time, jobs stop even if they have no other slots.
    pub replacement_timeout: Duration,
}

/// How the process is told to end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopRequest {
    /// Its jobs move first.
    Drain,
    /// Its tasks are cancelled, and their jobs fail over.
    AtOnce,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct State {
    by_operator: bool,
    by_signal: Draining,
    has_slots_granted: bool,
    has_leader: bool,
}

/// Whether a process drains. Clones share the state.
#[derive(Debug, Clone, Default)]
pub struct DrainSwitch(Arc<watch::Sender<State>>);

impl DrainSwitch {
    pub(crate) fn draining(&self) -> Draining {
        let state = self.0.borrow();
        state.by_signal.max(if state.by_operator { Draining::WhenReplaced } else { Draining::No })
    }

    /// Waits until [`Self::draining`] differs from `known`, and returns it. Cancel-safe.
    pub(crate) async fn changed_from(&self, known: Draining) -> Draining {
        let mut changes = self.0.subscribe();
        while self.draining() == known {
            // `self` holds the sender, so there is no error.
            let _ = changes.changed().await;
        }
        self.draining()
    }

    pub(crate) fn set_by_operator(&self, drain: bool) {
        self.0.send_modify(|state| state.by_operator = drain);
    }

    pub(crate) fn set_has_slots_granted(&self, has: bool) {
        self.0.send_modify(|state| state.has_slots_granted = has);
    }

    pub(crate) fn set_has_leader(&self, has: bool) {
        self.0.send_modify(|state| state.has_leader = has);
    }

    /// Drains, and returns when the process should exit: it has no tasks, its time is up, or no leader can move them.
    pub(crate) async fn drain_to_exit(&self, options: DrainOptions) {
        let asking = async {
            self.0.send_modify(|state| state.by_signal = Draining::WhenReplaced);
            tracing::info!("this TaskManager is draining, and will exit when its jobs have moved");
            // The jobs need the rest of the time for their checkpoints.
            sleep(options.replacement_timeout.min(options.timeout / 2)).await;
            self.0.send_modify(|state| state.by_signal = Draining::Now);
            std::future::pending::<()>().await;
        };
        let why = tokio::select! {
            // Asks first, so that no slot is granted after the check for an empty TaskManager.
            biased;
            () = asking => return,
            () = self.wait_for(|state| !state.has_slots_granted) => return,
            () = sleep(options.timeout) => "taskmanager.drain.timeout has passed",
            () = self.leaderless_for(options.replacement_timeout.max(LEADER_WAIT_MIN)) => "there is no leading JobManager",
        };
        tracing::warn!("the tasks are cancelled before they have moved, since {why}");
    }

    async fn leaderless_for(&self, time: Duration) {
        loop {
            self.wait_for(|state| !state.has_leader).await;
            if timeout(time, self.wait_for(|state| state.has_leader)).await.is_err() {
                return;
            }
        }
    }

    async fn wait_for(&self, condition: impl FnMut(&State) -> bool) {
        // `self` holds the sender, so there is no error.
        let _ = self.0.subscribe().wait_for(condition).await;
    }
}
