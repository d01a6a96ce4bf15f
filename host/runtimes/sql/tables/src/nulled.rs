//! Counts the values that were read as NULL because they do not fit their types.

use std::cell::Cell;

use sql_scalar::Value;

thread_local! {
    static COUNT: Cell<i64> = const { Cell::new(0) };
}

/// Returns the NULL that replaces such a value.
pub fn null() -> Value {
    COUNT.set(COUNT.get() + 1);
    Value::Null
}

/// Tries to read a record. If that fails, the record is read again in another way, so its values do not count yet.
#[inline(always)]
pub fn attempt(read: impl FnOnce() -> Option<()>) -> Option<()> {
    let before = COUNT.get();
    let outcome = read();
    if outcome.is_none() {
        COUNT.set(before);
    }
    outcome
}

/// Returns how many values were read as NULL since the last call.
pub fn take_nulled_values() -> i64 {
    COUNT.take()
}
