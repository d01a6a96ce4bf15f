//! Announces barriers to a gate out of band. An announced barrier may overtake items, or has overtaken some already.
//!
//! Only the newest announcement of all channels is kept. The sender puts the barrier itself into the queue afterwards,
//! which wakes a waiting gate.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use millrace_types::{Barrier, CheckpointId};

/// A barrier that is in a channel.
#[derive(Debug, Clone)]
pub(crate) struct Announced {
    pub channel: u32,
    pub barrier: Arc<Barrier>,
    pub overtaking: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Priority {
    /// Whether there is an announcement: an atomic, since it is checked for every item.
    is_announced: AtomicBool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    announced: Option<Announced>,
    /// The newest checkpoint announced so far, and whether its barrier was overtaking.
    newest: Option<(CheckpointId, bool)>,
}

impl Priority {
    /// Announces a barrier if it is newer than the last announced barrier, or if the same barrier is now overtaking.
    pub(crate) fn announce(&self, announced: Announced) {
        let latest = Some((announced.barrier.checkpoint, announced.overtaking));
        let mut state = self.lock();
        if latest > state.newest {
            state.newest = latest;
            state.announced = Some(announced);
            self.is_announced.store(true, Ordering::Release);
        }
    }

    pub(crate) fn take(&self) -> Option<Announced> {
        if !self.is_announced.load(Ordering::Acquire) {
            return None;
        }
        let mut state = self.lock();
        self.is_announced.store(false, Ordering::Release);
        state.announced.take()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // Poisoning is harmless: nothing can panic halfway through a change.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
