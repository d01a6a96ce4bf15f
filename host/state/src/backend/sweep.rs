//! Drops expired entries while the state is in use.

use super::{KeyedBackend, Place, State};
use crate::error::StateError;
use crate::expiry::Sweep;

impl KeyedBackend {
    /// Drops entries that have expired at `now_ms`, in milliseconds since 1970. Resumes where the last sweep stopped,
    /// and checks a few entries for each of the `changed` entries. A drop adds no change to the next segment.
    pub fn sweep(&mut self, now_ms: i64, changed: usize) -> Result<(), StateError> {
        let mut sweep = Sweep::after(changed, now_ms);
        // Visits each state once. Visits the first state twice, since the sweep may have resumed in its middle.
        for _ in 0..=self.states.len() {
            if let Some(State { descriptor, place: Place::Keyed(table), .. }) = self.states.get(self.swept)
                && descriptor.expires
                && !self.store.sweep(*table, &mut sweep).map_err(StateError::Scratch)?
            {
                break;
            }
            self.swept = (self.swept + 1) % self.states.len().max(1);
        }
        self.total_bytes = self.total_bytes.saturating_sub(sweep.freed_bytes);
        Ok(())
    }
}
