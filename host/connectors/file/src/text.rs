//! Reads lines, CSV and JSON, in any store, encoding and compression.

pub mod compression;
pub mod content;
pub mod csv_head;
pub mod csv_layout;
pub mod csv_mismatch;
pub mod csv_records;
pub mod csv_values;
pub mod csv_widths;
pub mod foreign;
pub mod input;
pub mod json_columns;
pub mod json_document;
pub mod json_syntax;
pub mod lines;
pub mod mark;
pub mod records;
pub mod rejects;
pub mod split_reader;
pub mod text_form;
pub mod waiting;
