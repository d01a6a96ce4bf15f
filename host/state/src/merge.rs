//! Merges segments into one sorted sequence. If several entries have the same address, the latest wins.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use millrace_types::KeyGroupRange;

use crate::expiry::has_expired;
use crate::segment::{
    Cursor, Section, SegmentError, SegmentInput, SegmentSink, SegmentSource, SegmentState, SegmentSummary,
    SegmentWriter, Stamp, TIMERS,
};

/// Maximum number of segments read at once: each takes the memory of its index and one block, or of its unsorted
/// blocks.
pub const MERGE_SEGMENTS_MAX: usize = 64;

/// How segments are merged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergeOptions {
    /// Entries of other key groups are left out.
    pub key_groups: KeyGroupRange,
    /// The operator's number of key groups.
    pub max_parallelism: u32,
    /// Entries that expire at this time or earlier are left out, in milliseconds since 1970; `None`: all are kept.
    pub expired_at: Option<i64>,
    /// Whether the result is a base, because no segment precedes the inputs. Otherwise the result keeps deletes.
    pub base: bool,
}

/// One entry of a merge.
pub(crate) struct Merged<'a> {
    /// The position of the state in [`Merger::states`], or the timers.
    pub(crate) section: Section,
    pub(crate) key: &'a [u8],
    pub(crate) value: Option<&'a [u8]>,
}

struct Run<S> {
    cursor: Cursor<S>,
    /// Maps the segment's state numbers to those of the merge.
    states: Vec<u32>,
    section: Option<Section>,
}

impl<S: SegmentSource> Run<S> {
    fn advance(&mut self) -> Result<(), SegmentError> {
        self.cursor.advance()?;
        self.section = self.cursor.section().map(|(state, group)| {
            let state =
                if state == TIMERS { TIMERS } else { self.states.get(state as usize).copied().unwrap_or(TIMERS) };
            (state, group)
        });
        Ok(())
    }

    /// Compares the addresses of two current entries.
    #[inline]
    fn compare(&self, other: &Self) -> Ordering {
        let fronts = (self.section, self.cursor.head()).cmp(&(other.section, other.cursor.head()));
        fronts.then_with(|| self.cursor.key().cmp(&other.cursor.key()))
    }
}

/// Reads several segments together.
pub(crate) struct Merger<S> {
    runs: Vec<Run<S>>,
    pub(crate) states: Vec<SegmentState>,
    /// The runs whose current entry has the lowest address.
    least: Vec<usize>,
}

impl<S: SegmentSource> Merger<S> {
    pub(crate) fn open(
        segments: Vec<SegmentInput<S>>,
        key_groups: KeyGroupRange,
        max_parallelism: u32,
    ) -> Result<Self, SegmentError> {
        let open = |segment| Cursor::open(segment, key_groups, max_parallelism);
        let cursors: Vec<_> = segments.into_iter().map(open).collect::<Result<_, _>>()?;
        let mut names: BTreeMap<String, bool> = BTreeMap::new();
        for state in cursors.iter().flat_map(Cursor::states) {
            names.insert(state.name.clone(), state.expires);
        }
        let states: Vec<_> = names.into_iter().map(|(name, expires)| SegmentState { name, expires }).collect();
        let mut runs = Vec::with_capacity(cursors.len());
        for cursor in cursors {
            let position = |state: &SegmentState| {
                states.binary_search_by(|other| other.name.cmp(&state.name)).map_or(TIMERS, |at| at as u32)
            };
            let positions = cursor.states().iter().map(position).collect();
            let mut run = Run { cursor, states: positions, section: None };
            run.advance()?;
            runs.push(run);
        }
        Ok(Self { runs, states, least: Vec::new() })
    }

    /// Calls `visit` with all entries, in order.
    pub(crate) fn for_each<E: From<SegmentError>>(
        &mut self,
        mut visit: impl FnMut(Merged<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        loop {
            self.least.clear();
            // Of the runs with the lowest address, the last one has the latest entry.
            let mut latest: Option<&Run<S>> = None;
            for (at, run) in self.runs.iter().enumerate().filter(|(_, run)| run.section.is_some()) {
                match latest.map_or(Ordering::Less, |latest| run.compare(latest)) {
                    Ordering::Less => self.least.clear(),
                    Ordering::Equal => {}
                    Ordering::Greater => continue,
                }
                self.least.push(at);
                latest = Some(run);
            }
            let Some((section, entry)) = latest.and_then(|run| run.section.zip(run.cursor.entry())) else {
                return Ok(());
            };
            visit(Merged { section, key: entry.key(), value: entry.value() })?;
            for at in &self.least {
                if let Some(run) = self.runs.get_mut(*at) {
                    run.advance()?;
                }
            }
        }
    }
}

/// Merges up to [`MERGE_SEGMENTS_MAX`] segments, given oldest first, into one. The result is sorted.
pub fn merge<S: SegmentSource>(
    segments: Vec<SegmentInput<S>>,
    options: &MergeOptions,
    sink: &mut SegmentSink<'_>,
) -> Result<SegmentSummary, SegmentError> {
    let MergeOptions { key_groups, max_parallelism, expired_at, base } = options.clone();
    let mut merger = Merger::open(segments, key_groups, max_parallelism)?;
    let states = merger.states.clone();
    let expiring: Vec<bool> = states.iter().map(|state| state.expires).collect();
    let mut sink = |chunk| sink(chunk);
    let mut writer = SegmentWriter::new(Stamp { max_parallelism, base, states }, &mut sink);
    merger.for_each(|Merged { section, key, value }| {
        let expires = expiring.get(section.0 as usize).is_some_and(|expires| *expires);
        let expired = |value: &[u8]| expires && expired_at.is_some_and(|now_ms| has_expired(value, now_ms));
        let value = value.filter(|value| !expired(value));
        if value.is_none() && base { Ok(()) } else { writer.push(section, key, value) }
    })?;
    writer.finish()
}
