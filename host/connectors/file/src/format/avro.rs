//! Avro's container files: a header with the schema, then compressed blocks of values, each followed by a marker.

mod container;
mod input;
mod output;

pub use container::Container;
pub use input::{AvroRows, read_all};
pub use output::AvroOutput;
