//! Parses the statements that only read, with PostgreSQL's precedence.

pub mod ast;
mod calls;
mod expressions;
mod lexer;
mod parser;
mod queries;
mod statements;

pub use parser::{keywords, name_parts, quoted};
pub use statements::{first_statement, type_name};
