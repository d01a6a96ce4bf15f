//! An open segment.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use millrace_types::KeyGroupRange;
use xxhash_rust::xxh3::Xxh3Default;

use super::SEQUENTIAL_READ_BYTES;
use super::error::{SegmentError, SegmentFault};
use super::footer::Footer;
use super::node::Link;
use super::output::SegmentSink;
use super::source::{SegmentInput, SegmentSource, read};

/// A segment whose footer is read, clipped to some key groups.
#[derive(Clone)]
pub(crate) struct Segment {
    /// Tells its nodes from those of others in a cache.
    pub id: u64,
    pub source: Arc<dyn SegmentSource>,
    pub footer: Arc<Footer>,
    pub key_groups: KeyGroupRange,
}

impl Segment {
    pub fn open(input: SegmentInput, max_parallelism: u32) -> Result<Self, SegmentError> {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        let SegmentInput { source, key_groups } = input;
        let footer = Footer::read(&*source).map_err(|fault| fault.of(source.name()))?;
        if footer.max_parallelism != max_parallelism {
            let fault = SegmentFault::MaxParallelism { found: footer.max_parallelism, expected: max_parallelism };
            return Err(fault.of(source.name()));
        }
        if footer.key_groups.intersection(key_groups) != Some(key_groups)
            || u32::from(footer.key_groups.end) >= max_parallelism
        {
            let reason = "its key groups are not those that the metadata states";
            return Err(SegmentFault::Malformed { part: "file", offset: 0, reason }.of(source.name()));
        }
        Ok(Self { id: NEXT_ID.fetch_add(1, Ordering::Relaxed), source, footer: footer.into(), key_groups })
    }

    /// Opens the segments that have some of the key groups, and clips them to those.
    pub fn open_all(
        inputs: impl IntoIterator<Item = SegmentInput>,
        key_groups: KeyGroupRange,
        max_parallelism: u32,
    ) -> Result<Vec<Self>, SegmentError> {
        let clip = |input: SegmentInput| {
            Some(SegmentInput { key_groups: input.key_groups.intersection(key_groups)?, ..input })
        };
        inputs.into_iter().filter_map(clip).map(|input| Self::open(input, max_parallelism)).collect()
    }

    pub fn clipped(&self, to: KeyGroupRange) -> Option<Self> {
        Some(Self { key_groups: self.key_groups.intersection(to)?, ..self.clone() })
    }

    /// Estimates the part of a total, such as the length, that the key groups have.
    pub fn share_of(&self, total: u64) -> u64 {
        let written = self.footer.key_groups;
        let own = written.intersection(self.key_groups);
        own.map_or(0, |own| total.saturating_mul(own.count().into()) / u64::from(written.count()))
    }

    /// Returns the number of a state.
    pub fn state(&self, name: &str) -> Option<usize> {
        self.footer.states.binary_search_by(|state| state.name.as_str().cmp(name)).ok()
    }

    pub fn root_of(&self, state: &str) -> Option<Link> {
        self.footer.roots[self.state(state)?]
    }

    pub fn read(&self, offset: u64, len: u64) -> Result<Bytes, SegmentFault> {
        read(&*self.source, offset, len)
    }

    pub fn blame(&self, fault: SegmentFault) -> SegmentError {
        fault.of(self.source.name())
    }

    /// Copies all its bytes, and fails at the end unless they have this checksum.
    pub fn copy(&self, expected: u64, sink: &mut SegmentSink<'_>) -> Result<(), SegmentError> {
        let (len, mut hasher) = (self.source.len(), Xxh3Default::new());
        for offset in (0..len).step_by(SEQUENTIAL_READ_BYTES) {
            let chunk = self
                .read(offset, (len - offset).min(SEQUENTIAL_READ_BYTES as u64))
                .map_err(|fault| self.blame(fault))?;
            hasher.update(&chunk);
            sink(chunk).map_err(SegmentError::unwritten)?;
        }
        let found = hasher.digest();
        if found == expected {
            Ok(())
        } else {
            Err(self.blame(SegmentFault::Checksum { part: "file", offset: 0, expected, found }))
        }
    }
}
