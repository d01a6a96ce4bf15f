//! The values of one field in many rows, in the buffers of Apache Arrow.
//!
//! Invariant: every row has a slot in the buffers, also a null. So a row that is null has a slot in each field.

use std::ops::Range;

use super::schema::Kind;
use crate::time::{from_unit, in_unit};

const SECOND_NS: i128 = 1_000_000_000;

/// A value. Its type says what it means.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Cell<'a> {
    Null,
    Boolean(bool),
    /// An integer, or the days of a date since 1970.
    Integer(i64),
    Float(f32),
    Double(f64),
    /// The digits of a decimal, or an unsigned integer.
    Decimal(i128),
    /// Seconds and nanoseconds: of a timestamp since 1970, of a time since midnight.
    Instant(i64, u32),
    /// Text, bytes or a UUID.
    Bytes(&'a [u8]),
    /// An array, a map or a row: this slot of this column.
    Nested(&'a Column, usize),
}

impl Cell<'_> {
    /// Returns a field of a row, or null for null.
    #[inline]
    #[must_use]
    pub fn field(self, position: usize) -> Self {
        if let Self::Nested(rows, row) = self { rows.children[position].get(row) } else { Self::Null }
    }
}

/// How a type's values are stored. Numbers are little-endian.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    Bits,
    Int32,
    Int64,
    Float,
    Double,
    Decimal64,
    Decimal128,
    /// Milliseconds or microseconds, by the number of digits.
    Instant64(u8),
    /// Nanoseconds. With 64 bits, they would not reach the year 9999.
    Instant128,
    /// Offsets into the values.
    Bytes,
    /// Offsets into the children: the items, or the keys and the values.
    List,
    /// A child for each field.
    Struct,
}

impl Layout {
    pub fn of(kind: &Kind) -> Self {
        match kind {
            Kind::Boolean => Self::Bits,
            Kind::TinyInt | Kind::SmallInt | Kind::Int | Kind::Date => Self::Int32,
            Kind::BigInt => Self::Int64,
            Kind::Float => Self::Float,
            Kind::Double => Self::Double,
            Kind::Decimal { precision: ..=18, .. } => Self::Decimal64,
            Kind::Decimal { .. } | Kind::Unsigned => Self::Decimal128,
            Kind::Time(..=3) | Kind::Timestamp(..=3) | Kind::TimestampLtz(..=3) => Self::Instant64(3),
            Kind::Time(..=6) | Kind::Timestamp(..=6) | Kind::TimestampLtz(..=6) => Self::Instant64(6),
            Kind::Time(_) | Kind::Timestamp(_) | Kind::TimestampLtz(_) => Self::Instant128,
            Kind::String | Kind::Bytes | Kind::Binary(_) | Kind::Uuid => Self::Bytes,
            Kind::Array(_) | Kind::Map(..) => Self::List,
            Kind::Row(_) => Self::Struct,
        }
    }

    /// Returns the length of the values of this many rows, if it is fixed.
    #[inline]
    pub fn value_bytes(self, rows: usize) -> Option<usize> {
        rows.checked_mul(match self {
            Self::Bits => return Some(rows.div_ceil(8)),
            Self::Bytes => return None,
            Self::Int32 | Self::Float => 4,
            Self::Int64 | Self::Double | Self::Decimal64 | Self::Instant64(_) => 8,
            Self::Decimal128 | Self::Instant128 => 16,
            Self::List | Self::Struct => 0,
        })
    }

    pub(super) fn has_offsets(self) -> bool {
        matches!(self, Self::Bytes | Self::List)
    }
}

/// Whoever fills the buffers directly has to keep them as long as `len` says.
#[derive(Debug, Clone, PartialEq)]
pub struct Column {
    pub layout: Layout,
    pub len: usize,
    /// A bit for each row, the lowest first, which is set unless the row is null. May be empty if none is.
    pub validity: Vec<u8>,
    /// If the layout has them: 0, and then the end of each row.
    pub offsets: Vec<u32>,
    pub values: Vec<u8>,
    pub children: Vec<Column>,
    /// How many values were rounded when they were converted into this column. It is not encoded.
    pub rounded: u64,
}

