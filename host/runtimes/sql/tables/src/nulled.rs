//! Counts the values that were read as NULL because they do not fit their types.

use sql_scalar::{Counter, Value};

/// Returns the NULL that replaces such a value.
pub fn null() -> Value {
    sql_scalar::count(Counter::NulledValues, "");
    Value::Null
}
