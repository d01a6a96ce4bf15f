//! Avro's container files: a header with the schema, then compressed blocks of values, each followed by a marker.

mod container;
mod input;
mod output;
mod values;

pub use container::Container;
pub use input::{AvroInput, read_all};
pub use output::AvroOutput;
pub use values::{is_name, put_bytes, put_long, put_value, schema_of};
