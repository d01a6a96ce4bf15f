//! Gives a table without columns those of its input.
//!
//! The planner has no IO. It fails with the connector that has to be asked, and the host plans again with the answer.

use std::collections::BTreeMap;

use millrace::graph::NativeConnector;
use millrace_sql_catalog::StoredColumns;
use sql_scalar::Settings;
use sql_syntax::ast::{Name, OnConflict, Statement, TableDefinition};
use sql_syntax::{Result, quoted_name};

use super::declarations::NO_COLUMNS;
use super::persistent::only_statement;
use crate::catalog::Catalog;
use crate::plan::ResolvedTable;

/// A connector cannot be opened without any column.
const PLACEHOLDER: &str = "`$column` STRING";

pub(super) struct Inference<'a> {
    /// By the options of their connectors.
    pub schemas: &'a BTreeMap<String, StoredColumns>,
    pub unknown: Option<NativeConnector>,
}

/// Adds the columns that a table does not have yet.
fn add_columns(table: &mut TableDefinition, columns: &str) -> Result<()> {
    let at = table.name.at;
    let parsed = only_statement(at.file, &format!("CREATE TABLE t ({columns})"));
    let parsed = parsed.map_err(|error| {
        at.error(format!("the inferred schema has a type that SQL does not support: {}", error.message))
    })?;
    let Statement::CreateTable { table: mut found, .. } = parsed else { return at.fail(NO_COLUMNS) };
    found.columns.retain(|(name, _)| !table.column_texts.contains_key(&name.text));
    for (Name { text, .. }, kind) in found.columns {
        table.column_texts.extend(found.column_texts.remove_entry(&text));
        table.columns.push((Name { text, at }, kind));
    }
    Ok(())
}

fn add_as_strings(table: &mut TableDefinition, names: &[Name]) -> Result<()> {
    names.iter().try_for_each(|name| add_columns(table, &format!("{} STRING", quoted_name(&name.text))))
}

fn source_of(table: &TableDefinition, folder: Option<&str>) -> Result<NativeConnector> {
    let mut opened = table.clone();
    add_columns(&mut opened, PLACEHOLDER)?;
    add_as_strings(&mut opened, &table.primary_key)?;
    add_as_strings(&mut opened, &table.partition_keys)?;
    let resolved = ResolvedTable::new(&opened, &Vec::new(), folder, false)?;
    let source = resolved.locate(sql_tables::source(&resolved.table, &Settings::default()));
    let failed = |error: sql_syntax::Error| {
        table.name.at.error(format!("{NO_COLUMNS}. The schema cannot be inferred: {}", error.message))
    };
    Ok(source.map_err(failed)?.endpoint.connector)
}

impl Inference<'_> {
    /// Returns the table of a statement, if it has got its columns from its input.
    pub fn complete<'s>(
        &mut self,
        statement: &'s mut Statement,
        catalog: &Catalog,
        is_persistent: bool,
        is_temporary: bool,
    ) -> Result<Option<&'s TableDefinition>> {
        let Statement::CreateTable { table, on_conflict, query: None, .. } = statement else { return Ok(None) };
        let layer = catalog.persistent.as_deref().filter(|_| is_persistent).unwrap_or(catalog);
        let exists = *on_conflict != OnConflict::Replace && layer.has_table(&table.name.text, is_temporary);
        if exists || !table.columns.is_empty() || table.like.is_some() {
            return Ok(None);
        }
        let at = table.name.at;
        let source = source_of(table, catalog.folder.as_deref())?;
        let Some(StoredColumns { schema, key }) = self.schemas.get(&source.options) else {
            self.unknown = Some(source);
            return at.fail(NO_COLUMNS);
        };
        add_columns(table, &at.locate(sql_tables::columns_of(schema))?)?;
        // The names of folders have no type.
        let partition_keys = table.partition_keys.clone();
        add_as_strings(table, &partition_keys)?;
        if table.primary_key.is_empty() {
            table.primary_key = key.iter().map(|text| Name { text: text.clone(), at }).collect();
        }
        Ok(Some(table))
    }
}
