//! Collects the rows of a row group as columns of values with their levels.

use bytes::Bytes;
use millrace_formats::typed::{Cell, Kind, Row, Type};
use parquet::basic::Type as Stored;
use parquet::column::writer::ColumnWriter;
use parquet::data_type::ByteArray;
use parquet::errors::{ParquetError, Result as ParquetResult};
use parquet::schema::types::ColumnDescriptor;

use crate::format::interface::Columns;
use crate::format::units::in_unit;

/// The library keeps the lowest and highest value of each row group, and with them their allocations, until the file
/// ends. So values share allocations of only about this size, in bytes.
const SHARED_BYTES: usize = 16 * 1024;

/// Maximum memory for the values of one row, in bytes. A null in a list takes room in every column of its type.
const ROW_BYTES_MAX: usize = 256 * 1024 * 1024;

#[derive(Clone)]
enum Values {
    Boolean(Vec<bool>),
    Int32(Vec<i32>),
    Int64(Vec<i64>),
    Float(Vec<f32>),
    Double(Vec<f64>),
    /// All values, and the length of each.
    Bytes(Vec<u8>, Vec<u32>),
}

pub struct Column {
    values: Values,
    definitions: Vec<i16>,
    /// `None` unless the column is in a list or a map.
    repetitions: Option<Vec<i16>>,
    /// The length of values that have a fixed one.
    length: usize,
}

/// Where a value is in its row.
#[derive(Clone, Copy, Default)]
struct Levels {
    /// Number of the enclosing values that could have been null or empty.
    defined: i16,
    /// The repetition level of the first value in each column.
    repeated: i16,
    /// Number of the enclosing lists and maps.
    depth: i16,
}

impl Column {
    pub fn new(described: &ColumnDescriptor) -> Self {
        let values = match described.physical_type() {
            Stored::BOOLEAN => Values::Boolean(Vec::new()),
            Stored::INT32 => Values::Int32(Vec::new()),
            Stored::INT64 => Values::Int64(Vec::new()),
            Stored::FLOAT => Values::Float(Vec::new()),
            Stored::DOUBLE => Values::Double(Vec::new()),
            _ => Values::Bytes(Vec::new(), Vec::new()),
        };
        let repetitions = (described.max_rep_level() > 0).then(Vec::new);
        Self { values, definitions: Vec::new(), repetitions, length: described.type_length().max(0) as usize }
    }

    /// Takes the values. The column keeps its memory, which stays in the processor's cache.
    pub fn take_block(&mut self) -> Block {
        let values = match &self.values {
            Values::Int64(values) if values.iter().all(|value| i32::try_from(*value).is_ok()) => {
                Values::Int32(values.iter().map(|value| *value as i32).collect())
            }
            values => values.clone(),
        };
        match &mut self.values {
            Values::Boolean(values) => values.clear(),
            Values::Int32(values) => values.clear(),
            Values::Int64(values) => values.clear(),
            Values::Float(values) => values.clear(),
            Values::Double(values) => values.clear(),
            Values::Bytes(all, lengths) => {
                all.clear();
                all.shrink_to(SHARED_BYTES);
                lengths.clear();
            }
        }
        // A schema has far fewer than 256 levels.
        let definitions = self.definitions.drain(..).map(|level| level as u8).collect();
        Block { values, definitions, repetitions: self.repetitions.as_mut().map(std::mem::take) }
    }

    #[inline]
    fn push_levels(&mut self, levels: Levels) {
        self.definitions.push(levels.defined);
        if let Some(repetitions) = &mut self.repetitions {
            repetitions.push(levels.repeated);
        }
    }

