//! The byte that precedes each value in SQL's keys and state. SQL's operators write these tags, and this crate reads them.
//!
//! Savepoints contain the tags, so their numbers must not change. Numbers after a tag are little-endian.

/// Null. Nothing follows.
pub const NULL: u8 = 0;
/// False. Nothing follows.
pub const FALSE: u8 = 1;
/// True. Nothing follows.
pub const TRUE: u8 = 2;
/// An `i32`.
pub const INT_32: u8 = 3;
/// An `i64` that does not fit into an `i32`.
pub const INT_64: u8 = 4;
/// The digits of a large decimal, as an `i128`.
pub const WIDE: u8 = 5;
/// An `f64`.
pub const FLOAT: u8 = 6;
/// A timestamp in milliseconds, as an `i64`.
pub const MILLIS: u8 = 7;
/// A timestamp in milliseconds, as an `i64`, and then its remaining nanoseconds, as a `u32`.
pub const NANOS: u8 = 8;
/// A length, and then that many bytes of UTF-8.
pub const STR: u8 = 9;
/// A length, and then that many bytes.
pub const BYTES: u8 = 10;
/// A length, and then that many tagged values.
pub const LIST: u8 = 11;

/// A length below this takes one byte. Any other is written as this byte, followed by a `u32`.
pub const LONG: u8 = 255;
