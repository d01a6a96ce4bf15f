//! Apache Parquet. The library encodes and decodes the pages of single columns; this module converts between those
//! and typed columns, by their definition and repetition levels.

mod assemble;
mod bounds;
mod column;
mod dictionary;
mod field_ids;
mod footer;
mod group;
mod input;
mod lz4;
mod output;
mod page_limits;
mod pages;
mod plan;
mod scalar;
mod schema;
mod shred;
mod statistics;

pub use field_ids::MappedField;
pub use input::ParquetRows;
pub use output::ParquetOutput;
