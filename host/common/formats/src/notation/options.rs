//! The options of a notation, and how advice spells them in SQL and elsewhere.

use std::collections::BTreeMap;

use crate::json::shown;

/// The options that can be set for all columns, or for one.
pub const COLUMN_OPTIONS: [&str; 9] = [
    "date-format",
    "time-format",
    "timestamp-format",
    "time-zone",
    "decimal-separator",
    "thousands-separator",
    "number-units",
    "null-values",
    "boolean-format",
];

/// The values of options, by their names without any prefix.
pub type OptionValues = BTreeMap<String, String>;

/// Sorts options whose keys are `COLUMN.NAME` by their columns.
pub fn group_by_column<'a>(options: impl IntoIterator<Item = (&'a str, &'a str)>) -> BTreeMap<String, OptionValues> {
    let mut columns = BTreeMap::<String, OptionValues>::new();
    for (key, value) in options {
        let (column, name) = key.rsplit_once('.').unwrap_or((key, ""));
        columns.entry(column.to_owned()).or_default().insert(name.to_owned(), value.to_owned());
    }
    columns
}

#[derive(Debug)]
pub struct InvalidOption {
    /// The option's full name.
    pub key: String,
    pub reason: String,
}

/// Whether an option is set for all columns or for one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    Table,
    Column,
}

/// Gives the options of a column the names under which its user sets them.
#[derive(Debug, Clone, Default)]
pub struct OptionNames {
    /// What the names begin with in SQL, such as `value.csv.`. It is empty for the options of a connector.
    pub sql_prefix: String,
    /// The column's name, or the path of a nested field.
    pub column: String,
    /// Whether the table has several columns of dates or times.
    pub has_several_times: bool,
}

impl OptionNames {
    pub fn key(&self, scope: Scope, name: &str) -> String {
        let Self { sql_prefix, column, .. } = self;
        if scope == Scope::Table || column.is_empty() {
            return format!("{sql_prefix}{name}");
        }
        format!("{sql_prefix}fields.{column}.{name}")
    }

    pub(super) fn option(&self, scope: Scope, name: &str) -> String {
        let key = self.key(scope, name);
        match key.strip_prefix("fields.") {
            // Outside SQL, this is an entry of a table. TOML and shells both accept this spelling.
            Some(entry) => format!("fields.{entry:?}"),
            None => self.quoted(&key),
        }
    }

    /// Returns a setting that the user can paste.
    pub(super) fn setting(&self, scope: Scope, name: &str, value: &str) -> String {
        format!("{} = {}", self.option(scope, name), self.quoted(value))
    }

    fn quoted(&self, text: &str) -> String {
        if self.sql_prefix.is_empty() { format!("{text:?}") } else { format!("'{}'", text.replace('\'', "''")) }
    }
}

/// The options that apply to one column. Its own take precedence over the table's.
pub(super) struct Given<'a> {
    pub table: &'a OptionValues,
    pub own: &'a OptionValues,
    pub names: &'a OptionNames,
}

impl<'a> Given<'a> {
    pub fn text(&self, name: &str) -> Option<&'a str> {
        self.own.get(name).or_else(|| self.table.get(name)).map(String::as_str)
    }

    pub fn list(&self, name: &str) -> Vec<&'a str> {
        self.text(name).unwrap_or_default().split(';').map(str::trim).filter(|item| !item.is_empty()).collect()
    }

    pub fn scope(&self, name: &str) -> Scope {
        if self.own.contains_key(name) { Scope::Column } else { Scope::Table }
    }

    pub fn invalid(&self, name: &str, reason: String) -> InvalidOption {
        InvalidOption { key: self.names.key(self.scope(name), name), reason }
    }

    pub fn unexpected(&self, name: &str, expected: &str) -> InvalidOption {
        let value = shown(self.text(name).unwrap_or_default());
        self.invalid(name, format!("it is {value}, but has to be {expected}"))
    }
}
