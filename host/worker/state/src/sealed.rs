//! The result of a seal: immutable snapshots that other threads encode while the backend continues.
//!
//! Invariant: later changes of the live state are not visible here, and nothing here delays them.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use millrace_types::TimerUpdate;

use crate::disk::SealedFiles;
use crate::segment::{SegmentError, SegmentSink, SegmentSummary, SegmentWriter, Stamp, UNSORTED_BYTES_MAX};
use crate::store::arena::{Arena, Run};
use crate::store::entries::Entries;
use crate::store::log::LogMerge;
use crate::timer::{CLOCKS, TimerKey};

/// The state of all operators of a backend at a barrier, by uid.
pub type Sealed = BTreeMap<String, SealedOperator>;

/// The state of an operator at a barrier.
#[derive(Debug)]
pub struct SealedOperator {
    /// Keyed state and timers: a base, which replaces all earlier segments, or the changes since the last seal. `None`
    /// if nothing has changed.
    pub segment: Option<SealedSegment>,
    /// The fingerprints of all its states, by name.
    pub fingerprints: BTreeMap<String, String>,
    /// A full copy of the non-keyed states, as an encoded [`crate::OperatorState`]. `None` if the operator has none.
    pub operator_state: Option<Bytes>,
}

/// A segment that is not encoded yet. It can be sent to another thread.
pub struct SealedSegment {
    pub(crate) stamp: Stamp,
    pub(crate) body: Body,
}

pub(crate) enum Body {
    Memory {
        /// In the order of the stamp's states.
        states: Vec<Entries>,
        /// In the order in which they were changed.
        timers: Vec<TimerUpdate>,
        merges: Vec<Arc<LogMerge>>,
    },
    Files(SealedFiles),
}

impl fmt::Debug for SealedSegment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SealedSegment").field("stamp", &self.stamp).finish_non_exhaustive()
    }
}

impl SealedSegment {
    /// Returns whether the segment has all of the operator's keyed state and timers, rather than changes.
    pub fn is_base(&self) -> bool {
        self.stamp.base
    }

    /// Returns the files of state on disk. A checkpoint names them, and need not write this segment.
    pub fn files(&self) -> Option<&SealedFiles> {
        if let Body::Files(files) = &self.body { Some(files) } else { None }
    }

    /// Encodes the segment into chunks. This may take long: do not call it on a task's thread.
    pub fn write(&self, sink: &mut SegmentSink<'_>) -> Result<SegmentSummary, SegmentError> {
        let (states, timers) = match &self.body {
            Body::Memory { states, timers, .. } => (states, timers),
            Body::Files(files) => return files.write(self.stamp.key_groups, sink),
        };
        let mut sink = |chunk| sink(chunk);
        let (mut writer, mut room) = (SegmentWriter::new(self.stamp.clone(), &mut sink), UNSORTED_BYTES_MAX);
        for (state, entries) in states.iter().enumerate() {
            entries.write(state, &mut room, &mut writer)?;
        }
        let (mut by_clock, mut encoded) = (<[Arena; 2]>::default(), Vec::new());
        for TimerUpdate { timer, set } in timers {
            TimerKey::of(timer).encode(&mut encoded);
            by_clock[timer.clock() as usize].push(&encoded, set.then_some(&[]));
        }
        for (clock, changes) in CLOCKS.into_iter().zip(by_clock) {
            for change in Run::new(changes).sorted() {
                writer.push_timer(clock, change.key(), change.value().is_some())?;
            }
        }
        writer.finish()
    }

    /// Returns the merges that the backend has deferred; `None`: there are none.
    pub fn into_merges(self) -> Option<LogMerges> {
        match self.body {
            Body::Memory { merges, .. } if !merges.is_empty() => Some(LogMerges(merges)),
            _ => None,
        }
    }

    /// Encodes the segment into memory.
    pub fn encode(&self) -> Result<(Bytes, SegmentSummary), SegmentError> {
        let mut bytes = BytesMut::new();
        let summary = self.write(&mut |chunk| {
            bytes.extend_from_slice(&chunk);
            Ok(())
        })?;
        Ok((bytes.freeze(), summary))
    }
}

/// Deferred merges of a backend's in-memory logs, which hold the changes of several seals.
///
/// The next seal uses the results. If this is dropped, that seal does the merges itself, and its task waits.
#[derive(Debug)]
pub struct LogMerges(Vec<Arc<LogMerge>>);

impl LogMerges {
    /// Runs the merges. This may take long: do not call it on a task's thread.
    pub fn run(&self) {
        for merge in &self.0 {
            merge.run();
        }
    }
}
