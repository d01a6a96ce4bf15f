//! Reads and builds values whose types are checked. A null reads as zero or as empty.

use crate::types::Type;
use crate::value::Value;

impl Value {
    /// Returns an integer, or the milliseconds of a timestamp.
    #[inline]
    pub(crate) fn int(&self) -> i64 {
        if let Self::Int(number) | Self::Timestamp(number, _) = self { *number } else { 0 }
    }

    #[inline]
    pub(crate) fn nanos(&self) -> u32 {
        if let Self::Timestamp(_, nanos) = self { *nanos } else { 0 }
    }

    #[inline]
    pub(crate) fn wide(&self) -> i128 {
        self.unscaled().unwrap_or(0)
    }

    #[inline]
    pub(crate) fn float(&self) -> f64 {
        if let Self::Float(number) = self { *number } else { 0.0 }
    }

    #[inline]
    pub(crate) fn str(&self) -> &str {
        if let Self::Str(text) = self { text } else { "" }
    }

    /// Returns bytes, or the UTF-8 of a string.
    pub(crate) fn bytes(&self) -> &[u8] {
        if let Self::Bytes(bytes) = self { bytes } else { self.str().as_bytes() }
    }

    #[inline]
    pub(crate) fn items(&self) -> &[Self] {
        if let Self::List(items) = self { items } else { &[] }
    }

    pub(crate) fn entries(&self) -> &[[Self; 2]] {
        self.items().as_chunks().0
    }

    #[inline]
    pub(crate) fn truth(&self) -> Option<bool> {
        if let Self::Bool(truth) = self { Some(*truth) } else { None }
    }

    #[inline]
    pub(crate) fn of_truth(truth: Option<bool>) -> Self {
        match truth {
            Some(truth) => Self::Bool(truth),
            None => Self::Null,
        }
    }

    pub(crate) fn of_str(text: &str) -> Self {
        Self::Str(text.into())
    }

    /// Returns a part of this string without copying it.
    #[inline]
    pub(crate) fn part(&self, part: Option<&str>) -> Self {
        if let (Self::Str(text), Some(part)) = (self, part) { Self::Str(text.substr_from(part)) } else { Self::Null }
    }

    pub(crate) fn of_items(items: Vec<Self>) -> Self {
        Self::List(items.into())
    }

    /// Builds a map. Of equal keys, the last one counts.
    pub(crate) fn of_entries(mut entries: Vec<[Self; 2]>) -> Self {
        entries.reverse();
        entries.sort_by(|a, b| a[0].cmp(&b[0]));
        entries.dedup_by(|a, b| a[0] == b[0]);
        Self::of_items(entries.into_flattened())
    }

    /// Builds a timestamp, and cuts its fraction after `digits`.
    pub(crate) fn of_time(ms: i64, nanos: u32, digits: u8) -> Self {
        match u32::from(digits) {
            3 => Self::Timestamp(ms, 0),
            digits @ 0..3 => Self::Timestamp(ms.saturating_sub(ms.rem_euclid(10i64.pow(3 - digits))), 0),
            digits => Self::Timestamp(ms, nanos - nanos % 10u32.pow(9 - digits.min(9))),
        }
    }
}

impl Type {
    pub(crate) fn is_float(&self) -> bool {
        matches!(self, Self::Float | Self::Double)
    }

    pub(crate) fn is_binary(&self) -> bool {
        matches!(self, Self::Binary(_) | Self::Varbinary(_))
    }

    pub(crate) fn is_interval(&self) -> bool {
        matches!(self, Self::YearMonthInterval | Self::DayTimeInterval)
    }

    pub(crate) fn is_datetime(&self) -> bool {
        self.is_timestamp() || matches!(self, Self::Date | Self::Time(_))
    }

    /// Returns the precision and scale of a decimal or an integer.
    pub(crate) fn exact(&self) -> Option<(u8, u8)> {
        match self {
            Self::TinyInt => Some((3, 0)),
            Self::SmallInt => Some((5, 0)),
            Self::Int => Some((10, 0)),
            Self::BigInt => Some((19, 0)),
            Self::Decimal(precision, scale) => Some((*precision, *scale)),
            _ => None,
        }
    }

    /// Returns the digits after the point of a number or of a second.
    pub(crate) fn scale(&self) -> u8 {
        match self {
            Self::Decimal(_, digits) | Self::Time(digits) | Self::Timestamp(digits) | Self::TimestampLtz(digits) => {
                *digits
            }
            _ => 0,
        }
    }

    pub(crate) fn length(&self) -> u32 {
        match self {
            Self::Char(length) | Self::Varchar(length) | Self::Binary(length) | Self::Varbinary(length) => *length,
            _ => 0,
        }
    }

    /// Returns the type of an array's elements, or of a map's keys.
    pub(crate) fn element(&self) -> &Self {
        match self {
            Self::Array(element) | Self::Multiset(element) | Self::Map(element, _) => element,
            _ => &Self::Null,
        }
    }

    /// Returns the type of a map's values, or of a multiset's counts.
    pub(crate) fn mapped(&self) -> &Self {
        if let Self::Map(_, value) = self { value } else { &Self::Int }
    }

    /// Returns how many bits of an `i64` this integer type does not use.
    pub(crate) fn spare_bits(&self) -> u32 {
        match self {
            Self::TinyInt => 56,
            Self::SmallInt => 48,
            Self::Int | Self::YearMonthInterval => 32,
            _ => 0,
        }
    }
}

/// Narrows an integer as Java does.
#[inline]
pub fn wrap(number: i64, spare_bits: u32) -> i64 {
    (number << spare_bits) >> spare_bits
}

/// Returns the byte at which the character `index` begins, or the length.
pub fn char_offset(text: &str, index: i64) -> usize {
    let index = index.clamp(0, text.len() as i64) as usize;
    if text.as_bytes()[..index].is_ascii() {
        return index;
    }
    text.char_indices().nth(index).map_or(text.len(), |(at, _)| at)
}

#[inline(always)]
pub fn item(values: &[Value], at: usize) -> &Value {
    values.get(at).unwrap_or(&Value::Null)
}
