//! Tells the user of a mirror how to make the target accept a row of the source.
//!
//! A target that was created from a dump has constraints and enum types, and a mirror does not follow their changes.
//! The statements here are only advice, because a constraint may also be the user's own.

use postgres_protocol::escape::escape_literal;
use serde_json::Value;

use super::statement::Statement;
use crate::catalog::{Column, Table, TableName};
use crate::client::identifier;
use crate::error::{Error, Objects, ServerError, shortened};
use crate::to_json::write_value;

const NOT_NULL_VIOLATION: &str = "23502";
const CHECK_VIOLATION: &str = "23514";

/// Maximum number of missing enum values that one error names.
const ENUM_VALUES_MAX: usize = 8;

/// Skipping the row is no remedy, since the copy would then differ from the source.
pub const MATCH_SOURCE: &str =
    "change the target table to match the source, then resync it if it is paused (`millrace mirror resync`)";

/// Adds the SQL that repairs the target to a message.
pub fn advise(message: &str, sql: &str) -> Error {
    Error::unusable(
        format!("{message}. To accept such rows, run this in the target: {sql}"),
        "then resync the table if it is paused (`millrace mirror resync`)",
    )
}

pub fn refusal(table: &TableName, error: &ServerError, sql: &str) -> Error {
    advise(&format!("the target table {table} refused a row: {error}"), sql)
}

/// Adds advice to an error, if a row has violated a constraint.
pub fn explain(table: &TableName, error: Error) -> Error {
    if let Error::Server(error) = &error
        && let Some(sql) = drop_constraint(table, error)
    {
        return refusal(table, error, &sql);
    }
    error
}

pub fn drop_not_null(table: &TableName, column: &str) -> String {
    format!("ALTER TABLE {} ALTER {} DROP NOT NULL", table.quoted(), identifier(column))
}

/// Returns the statement that drops a violated `NOT NULL` or `CHECK` constraint of a table or a domain.
pub fn drop_constraint(table: &TableName, error: &ServerError) -> Option<String> {
    let Objects { schema, table: violated, column, domain, constraint, has_context } = &*error.objects;
    if let Some(domain) = domain {
        let domain = format!("{}.{}", identifier(schema.as_ref()?), identifier(domain));
        return match error.code.as_str() {
            NOT_NULL_VIOLATION => Some(format!("ALTER DOMAIN {domain} DROP NOT NULL")),
            CHECK_VIOLATION => {
                Some(format!("ALTER DOMAIN {domain} DROP CONSTRAINT {}", identifier(constraint.as_ref()?)))
            }
            _ => None,
        };
    }

    // The error may come from a trigger that has written to another table.
    let names_target = schema.as_ref() == Some(&table.schema) && violated.as_ref() == Some(&table.table);
    if *has_context && !names_target {
        return None;
    }

    // The server names the partition, but an inherited constraint can only be dropped from the whole table.
    match error.code.as_str() {
        NOT_NULL_VIOLATION => Some(drop_not_null(table, column.as_ref()?)),
        CHECK_VIOLATION => {
            Some(format!("ALTER TABLE {} DROP CONSTRAINT {}", table.quoted(), identifier(constraint.as_ref()?)))
        }
        _ => None,
    }
}

/// Returns the statements that add a change's values to the enum types that lack them.
pub fn add_enum_values(table: &Table, statement: &Statement, values: &[Option<&str>]) -> Option<String> {
    let mut statements = Vec::new();
    for (name, value) in statement.action.parameters().zip(values) {
        let column = table.columns.iter().find(|column| column.name == name)?;
        let Some(value) = value else { continue };

        for label in missing_labels(column, value).unwrap_or_default() {
            let literal = escape_literal(&shortened(&label));
            let sql = format!(
                "ALTER TYPE {} ADD VALUE IF NOT EXISTS {}",
                column.type_name.trim_end_matches("[]"),
                literal.trim()
            );
            if !statements.contains(&sql) && statements.len() < ENUM_VALUES_MAX {
                statements.push(sql);
            }
        }
    }

    if statements.is_empty() { None } else { Some(statements.join("; ")) }
}

/// Returns `None` unless the column is an enum or an array of enums.
fn missing_labels(column: &Column, value: &str) -> Option<Vec<String>> {
    let known: Vec<String> = serde_json::from_str(column.accepted_labels.as_ref()?).ok()?;
    let mut json = Vec::new();
    write_value(&column.kind, None, value, &mut json).ok()?;

    let mut missing = Vec::new();
    let mut pending = vec![serde_json::from_slice(&json).ok()?];
    while let Some(value) = pending.pop() {
        match value {
            Value::Array(items) => pending.extend(items.into_iter().rev()),
            Value::String(label) if !known.contains(&label) => missing.push(label),
            _ => {}
        }
    }
    Some(missing)
}
