//! Samples what a task is doing. The guest's own thread reports its stack at the end of a time slice, and only while a
//! sample is requested.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use millrace_types::NodeId;

/// Maximum number of uncollected stacks.
const SAMPLES_MAX: usize = 1_000;

/// A guest's stack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GuestSample {
    /// The called operator; `None` if the call was for the whole instance.
    pub node: Option<NodeId>,
    /// The functions, outermost first, beginning with the export.
    pub frames: Vec<String>,
}

/// Passes sample requests to a task, and the sampled stacks back.
#[derive(Debug, Default)]
pub(crate) struct Sampler {
    wanted: AtomicBool,
    taken: Mutex<Vec<GuestSample>>,
}

impl Sampler {
    /// Returns whether a sample is requested.
    pub(crate) fn is_wanted(&self) -> bool {
        self.wanted.load(Ordering::Relaxed)
    }

    /// Stores a sample from the guest, which answers the request.
    pub(crate) fn take(&self, sample: GuestSample) {
        self.wanted.store(false, Ordering::Relaxed);
        let mut taken = self.lock();
        if taken.len() < SAMPLES_MAX {
            taken.push(sample);
        }
    }

    /// Requests a sample as soon as the guest can provide one.
    pub(crate) fn want(&self) {
        self.wanted.store(true, Ordering::Relaxed);
    }

    /// Withdraws the request. Returns whether the guest had not answered it.
    pub(crate) fn withdraw(&self) -> bool {
        self.wanted.swap(false, Ordering::Relaxed)
    }

    /// Takes all samples.
    pub(crate) fn collect(&self) -> Vec<GuestSample> {
        std::mem::take(&mut *self.lock())
    }

    fn lock(&self) -> MutexGuard<'_, Vec<GuestSample>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
