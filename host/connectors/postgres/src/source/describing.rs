//! Describes the columns of a table for a sink that creates it: in types that any PostgreSQL server has, and as typed rows.

use std::collections::{BTreeSet, HashMap};

use millrace_connector_api::InputSchema;
use millrace_connector_api::change_events::{DescribedColumn, Description, SnapshotPhase};
use millrace_formats::typed::{PRECISION_MAX, RowType};

use super::options::{Options, SnapshotMode};
use super::source_table::{Declared, SourceTable};
use crate::catalog::Table;
use crate::client::{Connection, number_array};
use crate::error::{Error, Result};
use crate::oids;
use crate::types::{Kind, Kinds, NESTING_MAX, numeric_digits};

/// Maximum number of types that are remembered.
const KNOWN_MAX: usize = 10_000;

/// Resolves types with their modifiers to the innermost type, and counts the arrays around that. The last column is its
/// name, unless another server may lack it (enums, extensions) or have other objects behind it (the types `reg…`).
const TYPES: &str = "\
    WITH RECURSIVE levels(asked, asked_modifier, oid, modifier, arrays, depth) AS ( \
        SELECT oid, modifier, oid, modifier, 0, 0 FROM unnest($1::oid[], $2::int[]) AS asked(oid, modifier) UNION ALL \
        SELECT asked, asked_modifier, coalesce(nullif(typbasetype, 0), typelem), greatest(modifier, typtypmod), \
            arrays + (typbasetype = 0)::int, depth + 1 \
        FROM levels JOIN pg_type USING (oid) WHERE (typbasetype <> 0 OR typinput = 'array_in'::regproc) AND depth < $3) \
    SELECT DISTINCT ON (1, 2) asked, asked_modifier, oid, modifier, arrays, \
        CASE WHEN typnamespace = 'pg_catalog'::regnamespace AND typtype IN ('b', 'r', 'm') AND typname !~ '^(reg|pg_|aclitem)' \
        THEN format_type(oid, modifier) END \
    FROM levels LEFT JOIN pg_type USING (oid) ORDER BY 1, 2, depth DESC";

const INTEGERS: [u32; 2] = [oids::SMALLINT, oids::INTEGER];

#[derive(Default)]
pub struct Describer {
    pub kinds: Kinds,
    /// By id and modifier: both types of a single value, and whether the type is an array of those.
    known: HashMap<(u32, i32), (String, String, bool)>,
}

/// Returns the columns and the primary key of a table.
pub async fn schema(connection: &mut Connection, name: &str) -> Result<InputSchema> {
    let mut describer = Describer::default();
    let table = Table::find(connection, &mut describer.kinds, name).await?;
    let declared: Vec<_> = table.columns.iter().map(|it| (it.name.as_str(), it.type_oid, it.type_modifier)).collect();
    let columns = describer.columns(connection, &table, &declared).await?;
    let is_text_number = |it: &&DescribedColumn| it.stored.starts_with("numeric") && it.typed.contains("STRING");
    let text_numbers = columns.iter().filter(is_text_number).map(|column| column.name.clone()).collect();

    let key = table.primary_key().unwrap_or_default().to_vec();
    let description = Description {
        columns,
        key,
        first: false,
        continues: false,
        origin: String::new(),
        snapshot: SnapshotPhase::None,
    };
    Ok(InputSchema { row_type: row_type_of(&table, &description)?, key: description.key, text_numbers })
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
        let origin = table.table.origin.clone();
        let continues = options.snapshot == SnapshotMode::Initial;
        let columns = self.columns(connection, &table.table, columns).await?;
        let description = Description { columns, key, first: false, continues, origin, snapshot: SnapshotPhase::None };
        // The stream may still have changes from a time when the table had no columns.
        let is_typed = options.typed && !description.columns.is_empty();
        let row_type = is_typed.then(|| row_type_of(&table.table, &description)).transpose()?;
        Ok((Some(description), row_type))
    }

    async fn columns(
        &mut self,
        connection: &mut Connection,
        table: &Table,
        columns: &[Declared<'_>],
    ) -> Result<Vec<DescribedColumn>> {
        self.learn(connection, columns.iter().map(|(_, oid, modifier)| (*oid, *modifier)).collect()).await?;

        let mut described = Vec::new();
        for (name, oid, modifier) in columns {
            let (mut stored, mut typed, is_array) =
                self.known.get(&(*oid, *modifier)).cloned().ok_or(Error::Protocol("a type was not described"))?;
            if is_array {
                let dimensions = table.columns.iter().find(|column| column.name == *name).map_or(1, |it| it.dimensions);
                stored += "[]";
                typed = (0..dimensions.max(1)).fold(typed, |item, _| format!("ARRAY<{item}>"));
            }
            described.push(DescribedColumn { name: (*name).to_owned(), stored, typed, continues: false, fill: None });
        }
        Ok(described)
    }

    /// Looks up the types of many tables together, so that describing them takes no further round trips.
    pub async fn learn_tables(&mut self, connection: &mut Connection, tables: Vec<&Table>) -> Result<()> {
        let types = tables.iter().flat_map(|table| &table.columns).map(|it| (it.type_oid, it.type_modifier)).collect();
        self.learn(connection, types).await
    }

    async fn learn(&mut self, connection: &mut Connection, types: BTreeSet<(u32, i32)>) -> Result<()> {
        if types.iter().all(|wanted| self.known.contains_key(wanted)) {
            return Ok(());
        }
        if self.known.len() >= KNOWN_MAX {
            self.known.clear();
        }

        let oids = number_array(types.iter().map(|(oid, _)| *oid));
        let modifiers = number_array(types.iter().map(|(_, modifier)| *modifier));
        let rows = connection.query(TYPES, &[&oids, &modifiers, &NESTING_MAX.to_string()]).await?;
        let used = rows.iter().flat_map(|row| [row.get(0), row.get(2)]).collect::<Result<Vec<u32>>>()?;
        self.kinds.learn(connection, &used).await?;

        for row in rows {
            let base = row.get(2)?;
            let arrays: u32 = row.get(4)?;
            let stored = row.optional::<String>(5)?.filter(|name| !name.contains('"'));
            let typed = typed(&self.kinds.of(connection, base).await?, base, row.get(3)?);
            let typed = (1..arrays).fold(typed, |item, _| format!("ARRAY<{item}>"));
            let found = (stored.unwrap_or_else(|| "text".to_owned()), typed, arrays > 0);
            self.known.insert((row.get(0)?, row.get(1)?), found);
        }
        Ok(())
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
