//! The formats of records and files, and the types of their values. This crate does no IO. The host and SQL both use it.
//!
//! Applications receive and return JSON, whichever format a service uses, because every language can read JSON. Those
//! that ask for them get [typed columns](typed::Chunk) instead.
//!
//! Invariants:
//! - A value arrives as it was sent, or is refused with the path to what is wrong.
//! - No schema and no value takes unlimited stack, memory or time (`limits.rs`).

#[cfg(feature = "registry")]
pub mod avro;
pub mod calendar;
pub mod connect;
pub mod csv;
pub mod date_parser;
pub mod date_pattern;
pub mod decimal;
pub mod form;
pub mod input;
pub mod json;
#[cfg(feature = "registry")]
mod json_schema;
pub mod limits;
pub mod line;
pub mod notation;
pub mod numbers;
#[cfg(all(test, feature = "registry"))]
mod oracle_tests;
#[cfg(feature = "registry")]
mod protobuf;
pub mod sample;
#[cfg(feature = "registry")]
pub mod schema;
pub mod stable_text;
pub mod text;
pub mod time;
pub mod typed;
pub mod varint;
