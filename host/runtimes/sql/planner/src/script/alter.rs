//! `ALTER TABLE`. It changes the declaration, and the views that read the table, but no data.

use sql_syntax::ast::{Alteration, ColumnKind, ColumnPlace, Name, TableDefinition};
use sql_syntax::{Position, Result, quoted_text};

use crate::bind::Binder;
use crate::catalog::{Catalog, Object, ViewSource};
use crate::error::position_of;
use crate::plan::{Node, Op};

fn column_position(table: &TableDefinition, column: &Name) -> Result<usize> {
    position_of("column", column, table.columns.iter().map(|(name, _)| name.text.as_str()))
}

/// Checks that a part to add does not exist yet, and that a part to modify or drop does.
fn check_part(at: Position, part: &str, is_new: bool, exists: bool) -> Result<()> {
    match (is_new, exists) {
        (true, true) => at.fail(format!("the table has {part} already; use MODIFY")),
        (false, false) => at.fail(format!("the table lacks {part}; use ADD")),
        _ => Ok(()),
    }
}

fn add_or_modify(table: &mut TableDefinition, are_new: bool, parts: TableDefinition) -> Result<()> {
    table.column_texts.extend(parts.column_texts);
    for (name, kind) in parts.columns {
        let known = column_position(table, &name).ok();
        check_part(name.at, &format!("a column '{}'", name.text), are_new, known.is_some())?;
        match known {
            Some(position) => table.columns[position] = (name, kind),
            None => table.columns.push((name, kind)),
        }
    }

    if let Some((column, _)) = &parts.watermark {
        check_part(column.at, "a watermark", are_new, table.watermark.is_some())?;
        table.watermark = parts.watermark;
        table.watermark_text = parts.watermark_text;
    }

    if let Some(first) = parts.primary_key.first() {
        check_part(first.at, "a primary key", are_new, !table.primary_key.is_empty())?;
        table.primary_key = parts.primary_key;
    }
    Ok(())
}

fn apply(table: &mut TableDefinition, change: Alteration) -> Result<()> {
    let at = table.name.at;
    match change {
        Alteration::Elements { are_new, parts, places } => {
            add_or_modify(table, are_new, *parts)?;
            for (name, place) in places {
                let column = table.columns.remove(column_position(table, &name)?);
                let before =
                    if let ColumnPlace::After(other) = place { column_position(table, &other)? + 1 } else { 0 };
                table.columns.insert(before, column);
            }
        }
        Alteration::DropColumns(names) => {
            for name in &names {
                table.columns.remove(column_position(table, name)?);
            }
            if table.columns.is_empty() {
                return at.fail("the table would have no columns; use DROP TABLE");
            }
        }
        Alteration::DropPrimaryKey => {
            check_part(at, "a primary key", false, !table.primary_key.is_empty())?;
            table.primary_key.clear();
        }
        Alteration::DropWatermark => {
            check_part(at, "a watermark", false, table.watermark.is_some())?;
            table.watermark = None;
        }
        Alteration::RenameColumn(old, new) => rename_column(table, &old, &new)?,
        Alteration::Rename(name) => table.name = name,
        Alteration::Set(options) => {
            table.options.retain(|(key, _)| options.iter().all(|(new, _)| new.text != key.text));
            table.options.extend(options);
        }
        Alteration::Reset(keys) => table.options.retain(|(key, _)| keys.iter().all(|reset| reset.text != key.text)),
        Alteration::Distribution => {}
    }
    Ok(())
}

fn rename_column(table: &mut TableDefinition, old: &Name, new: &Name) -> Result<()> {
    let (_, kind) = &table.columns[column_position(table, old)?];
    let is_metadata = matches!(kind, ColumnKind::Stored { metadata: Some(_), .. });

    // Without FROM, a metadata column's key is its name. Spell out the old name, so that the key stays the same.
    let mut text = table.column_texts.remove(&old.text).unwrap_or_default();
    if is_metadata && let Some(start) = text.to_ascii_uppercase().find(" METADATA") {
        let end = start + " METADATA".len();
        if !text[end..].trim_start().to_ascii_uppercase().starts_with("FROM") {
            text.insert_str(end, &format!(" FROM {}", quoted_text(&old.text)));
        }
    }
    table.column_texts.insert(new.text.clone(), text);

    let column_names = table.columns.iter_mut().map(|(name, _)| name);
    for name in column_names.chain(&mut table.primary_key).chain(&mut table.partition_keys) {
        if name.text == old.text {
            *name = new.clone();
        }
    }
    Ok(())
}

/// Returns whether a plan reads the table that was declared at this position.
fn reads(rel: &Node, declared_at: Position) -> bool {
    matches!(&rel.op, Op::Scan(scan) if scan.table.at == declared_at)
        || rel.inputs.iter().any(|input| reads(input, declared_at))
}

impl Catalog {
    /// Changes a table of this layer. Fails if the table or a view that reads it would become invalid.
    pub(super) fn alter_table(&mut self, name: &Name, if_exists: bool, change: Alteration) -> Result<()> {
        if if_exists && !self.objects.contains_key(&name.text) {
            return Ok(());
        }

        // The position of its declaration identifies a table, and the altered table counts as a new one.
        let mut table = self.table(name)?.clone();
        let declared_at = table.name.at;
        table.name.at = name.at;

        apply(&mut table, change)?;
        if let Err(error) = Binder::new(self).scan(name.at, &table, &Vec::new()) {
            return name.at.fail(format!("the table would be invalid: {}", error.message));
        }

        self.objects.remove(&name.text);
        if self.objects.contains_key(&table.name.text) {
            return table.name.at.fail(format!("'{}' exists already; DROP it first", table.name.text));
        }
        self.objects.insert(table.name.text.clone(), Object::Table(table.into()));
        self.rebind_views(name.at, declared_at)
    }

    /// Rebinds the views that read the table from `declared_at`, directly or through other views.
    fn rebind_views(&mut self, at: Position, declared_at: Position) -> Result<()> {
        for ViewSource { view, tables, implicit_columns } in self.views.clone() {
            let Some(Object::View(old)) = self.objects.get(&view.name.text) else { continue };
            if !reads(&old.rel, declared_at) {
                continue;
            }

            let refusal = format!("this would break the view '{}', so DROP that view first", view.name.text);
            let mut binder = Binder::new(self);
            binder.original_columns = Some(&tables);
            let bound = binder.view(&view).map_err(|error| at.error(format!("{refusal}: {}", error.message)))?;
            if binder.implicit_columns != implicit_columns {
                return at.fail(format!("{refusal}: the view uses the changed column"));
            }

            self.objects.insert(view.name.text, Object::View(bound));
        }
        Ok(())
    }
}
