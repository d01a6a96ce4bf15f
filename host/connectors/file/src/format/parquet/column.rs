//! The decoded values and levels of one column, for a batch of rows.

use millrace_formats::put_float;
use parquet::column::page::PageReader;
use parquet::column::reader::{ColumnReader, ColumnReaderImpl, get_column_reader};
use parquet::data_type::{
    BoolType, ByteArrayType, DataType, DoubleType, FixedLenByteArrayType, FloatType, Int32Type, Int64Type, Int96Type,
};
use parquet::errors::Result as ParquetResult;
use parquet::schema::types::ColumnDescPtr;

use super::scalar::{Meaning, put_int96};

pub const DAMAGED: &str = "the levels of its values are damaged";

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

pub struct Column {
    pub described: ColumnDescPtr,
    pub meaning: Meaning,
    values: Values,
    /// One for each value or null.
    definitions: Vec<i16>,
    /// Empty unless the column is in a list or a map.
    repetitions: Vec<i16>,
    next_level: usize,
    next_value: usize,
}

impl Column {
    pub fn new(described: ColumnDescPtr, meaning: Meaning, pages: Box<dyn PageReader>) -> Self {
        fn typed<T: DataType>(reader: ColumnReaderImpl<T>) -> Typed<T> {
            Typed { reader, values: Vec::new() }
        }
        let values = match get_column_reader(described.clone(), pages) {
            ColumnReader::BoolColumnReader(reader) => Values::Boolean(typed(reader)),
            ColumnReader::Int32ColumnReader(reader) => Values::Int32(typed(reader)),
            ColumnReader::Int64ColumnReader(reader) => Values::Int64(typed(reader)),
            ColumnReader::Int96ColumnReader(reader) => Values::Int96(typed(reader)),
            ColumnReader::FloatColumnReader(reader) => Values::Float(typed(reader)),
            ColumnReader::DoubleColumnReader(reader) => Values::Double(typed(reader)),
            ColumnReader::ByteArrayColumnReader(reader) => Values::Bytes(typed(reader)),
            ColumnReader::FixedLenByteArrayColumnReader(reader) => Values::Fixed(typed(reader)),
        };
        Self {
            described,
            meaning,
            values,
            definitions: Vec::new(),
            repetitions: Vec::new(),
            next_level: 0,
            next_value: 0,
        }
    }

    /// Replaces the batch by the next rows. Returns their number, which is lower only at the column's end.
    pub fn load(&mut self, rows: usize) -> ParquetResult<usize> {
        let Self { definitions, repetitions, .. } = self;
        definitions.clear();
        repetitions.clear();
        (self.next_level, self.next_value) = (0, 0);
        let (rows, _, levels) = any_type!(&mut self.values, typed => {
            typed.values.clear();
            typed.reader.read_records(rows, Some(definitions), Some(repetitions), &mut typed.values)?
        });
        // A column without nulls stores no levels.
        definitions.resize(levels, 0);
        Ok(rows)
    }

    /// Returns the definition level of the next value; -1 at the end of the batch.
    #[inline]
    pub fn definition(&self) -> i16 {
        self.definitions.get(self.next_level).copied().unwrap_or(-1)
    }

    /// Returns the repetition level of the next value; 0 at the end of the batch.
    #[inline]
    pub fn repetition(&self) -> i16 {
        self.repetitions.get(self.next_level).copied().unwrap_or(0)
    }

    /// Passes a value that must be absent, with a definition level below this one.
    #[inline]
    pub fn pass(&mut self, defined: i16) -> Result<(), String> {
        let is_absent = (0..defined).contains(&self.definition());
        self.next_level += 1;
        if is_absent { Ok(()) } else { Err(DAMAGED.to_owned()) }
    }

    /// Appends the next value, which must not be null.
    #[inline(always)]
    pub fn put(&mut self, out: &mut Vec<u8>) -> Result<(), String> {
        let (at, meaning) = (self.next_value, self.meaning);
        (self.next_level, self.next_value) = (self.next_level + 1, at + 1);
        match &self.values {
            Values::Int32(typed) => return meaning.put_i32(*typed.values.get(at).ok_or(DAMAGED)?, out),
            Values::Int64(typed) => return meaning.put_i64(*typed.values.get(at).ok_or(DAMAGED)?, out),
            Values::Bytes(typed) => return meaning.put_bytes(typed.values.get(at).ok_or(DAMAGED)?.data(), out),
            Values::Fixed(typed) => return meaning.put_bytes(typed.values.get(at).ok_or(DAMAGED)?.data(), out),
            Values::Int96(typed) => put_int96(typed.values.get(at).ok_or(DAMAGED)?, out),
            Values::Float(typed) => put_float(out, *typed.values.get(at).ok_or(DAMAGED)?),
            Values::Double(typed) => put_float(out, *typed.values.get(at).ok_or(DAMAGED)?),
            Values::Boolean(typed) => {
                out.extend_from_slice(if *typed.values.get(at).ok_or(DAMAGED)? { b"true" } else { b"false" });
            }
        }
        Ok(())
    }
}
