//! The log of a table: a guest's batches of changes, kept as they came, for as long as nobody reads the table.
//!
//! A guest that caches all of its state writes its changes at each barrier, and reads nothing. The task only checks
//! such a batch, and a segment stores it unchanged. Another thread merges the log when it has become long.
//!
//! Invariant: an entry of the log takes precedence over the one in the table's trees.

use std::sync::{Arc, OnceLock};

use crate::address::Space;
use crate::store::arena::Run;
use crate::store::batches::Batches;

/// When memory is short, the log is merged once the newer changes exceed the merged entries' size divided by this.
const URGENT_GROWTH_DIVISOR: u64 = 4;

/// The result of a merge: the live entries of each slot, in order.
#[derive(Debug, Default)]
struct Merged {
    runs: Vec<Run>,
    /// Size of the entries, including their overhead.
    cost: u64,
}

/// A pending merge of newer changes into the result of the last merge. Any thread may perform it.
#[derive(Debug)]
pub(crate) struct LogMerge {
    space: Space,
    older: Arc<Merged>,
    newer: Batches,
    result: OnceLock<Arc<Merged>>,
}

impl LogMerge {
    /// Performs the merge, unless that is done. It processes all entries.
    pub(crate) fn run(&self) {
        self.result();
    }

    fn result(&self) -> &Arc<Merged> {
        self.result.get_or_init(|| {
            let mut newer = Run::default();
            let mut runs = Vec::new();
            for (slot, changes) in self.newer.by_slot(self.space).into_iter().enumerate() {
                changes.copy_to(&mut newer);
                runs.push(Run::merged(self.older.runs.get(slot), &newer));
            }
            Arc::new(Merged { cost: runs.iter().map(Run::cost).sum(), runs })
        })
    }
}

/// The logged changes of a table. The fields go from the oldest changes to the newest.
#[derive(Debug, Default)]
pub(crate) struct Log {
    merged: Arc<Merged>,
    /// The pending merge, whose result will replace `merged`.
    merge: Option<Arc<LogMerge>>,
    sealed: Batches,
    /// Changes since the last seal.
    recent: Batches,
}

impl Log {
    /// Returns the size of the changes, including their overhead.
    pub(crate) fn cost(&self) -> u64 {
        let merging = self.merge.as_ref().map_or(0, |merge| merge.newer.cost());
        self.merged.cost + merging + self.sealed.cost() + self.recent.cost()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.cost() == 0
    }

    pub(crate) fn append(&mut self, changes: &Batches) {
        self.recent.append(changes);
    }

    /// Seals and returns the changes since the last seal.
    pub(crate) fn seal(&mut self) -> Batches {
        self.sealed.append(&self.recent);
        std::mem::take(&mut self.recent)
    }

    /// Returns a merge for another thread to do, once the newer changes outweigh the merged entries.
    /// [`Self::end_merge`] uses the result.
    pub(crate) fn begin_merge(&mut self, space: Space) -> Option<Arc<LogMerge>> {
        self.begin_merge_above(space, self.merged.cost)
    }

    /// Merges the log on this thread, unless that could free only little memory. [`Self::end_merge`] uses the result.
    pub(crate) fn merge_now(&mut self, space: Space) {
        self.begin_merge_above(space, self.merged.cost / URGENT_GROWTH_DIVISOR);
        if let Some(merge) = &self.merge {
            merge.run();
        }
    }

    fn begin_merge_above(&mut self, space: Space, cost: u64) -> Option<Arc<LogMerge>> {
        if self.merge.is_some() || self.sealed.cost() <= cost {
            return None;
        }
        let older = Arc::clone(&self.merged);
        let newer = std::mem::take(&mut self.sealed);
        self.merge = Some(Arc::new(LogMerge { space, older, newer, result: OnceLock::new() }));
        self.merge.clone()
    }

    /// Uses the result of the pending merge, if it is done, and returns the changes that went into it. The result has
    /// no deletes, so the caller must remove the keys of these changes from the trees.
    pub(crate) fn end_merge(&mut self) -> Option<Batches> {
        // Another thread may still be merging. Leaves the merge pending, unless the log has doubled meanwhile.
        let may_wait = |merge: &Arc<LogMerge>| {
            Arc::strong_count(merge) > 1 && self.sealed.cost() < merge.older.cost + merge.newer.cost()
        };
        let merge = self.merge.take_if(|merge| merge.result.get().is_some() || !may_wait(merge))?;
        self.merged = Arc::clone(merge.result());
        Some(merge.newer.clone())
    }

    /// Removes all changes and passes each to `change` with its slot, in an order in which they can be applied. The
    /// last argument says whether the change was sealed.
    pub(crate) fn drain(&mut self, space: Space, mut change: impl FnMut(usize, &[u8], Option<&[u8]>, bool)) {
        let Self { merged, merge, sealed, recent } = std::mem::take(self);
        let mut apply = |slot, run: &Run, is_sealed| {
            run.changes().for_each(|entry| change(slot, entry.key(), entry.value(), is_sealed));
        };
        merged.runs.iter().enumerate().for_each(|(slot, run)| apply(slot, run, true));
        let merging = merge.as_ref().map(|merge| (&merge.newer, true));
        let mut run = Run::default();
        for (changes, is_sealed) in merging.into_iter().chain([(&sealed, true), (&recent, false)]) {
            for (slot, changes) in changes.by_slot(space).into_iter().enumerate() {
                changes.copy_to(&mut run);
                apply(slot, &run, is_sealed);
            }
        }
    }
}
