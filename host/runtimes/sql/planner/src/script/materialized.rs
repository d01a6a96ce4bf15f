//! Turns a materialized table into a catalog entry and the script of the job that fills it.
//!
//! ```sql
//! -- Before
//! CREATE MATERIALIZED TABLE sales AS SELECT shop, SUM(total) FROM orders GROUP BY shop
//! -- After
//! USE CATALOG millrace;
//! CREATE TEMPORARY TABLE sales (PRIMARY KEY (shop) NOT ENFORCED) WITH ('connector' = 'table', …) AS
//! SELECT shop, SUM(total) FROM orders GROUP BY shop
//! ```

use std::collections::BTreeMap;

use millrace_sql_catalog::{CatalogChange, Entry, StoredColumns};
use sql_scalar::{Field, Type};
use sql_syntax::ast::{ColumnKind, MaterializedTable, Name, ObjectKind, OnConflict, Statement, TableDefinition};
use sql_syntax::{Result, quoted_name, quoted_text};

use super::job::Job;
use super::persistent::Persistent;
use super::printing;
use crate::bind::{Binder, unique};
use crate::catalog::Catalog;
use crate::lower::{Graph, Lowering};
use crate::plan::clock_warning;
use crate::session::{MODE, Session};

const FRESHNESS_MS_DEFAULT: u64 = 1_000;
const CHECKPOINT_INTERVAL: &str = "execution.checkpointing.interval";
/// The options of the job's sink. The cluster sets the variable, because each version of the query has its own table.
const OPTIONS: &str = "('connector' = 'table', 'name' = '${millrace-table}')";
/// As in the host's `connectors/api/src/table.rs`.
const NAME_BYTES_MAX: usize = 63;

fn can_be_key(ty: &Type) -> bool {
    !matches!(ty, Type::Float | Type::Double | Type::Array(_) | Type::Multiset(_) | Type::Map(..) | Type::Row(_))
}

fn check_name(name: &Name) -> Result<()> {
    let text = &name.text;
    if text.len() <= NAME_BYTES_MAX
        && text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || matches!(letter, '_' | '-'))
    {
        return Ok(());
    }
    name.at.fail(format!(
        "the name of a materialized table must have at most {NAME_BYTES_MAX} ASCII letters, digits, _ and -, and \
         begin with a letter or _"
    ))
}

/// Returns the query's unique key, such as its `GROUP BY` columns, or no columns if that cannot be a primary key.
fn derive_primary_key(table: &MaterializedTable, catalog: &Catalog, session: &Session) -> Result<Vec<Name>> {
    let bound = Binder::new(catalog).outermost_query(&table.query.query)?;
    let positions = Lowering::new(&mut Graph::default(), session, catalog).key_of(&bound.rel)?;
    let names = unique(bound.names);

    let mut key = Vec::new();
    for position in positions {
        let is_selected = position < names.len();
        if !is_selected || !can_be_key(&bound.rel.columns[position].ty) {
            return Ok(Vec::new());
        }
        key.push(Name { text: names[position].clone(), at: table.name.at });
    }
    Ok(key)
}

