//! Moves keyed state from memory to disk.

use std::sync::Arc;

use millrace_wire::Change;

use super::{KeyedBackend, Place};
use crate::disk::{DiskHost, DiskOptions, DiskStore};
use crate::error::StateError;
use crate::limits::StateLimits;

impl KeyedBackend {
    /// Keeps keyed state on disk from now on. The caller moves its timers to the returned store. Blocks.
    pub fn spill(&mut self, options: &DiskOptions, host: Arc<dyn DiskHost>) -> Result<&mut DiskStore, StateError> {
        let (key_groups, max_parallelism) = (self.options.key_groups, self.options.max_parallelism);
        let disk = self
            .disk
            .get_or_insert_with(|| DiskStore::new(host, options.clone(), key_groups, max_parallelism, self.tracking));
        // A conversion may have made an entry a little longer than a guest could.
        let limits = StateLimits { entry_bytes_max: u32::MAX, ..self.options.limits };
        for state in self.states.iter_mut().filter(|state| state.is_keyed()) {
            let Some(memory) = state.table() else { continue };
            self.total_bytes = memory.settle_accounts().applied_to(self.total_bytes);
            let slots = memory.take_entries();
            let table = disk.add(&state.descriptor.uid, state.described());
            state.place = Place::Disk(table);
            for (slot, entries) in slots.enumerate() {
                for entry in entries.from(&[]) {
                    self.total_bytes = self.total_bytes.saturating_sub(StateLimits::cost(entry.key, entry.value.len()));
                    let moved = disk.change(table, slot, entry.key, Change::Set(entry.value), &limits);
                    moved.map_err(|cause| StateError::of_operator(&state.descriptor.uid, cause))?;
                }
            }
        }
        Ok(disk)
    }
}
