//! A map over bytes. Between a raw input and a raw output it reads from one batch and writes into the next, so it
//! neither allocates nor copies a record.

use std::io;
use std::ops::{Deref, DerefMut};

use crate::batch::{BatchReader, append};
use crate::chunk::Chunk;
use crate::collector::Collector;
use crate::error::Result;
use crate::runtime::port::PortHandle;
use crate::runtime::receiver::Receiver;

/// The bytes of a record that is being written; see [`Stream::map_bytes`](crate::Stream::map_bytes).
///
/// Append with [`Extend`], [`io::Write`] or the methods below. As a slice, it holds the bytes written so far.
#[derive(Debug)]
pub struct RecordBuffer<'a> {
    bytes: &'a mut Vec<u8>,
    /// The bytes before this offset belong to other records.
    start: usize,
}

impl<'a> RecordBuffer<'a> {
    #[inline(always)]
    fn after(bytes: &'a mut Vec<u8>) -> Self {
        Self { start: bytes.len(), bytes }
    }

    /// Appends a byte.
    #[inline]
    pub fn push(&mut self, byte: u8) {
        self.bytes.push(byte);
    }

    /// Appends bytes.
    #[inline]
    pub fn extend_from_slice(&mut self, bytes: &[u8]) {
        append(self.bytes, bytes);
    }
}

impl Extend<u8> for RecordBuffer<'_> {
    #[inline]
    fn extend<I: IntoIterator<Item = u8>>(&mut self, bytes: I) {
        self.bytes.extend(bytes);
    }
}

impl io::Write for RecordBuffer<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Deref for RecordBuffer<'_> {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.bytes[self.start..]
    }
}

impl DerefMut for RecordBuffer<'_> {
    #[inline]
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.bytes[self.start..]
    }
}

pub(crate) struct MapBytes<F> {
    function: F,
    output: Collector<Vec<u8>>,
    /// The port that `output` writes to, if that is all it does with a record.
    raw_port: Option<PortHandle>,
}

impl<F> MapBytes<F> {
    pub fn new(function: F, output: Collector<Vec<u8>>) -> Self {
        Self { function, raw_port: output.raw_port(), output }
    }
}

impl<F: Fn(&[u8], &mut RecordBuffer<'_>) -> Result<()>> Receiver<Vec<u8>> for MapBytes<F> {
    fn push(&mut self, chunk: &mut Chunk<Vec<u8>>) -> Result<()> {
        self.output.each(chunk, |record, output| {
            let mut mapped = Vec::new();
            (self.function)(&record, &mut RecordBuffer::after(&mut mapped)).map(|()| output.collect(mapped))
        })
    }

    fn push_raw(&mut self, batch: &BatchReader<'_>) -> Option<Result<()>> {
        let mut port = self.raw_port.as_ref()?.borrow_mut();
        Some(port.map_rows(batch, |record, out| (self.function)(record, &mut RecordBuffer::after(out))))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::cell::RefCell;
    use std::rc::Rc;

    use super::*;
    use crate::batch::{BatchWriter, NO_TIMESTAMP};
    use crate::format::Raw;
    use crate::host::Host;
    use crate::runtime::current::Label;
    use crate::runtime::input::plain_input;
    use crate::runtime::port::{PortBuffer, plain_port};
    use crate::testing::host::{Output, ToyHost};

    #[test]
    fn between_raw_edges_records_are_read_in_their_batch_and_keep_their_timestamps() {
        let host = Rc::new(ToyHost::new(128));
        let label = Label { node: 0, name: "map".into() };
        let port = Rc::new(RefCell::new(PortBuffer {
            host: Rc::clone(&host) as Rc<dyn Host>,
            label: label.clone(),
            port: 0,
            writer: BatchWriter::new(false, false),
            is_keyed: false,
            batch_bytes: 1000,
            record_bytes_max: 1000,
        }));
        let output = Collector::new(plain_port::<Vec<u8>, Raw>()(Rc::clone(&port)), label.clone());
        let write_address = |record: &[u8], out: &mut RecordBuffer<'_>| {
            out.extend(record.as_ptr().addr().to_le_bytes());
            Ok(())
        };
        let mut input =
            plain_input::<Vec<u8>, Raw>(Box::new(MapBytes::new(write_address, output)), label, Rc::clone(&host) as _);

        let mut expected = Vec::new();
        for at in [5, NO_TIMESTAMP, 6] {
            let mut batch = BatchWriter::new(at != NO_TIMESTAMP, false);
            batch.row(at, b"", b"value");
            let batch = BatchReader::new(batch.finish()).unwrap();
            input.process(&batch).unwrap();
            expected.push((at, batch.row(0).payload.as_ptr().addr().to_le_bytes().to_vec()));
        }
        port.borrow_mut().emit();

        let mut rows = Vec::new();
        for output in host.take_outputs() {
            let Output::Batch { bytes, .. } = output else { continue };
            rows.extend(BatchReader::new(&bytes).unwrap().rows().map(|row| (row.timestamp, row.payload.to_vec())));
        }
        assert_eq!(rows, expected);
    }
}
