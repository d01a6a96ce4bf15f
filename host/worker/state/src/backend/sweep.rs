//! Drops expired entries from memory while the state is in use.

use super::KeyedBackend;
use crate::expiry::Sweep;

impl KeyedBackend {
    /// Drops entries that have expired at `now_ms`, in milliseconds since 1970. Resumes where the last sweep stopped,
    /// and checks a few entries for each of the `changed` entries. A drop adds no change to the next segment.
    pub fn sweep(&mut self, now_ms: i64, changed: usize) {
        self.swept_at_ms = now_ms;
        let mut sweep = Sweep::after(changed, now_ms);
        // Visits each state once. Visits the first state twice, since the sweep may have resumed in its middle.
        for _ in 0..=self.states.len() {
            if let Some(state) = self.states.get_mut(self.swept)
                && state.is_keyed()
                && state.descriptor.expires
                && state.table().is_some_and(|table| !table.sweep(&mut sweep))
            {
                break;
            }
            self.swept = (self.swept + 1) % self.states.len().max(1);
        }
        self.total_bytes = self.total_bytes.saturating_sub(sweep.freed_bytes);
    }
}
