//! The parts of `pg_catalog` and `information_schema` that clients query. They describe only the tenant's stored
//! tables.

mod definitions;
mod rows;

use crate::context::Context;
use crate::error::Result;
use crate::values::text;
use crate::values::types::{TYPES, Type};
use crate::values::value::Value;
use definitions::{INFORMATION_SCHEMA, PG_CATALOG};

/// A set-returning function in PostgreSQL, which is implemented as a relation here.
pub const KEYWORDS: &str = "pg_get_keywords";

/// A system relation with all of its rows.
pub struct Relation {
    pub columns: Vec<(&'static str, Type)>,
    /// An array of rows, each of which is an array of values.
    pub rows: Value,
}

struct ColumnDefinition {
    name: &'static str,
    ty: Type,
    default: Value,
}

impl ColumnDefinition {
    /// Parses `NAME TYPE [DEFAULT]`.
    fn parse(definition: &'static str, context: &Context<'_>) -> Result<Self> {
        let mut words = definition.splitn(3, ' ');
        let name = words.next().unwrap_or_default();
        let type_name = words.next().unwrap_or_default();

        let element_name = type_name.trim_start_matches('_');
        let element = TYPES.iter().find(|info| info.name == element_name).map_or(Type::Text, |info| info.ty);
        let ty = if type_name.starts_with('_') { element.array()? } else { element };

        let default = match words.next() {
            Some(default) => text::read(default.trim_matches('\''), ty, context)?,
            None => Value::Null,
        };
        Ok(Self { name, ty, default })
    }

    fn value_in(&self, row: &rows::Row) -> Value {
        match row.iter().find(|(name, _)| *name == self.name) {
            Some((_, value)) => value.clone(),
            None => self.default.clone(),
        }
    }
}

/// Builds a system relation, or returns `None` if there is none with this name.
pub fn relation(schema: &str, name: &str, context: &Context<'_>) -> Result<Option<Relation>> {
    let relations = match schema {
        "pg_catalog" => PG_CATALOG,
        "information_schema" => INFORMATION_SCHEMA,
        _ => return Ok(None),
    };
    let Some((_, definition)) = relations.iter().find(|(known, _)| *known == name) else { return Ok(None) };

    let mut columns = Vec::new();
    for column in definition.split(", ") {
        columns.push(ColumnDefinition::parse(column, context)?);
    }

    let select_columns = |row: &rows::Row| columns.iter().map(|column| column.value_in(row)).collect::<Value>();
    let rows = rows::relation_rows(name, context)?.iter().map(select_columns).collect();
    let columns = columns.iter().map(|column| (column.name, column.ty)).collect();
    Ok(Some(Relation { columns, rows }))
}
