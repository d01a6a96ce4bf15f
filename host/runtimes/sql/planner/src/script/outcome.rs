//! What a script does.

/// The kind of a script's result, which tells a client what to do next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The script has only DDL and `SET` statements.
    Declared,
    /// It ends with `EXPLAIN`, `SHOW` or `DESCRIBE`.
    Answer { columns: Vec<String>, rows: Vec<Vec<String>> },
    /// Its job returns rows to the client.
    Query {
        /// Names and types.
        columns: Vec<(String, String)>,
        /// The types of additional columns, which the client sorts by but does not show.
        sort_types: Vec<String>,
        /// Whether the result is a changelog.
        is_updating: bool,
        /// The keys by which the client sorts: `(column, is_descending, nulls_first)`.
        order: Vec<(usize, bool, bool)>,
        /// The number of rows after which the result is complete.
        limit: Option<u64>,
    },
    /// Its job writes to tables.
    Insert,
}
