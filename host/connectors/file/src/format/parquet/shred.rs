//! Gives the library the values of a typed column, leaf by leaf, with their levels.

use std::ops::Range;

use bytes::Bytes;
use millrace_formats::typed::{Cell, Column, Layout, Type};
use parquet::column::writer::{ColumnWriter, ColumnWriterImpl};
use parquet::data_type::{ByteArray, DataType};
use parquet::errors::{ParquetError, Result};
use parquet::file::writer::SerializedRowGroupWriter;

/// The library keeps the lowest and highest value of each row group, and with them their allocations, until the file
/// ends. So values share allocations of only about this size, in bytes.
const SHARED_BYTES: usize = 16 * 1024;

/// The number of rows that the library gets at a time. Their values stay in the processor's cache.
const BLOCK_ROWS: usize = 1024;

/// The columns from a field of the rows down to a leaf.
type Path<'a> = [(&'a Type, &'a Column)];

/// Writes all leaves below the end of a path.
pub fn write<'a>(
    path: &mut Vec<(&'a Type, &'a Column)>,
    group: &mut SerializedRowGroupWriter<'_, Vec<u8>>,
) -> Result<()> {
    let (Some(&(_, field)), Some(&(of, column))) = (path.first(), path.last()) else { return Ok(()) };
    for part in of.kind.parts().into_iter().zip(&column.children) {
        path.push(part);
        write(path, group)?;
        path.pop();
    }
    if let Some(mut writer) = of.kind.is_scalar().then(|| group.next_column()).transpose()?.flatten() {
        let mut block = Block::default();
        for first in (0..field.len).step_by(BLOCK_ROWS) {
            block.fill(path, first..field.len.min(first + BLOCK_ROWS));
            block.encode(column, writer.untyped())?;
        }
        writer.close()?;
    }
    Ok(())
}

/// Some rows of a leaf.
#[derive(Default)]
struct Block {
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
    /// The leaf's slots that have values.
    slots: Vec<usize>,
}

impl Block {
    fn fill(&mut self, path: &Path<'_>, rows: Range<usize>) {
        self.definitions.clear();
        self.repetitions.clear();
        self.slots.clear();
        match path {
            [(of, column)] if column.validity.is_empty() => {
                self.definitions.resize(rows.len(), of.is_nullable.into());
                self.slots.extend(rows);
            }
            [(of, column)] => {
                self.definitions.extend(rows.clone().map(|row| i16::from(of.is_nullable && !column.is_null(row))));
                self.slots.extend(rows.filter(|row| !column.is_null(*row)));
            }
            _ => rows.for_each(|row| self.add(path, row, [0; 3])),
        }
    }

    /// `defined` counts the enclosing values that could have been null or empty, and `depth` the enclosing lists.
    fn add(&mut self, path: &Path<'_>, slot: usize, [defined, repeated, depth]: [i16; 3]) {
        let Some(((of, column), below)) = path.split_first() else { return };
        let present = defined + i16::from(of.is_nullable);
        let level = match column.layout {
            _ if column.is_null(slot) => defined,
            Layout::Struct => return self.add(below, slot, [present, repeated, depth]),
            Layout::List if column.range(slot).is_empty() => present,
            Layout::List => {
                let repeats = std::iter::once(repeated).chain(std::iter::repeat(depth + 1));
                return column
                    .range(slot)
                    .zip(repeats)
                    .for_each(|(item, it)| self.add(below, item, [present + 1, it, depth + 1]));
            }
            _ => {
                self.slots.push(slot);
                present
            }
        };
        self.definitions.push(level);
        self.repetitions.push(repeated);
    }

    #[inline]
    fn put<T: DataType>(&self, to: &mut ColumnWriterImpl<'_, T>, value: impl FnMut(usize) -> T::T) -> Result<usize> {
        let values: Vec<_> = self.slots.iter().copied().map(value).collect();
        to.write_batch(&values, Some(&self.definitions), Some(&self.repetitions[..]).filter(|it| !it.is_empty()))
    }

    fn encode(&self, column: &Column, writer: &mut ColumnWriter<'_>) -> Result<usize> {
        let long = |slot| i64::from_le_bytes(column.fixed(slot));
        let wide = |slot| i128::from_le_bytes(column.fixed(slot));
        match (writer, column.layout) {
            (ColumnWriter::BoolColumnWriter(to), _) => self.put(to, |slot| column.get(slot) == Cell::Boolean(true)),
            (ColumnWriter::Int32ColumnWriter(to), Layout::Int32) => {
                self.put(to, |slot| i32::from_le_bytes(column.fixed(slot)))
            }
            // A short decimal, or the milliseconds of a day.
            (ColumnWriter::Int32ColumnWriter(to), _) => self.put(to, |slot| long(slot) as i32),
            // The encoder has refused those that do not fit.
            (ColumnWriter::Int64ColumnWriter(to), Layout::Instant128) => self.put(to, |slot| wide(slot) as i64),
            (ColumnWriter::Int64ColumnWriter(to), _) => self.put(to, long),
            (ColumnWriter::FloatColumnWriter(to), _) => self.put(to, |slot| f32::from_le_bytes(column.fixed(slot))),
            (ColumnWriter::DoubleColumnWriter(to), _) => self.put(to, |slot| f64::from_le_bytes(column.fixed(slot))),
            (ColumnWriter::FixedLenByteArrayColumnWriter(to), Layout::Decimal128) => {
                let first = size_of::<i128>() - to.get_descriptor().type_length() as usize;
                self.put(to, |slot| wide(slot).to_be_bytes()[first..].to_vec().into())
            }
            (ColumnWriter::FixedLenByteArrayColumnWriter(to), _) => self.put(to, separate(column)),
            (ColumnWriter::ByteArrayColumnWriter(to), _) => self.put(to, separate(column)),
            (ColumnWriter::Int96ColumnWriter(_), _) => {
                Err(ParquetError::General("a column's values do not match its declared type".to_owned()))
            }
        }
    }
}

fn separate<T: From<ByteArray>>(column: &Column) -> impl FnMut(usize) -> T {
    let (mut shared, mut start) = (Bytes::new(), 0);
    move |slot| {
        let range = column.range(slot);
        if range.end > start + shared.len() {
            start = range.start;
            let end = range.end.max(start + SHARED_BYTES).min(column.values.len());
            shared = Bytes::copy_from_slice(&column.values[start..end]);
        }
        ByteArray::from(shared.slice(range.start.saturating_sub(start)..range.end.saturating_sub(start))).into()
    }
}
