//! Typed rows: the schemas and values that formats and connectors share. `docs/connect/typed-rows.md` describes them.
//!
//! A [`Chunk`] holds rows as columns. On an edge, it is one record, or each of its rows is a JSON object.
//!
//! Invariant: a value is kept exactly, or is refused with the name of its field. `convert.rs` has the two exceptions.

mod chunk;
mod column;
mod convert;
mod read;
mod scalar;
mod schema;
mod syntax;
#[cfg(test)]
mod tests;
mod validate;

pub use chunk::Chunk;
pub use column::{Cell, Column, Layout};
pub use convert::{Digits, INFINITE_DAYS, IS_AMBIGUOUS, check_name, check_pair, convert_scalar};
pub use scalar::{parse_number, parse_text};
pub use schema::{DEPTH_MAX, FIELDS_MAX, Field, Kind, PRECISION_MAX, RowType, Type};
