//! Pending questions to one TaskManager.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use millrace_protocol::Answer;
use tokio::sync::oneshot;

/// Maximum number of pending questions to one TaskManager.
const QUESTIONS_MAX: usize = 64;

/// The callers that wait for answers. Cheap to clone; all clones share one state.
#[derive(Debug, Clone, Default)]
pub(crate) struct Questions {
    waiters: Arc<Mutex<BTreeMap<u64, oneshot::Sender<Answer>>>>,
    asked: Arc<AtomicU64>,
}

impl Questions {
    /// Registers a question before it is sent. Returns its number and the receiver of its answer.
    pub(crate) fn add(&self) -> Result<(u64, oneshot::Receiver<Answer>), String> {
        let request = self.asked.fetch_add(1, Ordering::Relaxed);
        let (answer, answered) = oneshot::channel();
        let mut waiters = self.lock();
        waiters.retain(|_, waiter| !waiter.is_closed());
        if waiters.len() >= QUESTIONS_MAX {
            return Err(format!("{QUESTIONS_MAX} requests to it are in progress: try again later"));
        }
        waiters.insert(request, answer);
        Ok((request, answered))
    }

    /// Delivers an answer. Returns whether a caller was waiting for it.
    pub(crate) fn answered(&self, request: u64, answer: Answer) -> bool {
        self.lock().remove(&request).is_some_and(|waiter| waiter.send(answer).is_ok())
    }

    /// Fails all pending questions.
    pub(crate) fn clear(&self) {
        self.lock().clear();
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, oneshot::Sender<Answer>>> {
        self.waiters.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
