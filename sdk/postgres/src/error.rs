//! Errors, with PostgreSQL's codes.

use std::fmt::Display;

use millrace_postgres_calls::Error;

pub type Result<T> = std::result::Result<T, Box<Error>>;

pub const SYNTAX: &str = "42601";
pub const MISMATCH: &str = "42804";
pub const GROUPING: &str = "42803";
pub const BAD_ARGUMENT: &str = "22023";
pub const TOO_LARGE: &str = "54000";

#[cold]
pub fn fail<T>(code: &str, message: impl Display) -> Result<T> {
    Err(Error::new(code, message.to_string()).into())
}

/// Refuses what PostgreSQL may well answer.
pub fn unsupported<T>(what: impl Display) -> Result<T> {
    fail("0A000", format_args!("Millrace does not support {what}"))
}

pub fn out_of_range<T>(what: impl Display) -> Result<T> {
    fail("22003", format_args!("{what} out of range"))
}

pub fn division_by_zero<T>() -> Result<T> {
    fail("22012", "division by zero")
}

/// Gives an error a place in the text, unless it has one.
pub fn located<T>(at: usize, result: Result<T>) -> Result<T> {
    result.map_err(|mut error| {
        error.offset.get_or_insert(at);
        error
    })
}
