//! The options of a table while inference adds to them. They are named without the format's prefix.

use crate::dialect::Dialect;
use crate::notation::Notation;
use crate::options::Options;
use crate::table::{Table, TableError};

#[derive(Clone)]
pub struct Draft {
    /// It has no columns.
    pub table: Table,
    /// `csv.` or `json.`.
    pub prefix: String,
    /// The inferred options of single columns. They are kept apart, so that a wide table does not slow down each lookup.
    pub column_options: Vec<(String, String)>,
    pub warnings: Vec<String>,
}

impl Draft {
    pub fn new(table: &Table, format: &str) -> Self {
        let table = Table { columns: Vec::new(), ..table.clone() };
        Self { table, prefix: format!("{format}."), column_options: Vec::new(), warnings: Vec::new() }
    }

    pub fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        Options::new(&self.table).text(&self.key(name))
    }

    pub fn flag(&self, name: &str) -> Result<Option<bool>, TableError> {
        Options::new(&self.table).flag(&self.key(name))
    }

    pub fn line_count(&self, name: &str) -> Result<usize, TableError> {
        Ok(Options::new(&self.table).number(&self.key(name))?.unwrap_or(0))
    }

    /// Adds an option, unless it is already set.
    pub fn set(&mut self, name: &str, value: &str) {
        if self.get(name).is_none() {
            let key = self.key(name);
            self.table.options.push((key, value.to_owned()));
        }
    }

    /// Returns a copy on which an option can be tried.
    pub fn with(&self, name: &str, value: &str) -> Self {
        let mut trial = self.clone();
        trial.set(name, value);
        trial
    }

    pub fn without(&self, names: &[&str]) -> Self {
        let mut trial = self.clone();
        trial.table.options.retain(|(key, _)| names.iter().all(|name| *key != self.key(name)));
        trial
    }

    /// Returns the options that apply to one column, as if they were those of a whole table.
    pub fn of_column(&self, path: &str) -> Self {
        let mut column = Self::new(&self.table, self.prefix.trim_end_matches('.'));
        column.table.options.clear();

        for prefix in [&self.key(&format!("fields.{path}.")), &self.prefix] {
            for (key, value) in &self.table.options {
                if let Some(name) = key.strip_prefix(prefix.as_str()).filter(|name| !name.contains('.')) {
                    column.set(name, value);
                }
            }
        }
        column
    }

    pub fn dialect(&self) -> Result<Dialect, TableError> {
        let notation = Notation::from_options(&Options::new(&self.table), &self.prefix)?;
        // Nobody reads the errors of a trial, and their advice is expensive to find.
        Ok(Dialect { notation: Some(notation), is_exact: true, ignores_errors: true, ..Dialect::FLINK })
    }
}
