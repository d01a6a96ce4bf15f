//! The event times at which the unassigned splits of a source begin, as far as readers have previewed them.
//!
//! They are not checkpointed. After a restart or a change of leader, readers preview the splits again.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use millrace_protocol::SplitId;
use millrace_types::{EventTime, MAX_EVENT_TIME};

/// Maximum number of splits that one answer gives a reader to preview.
const PREVIEWS_MAX: usize = 64;

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct SplitStarts {
    unknown: BTreeSet<SplitId>,
    starts: BTreeMap<SplitId, EventTime>,
    by_time: BTreeSet<(EventTime, SplitId)>,
    /// The split that was last given out for a preview.
    last_previewed: Option<SplitId>,
}

impl SplitStarts {
    pub fn of(unassigned: impl Iterator<Item = SplitId>) -> Self {
        Self { unknown: unassigned.collect(), ..Self::default() }
    }

    pub fn add(&mut self, split: SplitId) {
        self.unknown.insert(split);
    }

    /// Removes a split that was assigned. Its reader holds the watermark back from now on.
    pub fn remove(&mut self, split: SplitId) {
        self.unknown.remove(&split);
        if let Some(start) = self.starts.remove(&split) {
            self.by_time.remove(&(start, split));
        }
    }

    pub fn record(&mut self, split: SplitId, start: EventTime) {
        if self.unknown.remove(&split) {
            self.starts.insert(split, start);
            self.by_time.insert((start, split));
        }
    }

    /// Returns the highest watermark that makes no record of these splits late, if all their starts are known.
    pub fn earliest(&self) -> Option<EventTime> {
        self.unknown.is_empty().then(|| self.by_time.first().map_or(MAX_EVENT_TIME, |(start, _)| *start))
    }

    /// Returns splits to preview. When all were given out, it begins again, so that no reader waits for another.
    pub fn next_previews(&mut self) -> Vec<SplitId> {
        let last = self.last_previewed.filter(|last| self.unknown.last() > Some(last));
        let later = self.unknown.range((last.map_or(Unbounded, Excluded), Unbounded));
        let splits: Vec<_> = later.take(PREVIEWS_MAX).copied().collect();
        self.last_previewed = splits.last().copied();
        splits
    }
}
