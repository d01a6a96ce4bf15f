//! Reads segments as one. If several have the same key, the latest wins. All lists of segments begin with the oldest.

use std::collections::BTreeMap;

use millrace_types::{EventTime, KeyGroupRange, TimerClock, key_group_for_key};

use crate::expiry::{converted, has_expired};
use crate::search::compare;
use crate::segment::cache::NodeCache;
use crate::segment::cursor::{AnyCursor, Cursor, Filtered, Merger};
use crate::segment::floors::Floors;
use crate::segment::tree_cursor::{Seek, TreeCursor};
use crate::segment::{
    Segment, SegmentError, SegmentInput, SegmentSink, SegmentState, SegmentSummary, SegmentWriter, Stamp, blocks,
};
use crate::timer::{CLOCKS, TimerKey};

/// Maximum number of segments that a caller should merge at once: each takes memory for reading ahead, or for its
/// unsorted blocks.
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

/// Returns the states of all segments, by name.
pub(crate) fn states_of(segments: &[Segment]) -> Vec<SegmentState> {
    let all = segments.iter().flat_map(|segment| &segment.footer.states);
    all.map(|state| (&state.name, state)).collect::<BTreeMap<_, _>>().into_values().cloned().collect()
}

/// Returns all entries of a state, by address.
pub(crate) fn entries_of<'a>(segments: &'a [Segment], name: &str) -> Result<Merger<'a>, SegmentError> {
    entries_from(segments, name, &[])
}

/// Like [`entries_of`], but what comes before an address may be missing or out of date.
pub(crate) fn entries_from<'a>(segments: &'a [Segment], name: &str, from: &[u8]) -> Result<Merger<'a>, SegmentError> {
    let mut cursors: Vec<AnyCursor<'_>> = Vec::new();
    for segment in segments.iter().rev() {
        let Some(state) = segment.state(name) else { continue };
        let KeyGroupRange { start, end } = segment.key_groups;
        let first = start.to_be_bytes();
        let seek = Seek { from: from.max(&first), last_group: end, only: None };
        cursors.push(match segment.footer.roots[state] {
            Some(root) => Box::new(TreeCursor::new(segment, root, None, seek)?),
            None => blocks::of_state(segment, state)?,
        });
    }
    Merger::new(cursors)
}

/// Returns the timers of a clock that have not fired. `floors` are those that come after the segments, and gain theirs.
/// After `upto` it may also show others, since the search for the next pending one may be long.
pub(crate) fn timers_of<'a>(
    segments: &'a [Segment],
    clock: TimerClock,
    upto: EventTime,
    floors: &mut Floors,
    cache: Option<&'a NodeCache>,
) -> Result<Merger<'a>, SegmentError> {
    let mut cursors: Vec<AnyCursor<'_>> = Vec::new();
    for segment in segments.iter().rev() {
        let (footer, groups, later) = (&segment.footer, segment.key_groups, floors.clone());
        let seek = Seek { from: floors.lowest(groups), last_group: u16::MAX, only: None };
        let all: AnyCursor<'_> = match footer.roots[footer.states.len() + clock as usize] {
            Some(root) => Box::new(TreeCursor::new(segment, root, cache, seek)?),
            None => Box::new(Merger::new(blocks::of_timers(segment)?)?),
        };
        // A malformed key passes, so that its reader reports it.
        let is_pending = move |bytes: &[u8]| {
            TimerKey::decode(bytes).map_or(true, |timer| {
                let group = key_group_for_key(timer.key, footer.max_parallelism);
                let is_own = groups.contains(group) && compare(bytes, &later.of(group.0)[..]).is_ge();
                timer.clock == clock && (is_own || timer.timestamp > upto)
            })
        };
        cursors.push(Box::new(Filtered::new(all, is_pending)?));
        floors.include(&footer.floors[clock as usize], groups);
    }
    Merger::new(cursors)
}

/// Merges segments into one, which has only trees.
pub fn merge(
    segments: Vec<SegmentInput>,
    options: &MergeOptions,
    sink: &mut SegmentSink<'_>,
) -> Result<SegmentSummary, SegmentError> {
    merge_open(&Segment::open_all(segments, options.key_groups, options.max_parallelism)?, options, None, sink)
}

/// Like [`merge`]. `changed` is a state that gains or loses its time to live.
pub(crate) fn merge_open(
    segments: &[Segment],
    options: &MergeOptions,
    changed: Option<&SegmentState>,
    sink: &mut SegmentSink<'_>,
) -> Result<SegmentSummary, SegmentError> {
    let MergeOptions { key_groups, max_parallelism, expired_at, base } = *options;
    let segments: Vec<_> = segments.iter().filter_map(|segment| segment.clipped(key_groups)).collect();
    let found = states_of(&segments);
    let states: Vec<_> =
        found.iter().map(|old| changed.filter(|new| new.name == old.name).unwrap_or(old).clone()).collect();
    let mut sink = |chunk| sink(chunk);
    let mut writer = SegmentWriter::new(Stamp { key_groups, max_parallelism, base, states: states.clone() }, &mut sink);
    for (number, (old, new)) in found.iter().zip(&states).enumerate() {
        let (mut entries, expired_at) = (entries_of(&segments, &old.name)?, expired_at.filter(|_| old.expires));
        while let Some(address) = entries.key() {
            match entries.value().filter(|value| !expired_at.is_some_and(|now_ms| has_expired(value, now_ms))) {
                None if base => writer.skip()?,
                Some(value) if old.expires != new.expires => {
                    writer.push(number, address, Some(&converted(value, new.expires)))?
                }
                value => writer.push(number, address, value)?,
            }
            entries.advance()?;
        }
    }
    let mut floors = <[Floors; 2]>::default();
    for (clock, floors) in CLOCKS.into_iter().zip(&mut floors) {
        let mut timers = timers_of(&segments, clock, EventTime::MAX, floors, None)?;
        while let Some(timer) = timers.key() {
            if timers.value().is_some() || !base {
                writer.push_timer(clock, timer, timers.value().is_some())?;
            } else {
                writer.skip()?;
            }
            timers.advance()?;
        }
    }
    if !base {
        let fired = segments.iter().map(|segment| segment.share_of(segment.footer.counts.fired));
        writer.set_floors(floors, fired.fold(0, u64::saturating_add));
    }
    writer.finish()
}
