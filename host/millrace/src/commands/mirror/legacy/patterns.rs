//! Compares the patterns of two commands, without asking the database what they match.

use millrace_connector_postgres::selects_table;

/// Returns whether `wide` matches every table that `narrow` does.
pub(super) fn covers_tables(wide: &str, narrow: &str) -> bool {
    // `narrow` is treated as a name, so only a wildcard matches its wildcards.
    let (schema, table) = narrow.split_once('.').unwrap_or(("*", narrow));
    selects_table(&[wide.to_owned()], &[], schema, table)
}

/// Returns whether `wide` matches every column that `narrow` does.
pub(super) fn covers_columns(wide: &str, narrow: &str) -> bool {
    let Some((wide_table, wide_column)) = wide.rsplit_once('.') else { return false };
    let Some((table, column)) = narrow.rsplit_once('.') else { return false };

    // A column is matched like a table without a schema.
    covers_tables(wide_table, table) && covers_tables(wide_column, column)
}