    /// Adds a value that is not null. Returns about how much memory it needs until it is encoded.
    #[inline]
    fn push(&mut self, kind: &Kind, cell: Cell, row: &Row) -> Result<usize, String> {
        let integer = || match (cell, kind) {
            (Cell::Integer(number), _) => Ok(number),
            // The precision has decided that the digits fit.
            (Cell::Decimal(digits), _) => Ok(digits as i64),
            (
                Cell::Instant(seconds, nanos),
                Kind::Time(digits) | Kind::Timestamp(digits) | Kind::TimestampLtz(digits),
            ) => in_unit(seconds, nanos, *digits),
            _ => Err(format!("{cell:?} is not of the type {kind}")),
        };
        match (&mut self.values, cell) {
            (Values::Int32(values), _) => values.push(integer()? as i32),
            (Values::Int64(values), _) => values.push(integer()?),
            (Values::Boolean(values), Cell::Boolean(value)) => values.push(value),
            (Values::Float(values), Cell::Float(value)) => values.push(value),
            (Values::Double(values), Cell::Double(value)) => values.push(value),
            (Values::Bytes(all, lengths), Cell::Bytes(span)) => return Ok(append(all, lengths, row.bytes(span))),
            (Values::Bytes(all, lengths), Cell::Decimal(digits)) => {
                return Ok(append(all, lengths, &digits.to_be_bytes()[size_of::<i128>() - self.length..]));
            }
            _ => return Err(format!("{cell:?} is not of the type {kind}")),
        }
        Ok(size_of::<u64>())
    }
}

/// Some rows of a column, in narrower numbers where they fit: the kernel has to clear every page that a row group takes.
pub struct Block {
    values: Values,
    definitions: Vec<u8>,
    repetitions: Option<Vec<i16>>,
}

impl Block {
    pub fn encode(&self, writer: &mut ColumnWriter<'_>) -> ParquetResult<usize> {
        let definitions: Vec<_> = self.definitions.iter().copied().map(i16::from).collect();
        let (definitions, repetitions) = (Some(&definitions[..]), self.repetitions.as_deref());
        match (writer, &self.values) {
            (ColumnWriter::BoolColumnWriter(to), Values::Boolean(it)) => to.write_batch(it, definitions, repetitions),
            (ColumnWriter::Int32ColumnWriter(to), Values::Int32(it)) => to.write_batch(it, definitions, repetitions),
            (ColumnWriter::Int64ColumnWriter(to), Values::Int64(it)) => to.write_batch(it, definitions, repetitions),
            (ColumnWriter::Int64ColumnWriter(to), Values::Int32(it)) => {
                to.write_batch(&Vec::from_iter(it.iter().copied().map(i64::from)), definitions, repetitions)
            }
            (ColumnWriter::FloatColumnWriter(to), Values::Float(it)) => to.write_batch(it, definitions, repetitions),
            (ColumnWriter::DoubleColumnWriter(to), Values::Double(it)) => to.write_batch(it, definitions, repetitions),
            (ColumnWriter::ByteArrayColumnWriter(to), Values::Bytes(all, lengths)) => {
                to.write_batch(&separate(all, lengths), definitions, repetitions)
            }
            (ColumnWriter::FixedLenByteArrayColumnWriter(to), Values::Bytes(all, lengths)) => {
                to.write_batch(&separate(all, lengths), definitions, repetitions)
            }
            _ => Err(ParquetError::General("a column is not of its type".to_owned())),
        }
    }
}

/// Returns about how much memory the value needs until it is encoded.
#[inline]
fn append(all: &mut Vec<u8>, lengths: &mut Vec<u32>, bytes: &[u8]) -> usize {
    all.extend_from_slice(bytes);
    lengths.push(bytes.len() as u32);
    bytes.len() + size_of::<ByteArray>()
}

fn separate<T: From<ByteArray>>(mut all: &[u8], lengths: &[u32]) -> Vec<T> {
    let mut shared = Bytes::new();
    let next = |length: &u32| {
        let length = *length as usize;
        if shared.len() < length {
            shared = Bytes::copy_from_slice(&all[..length.max(SHARED_BYTES).min(all.len())]);
        }
        all = &all[length..];
        ByteArray::from(shared.split_to(length)).into()
    };
    lengths.iter().map(next).collect()
}

