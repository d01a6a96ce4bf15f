//! The state and the timers of one guest segment, in memory or on disk.
//!
//! Invariant: a call that may wait for merges or for another machine, or that reads many keys from disk, runs on a
//! blocking thread. So it holds up no other task, and its task can be cancelled meanwhile.

mod guest_state;

use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use millrace_connector_api::blocking;
use millrace_types::Failure;
use tokio::time::{Instant, timeout};

use crate::log::Level;
use crate::run::shared::TaskShared;

pub(crate) use guest_state::{GuestState, Overflow};

/// A call for at most this many keys takes less time than the change of threads.
pub(crate) const FEW_KEYS_MAX: usize = 8;

/// After how long the log first says that a call waits, and how often it says so again.
const FIRST_NOTICE: Duration = Duration::from_secs(5);
const NOTICE_INTERVAL: Duration = Duration::from_secs(60);

/// How much a call has to do if the state is on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effort {
    Little,
    Much,
}

impl Effort {
    pub fn of_keys(count: usize) -> Self {
        if count <= FEW_KEYS_MAX { Self::Little } else { Self::Much }
    }
}

#[derive(Clone)]
pub(crate) struct StateAccess {
    state: Arc<Mutex<GuestState>>,
    shared: Arc<TaskShared>,
}

impl StateAccess {
    pub fn new(state: GuestState, shared: Arc<TaskShared>) -> Self {
        Self { state: Arc::new(Mutex::new(state)), shared }
    }

    /// Returns the state, for calls that never block.
    pub fn lock(&self) -> MutexGuard<'_, GuestState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub async fn call<T, F>(&self, effort: Effort, call: F) -> Result<T, Failure>
    where
        T: Send + 'static,
        F: FnOnce(&mut GuestState) -> Result<T, Failure> + Send + 'static,
    {
        {
            let mut state = self.lock();
            if state.backend.disk().is_none_or(|disk| effort == Effort::Little && !disk.may_wait()) {
                return call(&mut state);
            }
        }
        Box::pin(self.call_blocking(call)).await
    }

    async fn call_blocking<T, F>(&self, call: F) -> Result<T, Failure>
    where
        T: Send + 'static,
        F: FnOnce(&mut GuestState) -> Result<T, Failure> + Send + 'static,
    {
        let (state, began, mut patience) = (Arc::clone(&self.state), Instant::now(), FIRST_NOTICE);
        let mut called = pin!(blocking(move || Ok(call(&mut state.lock().unwrap_or_else(PoisonError::into_inner)))));
        loop {
            if let Ok(result) = timeout(patience, &mut called).await {
                return result?;
            }
            let seconds = began.elapsed().as_secs();
            let text = format!(
                "the task has waited {seconds} s for its state: the disk or the checkpoint storage is slow or \
                 unavailable"
            );
            self.shared.line(Level::Warn, "", &text);
            patience = NOTICE_INTERVAL;
        }
    }

    /// Moves state that has outgrown its memory to disk, or warns that it will not fit for long.
    pub async fn make_room(&self) -> Result<(), Failure> {
        let overflow = self.lock().overflow();
        match overflow {
            Some(Overflow::Spill) => Box::pin(self.call_blocking(GuestState::spill)).await?,
            Some(Overflow::Warn(text)) => {
                tracing::warn!(job = %self.shared.attempt.job, "{text}");
                self.shared.line(Level::Warn, "", &text);
            }
            None => {}
        }
        Ok(())
    }
}
