//! Constructors for SQL errors.

pub mod sqlstate;

use std::fmt::Display;

use millrace_postgres_calls::Error;

/// The error is boxed to keep results small on the per-row path.
pub type Result<T> = std::result::Result<T, Box<Error>>;

/// Returns an error with a code from [`sqlstate`].
#[cold]
pub fn fail<T>(code: &str, message: impl Display) -> Result<T> {
    Err(Error::new(code, message.to_string()).into())
}

/// Rejects something that may be valid in PostgreSQL.
pub fn unsupported<T>(what: impl Display) -> Result<T> {
    fail(sqlstate::FEATURE_NOT_SUPPORTED, format_args!("Millrace does not support {what}"))
}

/// Reports a numeric overflow or underflow.
pub fn out_of_range<T>(what: impl Display) -> Result<T> {
    fail(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, format_args!("{what} out of range"))
}

pub fn division_by_zero<T>() -> Result<T> {
    fail(sqlstate::DIVISION_BY_ZERO, "division by zero")
}

/// Attaches a byte offset in the statement to an error, unless it already has a more precise one.
pub fn with_offset<T>(offset: usize, result: Result<T>) -> Result<T> {
    result.map_err(|mut error| {
        error.offset.get_or_insert(offset);
        error
    })
}
