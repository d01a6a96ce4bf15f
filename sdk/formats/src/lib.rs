//! Formats of record values in services that store bytes, such as Kafka.
//!
//! Applications receive and return JSON, whichever format the service uses, because every language can read JSON. Raw
//! values pass through unchanged, and CSV becomes a list of fields.
//!
//! Invariants:
//! - A value arrives as it was sent, or is refused with the path to what is wrong.
//! - No schema and no value takes unlimited stack, memory or time (`limits.rs`).

mod avro;
pub mod connect;
pub mod csv;
pub mod decimal;
pub mod form;
pub mod input;
pub mod json;
mod json_schema;
pub mod limits;
mod line;
#[cfg(test)]
mod oracle_tests;
mod protobuf;
pub mod schema;
pub mod typed;
pub mod varint;

pub use avro::Schema as AvroSchema;
pub use csv::{COLUMNS_MAX, CsvParser, CsvRecord, DELIMITER, Fed, bad_field_count, delimiter};
pub use decimal::format_decimal;
pub use form::{Form, put_float};
pub use line::{Line, LineEnd, too_long};
pub use schema::{Language, Schema, WriteOptions};
