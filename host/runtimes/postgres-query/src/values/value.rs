//! Runtime values. A value does not carry its SQL type: the plan does, and compares only values of the same type.

use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::rc::Rc;

use super::interval::Interval;
use super::numeric::Numeric;

/// Equality and order are those of `GROUP BY` and `ORDER BY`: null equals itself, and comes last.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Value {
    Bool(bool),
    /// An integer, an OID, a date in days, or a time or timestamp in microseconds.
    Int(i64),
    Float(Float),
    Numeric(Rc<Numeric>),
    /// Also JSON.
    Text(Rc<str>),
    /// Also a UUID.
    Bytes(Rc<[u8]>),
    Interval(Rc<Interval>),
    Array(Rc<[Self]>),
    #[default]
    Null,
}

/// A float with PostgreSQL's total order: -0 equals 0, and NaN is greater than every number.
#[derive(Debug, Clone, Copy)]
pub struct Float(pub f64);

/// Implements `PartialOrd`, `PartialEq` and `Eq` in terms of `Ord`.
macro_rules! compared_by_order {
    ($($ty:ty),+) => {$(
        impl PartialOrd for $ty {
            fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                Some(self.cmp(other))
            }
        }

        impl PartialEq for $ty {
            fn eq(&self, other: &Self) -> bool {
                self.cmp(other).is_eq()
            }
        }

        impl Eq for $ty {}
    )+};
}

compared_by_order!(Float, Interval, Numeric);

impl Ord for Float {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.partial_cmp(&other.0).unwrap_or_else(|| self.0.is_nan().cmp(&other.0.is_nan()))
    }
}

impl Hash for Float {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // Equal floats must hash alike. Adding zero turns -0 into 0.
        let bits = if self.0.is_nan() { None } else { Some((self.0 + 0.0).to_bits()) };
        bits.hash(state);
    }
}

/// Generates a `From` conversion and an accessor, such as `value.int()`, for each variant.
macro_rules! variants {
    ($($variant:ident($inner:pat): $from:ty, $getter:ident -> $to:ty = $get:expr;)+) => {$(
        impl From<$from> for Value {
            fn from(value: $from) -> Self {
                Self::$variant(value.into())
            }
        }

        impl Value {
            /// Panics on another variant, which the plan's types rule out.
            pub fn $getter(&self) -> $to {
                match self {
                    Self::$variant($inner) => $get,
                    _ => unreachable!("a value does not match its declared type"),
                }
            }
        }
    )+};
}

variants! {
    Bool(value): bool, boolean -> bool = *value;
    Int(value): i64, int -> i64 = *value;
    Float(value): f64, float -> f64 = value.0;
    Numeric(value): Numeric, numeric -> &Numeric = value;
    Text(value): &str, text -> &str = value;
    Bytes(value): Vec<u8>, bytes -> &[u8] = value;
    Interval(value): Interval, interval -> Interval = **value;
    Array(value): Vec<Value>, array -> &[Value] = value;
}

impl From<f64> for Float {
    fn from(value: f64) -> Self {
        Self(value)
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self::Text(text.into())
    }
}

impl From<usize> for Value {
    fn from(count: usize) -> Self {
        Self::Int(count as i64)
    }
}

impl<T: Into<Self>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Null, Into::into)
    }
}

impl<T: Into<Self>> FromIterator<T> for Value {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        Self::Array(items.into_iter().map(Into::into).collect())
    }
}

impl Value {
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    pub fn non_null(&self) -> Option<&Self> {
        if self.is_null() { None } else { Some(self) }
    }

    /// A stricter equality, which distinguishes `1.0` from `1.00`, 0 from -0, and `1 day` from `24 hours`.
    pub fn is_identical_to(&self, other: &Self) -> bool {
        if self != other {
            return false;
        }

        match (self, other) {
            (Self::Float(left), Self::Float(right)) => left.0.is_nan() || left.0.to_bits() == right.0.to_bits(),
            (Self::Numeric(left), Self::Numeric(right)) => left.scale == right.scale,
            (Self::Interval(left), Self::Interval(right)) => left.months == right.months && left.days == right.days,
            (Self::Array(left), Self::Array(right)) => {
                left.iter().zip(right.iter()).all(|(left, right)| left.is_identical_to(right))
            }
            _ => true,
        }
    }
}
