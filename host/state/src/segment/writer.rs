//! Writes segments.

use std::io;

use bytes::Bytes;
use millrace_wire::BatchView;
use xxhash_rust::xxh3::xxh3_64;

use super::error::{SegmentError, SegmentFault};
use super::footer::{Block, Footer, SegmentState};
use super::{BLOCK_BYTES, Entry, MAGIC, SEGMENT_CHUNK_BYTES, Section, UNSORTED, VERSION};

/// Receives a segment's chunks, in order, each of [`SEGMENT_CHUNK_BYTES`] at most.
pub type SegmentSink<'a> = dyn FnMut(Bytes) -> io::Result<()> + 'a;

/// Name that errors show for a segment that is being written.
const NAME: &str = "that is being written";

/// Size at which the writer passes complete blocks to the sink, in bytes.
const FLUSH_BYTES: usize = 2 * BLOCK_BYTES;

/// Length from which a batch goes to the sink without a copy, in bytes. Shorter batches share a chunk, since each chunk
/// costs a system call.
const SHARED_BYTES_MIN: usize = BLOCK_BYTES / 2;

/// Leaves room for one more block. The allocator reuses buffers of this size; the kernel would have to zero larger
/// ones.
const CHUNK_CAPACITY_BYTES: usize = FLUSH_BYTES + BLOCK_BYTES + BLOCK_BYTES / 8;

/// The size of a whole segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentSummary {
    /// Its length, in bytes.
    pub bytes: u64,
    /// Number of entries, deletes and timers included.
    pub entries: u64,
}

/// The contents of a segment's footer, except for the block index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stamp {
    pub(crate) max_parallelism: u32,
    pub(crate) base: bool,
    /// In the order of their names.
    pub(crate) states: Vec<SegmentState>,
}

/// Writes a segment whose entries come in order.
pub(crate) struct SegmentWriter<'a> {
    sink: &'a mut SegmentSink<'a>,
    footer: Footer,
    /// The bytes that the sink has not received yet.
    chunk: Vec<u8>,
    /// Where the chunk begins in the segment.
    offset: u64,
    /// Where the current block begins in the chunk.
    block_at: usize,
    block_entries: u32,
    section: Section,
}

impl<'a> SegmentWriter<'a> {
    pub(crate) fn new(stamp: Stamp, sink: &'a mut SegmentSink<'a>) -> Self {
        let Stamp { max_parallelism, base, states } = stamp;
        let chunk = [&MAGIC[..], &VERSION.to_le_bytes()].concat();
        Self {
            sink,
            footer: Footer { max_parallelism, base, states, blocks: Vec::new() },
            offset: 0,
            block_at: chunk.len(),
            chunk,
            block_entries: 0,
            section: (0, 0),
        }
    }

    /// Appends an entry after all others; `None`: a delete.
    #[inline]
    pub(crate) fn push(&mut self, section: Section, key: &[u8], value: Option<&[u8]>) -> Result<(), SegmentError> {
        self.begin_entry(section)?;
        Entry::encode(key, value, &mut self.chunk);
        Ok(())
    }

    /// Appends encoded entries after all others.
    pub(crate) fn push_all(&mut self, section: Section, entries: &[Entry<'_>]) -> Result<(), SegmentError> {
        for entry in entries {
            self.begin_entry(section)?;
            self.chunk.extend_from_slice(entry.bytes);
        }
        Ok(())
    }

    /// Appends a batch of changes as an unsorted block.
    pub(crate) fn push_batch(&mut self, state: u32, batch: &BatchView) -> Result<(), SegmentError> {
        self.end_block();
        self.section = (state, UNSORTED);
        let bytes = batch.as_bytes();
        self.footer.blocks.push(Block {
            section: self.section,
            offset: self.offset + self.chunk.len() as u64,
            len: bytes.len() as u32,
            entries: batch.len() as u32,
            checksum: xxh3_64(bytes),
        });
        if bytes.len() >= SHARED_BYTES_MIN {
            self.flush()?;
            return self.send(bytes.clone());
        }
        self.chunk.extend_from_slice(bytes);
        self.block_at = self.chunk.len();
        if self.chunk.len() >= FLUSH_BYTES { self.flush() } else { Ok(()) }
    }

    #[inline(always)]
    fn begin_entry(&mut self, section: Section) -> Result<(), SegmentError> {
        debug_assert!(section >= self.section, "entries come in order");
        if section != self.section || self.chunk.len() - self.block_at >= BLOCK_BYTES {
            self.end_block();
            self.section = section;
            if self.chunk.len() >= FLUSH_BYTES {
                self.flush()?;
                self.chunk.reserve(CHUNK_CAPACITY_BYTES);
            }
        }
        self.block_entries += 1;
        Ok(())
    }

    fn end_block(&mut self) {
        if self.block_entries == 0 {
            return;
        }
        let block = &self.chunk[self.block_at..];
        self.footer.blocks.push(Block {
            section: self.section,
            offset: self.offset + self.block_at as u64,
            len: block.len() as u32,
            entries: std::mem::take(&mut self.block_entries),
            checksum: xxh3_64(block),
        });
        self.block_at = self.chunk.len();
    }

    /// Passes the chunk to the sink, between two blocks.
    fn flush(&mut self) -> Result<(), SegmentError> {
        let chunk = std::mem::take(&mut self.chunk);
        self.block_at = 0;
        self.send(chunk.into())
    }

    fn send(&mut self, mut rest: Bytes) -> Result<(), SegmentError> {
        self.offset += rest.len() as u64;
        while !rest.is_empty() {
            let written = (self.sink)(rest.split_to(rest.len().min(SEGMENT_CHUNK_BYTES)));
            written.map_err(|error| SegmentFault::io("writing before", self.offset, &error).of(NAME))?;
        }
        Ok(())
    }

    /// Writes the last block and the footer.
    pub(crate) fn finish(mut self) -> Result<SegmentSummary, SegmentError> {
        self.end_block();
        let footer = self.footer.encode(self.offset + self.chunk.len() as u64);
        self.chunk.extend_from_slice(&footer);
        self.flush()?;
        let entries = self.footer.blocks.iter().map(|block| u64::from(block.entries)).sum();
        Ok(SegmentSummary { bytes: self.offset, entries })
    }
}
