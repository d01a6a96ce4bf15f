//! Binds the scan of a declared table, with its computed columns and watermark, and the target of an `INSERT`.

use std::rc::Rc;

use sql_scalar::{Expr, Settings, Type, cast};
use sql_syntax::ast::{self, ColumnKind, Options, TableDefinition};
use sql_syntax::{Position, Result};
use sql_tables::{ChangelogMode, is_inference_mark};

use super::binder::Binder;
use super::expressions::assign;
use super::lost_digits;
use super::scope::{Content, ROWTIME, Scope, check_unique};
use crate::catalog::Bound;
use crate::error::unknown;
use crate::exprs::{USER_CALL, calls, has_volatile, null};
use crate::plan::{Op, Rel, ResolvedTable, Scan, Watermark, make, project};

/// Returns a scope with the columns that the table's connector provides.
fn stored_scope(table: &ResolvedTable) -> Scope {
    let columns = &table.table.columns;
    let names: Vec<_> = columns.iter().map(|column| column.name.clone()).collect();
    let exprs = columns.iter().enumerate().map(|(position, column)| Expr::column(position, column.ty.clone()));
    Scope::new(None, &names, exprs.collect())
}

impl Binder<'_> {
    /// Plans a read of all declared columns. DDL also calls this to validate a definition.
    pub fn scan(&mut self, at: Position, definition: &TableDefinition, hint: &Options) -> Result<Bound> {
        check_unique("column", definition.columns.iter().map(|(name, _)| name))?;
        let table = ResolvedTable::new(definition, hint, self.catalog.folder.as_deref(), false)?;
        table.locate(sql_tables::check(&table.table))?;

        // A table that cannot be read may still be looked up or written. Reading it fails when the plan is lowered.
        let (mode, is_unchecked) = match sql_tables::source(&table.table, &Settings::default()) {
            Ok(source) => (source.endpoint.mode, source.endpoint.is_unchecked),
            Err(_) => (ChangelogMode::Append, false),
        };

        // A computed column can read the stored columns, but no other computed column.
        let stored = stored_scope(&table);
        let names: Vec<String> = definition.columns.iter().map(|(name, _)| name.text.clone()).collect();
        let exprs = definition.columns.iter().map(|(name, kind)| match kind {
            ColumnKind::Computed(expr) => self.expr_allowing(&stored, expr, &[]),
            ColumnKind::Stored { .. } => self.resolve(&stored, name.at, std::slice::from_ref(&name.text)),
        });
        let mut exprs = exprs.collect::<Result<Vec<_>>>()?;

        let watermark = self.watermark(definition, &names, &mut exprs, stored.0.len())?;
        if mode == ChangelogMode::Retract && watermark.as_ref().is_some_and(|watermark| has_volatile(&watermark.time)) {
            return at.fail(
                "the event time of a changelog table must be deterministic, so it cannot use the current time; use a \
                 column of the row",
            );
        }

        let key = table.table.primary_key.clone();
        let mut rel = make(at, Op::Scan(Rc::new(Scan { table, mode, is_unchecked, watermark })), Vec::new())?;
        if mode != ChangelogMode::Append && !key.is_empty() {
            rel = make(at, Op::Normalize(key), vec![rel])?;
        }
        Ok(Bound::new(project(rel, exprs)?, names))
    }

    /// Binds the `WATERMARK` clause. `names` and `exprs` are the declared columns.
    fn watermark(
        &mut self,
        definition: &TableDefinition,
        names: &[String],
        exprs: &mut [Expr],
        stored_count: usize,
    ) -> Result<Option<Watermark>> {
        let Some((column, value)) = &definition.watermark else { return Ok(None) };
        let contents = definition.columns.iter().map(|(_, kind)| match kind {
            ColumnKind::Stored { metadata, .. } => Content::of_metadata(metadata.as_deref()),
            ColumnKind::Computed(_) => Content::Unknown,
        });

        let mut position = names.iter().position(|name| *name == column.text);
        if position.is_none() && column.text == ROWTIME {
            position = contents.clone().position(|content| content == Content::RecordTime);
        }
        let Some(position) = position else {
            return column.at.fail(unknown("column", &column.text, names.iter().map(String::as_str)));
        };

        let mut time = exprs[position].clone();

        // The user has not chosen an inferred precision, and a lower one would not read the files.
        if definition.options.iter().any(|(key, _)| is_inference_mark(&key.text)) {
            time = match time.ty {
                Type::Timestamp(4..) => column.at.locate(cast(time, &Type::Timestamp(3)))?,
                Type::TimestampLtz(4..) => column.at.locate(cast(time, &Type::TimestampLtz(3)))?,
                _ => time,
            };
        }
        if !matches!(time.ty, Type::Timestamp(0..=3) | Type::TimestampLtz(0..=3)) {
            return column.at.fail(format!(
                "an event time column cannot have the type {}; declare it as TIMESTAMP(3) or TIMESTAMP_LTZ(3)",
                time.ty
            ));
        }
        if calls(&time, "PROCTIME") {
            return column.at.fail("processing time has no watermark; remove the WATERMARK");
        }

        // The scan appends a computed event time to the stored columns, so the declared column reads it from there.
        exprs[position] = Expr::column(time.as_column().unwrap_or(stored_count), time.ty.clone());

        let scope = Scope::new(None, names, exprs.to_vec()).with_contents(contents);
        let bound = self.expr_allowing(&scope, value, &[])?;
        if std::mem::discriminant(&bound.ty) != std::mem::discriminant(&time.ty) {
            return value
                .at
                .fail(format!("the watermark has to be a {}, such as {} - INTERVAL '5' SECOND", time.ty, column.text));
        }
        if calls(&time, USER_CALL) || calls(&bound, USER_CALL) {
            return column.at.fail(
                "an event time column and its WATERMARK cannot call a user-defined function; use built-in functions",
            );
        }
        Ok(Some(Watermark { name: column.text.clone(), time, value: bound }))
    }

    /// Binds `PARTITION (key = value, …)`, and returns the position and value of each such column.
    fn static_values(&mut self, insert: &ast::Insert, table: &ResolvedTable) -> Result<Vec<(usize, Expr)>> {
        check_unique("column", insert.partition.iter().map(|(name, _)| name))?;
        let keys = table.table.partition_keys.iter().map(|key| (*key, &table.table.columns[*key]));

        let mut values = Vec::new();
        for (name, value) in &insert.partition {
            let Some((position, column)) = keys.clone().find(|(_, column)| column.name == name.text) else {
                return name.at.fail(unknown(
                    "partition key",
                    &name.text,
                    keys.map(|(_, column)| column.name.as_str()),
                ));
            };
            if let Some(value) = value {
                let bound = self.expr_allowing(&Scope::default(), value, &[])?;
                values.push((position, value.at.locate(cast(bound, &column.ty))?));
            }
        }
        Ok(values)
    }

    /// Returns the target of an `INSERT`, and its query converted to the target's columns.
    pub fn insert(&mut self, insert: &ast::Insert) -> Result<(ResolvedTable, Rel)> {
        let at = insert.table.at;
        let definition = self.catalog.table(&insert.table)?;
        let table = ResolvedTable::new(definition, &insert.options, self.catalog.folder.as_deref(), true)?;

        let Bound { rel, names: selected, unsorted, .. } = self.outermost_query(&insert.query)?;
        if let Some(at) = unsorted {
            return at
                .fail("a stream can be sorted only by an ascending time attribute; remove ORDER BY, or add LIMIT");
        }

        let mut names: Vec<&str> = table.table.columns.iter().map(|column| column.name.as_str()).collect();
        check_unique("column", &insert.columns)?;
        if let Some(name) = insert.columns.iter().find(|name| !names.contains(&name.text.as_str())) {
            return name.at.fail(unknown("writable column", &name.text, names));
        }

        // The query fills the listed columns, or else all columns, except for the static partition keys.
        let statics = self.static_values(insert, &table)?;
        if !insert.columns.is_empty() {
            names = insert.columns.iter().map(|name| name.text.as_str()).collect();
        }
        names.retain(|name| statics.iter().all(|(position, _)| table.table.columns[*position].name != *name));
        if names.len() != selected.len() {
            return at.fail(format!(
                "the query returns the columns ({}), but the INSERT needs one value for each of ({})",
                selected.join(", "),
                names.join(", ")
            ));
        }

        let mut exprs = Vec::new();
        for (position, column) in table.table.columns.iter().enumerate() {
            let value = if let Some(source) = names.iter().position(|name| *name == column.name) {
                let value = rel.column(source);
                let target = format!("the column '{}'", column.name);

                self.catalog.warnings.borrow_mut().extend(lost_digits::of_column(&target, &value.ty, &column.ty));
                assign(at, value, &column.ty, &target)?
            } else if let Some((_, value)) = statics.iter().find(|(key, _)| *key == position) {
                value.clone()
            } else if table.table.required.contains(&position) {
                return at.fail(format!("the column '{}' cannot be NULL; give it a value", column.name));
            } else {
                null(&column.ty)
            };
            exprs.push(value);
        }
        Ok((table, project(rel, exprs)?))
    }
}