#[inline]
fn bit(bits: &[u8], at: usize) -> bool {
    bits[at / 8] >> (at % 8) & 1 == 1
}

#[inline]
fn put_bit(bits: &mut Vec<u8>, at: usize, is_set: bool) {
    bits.resize(at / 8 + 1, 0);
    bits[at / 8] = bits[at / 8] & !(1 << (at % 8)) | u8::from(is_set) << (at % 8);
}

impl Column {
    pub fn new(kind: &Kind) -> Self {
        Self::with_children(Layout::of(kind), kind.parts().into_iter().map(|of| Self::new(&of.kind)).collect())
    }

    pub fn nulls(kind: &Kind, rows: usize) -> Self {
        let mut column = Self::new(kind);
        (0..rows).for_each(|_| column.push_null());
        column
    }

    pub fn with_children(layout: Layout, children: Vec<Self>) -> Self {
        let offsets = if layout.has_offsets() { vec![0] } else { Vec::new() };
        Self { layout, len: 0, validity: Vec::new(), offsets, values: Vec::new(), children, rounded: 0 }
    }

    #[inline]
    pub fn is_null(&self, row: usize) -> bool {
        !self.validity.is_empty() && !bit(&self.validity, row)
    }

    /// Returns a row's part of the values, or of the children.
    #[inline]
    pub fn range(&self, row: usize) -> Range<usize> {
        self.offsets[row] as usize..self.offsets[row + 1] as usize
    }

    /// Returns a value of a fixed length.
    #[inline]
    pub fn fixed<const N: usize>(&self, row: usize) -> [u8; N] {
        self.values.as_chunks().0[row]
    }

