//! Reads lines, CSV and JSON lines, in any store, encoding and compression.

pub mod compression;
pub mod content;
pub mod csv_layout;
pub mod foreign;
pub mod input;
pub mod lines;
pub mod mark;
pub mod records;
pub mod split_reader;
pub mod text_form;
pub mod waiting;
