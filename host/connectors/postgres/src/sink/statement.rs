//! The statements that change rows: one each, or several new ones.
//!
//! Parts store these descriptions instead of SQL, so that a user who can write a part cannot run SQL as the sink's user.

use serde::{Deserialize, Serialize};

use crate::catalog::{Column, Table, TableName};
use crate::client::identifier;
use crate::error::Result;
use crate::types::{FIRST_OWN_OID, Kind};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    pub table: TableName,
    pub action: Action<String>,
}

/// What happens to a row. The parameters are the values of `columns`, and then those of `row`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Action<C> {
    Insert {
        columns: Vec<C>,
    },
    /// An existing row gets the values of `updated`. It must already have those of `fixed`, which cannot be updated.
    Upsert {
        columns: Vec<C>,
        key: Vec<C>,
        updated: Vec<C>,
        fixed: Vec<C>,
        /// Whether an update is tried first. The server refuses to upsert a row that it could not insert, even if it exists.
        updates_first: bool,
    },
    /// The row has to exist.
    Update {
        columns: Vec<C>,
        row: Match<C>,
    },
    Delete {
        row: Match<C>,
    },
    DeleteAll,
}

/// How a row is found.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Match<C> {
    Key(Vec<C>),
    /// Any one row with these values, in a table without a key.
    Equal(Vec<C>),
}

impl Action<usize> {
    /// Returns the column of each parameter.
    pub fn parameters(&self) -> impl Iterator<Item = usize> {
        let (columns, row) = match self {
            Self::Insert { columns } | Self::Upsert { columns, .. } => (&columns[..], None),
            Self::Update { columns, row } => (&columns[..], Some(row)),
            Self::Delete { row } => (&[][..], Some(row)),
            Self::DeleteAll => (&[][..], None),
        };
        columns.iter().chain(row.into_iter().flat_map(|(Match::Key(columns) | Match::Equal(columns))| columns)).copied()
    }

    /// Replaces the positions of columns by their names.
    pub fn named(&self, names: impl Fn(&[usize]) -> Vec<String>) -> Action<String> {
        let of_match = |row: &Match<usize>| match row {
            Match::Key(columns) => Match::Key(names(columns)),
            Match::Equal(columns) => Match::Equal(names(columns)),
        };
        match self {
            Self::Insert { columns } => Action::Insert { columns: names(columns) },
            Self::Upsert { columns, key, updated, fixed, updates_first } => Action::Upsert {
                columns: names(columns),
                key: names(key),
                updated: names(updated),
                fixed: names(fixed),
                updates_first: *updates_first,
            },
            Self::Update { columns, row } => Action::Update { columns: names(columns), row: of_match(row) },
            Self::Delete { row } => Action::Delete { row: of_match(row) },
            Self::DeleteAll => Action::DeleteAll,
        }
    }
}

impl Statement {
    /// Returns what is wrong if the statement changes no row.
    pub fn fault_without_row(&self, table: &Table) -> Option<&'static str> {
        match &self.action {
            Action::Upsert { updated, fixed, .. } if !fixed.is_empty() && !updated.is_empty() => {
                Some("it changes a column that is GENERATED ALWAYS AS IDENTITY, which has to be BY DEFAULT for that")
            }
            Action::Update { .. } => {
                Some("the row is missing or has another identity, and the record cannot create it")
            }
            Action::Delete { row: Match::Equal(_) } => Some("the table has no key, and no row has these values"),
            Action::Delete { .. } | Action::DeleteAll if table.may_miss_deletes => Some(
                "a row stays, since no policy lets the user delete it, or it is in a table that inherits from this one",
            ),
            _ => None,
        }
    }

    /// Returns the number of values of each row, if one statement for several rows does the same as one for each.
    pub fn combined_width(&self, table: &Table) -> Option<usize> {
        match &self.action {
            // A trigger could tell the difference.
            _ if table.kind != 'r' || table.has_triggers => None,
            Action::Insert { columns } => Some(columns),
            Action::Upsert { columns, fixed, updates_first: false, .. } if fixed.is_empty() => Some(columns),
            _ => None,
        }
        .map(Vec::len)
        .filter(|width| *width > 0)
    }

    /// Returns the `COPY` that does the same as this statement for several rows, unless it fails. For upserts it fails at a row
    /// that exists.
    pub fn copy_sql(&self, table: &Table, has_new_keys: bool) -> Option<String> {
        // COPY would read an interval by the fields that its column declares.
        let is_limited_interval = |column: &Column| {
            let kind = if let Kind::Array { element, .. } = &column.kind { element } else { &column.kind };
            *kind == Kind::OtherTime && column.base_modifier >= 0
        };
        let columns = match &self.action {
            _ if table.needs_insert || table.columns.iter().any(is_limited_interval) => return None,
            Action::Insert { columns } => columns,
            Action::Upsert { columns, .. } if has_new_keys => columns,
            _ => return None,
        };
        // COPY would not check the null of a column that is left out against its domain.
        if table.columns.iter().any(|column| column.type_oid >= FIRST_OWN_OID && !columns.contains(&column.name)) {
            return None;
        }
        self.combined_width(table)?;
        Some(format!("COPY {} ({}) FROM STDIN", table.name.quoted(), list(columns, ", ", |name, _| name)))
    }

    /// Returns the SQL for the table as it is now, and for so many rows.
    pub fn sql(&self, table: &Table, rows: usize) -> Result<String> {
        let (name, alone) = (table.name.quoted(), table.alone());
        let insert = |columns: &[String]| {
            let row = |row| {
                (1..=columns.len()).map(|at| format!("${}", row * columns.len() + at)).collect::<Vec<_>>().join(", ")
            };
            let (names, values) =
                (list(columns, ", ", |name, _| name), (0..rows).map(row).collect::<Vec<_>>().join("), ("));
            match columns.is_empty() {
                true => format!("INSERT INTO {name} DEFAULT VALUES"),
                false => format!("INSERT INTO {name} AS stored ({names}) OVERRIDING SYSTEM VALUE VALUES ({values})"),
            }
        };
        Ok(match &self.action {
            Action::Insert { columns } => insert(columns),
            Action::Upsert { columns, key, updated, fixed, updates_first } => {
                let set = list(updated, ", ", |name, _| format!("{name} = excluded.{name}"));
                let same = list(fixed, "", |name, _| format!(" AND stored.{name} = excluded.{name}"));
                let action = if updated.is_empty() {
                    "NOTHING".to_owned()
                } else {
                    format!("UPDATE SET {set} WHERE true{same}")
                };
                let insert =
                    if *updates_first { update_or_insert(table, columns, key, updated)? } else { insert(columns) };
                format!("{insert} ON CONFLICT ({}) DO {action}", list(key, ", ", |name, _| name))
            }
            Action::Update { columns, row } => {
                let set = list(columns, ", ", |name, value| format!("{name} = {value}"));
                format!("UPDATE {alone} SET {set} WHERE {}", condition(table, row, columns.len())?)
            }
            Action::Delete { row: row @ Match::Key(_) } if table.may_miss_deletes => {
                checked_delete(table, &condition(table, row, 0)?)
            }
            Action::DeleteAll if table.may_miss_deletes => checked_delete(table, "true"),
            Action::Delete { row } => format!("DELETE FROM {alone} WHERE {}", condition(table, row, 0)?),
            // TRUNCATE would lock readers out, and show those with an older snapshot an empty table.
            Action::DeleteAll => format!("DELETE FROM {alone}"),
        })
    }
}

