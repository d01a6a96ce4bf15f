//! The log of a slot: changes that have not been read, kept as copied bytes without a tree.
//!
//! A guest that caches all of its state writes its changes at each barrier, and reads nothing. The log keeps these
//! changes in the order in which they came. The thread that writes them to a segment sorts them, and merges the log
//! when it has become long. So the task itself does little more than copy them.
//!
//! Invariant: an entry of the log takes precedence over the one in the tree of the slot.

use std::sync::{Arc, OnceLock};

use crate::store::arena::{Arena, Run};

/// Runs are merged when the newer runs together exceed the last merge's result by this factor.
const GROWTH_MAX: usize = 2;

/// When memory is short, runs are merged once the newer runs exceed the first run's size divided by this.
const URGENT_GROWTH_DIVISOR: usize = 4;

/// A slot with more runs than this merges them, even if they are small.
const RUNS_MAX: usize = 16;

/// A pending merge of runs. Any thread may perform it.
#[derive(Debug)]
pub(crate) struct LogMerge {
    runs: Vec<Arc<Run>>,
    merged: OnceLock<Arc<Run>>,
}

impl LogMerge {
    /// Returns the merged run. The first call performs the merge, which processes all entries.
    pub(crate) fn merged(&self) -> &Arc<Run> {
        self.merged.get_or_init(|| Arc::new(Run::merged(&self.runs)))
    }
}

/// The changes of a slot.
#[derive(Debug, Default)]
pub(crate) struct Log {
    /// Changes since the last seal, in the order in which they were made.
    recent: Arena,
    /// Size of the changes of the last seal, in bytes. The next ones are probably as large.
    last_bytes: usize,
    /// Changes of earlier seals.
    runs: Vec<Arc<Run>>,
    /// The pending merge, whose result will replace the first runs.
    merge: Option<Arc<LogMerge>>,
    /// Whether the first run is the result of a merge, and so has no deletes.
    is_merged: bool,
}

impl Log {
    pub(crate) fn is_empty(&self) -> bool {
        self.recent.is_empty() && self.runs.is_empty()
    }

    /// Adds a change; `None`: a delete.
    #[inline(always)]
    pub(crate) fn push(&mut self, key: &[u8], value: Option<&[u8]>) {
        if self.recent.is_empty() {
            self.recent = Arena::with_capacity(self.last_bytes + self.last_bytes / 8);
        }
        self.recent.push(key, value);
    }

    /// Seals and returns the changes since the last seal; `None`: there are none.
    pub(crate) fn seal(&mut self) -> Option<Arc<Run>> {
        if self.recent.is_empty() {
            return None;
        }
        let run = Arc::new(Run::new(std::mem::take(&mut self.recent)));
        self.last_bytes = run.bytes();
        self.runs.push(Arc::clone(&run));
        Some(run)
    }

    /// Returns a merge for another thread to do, if it is worthwhile. [`Self::end_merge`] uses the result.
    pub(crate) fn begin_merge(&mut self) -> Option<Arc<LogMerge>> {
        self.begin_merge_if(|first, newer| newer > GROWTH_MAX * first)
    }

    /// Merges the runs on this thread, unless that could free only little memory. [`Self::end_merge`] uses the result.
    pub(crate) fn merge_now(&mut self) {
        self.begin_merge_if(|first, newer| newer > first / URGENT_GROWTH_DIVISOR);
        if let Some(merge) = &self.merge {
            merge.merged();
        }
    }

    /// `has_grown` compares the size of the first run with the total size of the newer runs.
    fn begin_merge_if(&mut self, has_grown: impl Fn(usize, usize) -> bool) -> Option<Arc<LogMerge>> {
        let mut sizes = self.runs.iter().map(|run| run.bytes());
        let first = sizes.next().unwrap_or_default();
        let is_long = self.runs.len() > RUNS_MAX || has_grown(first, sizes.sum());
        if self.merge.is_some() || !is_long {
            return None;
        }
        let merge = Arc::new(LogMerge { runs: self.runs.clone(), merged: OnceLock::new() });
        self.merge = Some(Arc::clone(&merge));
        Some(merge)
    }

    /// Replaces runs by their merged run, if the merge is done. Returns the replaced runs whose keys may be in the
    /// tree. The caller must remove those keys from the tree.
    pub(crate) fn end_merge(&mut self) -> Vec<Arc<Run>> {
        let Some(merge) = &self.merge else { return Vec::new() };
        // Another thread may still be merging. Leaves the merge pending, unless the log has doubled meanwhile.
        let bytes = |runs: &[Arc<Run>]| runs.iter().map(|run| run.bytes()).sum::<usize>();
        let since = self.runs.get(merge.runs.len()..).unwrap_or_default();
        let may_wait = Arc::strong_count(merge) > 1 && bytes(since) < bytes(&merge.runs);
        if merge.merged.get().is_none() && may_wait {
            return Vec::new();
        }
        let merged = Arc::clone(merge.merged());
        let count = merge.runs.len();
        self.merge = None;
        let is_empty = merged.is_empty();
        let mut replaced: Vec<_> = self.runs.splice(..count, (!is_empty).then_some(merged)).collect();
        if std::mem::replace(&mut self.is_merged, !is_empty) {
            replaced.remove(0);
        }
        replaced
    }

    /// Removes all changes and passes each to `change`, in an order in which they can be applied. The last argument
    /// says whether the change was sealed.
    pub(crate) fn drain(&mut self, mut change: impl FnMut(&[u8], Option<&[u8]>, bool)) {
        let Self { recent, runs, .. } = std::mem::take(self);
        runs.iter().flat_map(|run| run.sorted()).for_each(|entry| change(entry.key(), entry.value(), true));
        Run::new(recent).sorted().iter().for_each(|entry| change(entry.key(), entry.value(), false));
    }

    /// Returns the size of the changes, including their overhead.
    pub(crate) fn cost(&self) -> u64 {
        self.recent.cost() + self.runs.iter().map(|run| run.cost()).sum::<u64>()
    }
}
