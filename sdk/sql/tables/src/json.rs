//! Reads and writes JSON by type, in one pass and without a tree.

mod read;
mod write;

pub use millrace_formats::text::write_string;

pub use self::read::{ReadValues, Reader, member};
pub use self::write::{write, write_each, write_object};
pub use crate::dialect::Dialect;
