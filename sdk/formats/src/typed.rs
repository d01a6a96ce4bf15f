//! Typed rows: the schemas and values that formats and connectors share. `docs/connect/typed-rows.md` describes them.
//!
//! On an edge, a typed row is a JSON object. A [`Row`] holds its values after they were checked against a [`RowType`].
//!
//! Invariant: a value is kept exactly, or is refused with the name of its field. Only floats are rounded.

mod read;
mod row;
mod scalar;
mod schema;
mod syntax;
mod text;
mod time;

pub use row::{Cell, Row, Span};
pub use schema::{DEPTH_MAX, Field, Kind, PRECISION_MAX, RowType, Type};
pub use text::{label, put_base64, put_decimal, put_front, put_integer, put_long, put_string, put_uuid, quoted};
pub use time::{SECONDS_PER_DAY, civil_date, put_date, put_time_of_day, put_timestamp, split_instant};
