//! `ALTER TABLE`. It changes the declaration, and the views that read the table, but no data.

use sql_syntax::ast::{Alteration, ColumnKind, ColumnPlace, Name, TableDefinition};
use sql_syntax::{Position, Result, quoted_text};

use crate::bind::Binder;
use crate::catalog::{Catalog, Object, WrittenView};
use crate::error::unknown;
use crate::plan::{Node, Op};

fn position(table: &TableDefinition, column: &Name) -> Result<usize> {
    let names = table.columns.iter().map(|(name, _)| name.text.as_str());
    names
        .clone()
        .position(|name| name == column.text)
        .ok_or_else(|| column.at.error(unknown("column", &column.text, names)))
}

/// Checks that a part which is added is missing so far, and that any other is there.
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
        let known = position(table, &name).ok();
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
                let column = table.columns.remove(position(table, &name)?);
                let before = if let ColumnPlace::After(other) = place { position(table, &other)? + 1 } else { 0 };
                table.columns.insert(before, column);
            }
        }
        Alteration::DropColumns(names) => {
            names.iter().try_for_each(|name| position(table, name).map(|found| drop(table.columns.remove(found))))?;
            if table.columns.is_empty() {
                return at.fail("the table would have no columns; use DROP TABLE");
            }
        }
        Alteration::DropPrimaryKey => {
            check_part(at, "a primary key", false, !std::mem::take(&mut table.primary_key).is_empty())?
        }
        Alteration::DropWatermark => check_part(at, "a watermark", false, table.watermark.take().is_some())?,
        Alteration::RenameColumn(old, new) => {
            let is_metadata =
                matches!(table.columns[position(table, &old)?].1, ColumnKind::Stored { metadata: Some(_), .. });
            let mut text = table.column_texts.remove(&old.text).unwrap_or_default();
            // It keeps its key, which may have been its name.
            if let Some(at) = text.to_ascii_uppercase().find(" METADATA").filter(|_| is_metadata) {
                let end = at + " METADATA".len();
                if !text[end..].trim_start().to_ascii_uppercase().starts_with("FROM") {
                    text.insert_str(end, &format!(" FROM {}", quoted_text(&old.text)));
                }
            }
            table.column_texts.insert(new.text.clone(), text);
            let names = table
                .columns
                .iter_mut()
                .map(|(name, _)| name)
                .chain(&mut table.primary_key)
                .chain(&mut table.partition_keys);
            names.filter(|name| name.text == old.text).for_each(|name| *name = new.clone());
        }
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

fn reads(rel: &Node, declared_at: Position) -> bool {
    matches!(&rel.op, Op::Scan(scan) if scan.table.at == declared_at)
        || rel.inputs.iter().any(|input| reads(input, declared_at))
}

impl Catalog {
    pub(super) fn alter_table(&mut self, name: &Name, if_exists: bool, change: Alteration) -> Result<()> {
        if if_exists && !self.objects.contains_key(&name.text) {
            return Ok(());
        }
        let mut table = self.table(name)?.clone();
        // The place of its declaration tells one table from another.
        let declared_at = std::mem::replace(&mut table.name.at, name.at);
        apply(&mut table, change)?;
        let refused =
            |what: String| move |error: sql_syntax::Error| name.at.error(format!("{what}: {}", error.message));
        Binder::new(self)
            .scan(name.at, &table, &Vec::new())
            .map_err(refused("the table would be invalid".to_owned()))?;
        self.objects.remove(&name.text);
        if self.objects.contains_key(&table.name.text) {
            return table.name.at.fail(format!("'{}' exists already; DROP it first", table.name.text));
        }
        self.objects.insert(table.name.text.clone(), Object::Table(table.into()));
        for WrittenView { view, tables, implicit } in self.views.clone() {
            let Some(Object::View(old)) = self.objects.get(&view.name.text) else { continue };
            if reads(&old.rel, declared_at) {
                let broken = format!("this would break the view '{}', so DROP that view first", view.name.text);
                let mut binder = Binder::new(self);
                binder.earlier_columns = Some(&tables);
                let bound = binder.view(&view).map_err(refused(broken.clone()))?;
                if binder.implicit != implicit {
                    return name.at.fail(format!("{broken}: the view uses the changed column"));
                }
                self.objects.insert(view.name.text, Object::View(bound));
            }
        }
        Ok(())
    }
}
