//! Checks that the values in a column's buffers are values of its type.

use std::collections::HashSet;

use super::column::{Cell, Column, Layout};
use super::schema::{Kind, RowType, Type};
use crate::calendar::DAY_SECONDS;
use crate::json::within;
use crate::time::unit_ns;

pub const IS_NULL: &str = "it is null, but its type is NOT NULL";

/// `counts` says whether a slot belongs to a value. Those below a null do not.
pub fn validate_fields(rows: &Column, schema: &RowType, counts: &dyn Fn(usize) -> bool) -> Result<(), String> {
    let mut fields = schema.fields().iter().zip(&rows.children);
    fields.try_for_each(|(field, column)| validate(column, &field.of, counts).map_err(|why| within(&field.name, &why)))
}

fn validate(column: &Column, of: &Type, counts: &dyn Fn(usize) -> bool) -> Result<(), String> {
    if !of.is_nullable && !column.validity.is_empty() && (0..column.len).any(|row| column.is_null(row) && counts(row)) {
        return Err(IS_NULL.to_owned());
    }
    match &of.kind {
        Kind::Row(schema) => validate_fields(column, schema, &|row| !column.is_null(row) && counts(row)),
        Kind::Array(item) => validate(&column.children[0], item, &|_| true),
        Kind::Map(key, value) => {
            validate(&column.children[0], key, &|_| true).and(validate(&column.children[1], value, &|_| true))
        }
        kind => column.check_values(kind),
    }
}

impl Column {
    /// Checks the scalars of a type that has fewer values than its layout.
    pub fn check_values(&self, kind: &Kind) -> Result<(), String> {
        let all = |fits: &dyn Fn(Cell<'_>) -> bool| (0..self.len).all(|row| self.is_null(row) || fits(self.get(row)));
        let is_right = match kind {
            Kind::String if self.values.is_ascii() => true,
            Kind::String => {
                let text = str::from_utf8(&self.values);
                let is_text = text.is_ok_and(|text| self.offsets.iter().all(|at| text.is_char_boundary(*at as usize)));
                return if is_text { Ok(()) } else { Err("a string is not valid UTF-8".to_owned()) };
            }
            Kind::TinyInt | Kind::SmallInt => {
                let range = kind.integer_range();
                all(&|cell| matches!((cell, &range), (Cell::Integer(number), Some(range)) if range.contains(&number)))
            }
            Kind::Decimal { precision: precision @ ..=18, .. } => {
                let end = 10_u64.pow((*precision).into());
                let mut slots = self.values.as_chunks().0.iter().enumerate();
                slots.all(|(row, bytes)| i64::from_le_bytes(*bytes).unsigned_abs() < end || self.is_null(row))
            }
            Kind::Decimal { precision, .. } => {
                let end = 10_u128.pow((*precision).into());
                all(&|cell| matches!(cell, Cell::Decimal(digits) if digits.unsigned_abs() < end))
            }
            Kind::Binary(length) => all(&|cell| matches!(cell, Cell::Bytes(bytes) if bytes.len() == *length as usize)),
            Kind::Uuid => all(&|cell| matches!(cell, Cell::Bytes(bytes) if bytes.len() == 16)),
            Kind::Timestamp(3 | 6) | Kind::TimestampLtz(3 | 6) => true,
            Kind::Time(digits) | Kind::Timestamp(digits) | Kind::TimestampLtz(digits) => {
                let range = if matches!(kind, Kind::Time(_)) { 0..=DAY_SECONDS - 1 } else { i64::MIN..=i64::MAX };
                // The seconds have to fit 64 bits.
                let is_near = |row| i128::from_le_bytes(self.fixed(row)).unsigned_abs() >> 90 == 0;
                (self.layout != Layout::Instant128 || (0..self.len).all(is_near))
                    && all(
                        &|cell| matches!(cell, Cell::Instant(seconds, nanos) if range.contains(&seconds) && nanos % unit_ns(*digits) == 0),
                    )
            }
            _ => true,
        };
        if is_right { Ok(()) } else { Err(format!("a value does not fit the type {kind}")) }
    }

    /// Refuses a map that has a key twice, at any depth. A reader lets the last one win, but a sink must not store it.
    pub fn check_maps(&self, kind: &Kind) -> Result<(), String> {
        if let Kind::Map(key, _) = kind {
            (0..self.len).try_for_each(|row| self.children[0].check_keys(&key.kind, self.range(row)))?;
        }
        self.children.iter().zip(kind.parts()).try_for_each(|(child, of)| child.check_maps(&of.kind))
    }

    /// Checks the keys of one map. Some readers refuse a whole file for a key that is there twice.
    pub(super) fn check_keys(&self, kind: &Kind, entries: std::ops::Range<usize>) -> Result<(), String> {
        let mut keys = HashSet::new();
        for entry in entries {
            let mut key = Vec::new();
            self.get(entry).put_text(kind, &mut key);
            if let Some(key) = keys.replace(key) {
                return Err(within(&String::from_utf8_lossy(&key), "it occurs twice"));
            }
        }
        Ok(())
    }
}
