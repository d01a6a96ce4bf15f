//! Avro's container files: a header with the schema, then compressed blocks of values, each followed by a marker.

mod container;
mod input;
mod output;

pub use container::Container;
pub use input::{AvroRows, plain_schema, read_all, read_plain};
pub use output::AvroOutput;
