//! What a script does.

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// It only declares and sets.
    Declared,
    /// It ends with `EXPLAIN`, `SHOW` or `DESCRIBE`.
    Answer {
        columns: Vec<String>,
        rows: Vec<Vec<String>>,
    },
    Query {
        /// Names and types.
        columns: Vec<(String, String)>,
        /// The types of further columns, which are only for the order.
        sort_types: Vec<String>,
        is_updating: bool,
        /// How a client sorts the rows: each column with whether it descends, and whether it has nulls first.
        order: Vec<(usize, bool, bool)>,
        /// The number of rows after which the table is final.
        limit: Option<u64>,
    },
    Insert,
}
