//! The batch that a port is filling, and the loops that write rows into it.

use std::cell::RefCell;
use std::rc::Rc;

use crate::batch::{BatchReader, BatchWriter};
use crate::data::Room;
use crate::error::Result;
use crate::host::Host;
use crate::runtime::current::Label;

/// The buffer of one port.
pub(crate) struct PortBuffer {
    pub host: Rc<dyn Host>,
    pub label: Label,
    pub port: u32,
    pub writer: BatchWriter,
    pub is_keyed: bool,
    pub batch_bytes: usize,
    pub record_bytes_max: usize,
}

pub(crate) type PortHandle = Rc<RefCell<PortBuffer>>;

impl PortBuffer {
    /// Sends the rows written so far.
    pub fn emit(&mut self) {
        if !self.writer.is_empty() {
            let batch = self.writer.finish();
            self.host.emit(self.label.node, self.port, batch);
            self.writer.clear();
        }
    }

    /// Sets whether the next rows have timestamps. A batch cannot hold rows with and without them.
    #[inline]
    fn set_timed(&mut self, is_timed: bool) {
        if self.writer.is_timestamped() != is_timed {
            self.emit();
            self.writer.reset(is_timed, self.is_keyed);
        }
    }

    /// Writes a row for each row of a batch, with the same timestamp. `map` gets the old payload and appends the new one.
    #[inline(never)]
    pub fn map_rows(&mut self, batch: &BatchReader<'_>, map: impl Fn(&[u8], &mut Vec<u8>) -> Result<()>) -> Result<()> {
        self.set_timed(batch.is_timestamped());
        self.label.enter();
        for row in batch.rows() {
            let start = self.writer.begin_row(row.timestamp);
            map(row.payload, self.writer.payload()).map_err(|error| self.label.error(error))?;
            self.end_row(start)?;
        }
        Ok(())
    }

    /// Writes a row for each record; `times` has their timestamps, or is empty.
    #[inline(always)]
    pub fn rows<T>(&mut self, records: &[T], times: &[i64], row: &impl WriteRow<T>) -> Result<()> {
        let is_timed = !times.is_empty();
        self.set_timed(is_timed);
        if is_timed {
            self.rows_at(records, times, row)
        } else {
            // Units stand for the absent timestamps. An array of them takes no memory.
            self.rows_at(records, &[(); usize::MAX][..records.len()], row)
        }
    }

    /// Writes a row for each record and its timestamp.
    #[inline(always)]
    fn rows_at<T, A: At, W: WriteRow<T>>(&mut self, records: &[T], times: &[A], row: &W) -> Result<()> {
        // This keeps the batch near its target size.
        let together = self.batch_bytes / 4 / (A::BYTES + W::SHORT_BYTES).max(1);
        if W::SHORT_BYTES == 0 || together == 0 {
            return self.long_rows(records, times, row);
        }
        for (records, times) in records.chunks(together).zip(times.chunks(together)) {
            let written = self.short_rows(records, times, row);
            if self.writer.size_bytes() >= self.batch_bytes {
                self.emit();
            }
            if written < records.len() {
                self.long_rows(&records[written..], &times[written..], row)?;
            }
        }
        Ok(())
    }

    /// Writes rows up to the first one that is not short, with one capacity check. Returns their number.
    #[inline(never)]
    fn short_rows<T, A: At, W: WriteRow<T>>(&mut self, records: &[T], times: &[A], row: &W) -> usize {
        let write = |(value, at): (&T, &A), room: &mut Room<'_>| at.put(room) && row.write_short(value, room);
        self.writer.short_rows(records.iter().zip(times), A::BYTES + W::SHORT_BYTES, write)
    }

    /// Writes rows of any length.
    #[inline(never)]
    fn long_rows<T, A: At>(&mut self, records: &[T], times: &[A], row: &impl WriteRow<T>) -> Result<()> {
        for (value, at) in records.iter().zip(times) {
            let start = at.begin(&mut self.writer);
            row.write(value, &mut self.writer).map_err(|error| self.label.error(error))?;
            self.end_row(start)?;
        }
        Ok(())
    }

    /// Ends the row that began at an offset.
    #[inline(always)]
    fn end_row(&mut self, start: usize) -> Result<()> {
        self.writer.end_row();
        if self.writer.size_bytes() >= self.batch_bytes { self.full(start) } else { Ok(()) }
    }

    /// Sends the batch once a row has filled it. A row that is larger than a batch is sent alone.
    #[inline(never)]
    fn full(&mut self, start: usize) -> Result<()> {
        let row_bytes = self.writer.payload().len() - start;
        if row_bytes < self.batch_bytes {
            self.emit();
            return Ok(());
        }
        if row_bytes > self.record_bytes_max {
            crate::runtime::care::IS_ROW_TOO_LONG.set(true);
            return Err(self.label.error(format_args!(
                "a record of {row_bytes} bytes is longer than the limit of {} bytes",
                self.record_bytes_max
            )));
        }
        let row = self.writer.cut_row(start);
        self.emit();
        self.writer.paste_row(&row);
        self.emit();
        Ok(())
    }
}

/// The part of a row before its key: the timestamp, or nothing.
trait At: Copy {
    /// Size of this part, in bytes.
    const BYTES: usize;

    /// Begins a row of any length. Returns its offset.
    fn begin(self, writer: &mut BatchWriter) -> usize;

    /// Begins a short row.
    fn put(self, room: &mut Room<'_>) -> bool;
}

impl At for i64 {
    const BYTES: usize = 8;

    #[inline(always)]
    fn begin(self, writer: &mut BatchWriter) -> usize {
        writer.begin_timed_row(self)
    }

    #[inline(always)]
    fn put(self, room: &mut Room<'_>) -> bool {
        room.put(self.to_le_bytes(), 8)
    }
}

impl At for () {
    const BYTES: usize = 0;

    #[inline(always)]
    fn begin(self, writer: &mut BatchWriter) -> usize {
        writer.begin_plain_row()
    }

    #[inline(always)]
    fn put(self, _: &mut Room<'_>) -> bool {
        true
    }
}

/// Converts records to rows. This is a trait rather than a closure so that its methods can be marked for inlining into
/// the several loops that call them.
pub(crate) trait WriteRow<T>: 'static {
    /// Buffer space that a short row needs after the timestamp, in bytes. 0 disables the fast path for short rows.
    const SHORT_BYTES: usize;

    /// Writes the part of the row after the timestamp.
    fn write(&self, value: &T, writer: &mut BatchWriter) -> Result<()>;

    /// Like [`Self::write`], for short rows. Returns `false` if the row is not short.
    fn write_short(&self, value: &T, room: &mut Room<'_>) -> bool;

    /// Returns whether a row is the record's bytes and nothing else.
    fn is_raw(&self) -> bool {
        false
    }
}
