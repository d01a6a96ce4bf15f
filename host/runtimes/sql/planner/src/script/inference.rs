//! Schema inference, for a table that is declared without columns.
//!
//! The planner does no I/O. It fails with an error that names the connector to ask, and the host plans the script again
//! with that connector's schema.
//!
//! CSV and JSON files have no schema, so the host supplies a sample instead. The planner then fails once more, with the
//! schema that it has inferred. A job's arguments therefore contain only schemas, and never samples.

use std::collections::BTreeMap;

use millrace::graph::NativeConnector;
use millrace_formats::sample::SampledFile;
use millrace_sql_catalog::InputColumns;
use sql_scalar::Settings;
use sql_syntax::ast::{ColumnKind, Name, OnConflict, Statement, TableDefinition};
use sql_syntax::{Result, quoted_name, quoted_text};
use sql_tables::{Inferred, is_inference_mark};

use super::declarations::NO_COLUMNS;
use super::persistent::parse_statement;
use crate::catalog::{Catalog, Object};
use crate::plan::{ResolvedTable, TEXT_NUMBER_COMMENT, resolve_paths};

/// A connector cannot be opened without any column.
const PLACEHOLDER: &str = "`$column` STRING";

/// The schemas that the host has supplied, and the one to request next.
pub(super) struct Inference<'a> {
    /// Keyed by the options of their connectors or, if they come from samples, of their tables.
    pub schemas: &'a BTreeMap<String, InputColumns>,
    pub sample: Option<&'a [SampledFile]>,
    /// The connector whose schema was missing.
    pub unknown: Option<NativeConnector>,
    /// The schema that the sample has given, with its key and the warnings about it.
    pub inferred: Option<(String, InputColumns, Vec<String>)>,
}

/// Parses column definitions, and adds those that the table does not have yet.
fn add_columns(table: &mut TableDefinition, columns: &str) -> Result<()> {
    let at = table.name.at;
    let parsed = parse_statement(at.file, &format!("CREATE TABLE t ({columns})"));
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

/// Resolves a table that has no columns yet. Stand-in columns make the definition valid.
fn with_stand_ins(table: &TableDefinition, folder: Option<&str>) -> Result<ResolvedTable> {
    let mut opened = table.clone();
    add_columns(&mut opened, PLACEHOLDER)?;
    add_as_strings(&mut opened, &table.primary_key)?;
    add_as_strings(&mut opened, &table.partition_keys)?;
    ResolvedTable::new(&opened, &Vec::new(), folder, false)
}

/// If a stored table was inferred with the same options, copies what was inferred then, and returns true. Its files may
/// have changed or gone since.
fn keep_inferred(table: &mut TableDefinition, stored: &TableDefinition, folder: Option<&str>) -> Result<bool> {
    let Some(mark) = stored.options.iter().position(|(key, _)| is_inference_mark(&key.text)) else { return Ok(false) };
    let (written, inferred) = stored.options.split_at(mark);

    let mut resolved = table.clone();
    resolve_paths(&mut resolved, folder)?;
    let written = written.iter().map(|(key, value)| (&key.text, value));
    if !written.eq(resolved.options.iter().map(|(key, value)| (&key.text, value))) {
        return Ok(false);
    }

    for (name, kind) in &stored.columns {
        if let (ColumnKind::Stored { .. }, Some(text)) = (kind, stored.column_texts.get(&name.text)) {
            add_columns(table, &format!("{} {text}", quoted_name(&name.text)))?;
        }
    }
    table.options.extend_from_slice(inferred);
    Ok(true)
}

impl<'a> Inference<'a> {
    /// Returns the schema of a table's input, or fails after noting what the host has to do.
    fn schema_of(&mut self, table: &TableDefinition, folder: Option<&str>) -> Result<&'a InputColumns> {
        let at = table.name.at;
        let resolved = with_stand_ins(table, folder)?;
        let sampling = sql_tables::sampling_table(&resolved.table);

        let source = sql_tables::source(sampling.as_ref().unwrap_or(&resolved.table), &Settings::default());
        let source = source
            .map_err(|error| at.error(format!("{NO_COLUMNS}. The schema cannot be inferred: {}", error.message)))?;
        let source = source.endpoint.connector;

        // What a sample gives also depends on options that the connector never sees.
        let key = if sampling.is_some() {
            let options = resolved.table.options.iter().flat_map(|(key, value)| [quoted_text(key), quoted_text(value)]);
            options.collect::<Vec<_>>().join(" ")
        } else {
            source.options.clone()
        };
        if let Some(known) = self.schemas.get(&key) {
            return Ok(known);
        }

        if let Some(sample) = self.sample {
            let Inferred { schema, options, warnings } = resolved.locate(sql_tables::infer(&resolved.table, sample))?;
            self.inferred = Some((key, InputColumns { schema, options, ..InputColumns::default() }, warnings));
        } else {
            self.unknown = Some(source);
        }
        at.fail(NO_COLUMNS)
    }

    /// If the statement creates a table without columns, fills them in and returns the completed definition.
    pub fn complete<'s>(
        &mut self,
        statement: &'s mut Statement,
        catalog: &Catalog,
        is_persistent: bool,
        is_temporary: bool,
    ) -> Result<Option<&'s TableDefinition>> {
        let Statement::CreateTable { table, on_conflict, query: None, .. } = statement else { return Ok(None) };
        let layer = match catalog.persistent.as_deref() {
            Some(persistent) if is_persistent => persistent,
            _ => catalog,
        };
        // In the catalog, a plain CREATE is compared with the existing definition.
        let needs_columns = *on_conflict == OnConflict::Replace || (is_persistent && *on_conflict == OnConflict::Fail);
        let is_skipped = !needs_columns && layer.has_table(&table.name.text, is_temporary);
        if is_skipped || !table.columns.is_empty() || table.like.is_some() {
            return Ok(None);
        }

        let at = table.name.at;
        let folder = catalog.folder.as_deref();
        if *on_conflict == OnConflict::Fail
            && is_persistent
            && let Some(Object::Table(stored)) = layer.objects.get(&table.name.text)
            && keep_inferred(table, stored, folder)?
        {
            return Ok(Some(table));
        }

        let InputColumns { schema, key, options, text_numbers } = self.schema_of(table, folder)?;
        table.options.extend(options.iter().map(|(key, value)| (Name { text: key.clone(), at }, value.clone())));
        add_columns(table, &at.locate(sql_tables::columns_of(schema))?)?;
        for name in text_numbers {
            if let Some(definition) = table.column_texts.get_mut(name) {
                definition.push_str(TEXT_NUMBER_COMMENT);
            }
        }

        // Partition values come from directory names, which have no type.
        let partition_keys = table.partition_keys.clone();
        add_as_strings(table, &partition_keys)?;
        if table.primary_key.is_empty() {
            table.primary_key = key.iter().map(|text| Name { text: text.clone(), at }).collect();
        }
        Ok(Some(table))
    }
}