/// Plans the job and discards it, so that errors point into the user's statement. Returns the table's columns.
fn dry_run(
    table: &MaterializedTable,
    persistent: &mut Persistent,
    catalog: &mut Catalog,
    session: &Session,
) -> Result<StoredColumns> {
    let MaterializedTable { name, primary_key, query, .. } = table;
    let mut definition = TableDefinition::empty(name.clone());
    definition.options.push((Name { text: "connector".to_owned(), at: name.at }, sql_tables::STORED.to_owned()));
    definition.primary_key =
        if primary_key.is_empty() { derive_primary_key(table, catalog, session)? } else { primary_key.clone() };

    let inserts = catalog.create_table(definition, OnConflict::Fail, Some(query.query.clone().into()))?;
    let definition = catalog.table(name)?;
    let field = |(name, kind): &(Name, ColumnKind)| match kind {
        ColumnKind::Stored { ty, .. } => Some(Field { name: name.text.clone(), ty: ty.clone() }),
        ColumnKind::Computed(_) => None,
    };
    let fields: Vec<_> = definition.columns.iter().filter_map(field).collect();
    let key: Vec<_> = definition.primary_key.iter().map(|column| column.text.clone()).collect();

    if let Some(field) = fields.iter().find(|field| key.contains(&field.name) && !can_be_key(&field.ty)) {
        return name.at.fail(format!("the column '{}' is {}, which cannot be part of a key", field.name, field.ty));
    }
    if fields.iter().any(|field| field.name == "@kind") {
        return name
            .at
            .fail("the column name '@kind' is reserved for the change kind in changelogs; rename the column");
    }

    let mut job = Job::default();
    job.add(name.at, &Statement::Inserts(Vec::from_iter(inserts)), catalog, session)?;
    persistent.data_warnings.extend(job.graph.data_warnings);
    catalog.forget(ObjectKind::Table, &name.text);
    Ok(StoredColumns { schema: sql_tables::schema(&fields), key })
}

/// Creates or replaces a materialized table, and records the change for the JobManager.
pub(super) fn define(
    table: &MaterializedTable,
    is_refresh: bool,
    persistent: &mut Persistent,
    catalog: &mut Catalog,
    session: &Session,
) -> Result<()> {
    let name = &table.name;
    check_name(name)?;
    let (session, filters_statement) = &session.with_temporal_filters(table.has_temporal_filters);
    let columns = dry_run(table, persistent, catalog, session)?;
    persistent.record_lookups(catalog);

    // The job will not see this script's own objects, so the query has to bind without them.
    let shared = catalog.persistent.as_deref().unwrap_or(catalog);
    let bound = Binder::new(shared).outermost_query(&table.query.query).map_err(|error| {
        error.at.error(format!(
            "a materialized table can only use what is in the catalog, not temporary objects: {}",
            error.message
        ))
    })?;
    let uses = shared.looked_up.take().into_iter().collect();

    let rel = Lowering::new(&mut Graph::default(), session, shared).final_plan(&bound.rel)?;
    persistent.warnings.extend(clock_warning(&name.text, &rel, table.has_temporal_filters));

    let quoted = quoted_name(&name.text);
    let statement = printing::materialized_statement(table);

    let earlier = persistent.entry(&name.text).and_then(|entry| entry.stored.clone());
    let key = printing::primary_key(&columns.key).map(|key| format!("({key}) ")).unwrap_or_default();
    let entry = Entry { name: name.text.clone(), statement, uses, stored: Some(columns) };
    let entry = persistent.define(ObjectKind::MaterializedTable, name, entry, catalog)?;
    if earlier.is_some() {
        // Readers get the earlier columns until the swap.
        persistent.restore(Entry { stored: earlier, ..entry.clone() }, catalog);
    }

    let set = |(key, value): (&String, &String)| {
        (key.clone(), format!("SET {} = {};\n", quoted_text(key), quoted_text(value)))
    };
    let settings = session.result_options().map(set).collect();
    let script = format!(
        "{filters_statement}USE CATALOG millrace;\nCREATE TEMPORARY TABLE {quoted} {key}WITH {OPTIONS} AS\n{}",
        table.query.text
    );

    // The session's job name and checkpoint interval do not apply: the table has its own name and freshness.
    let mut options = BTreeMap::from_iter(session.job_options());
    options.remove("pipeline.name");
    let freshness_ms = table.freshness_ms.unwrap_or(FRESHNESS_MS_DEFAULT);
    options.insert(CHECKPOINT_INTERVAL.to_owned(), format!("{freshness_ms} ms"));

    // Even the default mode has to be stated, or the table would keep its earlier one.
    if let Some(mode) = session.given.get(MODE) {
        options.insert(MODE.to_owned(), mode.clone());
    }

    persistent.record_change(CatalogChange::Materialize {
        entry,
        script,
        settings,
        options,
        is_held: table.is_held,
        uses_declared_names: table.uses_declared_names,
        allows_history_loss: session.allows_history_loss,
        is_refresh,
    });
    Ok(())
}
