//! The formats of files: lines, CSV, JSON lines, Parquet and Avro.

pub mod avro;
mod interface;
pub mod parquet;
mod text_input;
mod text_output;
pub mod units;
mod window;

pub use interface::{ColumnStatistics, Columns, Encoder, InputFormat, OutputFormat, Piece, Rows};
pub use text_input::TextInput;
pub use text_output::{TextOutput, TextRows};