/// Returns a statement that gives a row unless it has missed one.
fn checked_delete(table: &Table, condition: &str) -> String {
    let [own, all] = [table.alone(), table.name.quoted()].map(|name| format!("FROM {name} WHERE {condition}"));
    format!(
        "WITH millrace_deleted AS (DELETE {own} RETURNING 1) SELECT FROM millrace_deleted \
         HAVING count(*) >= (SELECT count(*) {own}) AND (count(*) > 0 OR NOT EXISTS (SELECT {all}))"
    )
}

fn update_or_insert(table: &Table, columns: &[String], key: &[String], updated: &[String]) -> Result<String> {
    let (mut values, mut set, mut found) = (Vec::new(), Vec::new(), Vec::new());
    for (number, name) in (1..).zip(columns) {
        let column = &table.columns[table.position(name)?];
        let (quoted, value) = (identifier(name), format!("${number}::{}", column.type_name));
        if key.contains(name) {
            found.push(format!("{quoted} {} {value}", column.operator("=")));
        } else if updated.contains(name) {
            set.push(format!("{quoted} = {value}"));
        }
        values.push(value);
    }
    let (alone, found) = (table.alone(), found.join(" AND "));
    let update = match set.is_empty() {
        true => format!("SELECT FROM {alone} WHERE {found}"),
        false => format!("UPDATE {alone} SET {} WHERE {found} RETURNING 1", set.join(", ")),
    };
    Ok(format!(
        "WITH found AS ({update}) INSERT INTO {} AS stored ({}) OVERRIDING SYSTEM VALUE SELECT {} WHERE NOT EXISTS (TABLE found)",
        table.name.quoted(),
        list(columns, ", ", |name, _| name),
        values.join(", ")
    ))
}

/// Returns the condition that finds a row by the parameters after the first `skipped`.
fn condition(table: &Table, row: &Match<String>, skipped: usize) -> Result<String> {
    let (Match::Key(columns) | Match::Equal(columns)) = row;
    let mut conditions = Vec::new();
    for (number, name) in (skipped + 1..).zip(columns) {
        let column = &table.columns[table.position(name)?];
        // The cast rounds the value as the insert did.
        let (name, value) = (identifier(name), format!("${number}::{}", column.declared_type));
        conditions.push(match row {
            Match::Key(_) => format!("{name} {} {value}", column.operator("=")),
            // Some types have no equality, and some collations take different texts for equal.
            Match::Equal(_) => format!("{name}::text COLLATE \"C\" IS NOT DISTINCT FROM {value}::text"),
        });
    }
    let all = conditions.join(" AND ");
    Ok(match row {
        Match::Key(_) => all,
        Match::Equal(_) => {
            format!("(tableoid, ctid) = (SELECT tableoid, ctid FROM {} WHERE {all} LIMIT 1)", table.alone())
        }
    })
}

/// Joins what `item` makes of each column's quoted name and its parameter.
fn list(columns: &[String], separator: &str, item: impl Fn(String, String) -> String) -> String {
    let items = (1..).zip(columns).map(|(number, name)| item(identifier(name), format!("${number}")));
    items.collect::<Vec<_>>().join(separator)
}
