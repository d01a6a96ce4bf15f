//! Values, and the changes of rows. A value does not know its type; the plan does.
//!
//! Invariant: a value of a type has one representation, so values of one type are compared without that type.

use std::cmp::Ordering;
use std::rc::Rc;

/// A string that can share the memory of a longer one.
pub type Text = arcstr::Substr;

#[derive(Debug, Clone, Default)]
pub enum Value {
    #[default]
    Null,
    Bool(bool),
    /// An integer; a date in days since 1970; a time in milliseconds of the day; an interval in months or milliseconds;
    /// a decimal without its point, if that fits.
    Int(i64),
    /// A `DOUBLE`, or a `FLOAT` that is widened.
    Float(f64),
    /// Milliseconds since 1970, and the nanoseconds within that millisecond.
    Timestamp(i64, u32),
    /// A decimal without its point that does not fit `Int`.
    Wide(Rc<i128>),
    Str(Text),
    Bytes(Rc<[u8]>),
    /// An array or a row. In a map, keys and values alternate, sorted by key; a multiset maps elements to their counts.
    List(Rc<[Value]>),
}

#[cfg(target_arch = "wasm32")]
const _: () = assert!(size_of::<Value>() == 16);

impl Value {
    #[inline(always)]
    pub(crate) fn owns_memory(&self) -> bool {
        matches!(self, Self::Wide(_) | Self::Str(_) | Self::Bytes(_) | Self::List(_))
    }

    /// Like `drop`, without a call for a plain value. In Wasm, that call costs more than most expressions.
    #[inline(always)]
    pub fn discard(self) {
        if self.owns_memory() { drop(self) } else { std::mem::forget(self) }
    }

    /// Like an assignment, but [discards](Self::discard) the old value.
    #[inline(always)]
    pub fn set(&mut self, value: Self) {
        if self.owns_memory() {
            *self = Self::Null;
        }
        std::mem::forget(std::mem::replace(self, value));
    }

    /// Like [`Self::set`], and quicker if the old value is a string too.
    #[inline(always)]
    pub fn set_text(&mut self, text: Text) {
        if let Self::Str(old) = self { *old = text } else { self.set(Self::Str(text)) }
    }

    #[inline]
    pub fn decimal(unscaled: i128) -> Self {
        i64::try_from(unscaled).map_or_else(|_| Self::Wide(Rc::new(unscaled)), Self::Int)
    }

    /// Returns an integer, or a decimal without its point.
    #[inline]
    pub fn unscaled(&self) -> Option<i128> {
        match self {
            Self::Int(number) => Some(i128::from(*number)),
            Self::Wide(number) => Some(**number),
            _ => None,
        }
    }

    #[inline]
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    #[inline]
    pub fn is_true(&self) -> bool {
        matches!(self, Self::Bool(true))
    }
}

/// The total order of sorting and grouping: null comes first, -0.0 before 0.0, and NaN last.
impl Ord for Value {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Int(a), Self::Int(b)) => a.cmp(b),
            (Self::Str(a), Self::Str(b)) => a.cmp(b),
            (Self::Timestamp(a, a_nanos), Self::Timestamp(b, b_nanos)) => (a, a_nanos).cmp(&(b, b_nanos)),
            (Self::Bool(a), Self::Bool(b)) => a.cmp(b),
            (Self::Float(a), Self::Float(b)) if a.is_nan() || b.is_nan() => a.is_nan().cmp(&b.is_nan()),
            (Self::Float(a), Self::Float(b)) => a.total_cmp(b),
            (Self::Bytes(a), Self::Bytes(b)) => a.cmp(b),
            (Self::List(a), Self::List(b)) => a.cmp(b),
            _ => (!self.is_null(), self.unscaled()).cmp(&(!other.is_null(), other.unscaled())),
        }
    }
}

impl PartialOrd for Value {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Value {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        if let (Self::Int(a), Self::Int(b)) = (self, other) { a == b } else { self.cmp(other).is_eq() }
    }
}

impl Eq for Value {}

/// Values that are dropped without a call for each.
#[derive(Default, Clone)]
pub struct Buffer {
    pub values: Vec<Value>,
}

impl Buffer {
    /// Frees what the values own. They then mean nothing, but can be overwritten.
    pub fn release(&mut self) {
        for value in &mut self.values {
            if value.owns_memory() {
                *value = Value::Null;
            }
        }
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        self.release();
        #[expect(unsafe_code, reason = "every safe way to forget the values still reads each of them")]
        // SAFETY: a length of zero is always valid.
        unsafe {
            self.values.set_len(0)
        };
    }
}

/// A change of a table: an insert, a delete, an update with both rows, or nothing. An update travels as one record for as long
/// as both rows take the same way, so no reader sees the table between them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Change<'a> {
    pub before: Option<&'a [Value]>,
    pub after: Option<&'a [Value]>,
}

impl<'a> Change<'a> {
    #[inline]
    pub fn insert(row: &'a [Value]) -> Self {
        Self { before: None, after: Some(row) }
    }

    #[inline]
    pub fn delete(row: &'a [Value]) -> Self {
        Self { before: Some(row), after: None }
    }

    #[inline]
    pub fn update(before: &'a [Value], after: &'a [Value]) -> Self {
        Self { before: Some(before), after: Some(after) }
    }
}
