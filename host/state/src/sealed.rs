//! The result of a seal: immutable snapshots that other threads encode while the backend continues.
//!
//! Invariant: later changes of the live state are not visible here, and nothing here delays them.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use millrace_types::{KeyGroupRange, TimerUpdate};

use crate::segment::{
    SEGMENT_CHUNK_BYTES, SegmentError, SegmentFault, SegmentSink, SegmentState, SegmentSummary, SegmentWriter, Stamp,
    TIMERS,
};
use crate::store::arena::Run;
use crate::store::body::Body;
use crate::store::log::LogMerge;
use crate::timer;

/// The state of all operators of a backend at a barrier, by uid.
pub type Sealed = BTreeMap<String, SealedOperator>;

/// The state of an operator at a barrier.
#[derive(Debug)]
pub struct SealedOperator {
    /// The changes since the last seal, in order; empty if nothing changed. Together with earlier segments, they make
    /// up the operator's keyed state and timers. If there is a base, it comes first and replaces all earlier segments.
    pub segments: Vec<SealedSegment>,
    /// The fingerprints of all its states, by name.
    pub fingerprints: BTreeMap<String, String>,
    /// A full copy of the non-keyed states, as an encoded [`crate::OperatorState`]. `None` if the operator has none.
    pub operator_state: Option<Bytes>,
}

/// A segment that is not encoded yet. It can be sent to another thread.
#[derive(Debug)]
pub struct SealedSegment {
    pub(crate) stamp: Stamp,
    pub(crate) key_groups: KeyGroupRange,
    pub(crate) body: Body,
    /// Changes of timers, in the order in which they were made; in a base, all timers that are set.
    pub(crate) timers: Vec<TimerUpdate>,
}

impl SealedSegment {
    /// Returns whether the segment has all of the operator's keyed state and timers, rather than changes.
    pub fn is_base(&self) -> bool {
        self.stamp.base
    }

    /// Returns the key groups of the subtask.
    pub fn key_groups(&self) -> KeyGroupRange {
        self.key_groups
    }

    /// Encodes the segment into chunks. This may take long: do not call it on a task's thread.
    pub fn write(&self, sink: &mut SegmentSink<'_>) -> Result<SegmentSummary, SegmentError> {
        let mut sink = |chunk| sink(chunk);
        if let Body::Written { file, summary } = &self.body {
            copy_file(file, summary.bytes, &mut sink)?;
            return Ok(*summary);
        }
        let mut writer = SegmentWriter::new(self.stamp.clone(), &mut sink);
        self.body.write(&mut writer)?;
        for (group, timers) in timer::by_key_group(&self.timers, self.stamp.max_parallelism) {
            writer.push_all((TIMERS, group), &Run::new(timers).sorted())?;
        }
        writer.finish()
    }

    /// Moves the segment from memory to an unnamed file in `folder`.
    pub(crate) fn cut(self, folder: &Path) -> Result<Self, SegmentError> {
        let failed = |error| SegmentFault::io("creating a scratch file", 0, &error).of("that is being written");
        let mut file = tempfile::tempfile_in(folder).map_err(failed)?;
        let summary = self.write(&mut |chunk| file.write_all(&chunk))?;
        Ok(Self { body: Body::Written { file, summary }, timers: Vec::new(), ..self })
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

/// Copies a file to `sink`, chunk by chunk.
fn copy_file(file: &File, len: u64, sink: &mut SegmentSink<'_>) -> Result<(), SegmentError> {
    let mut offset = 0;
    while offset < len {
        let count = (len - offset).min(SEGMENT_CHUNK_BYTES as u64);
        let mut chunk = vec![0; count as usize];
        let copied = file.read_exact_at(&mut chunk, offset).and_then(|()| sink(chunk.into()));
        copied.map_err(|error| SegmentFault::io("copying", offset, &error).of("that is being written"))?;
        offset += count;
    }
    Ok(())
}

/// The states of a segment by name, and their tables.
pub(crate) struct Layout {
    pub(crate) states: Vec<SegmentState>,
    pub(crate) tables: Vec<usize>,
}