    #[inline(always)]
    pub fn get(&self, row: usize) -> Cell<'_> {
        match self.layout {
            _ if self.is_null(row) => Cell::Null,
            Layout::Bits => Cell::Boolean(bit(&self.values, row)),
            Layout::Int32 => Cell::Integer(i32::from_le_bytes(self.fixed(row)).into()),
            Layout::Int64 => Cell::Integer(i64::from_le_bytes(self.fixed(row))),
            Layout::Float => Cell::Float(f32::from_le_bytes(self.fixed(row))),
            Layout::Double => Cell::Double(f64::from_le_bytes(self.fixed(row))),
            Layout::Decimal64 => Cell::Decimal(i64::from_le_bytes(self.fixed(row)).into()),
            Layout::Decimal128 => Cell::Decimal(i128::from_le_bytes(self.fixed(row))),
            Layout::Instant64(digits) => {
                let (seconds, nanos) = from_unit(i64::from_le_bytes(self.fixed(row)), digits);
                Cell::Instant(seconds, nanos)
            }
            Layout::Instant128 => {
                let nanos = i128::from_le_bytes(self.fixed(row));
                Cell::Instant(nanos.div_euclid(SECOND_NS) as i64, nanos.rem_euclid(SECOND_NS) as u32)
            }
            Layout::Bytes => Cell::Bytes(&self.values[self.range(row)]),
            Layout::List | Layout::Struct => Cell::Nested(self, row),
        }
    }

    /// Appends a scalar of the column's type, or null.
    #[inline(always)]
    pub fn push(&mut self, cell: Cell<'_>) -> Result<(), String> {
        let values = &mut self.values;
        match (cell, self.layout) {
            (Cell::Boolean(truth), Layout::Bits) => put_bit(values, self.len, truth),
            (Cell::Integer(number), Layout::Int32) => values.extend_from_slice(&(number as i32).to_le_bytes()),
            (Cell::Integer(number), Layout::Int64) => values.extend_from_slice(&number.to_le_bytes()),
            (Cell::Float(number), Layout::Float) => values.extend_from_slice(&number.to_le_bytes()),
            (Cell::Double(number), Layout::Double) => values.extend_from_slice(&number.to_le_bytes()),
            (Cell::Decimal(digits), Layout::Decimal64) => values.extend_from_slice(&(digits as i64).to_le_bytes()),
            (Cell::Decimal(digits), Layout::Decimal128) => values.extend_from_slice(&digits.to_le_bytes()),
            (Cell::Instant(seconds, nanos), Layout::Instant64(digits)) => {
                values.extend_from_slice(&in_unit(seconds, nanos, digits)?.to_le_bytes());
            }
            (Cell::Instant(seconds, nanos), Layout::Instant128) => {
                values.extend_from_slice(&(i128::from(seconds) * SECOND_NS + i128::from(nanos)).to_le_bytes());
            }
            (Cell::Bytes(bytes), Layout::Bytes) => values.extend_from_slice(bytes),
            (Cell::Null, _) => {
                self.push_null();
                return Ok(());
            }
            _ => return Err("the value does not match its column's type".to_owned()),
        }
        self.end_row(true);
        Ok(())
    }

    pub fn push_null(&mut self) {
        if let Some(bytes) = self.layout.value_bytes(self.len + 1) {
            self.values.resize(bytes, 0);
        }
        if self.layout == Layout::Struct {
            self.children.iter_mut().for_each(Self::push_null);
        }
        self.end_row(false);
    }

    /// Appends slots for scalars that the caller marks as null.
    pub fn pad(&mut self, rows: usize) {
        self.len += rows;
        match self.layout.value_bytes(self.len) {
            Some(bytes) => self.values.resize(bytes, 0),
            None => self.offsets.resize(self.len + 1, self.values.len() as u32),
        }
    }

    /// Completes a row whose value, items or fields have been appended.
    #[inline(always)]
    pub fn end_row(&mut self, is_valid: bool) {
        match self.layout {
            Layout::Bytes => self.offsets.push(self.values.len() as u32),
            Layout::List => self.offsets.push(self.children[0].len as u32),
            _ => {}
        }
        if !is_valid || !self.validity.is_empty() {
            self.validity.resize(self.len / 8 + 1, u8::MAX);
            put_bit(&mut self.validity, self.len, is_valid);
        }
        self.len += 1;
    }

    /// Appends rows of a column of the same type.
    pub fn extend(&mut self, from: &Self, rows: Range<usize>) {
        let (start, end) = (self.len, self.len + rows.len());
        let mut inner = rows.clone();
        if self.layout.has_offsets() {
            let (own, first) = (self.offsets[start], from.offsets[rows.start]);
            self.offsets.extend(from.offsets[rows.start + 1..=rows.end].iter().map(|offset| offset - first + own));
            inner = first as usize..from.offsets[rows.end] as usize;
        }
        if self.layout == Layout::Bits {
            (start..).zip(rows.clone()).for_each(|(at, row)| put_bit(&mut self.values, at, bit(&from.values, row)));
        } else {
            let width = self.layout.value_bytes(1).unwrap_or(1);
            self.values.extend_from_slice(&from.values[inner.start * width..inner.end * width]);
        }
        self.children.iter_mut().zip(&from.children).for_each(|(child, from)| child.extend(from, inner.clone()));
        self.len = end;
        if self.validity.is_empty() && from.validity.is_empty() {
            return;
        }
        self.validity.resize(end.div_ceil(8), u8::MAX);
        for (at, row) in (start..).zip(rows) {
            let byte = &mut self.validity[at / 8];
            *byte = *byte & !(1 << (at % 8)) | u8::from(!from.is_null(row)) << (at % 8);
        }
    }

    /// Keeps the first rows, and nothing of a row that was not completed.
    pub fn truncate(&mut self, rows: usize) {
        self.len = rows;
        self.validity.truncate(rows.div_ceil(8));
        self.offsets.truncate(rows + 1);
        let inner = self.offsets.last().map_or(rows, |end| *end as usize);
        self.values.truncate(self.layout.value_bytes(rows).unwrap_or(inner));
        self.children.iter_mut().for_each(|child| child.truncate(inner));
    }

    /// Returns the length of all buffers.
    pub fn byte_len(&self) -> usize {
        let own = self.validity.len() + 4 * self.offsets.len() + self.values.len();
        own + self.children.iter().map(Self::byte_len).sum::<usize>()
    }

    /// Returns the number of slots that a null takes.
    pub fn slots(&self) -> usize {
        1 + if self.layout == Layout::Struct { self.children.iter().map(Self::slots).sum() } else { 0 }
    }
}
