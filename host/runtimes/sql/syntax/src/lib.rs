//! The parser of Flink's SQL. It accepts only what the planner understands, so no clause can be overlooked.

pub mod ast;
mod dialects;
mod error;
mod expressions;
mod from;
mod hints;
mod json_forms;
mod lexer;
mod materialized;
mod outline;
mod parser;
mod patterns;
mod queries;
mod quoting;
mod special_forms;
mod statements;
mod tables;
mod types;

pub use error::{Error, Position, Result};
pub use outline::{Statements, statements, string_literals};
pub use quoting::{quoted_name, quoted_text};
pub use statements::parse;
pub use types::BARE_DECIMAL;
