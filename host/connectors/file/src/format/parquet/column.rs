//! The decoded values and levels of one column, for a batch of rows.

use millrace_formats::typed::{Cell, Column, Kind};
use parquet::column::page::PageReader;
use parquet::column::reader::{ColumnReader, ColumnReaderImpl, get_column_reader};
use parquet::data_type::{
    BoolType, ByteArrayType, DataType, DoubleType, FixedLenByteArrayType, FloatType, Int32Type, Int64Type, Int96Type,
};
use parquet::errors::Result as ParquetResult;
use parquet::schema::types::ColumnDescPtr;

use super::dictionary::{Dictionary, no_pages};
use super::pages::Pages;
use super::scalar::Stored;

struct Typed<T: DataType> {
    reader: ColumnReaderImpl<T>,
    values: Vec<T::T>,
}

enum Values {
    Boolean(Typed<BoolType>),
    Int32(Typed<Int32Type>),
    Int64(Typed<Int64Type>),
    Int96(Typed<Int96Type>),
    Float(Typed<FloatType>),
    Double(Typed<DoubleType>),
    Bytes(Typed<ByteArrayType>),
    Fixed(Typed<FixedLenByteArrayType>),
}

/// Evaluates an expression for whichever type a column has.
macro_rules! any_type {
    ($values:expr, $typed:ident => $result:expr) => {
        match $values {
            Values::Boolean($typed) => $result,
            Values::Int32($typed) => $result,
            Values::Int64($typed) => $result,
            Values::Int96($typed) => $result,
            Values::Float($typed) => $result,
            Values::Double($typed) => $result,
            Values::Bytes($typed) => $result,
            Values::Fixed($typed) => $result,
        }
    };
}

/// A column of the file: a scalar, at any depth of the schema.
pub struct Leaf {
    pub described: ColumnDescPtr,
    stored: Stored,
    /// Has the pages as long as they refer to it. Its values come first in a batch.
    dictionary: Option<Dictionary>,
    values: Values,
    /// One for each value or null. Empty if the column has no nulls.
    pub definitions: Vec<i16>,
    /// Empty unless the column is in a list or a map.
    pub repetitions: Vec<i16>,
    /// The number of values and nulls.
    pub levels: usize,
}

fn values_of(described: &ColumnDescPtr, pages: Box<dyn PageReader>) -> Values {
    fn typed<T: DataType>(reader: ColumnReaderImpl<T>) -> Typed<T> {
        Typed { reader, values: Vec::new() }
    }
    match get_column_reader(described.clone(), pages) {
        ColumnReader::BoolColumnReader(reader) => Values::Boolean(typed(reader)),
        ColumnReader::Int32ColumnReader(reader) => Values::Int32(typed(reader)),
        ColumnReader::Int64ColumnReader(reader) => Values::Int64(typed(reader)),
        ColumnReader::Int96ColumnReader(reader) => Values::Int96(typed(reader)),
        ColumnReader::FloatColumnReader(reader) => Values::Float(typed(reader)),
        ColumnReader::DoubleColumnReader(reader) => Values::Double(typed(reader)),
        ColumnReader::ByteArrayColumnReader(reader) => Values::Bytes(typed(reader)),
        ColumnReader::FixedLenByteArrayColumnReader(reader) => Values::Fixed(typed(reader)),
    }
}

impl Leaf {
    pub fn open(stored: Stored, pages: Pages) -> ParquetResult<Self> {
        let described = pages.column.clone();
        let (dictionary, pages) = match Dictionary::open(pages)? {
            Ok(dictionary) => (Some(dictionary), no_pages()),
            Err(pages) => (None, pages as _),
        };
        let (values, definitions, repetitions) = (values_of(&described, pages), Vec::new(), Vec::new());
        Ok(Self { described, stored, dictionary, values, definitions, repetitions, levels: 0 })
    }

    /// Replaces the batch by the next rows. Returns their number, which is lower only at the column's end.
    pub fn load(&mut self, rows: usize) -> ParquetResult<usize> {
        let Self { definitions, repetitions, .. } = self;
        definitions.clear();
        repetitions.clear();
        let mut first = 0;
        if let Some(dictionary) = &mut self.dictionary {
            first = dictionary.load(rows, definitions)?;
            if let Some(pages) = (first < rows).then(|| dictionary.take_pages()).flatten() {
                self.values = values_of(&self.described, Box::new(pages));
            }
        }
        let (rows, _, levels) = any_type!(&mut self.values, typed => {
            typed.values.clear();
            typed.reader.read_records(rows - first, Some(definitions), Some(repetitions), &mut typed.values)?
        });
        self.levels = first + levels;
        Ok(first + rows)
    }

    /// Returns the length of the batch's texts and bytes. In the file, many of them may be one entry of a dictionary.
    pub fn byte_len(&self) -> usize {
        self.dictionary.as_ref().map_or(0, Dictionary::byte_len)
            + match &self.values {
                Values::Bytes(typed) => typed.values.iter().map(|value| value.len()).sum(),
                Values::Fixed(typed) => typed.values.iter().map(|value| value.len()).sum(),
                _ => 0,
            }
    }

    /// Returns the values of the batch, without its nulls.
    pub fn values(&self) -> Result<Column, String> {
        let stored = &self.stored;
        let column = match &self.values {
            Values::Int32(typed) => stored.int32(&typed.values),
            Values::Int64(typed) => stored.int64(&typed.values),
            Values::Int96(typed) => stored.int96(&typed.values)?,
            Values::Float(typed) => stored.fixed(&typed.values, f32::to_le_bytes),
            Values::Double(typed) => stored.fixed(&typed.values, f64::to_le_bytes),
            Values::Fixed(typed) => stored.bytes(typed.values.iter().map(|value| value.data()), self.byte_len())?,
            Values::Bytes(typed)
                if let Some(dictionary) = &self.dictionary
                    && typed.values.is_empty()
                    && stored.is_plain()
                    && matches!(stored.kind, Kind::String | Kind::Bytes) =>
            {
                dictionary.column()
            }
            Values::Bytes(typed) => {
                let first = self.dictionary.iter().flat_map(Dictionary::values);
                stored.bytes(first.chain(typed.values.iter().map(|value| value.data())), self.byte_len())?
            }
            Values::Boolean(typed) => {
                let mut column = Column::new(&stored.kind);
                typed.values.iter().try_for_each(|truth| column.push(Cell::Boolean(*truth))).map(|()| column)?
            }
        };
        if matches!(stored.kind, Kind::String | Kind::Time(_)) {
            column.check_values(&stored.kind)?;
        }
        Ok(column)
    }
}
