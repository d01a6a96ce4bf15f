//! Reads and writes JSON by type, in one pass and without a tree.

mod columns;
mod names;
mod non_finite;
mod read;
mod write;

pub use millrace_formats::text::write_string;

pub use self::columns::ObjectReader;
pub use self::non_finite::quote_non_finite;
pub use self::read::{ReadValues, Reader, member};
pub use self::write::{ObjectWriter, write, write_each, write_object};
pub use crate::dialect::Dialect;
