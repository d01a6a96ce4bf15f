//! Apache Parquet. The library encodes and decodes the pages of single columns; this module converts between those
//! columns and rows, by their definition and repetition levels.

mod assemble;
mod column;
mod dictionary;
mod footer;
mod group;
mod input;
mod lz4;
mod output;
mod page_limits;
mod pages;
mod plan;
mod rendered;
mod scalar;
mod schema;
mod shred;
mod statistics;

pub use input::ParquetInput;
pub use output::ParquetOutput;
