//! `pg_catalog` and `information_schema`, as far as clients read them. They describe only the tenant's stored tables.

mod definitions;
mod rows;

use crate::context::Context;
use crate::error::Result;
use crate::values::text;
use crate::values::types::{TYPES, Type};
use crate::values::value::Value;
use definitions::{INFORMATION_SCHEMA, PG_CATALOG};

/// A function in PostgreSQL.
pub const KEYWORDS: &str = "pg_get_keywords";

pub struct Relation {
    pub columns: Vec<(&'static str, Type)>,
    /// An array of arrays.
    pub rows: Value,
}

pub fn relation(schema: &str, name: &str, context: &Context<'_>) -> Result<Option<Relation>> {
    let relations = match schema {
        "pg_catalog" => PG_CATALOG,
        "information_schema" => INFORMATION_SCHEMA,
        _ => &[],
    };
    let Some((_, definition)) = relations.iter().find(|(known, _)| *known == name) else { return Ok(None) };
    let mut columns = Vec::new();
    let mut defaults = Vec::new();
    for mut words in definition.split(", ").map(|column| column.splitn(3, ' ')) {
        let [name, type_name] = [words.next(), words.next()].map(Option::unwrap_or_default);
        let element =
            TYPES.iter().find(|info| info.name == type_name.trim_start_matches('_')).map_or(Type::Text, |info| info.of);
        let of = if type_name.starts_with('_') { element.array()? } else { element };
        columns.push((name, of));
        defaults.push(words.next().map(|default| text::read(default.trim_matches('\''), of, context)).transpose()?);
    }
    let complete = |given: rows::Row| {
        let value = |((name, _), default): (&(&str, Type), &Option<Value>)| {
            given.iter().find(|(known, _)| known == name).map(|(_, value)| value).or(default.as_ref()).cloned()
        };
        columns.iter().zip(&defaults).map(value).collect::<Value>()
    };
    let rows = rows::of(name, context)?.into_iter().map(complete).collect();
    Ok(Some(Relation { columns, rows }))
}
