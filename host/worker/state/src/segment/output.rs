//! Passes the bytes of a segment to its sink, in chunks.

use std::io;

use bytes::Bytes;

use super::SEGMENT_CHUNK_BYTES;
use super::error::SegmentError;

/// Receives a segment's chunks, in order, each of [`SEGMENT_CHUNK_BYTES`] at most.
pub type SegmentSink<'a> = dyn FnMut(Bytes) -> io::Result<()> + 'a;

/// Size at which a chunk goes to the sink, in bytes. The allocator reuses buffers of this size; the kernel would have
/// to zero larger ones.
const FLUSH_BYTES: usize = 128 * 1024;

/// Length from which bytes go to the sink without a copy. Fewer share a chunk, since each one costs a system call.
const SHARED_BYTES_MIN: usize = FLUSH_BYTES / 4;

pub(super) struct Output<'a> {
    sink: &'a mut SegmentSink<'a>,
    /// The bytes that the sink has not received yet.
    pub chunk: Vec<u8>,
    sent_bytes: u64,
}

impl<'a> Output<'a> {
    pub fn new(sink: &'a mut SegmentSink<'a>, header: Vec<u8>) -> Self {
        Self { sink, chunk: header, sent_bytes: 0 }
    }

    pub fn offset(&self) -> u64 {
        self.sent_bytes + self.chunk.len() as u64
    }

    pub fn append(&mut self, bytes: &Bytes) -> Result<(), SegmentError> {
        if bytes.len() >= SHARED_BYTES_MIN {
            self.flush()?;
            return self.send(bytes.clone());
        }
        self.chunk.extend_from_slice(bytes);
        self.flush_if_full()
    }

    pub fn flush_if_full(&mut self) -> Result<(), SegmentError> {
        if self.chunk.len() >= FLUSH_BYTES {
            self.flush()?;
            self.chunk.reserve(FLUSH_BYTES + SHARED_BYTES_MIN);
        }
        Ok(())
    }

    pub fn flush(&mut self) -> Result<(), SegmentError> {
        let chunk = std::mem::take(&mut self.chunk);
        self.send(chunk.into())
    }

    pub fn send_nothing(&mut self) -> Result<(), SegmentError> {
        (self.sink)(Bytes::new()).map_err(SegmentError::unwritten)
    }

    fn send(&mut self, mut rest: Bytes) -> Result<(), SegmentError> {
        self.sent_bytes += rest.len() as u64;
        while !rest.is_empty() {
            (self.sink)(rest.split_to(rest.len().min(SEGMENT_CHUNK_BYTES))).map_err(SegmentError::unwritten)?;
        }
        Ok(())
    }
}
