//! Describes the columns of a table for a sink that creates it: in types that any PostgreSQL server has, and as typed rows.

use std::collections::HashMap;

use millrace_connector_api::InputSchema;
use millrace_connector_api::change_events::{DescribedColumn, Description};
use millrace_formats::typed::{PRECISION_MAX, RowType};

use super::options::{Options, SnapshotMode};
use super::source_table::{Declared, SourceTable};
use crate::catalog::Table;
use crate::client::Connection;
use crate::error::{Error, Result};
use crate::oids;
use crate::types::{Kind, Kinds, NESTING_MAX, numeric_digits};

/// Maximum number of types that are remembered.
const KNOWN_MAX: usize = 10_000;

/// Another server lacks this one's enums and extensions, and has other objects behind the types `reg…`.
const TYPE: &str = "\
    SELECT typbasetype, typtypmod, CASE WHEN typinput = 'array_in'::regproc THEN typelem ELSE 0 END, \
        CASE WHEN typnamespace = 'pg_catalog'::regnamespace AND typtype IN ('b', 'r', 'm') AND typname !~ '^(reg|pg_|aclitem)' \
        THEN format_type(oid, $2) END \
    FROM pg_type WHERE oid = $1";

const INTEGERS: [u32; 2] = [oids::SMALLINT, oids::INTEGER];

#[derive(Default)]
pub struct Describer {
    kinds: Kinds,
    /// By id and modifier: both types of a single value, and whether the type is an array of those.
    known: HashMap<(u32, i32), (String, String, bool)>,
}

/// Returns the columns and the primary key of a table.
pub async fn schema(connection: &mut Connection, name: &str) -> Result<InputSchema> {
    let mut describer = Describer::default();
    let table = Table::find(connection, &mut describer.kinds, name).await?;
    let declared: Vec<_> = table.columns.iter().map(|it| (it.name.as_str(), it.type_oid, it.type_modifier)).collect();
    let columns = describer.columns(connection, &table, &declared).await?;
    let key = table.primary_key().unwrap_or_default().to_vec();
    let description = Description { columns, key, first: false, continues: false, origin: String::new() };
    Ok(InputSchema { row_type: row_type_of(&table, &description)?, key: description.key })
}

fn row_type_of(table: &Table, description: &Description) -> Result<RowType> {
    let untyped = |reason| {
        Error::unusable(
            format!("the columns of {} cannot be mapped to Millrace types: {reason}", table.name),
            "exclude the table (mirror: --exclude)",
        )
    };
    description.row_type().map_err(untyped)
}

impl Describer {
    /// Returns the description of some columns, if the options ask for one, and the types to which their values are converted.
    pub async fn describe(
        &mut self,
        connection: &mut Connection,
        table: &SourceTable,
        columns: &[Declared<'_>],
        options: &Options,
    ) -> Result<(Option<Description>, Option<RowType>)> {
        if !options.describe {
            return Ok((None, options.row_type_of(&table.table.name).cloned()));
        }
        let key = table.key.iter().map(|column| column.name.clone()).collect();
        let origin = table.table.origin(connection).await?;
        let continues = options.snapshot == SnapshotMode::Initial;
        let columns = self.columns(connection, &table.table, columns).await?;
        let description = Description { columns, key, first: false, continues, origin };
        let row_type = options.typed.then(|| row_type_of(&table.table, &description)).transpose()?;
        Ok((Some(description), row_type))
    }

    async fn columns(
        &mut self,
        connection: &mut Connection,
        table: &Table,
        columns: &[Declared<'_>],
    ) -> Result<Vec<DescribedColumn>> {
        let mut described = Vec::new();
        for (name, oid, modifier) in columns {
            let (mut stored, mut typed, is_array) = self.types(connection, *oid, *modifier).await?;
            if is_array {
                let dimensions = table.columns.iter().find(|column| column.name == *name).map_or(1, |it| it.dimensions);
                stored += "[]";
                typed = (0..dimensions.max(1)).fold(typed, |item, _| format!("ARRAY<{item}>"));
            }
            described.push(DescribedColumn { name: (*name).to_owned(), stored, typed, continues: false });
        }
        Ok(described)
    }

    async fn types(&mut self, connection: &mut Connection, oid: u32, modifier: i32) -> Result<(String, String, bool)> {
        if let Some(known) = self.known.get(&(oid, modifier)) {
            return Ok(known.clone());
        }
        let mut base = oid;
        let mut base_modifier = modifier;
        let mut arrays = 0;
        let mut stored = None;
        for _ in 0..NESTING_MAX {
            let Some(row) = connection.query(TYPE, &[&base.to_string(), &base_modifier.to_string()]).await?.pop()
            else {
                break;
            };
            match (row.get(0)?, row.get(2)?) {
                (0, 0) => {
                    stored = row.optional::<String>(3)?.filter(|name| !name.contains('"'));
                    break;
                }
                (0, element) => (base, arrays) = (element, arrays + 1),
                (domain_base, _) => (base, base_modifier) = (domain_base, base_modifier.max(row.get(1)?)),
            }
        }
        let typed = typed(&self.kinds.of(connection, base).await?, base, base_modifier);
        let typed = (1..arrays).fold(typed, |item, _| format!("ARRAY<{item}>"));
        let found = (stored.unwrap_or_else(|| "text".to_owned()), typed, arrays > 0);
        if self.known.len() < KNOWN_MAX {
            self.known.insert((oid, modifier), found.clone());
        }
        Ok(found)
    }
}

/// Returns a type that holds the values exactly.
fn typed(kind: &Kind, oid: u32, modifier: i32) -> String {
    match kind {
        Kind::Integer if INTEGERS.contains(&oid) => "INT".to_owned(),
        Kind::Numeric
            if let Some((precision, scale)) = numeric_digits(modifier)
                && precision <= PRECISION_MAX.into()
                && (0..=precision).contains(&scale) =>
        {
            format!("DECIMAL({precision}, {scale})")
        }
        Kind::Money(money) => format!("DECIMAL(19, {})", money.digits),
        // Not all engines read Iceberg's own UUIDs.
        Kind::Numeric | Kind::Uuid => "STRING".to_owned(),
        _ => kind.typed().to_string(),
    }
}