/// Adds the values of one row to the columns, which follow each other as the scalars of the schema do.
pub struct Shredder<'a> {
    pub row: &'a Row,
    pub columns: &'a mut [Column],
    pub next: usize,
    /// About how much memory the values need.
    pub bytes: usize,
}

impl Shredder<'_> {
    /// Adds the fields of the row itself.
    pub fn fields(&mut self, fields: &Columns) -> Result<(), String> {
        // Long integers and texts are the most common values. They need no call, and the counters stay in registers.
        let (row, mut next, mut bytes) = (self.row, 0, 0);
        for (position, field) in fields.iter() {
            let (column, cell) = (&mut self.columns[next], &row.fields()[position]);
            bytes += match (cell, &mut column.values) {
                (Cell::Integer(number), Values::Int64(values)) => {
                    values.push(*number);
                    size_of::<i64>()
                }
                (Cell::Bytes(span), Values::Bytes(all, lengths)) => append(all, lengths, row.bytes(*span)),
                _ => {
                    self.next = next;
                    self.value(&field.of, *cell, Levels::default())
                        .map_err(|reason| format!("{:?}: {reason}", field.name))?;
                    next = self.next;
                    continue;
                }
            };
            column.definitions.push(field.of.is_nullable.into());
            (next, bytes) = (next + 1, bytes + size_of::<i16>());
        }
        self.bytes += bytes;
        Ok(())
    }

    #[inline]
    fn value(&mut self, of: &Type, cell: Cell, outer: Levels) -> Result<(), String> {
        let levels = Levels { defined: outer.defined + i16::from(of.is_nullable), ..outer };
        match cell {
            Cell::Null => self.absent(&of.kind, outer),
            Cell::Nested(span) => self.nested(&of.kind, self.row.cells(span), levels)?,
            scalar => {
                let column = &mut self.columns[self.next];
                column.push_levels(levels);
                self.bytes += column.push(&of.kind, scalar, self.row)? + size_of::<i16>();
                self.next += 1;
            }
        }
        Ok(())
    }

    fn nested(&mut self, kind: &Kind, cells: &[Cell], levels: Levels) -> Result<(), String> {
        let entry: &[&Type] = match kind {
            Kind::Row(row) => {
                return row.fields().iter().zip(cells).try_for_each(|(it, cell)| self.value(&it.of, *cell, levels));
            }
            Kind::Array(item) if !cells.is_empty() => &[item],
            Kind::Map(key, value) if !cells.is_empty() => &[key, value],
            _ => {
                self.absent(kind, levels);
                return Ok(());
            }
        };
        let (first, mut inner) = (self.next, Levels { defined: levels.defined + 1, depth: levels.depth + 1, ..levels });
        for cells in cells.chunks(entry.len()) {
            self.next = first;
            entry.iter().zip(cells).try_for_each(|(of, cell)| self.value(of, *cell, inner))?;
            inner.repeated = inner.depth;
            if self.bytes > ROW_BYTES_MAX {
                return Err(format!("the row needs more than {ROW_BYTES_MAX} bytes in its columns"));
            }
        }
        Ok(())
    }

    /// Notes in all columns of a type that its value is null or empty.
    fn absent(&mut self, kind: &Kind, levels: Levels) {
        match kind {
            Kind::Array(item) => self.absent(&item.kind, levels),
            Kind::Map(key, value) => [key, value].into_iter().for_each(|of| self.absent(&of.kind, levels)),
            Kind::Row(row) => row.fields().iter().for_each(|field| self.absent(&field.of.kind, levels)),
            _ => {
                self.columns[self.next].push_levels(levels);
                (self.next, self.bytes) = (self.next + 1, self.bytes + 2 * size_of::<i16>());
            }
        }
    }
}
