//! Temporary objects. Each hides the object of the same name until it is dropped or renamed.
//!
//! Invariant: the catalog's maps hold what each name means now. Hidden definitions are only in [`Catalog::temporary`].

use sql_syntax::Result;
use sql_syntax::ast::{Alteration, Insert, Name, ObjectKind, OnConflict, Statement};

use crate::catalog::{Catalog, Definition, entry_name};

fn on_conflict(statement: &mut Statement) -> Option<&mut OnConflict> {
    match statement {
        Statement::CreateTable { on_conflict, .. }
        | Statement::CreateView { on_conflict, .. }
        | Statement::CreateFunction { on_conflict, .. } => Some(on_conflict),
        _ => None,
    }
}

impl Catalog {
    fn definition(&self, kind: ObjectKind, name: &str) -> Definition {
        let key = entry_name(kind, name);
        Definition {
            object: self.objects.get(&key).cloned(),
            function: if kind == ObjectKind::Function { self.own_function(name) } else { None },
            view: self.views.iter().position(|view| view.view.name.text == key).map(|at| (at, self.views[at].clone())),
            statement: self.statements.get(&key).cloned(),
            error: self.broken.get(&key).cloned(),
        }
    }

    /// Gives a name another meaning, and returns the one that it had.
    fn replace_definition(&mut self, kind: ObjectKind, name: &str, new: Definition) -> Definition {
        let key = entry_name(kind, name);
        let old = self.definition(kind, name);
        self.forget(kind, name);

        self.objects.extend(new.object.map(|object| (key.clone(), object)));
        self.functions.extend(new.function);
        if let Some((position, view)) = new.view {
            self.views.insert(position.min(self.views.len()), view);
        }
        self.statements.extend(new.statement.map(|statement| (key.clone(), statement)));
        self.broken.extend(new.error.map(|error| (key, error)));
        old
    }

    /// Returns whether a temporary or a permanent table of this name would conflict with an existing one.
    pub(super) fn has_table(&self, name: &str, is_temporary: bool) -> bool {
        match self.temporary.get(name) {
            Some(hidden) => is_temporary || hidden.object.is_some() || hidden.error.is_some(),
            None => !is_temporary && self.has(ObjectKind::Table, name),
        }
    }

    /// Executes a statement about a permanent object, as if no temporary one had its name.
    pub(super) fn on_permanent(
        &mut self,
        kind: ObjectKind,
        name: &Name,
        execute: impl FnOnce(&mut Self) -> Result<Option<Insert>>,
    ) -> Result<Option<Insert>> {
        let key = entry_name(kind, &name.text);
        let Some(hidden) = self.temporary.remove(&key) else { return execute(self) };

        let temporary = self.replace_definition(kind, &name.text, hidden);
        let insert = execute(self);
        let hidden = self.replace_definition(kind, &name.text, temporary);
        self.temporary.insert(key, hidden);

        if insert?.is_some() {
            return name
                .at
                .fail(format!("a temporary '{}' hides the table that this would fill; DROP it first", name.text));
        }
        Ok(None)
    }

    /// Executes a statement about one of the script's own objects. Returns the `INSERT` that fills a table with `AS`.
    pub(super) fn declare(
        &mut self,
        mut statement: Statement,
        kind: ObjectKind,
        name: &Name,
        is_temporary: bool,
    ) -> Result<Option<Insert>> {
        let key = entry_name(kind, &name.text);
        let lacks_temporary = is_temporary && !self.temporary.contains_key(&key);

        if let Some(on_conflict) = on_conflict(&mut statement) {
            if !is_temporary {
                return self.on_permanent(kind, name, |catalog| catalog.execute(statement));
            }
            // The permanent object stays in place until it is replaced, because the new definition may read it.
            if lacks_temporary {
                self.temporary.insert(key, self.definition(kind, &name.text));
                *on_conflict = OnConflict::Replace;
            }
            return self.execute(statement);
        }

        let new_name = match &statement {
            Statement::Drop { if_exists: true, .. } if lacks_temporary => return Ok(None),
            Statement::Drop { .. } if lacks_temporary && self.layers().any(|layer| layer.has(kind, &name.text)) => {
                return name.at.fail(format!("'{}' is not temporary; to drop it, leave out TEMPORARY", name.text));
            }
            Statement::AlterTable { change: Alteration::Rename(new), .. } => Some(new.text.clone()),
            _ => None,
        };
        self.execute(statement)?;

        if !self.has(kind, &name.text)
            && let Some(hidden) = self.temporary.remove(&key)
        {
            self.replace_definition(kind, &name.text, hidden);
            self.temporary.extend(new_name.map(|name| (name, Definition::default())));
        }
        Ok(None)
    }

    fn execute(&mut self, statement: Statement) -> Result<Option<Insert>> {
        match statement {
            Statement::CreateTable { table, on_conflict, query, has_data } => {
                let insert = self.create_table(*table, on_conflict, query)?;
                if has_data {
                    return Ok(insert);
                }
            }
            Statement::AlterTable { name, if_exists, change } => self.alter_table(&name, if_exists, change)?,
            Statement::CreateView { view, on_conflict, written } => self.create_view(&view, &written, on_conflict)?,
            Statement::CreateFunction { function, on_conflict, written } => {
                self.create_function(function, &written, on_conflict)?;
            }
            Statement::Drop { kind, name, if_exists } => self.remove(kind, &name, if_exists)?,
            _ => {}
        }
        Ok(None)
    }
}
