//! Reads Parquet and Avro files, and writes those and text.

pub mod avro;
mod emitter;
pub mod filter;
pub mod interface;
pub mod parquet;
mod text_output;
pub mod window;

pub use emitter::{Emitter, Wanted};
pub use interface::{ColumnStatistics, Columns, Encoder, OutputFormat, Piece, Position, Records, Rows};
pub use text_output::{TextOutput, TextRows};
