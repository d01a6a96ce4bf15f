//! Divides a partition of `OVER` into segments, so that a change makes only those around it be computed again.

use std::ops::Range;

use sql_scalar::Value;

use crate::state::compare;

pub(super) struct Segment {
    /// It has the rows up to this key, with all their peers. The last segment has no bound.
    pub upto: Option<Vec<u8>>,
    pub rows: usize,
    /// The state of each call after its rows, if later results depend on all earlier rows.
    pub states: Vec<Vec<Value>>,
}

/// How far the change of a row reaches, in rows.
#[derive(Clone, Copy)]
pub(super) struct Extent {
    /// The earlier rows whose results can change.
    pub back: usize,
    /// The earlier rows that a result is computed from, besides a state.
    pub history: usize,
    /// Whether all later results can change.
    pub is_unbounded: bool,
}

/// Some segments that are computed again, and those before them that this needs.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Region {
    pub history: usize,
    pub changed: Range<usize>,
}

/// Returns the number of segments that it takes to pass some rows.
fn passing<'a>(segments: impl Iterator<Item = &'a Segment>, mut rows: usize) -> usize {
    let mut count = 0;
    for segment in segments {
        if rows == 0 {
            break;
        }
        rows = rows.saturating_sub(segment.rows);
        count += 1;
    }
    count
}

/// Returns the regions that changes of the rows with these keys affect. They do not overlap.
pub(super) fn regions<'k>(segments: &[Segment], keys: impl Iterator<Item = &'k [u8]>, extent: Extent) -> Vec<Region> {
    let is_before = |segment: &Segment, key| segment.upto.as_ref().is_some_and(|upto| compare(upto, key).is_lt());
    let mut touched: Vec<usize> = keys.map(|key| segments.partition_point(|segment| is_before(segment, key))).collect();
    touched.sort_unstable();
    touched.dedup();
    let mut regions: Vec<Region> = Vec::new();
    for segment in touched {
        let start = segment - passing(segments[..segment].iter().rev(), extent.back);
        let history = start - passing(segments[..start].iter().rev(), extent.history);
        let later = &segments[segment + 1..];
        let ahead = if extent.is_unbounded { later.len() } else { passing(later.iter(), extent.history + extent.back) };
        let end = segment + 1 + ahead;
        match regions.last_mut() {
            Some(last) if history <= last.changed.end => last.changed.end = last.changed.end.max(end),
            _ => regions.push(Region { history, changed: start..end }),
        }
    }
    regions
}
