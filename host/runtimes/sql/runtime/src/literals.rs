//! Finds a script's string literals, for mistakes in variables and in the options of a run, which the planner passes on.

use sql_planner::{File, SqlError, string_literals};

pub(crate) struct Literal {
    pub(crate) text: String,
    file: usize,
    offset: usize,
}

pub(crate) fn all(files: &[File]) -> Vec<Literal> {
    let of_file = |(file, own): (usize, &File)| {
        string_literals(&own.text).map(|(offset, text)| Literal { text, file, offset }).collect::<Vec<_>>()
    };
    files.iter().enumerate().flat_map(of_file).collect()
}

/// Returns each `name` of a `${name}`. A `${secret:name}` is not a variable.
pub(crate) fn variables(text: &str) -> impl Iterator<Item = &str> {
    let names = text.split("${").skip(1).filter_map(|part| Some(part.split_once('}')?.0));
    names.filter(|name| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-')))
}

/// Returns an error at the last literal that contains a text, or else at the beginning of the last file.
pub(crate) fn error_at(files: &[File], text: &str, message: String) -> SqlError {
    let found = all(files).into_iter().rfind(|literal| literal.text.contains(text));
    let (file, offset) = found.map_or((files.len().saturating_sub(1), 0), |literal| (literal.file, literal.offset));
    SqlError::at(files, file, offset, message)
}
