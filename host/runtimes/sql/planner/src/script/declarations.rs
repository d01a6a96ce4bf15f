//! `CREATE` and `DROP` in one layer of the catalog. A declaration is validated at once, even if nothing uses it.

use sql_scalar::Type;
use sql_syntax::Result;
use sql_syntax::ast::{self, ColumnKind, Insert, Name, ObjectKind, OnConflict, Query, Returns, TableDefinition, View};

use super::printing::{function_statement, type_text, view_statement};
use crate::bind::{Binder, unique};
use crate::catalog::{Catalog, Function, Object, ViewSource, entry_name};
use crate::error::unknown;

pub(super) const NO_COLUMNS: &str =
    "the table has no columns; list them in parentheses, as in (id BIGINT, name STRING)";

/// Returns whether a `CREATE` should proceed, according to its `IF NOT EXISTS` or `OR REPLACE`.
pub(super) fn takes_effect(name: &Name, exists: bool, on_conflict: OnConflict) -> Result<bool> {
    if exists && on_conflict == OnConflict::Fail {
        return name.at.fail(format!("'{}' exists already; DROP it first, or write CREATE OR REPLACE", name.text));
    }
    Ok(!exists || on_conflict == OnConflict::Replace)
}

impl Catalog {
    /// Declares a table. For `CREATE TABLE AS`, returns the `INSERT` that fills it.
    pub(super) fn create_table(
        &mut self,
        mut table: TableDefinition,
        on_conflict: OnConflict,
        query: Option<Box<Query>>,
    ) -> Result<Option<Insert>> {
        let name = table.name.clone();
        if !takes_effect(&name, self.has(ObjectKind::Table, &name.text), on_conflict)? {
            return Ok(None);
        }
        self.inherit(&mut table)?;

        // The query adds the columns that the statement does not declare itself.
        let mut columns = Vec::new();
        if let Some(query) = &query {
            let bound = Binder::new(self).outermost_query(query)?;
            for (text, column) in unique(bound.names).into_iter().zip(bound.rel.all_columns()) {
                let selected = Name { text, at: name.at };
                if table.columns.iter().all(|(known, _)| known.text != selected.text) {
                    table.column_texts.insert(selected.text.clone(), type_text(&column.ty));
                    let kind = ColumnKind::Stored {
                        ty: column.ty,
                        is_required: false,
                        has_required_parts: false,
                        has_bare_decimal: false,
                        metadata: None,
                        is_virtual: false,
                    };
                    table.columns.push((selected.clone(), kind));
                }
                columns.push(selected);
            }
        }

        if table.columns.is_empty() {
            return name.at.fail(format!(
                "{NO_COLUMNS}. A project or deployment cannot infer them, but SHOW CREATE TABLE in `millrace sql` prints \
                 the inferred ones"
            ));
        }
        Binder::new(self).scan(name.at, &table, &Vec::new())?;

        self.forget(ObjectKind::Table, &name.text);
        self.objects.insert(name.text.clone(), Object::Table(table.into()));
        Ok(query.map(|query| Insert {
            table: name,
            options: Vec::new(),
            partition: Vec::new(),
            columns,
            query: *query,
        }))
    }

    /// Declares a view. `text` is the part of its statement after the name.
    pub(super) fn create_view(&mut self, view: &View, text: &str, on_conflict: OnConflict) -> Result<()> {
        let name = &view.name.text;
        if !takes_effect(&view.name, self.has(ObjectKind::View, name), on_conflict)? {
            return Ok(());
        }

        let mut binder = Binder::new(self);
        let bound = binder.view(view)?;
        let source =
            ViewSource { view: view.clone(), tables: binder.read_columns, implicit_columns: binder.implicit_columns };

        self.forget(ObjectKind::View, name);
        self.objects.insert(name.clone(), Object::View(bound));
        self.statements.insert(name.clone(), view_statement(name, text));
        self.views.push(source);
        Ok(())
    }

    /// Declares a function. `text` is the part of its statement after the name.
    pub(super) fn create_function(
        &mut self,
        function: ast::Function,
        text: &str,
        on_conflict: OnConflict,
    ) -> Result<()> {
        let ast::Function { name, arguments, returns, target } = function;
        if !takes_effect(&name, self.has(ObjectKind::Function, &name.text), on_conflict)? {
            return Ok(());
        }

        let (component, exported) = target.text.split_once('.').unwrap_or_default();
        if component.is_empty() || exported.is_empty() {
            return target.at.fail(
                "expected the function's implementation as 'COMPONENT.FUNCTION', such as 'functions.count_words'",
            );
        }

        let is_table = matches!(returns, Returns::Table(_));
        let result = match returns {
            Returns::Scalar(ty) => ty,
            Returns::Table(fields) => Type::Array(Type::Row(fields.into()).into()),
        };
        name.at.locate(arguments.iter().chain([&result]).try_for_each(sql_tables::check_function_type))?;
        let remote = sql_tables::function(component, exported, &arguments, &result, is_table);

        self.forget(ObjectKind::Function, &name.text);
        let statement = function_statement(&name.text, text);
        self.statements.insert(entry_name(ObjectKind::Function, &name.text), statement);

        let mut all_functions = self.all_functions.borrow_mut();
        self.functions.push(all_functions.len());
        all_functions
            .push(Function { name: name.text, target: target.text, arguments, result, is_table, remote }.into());
        Ok(())
    }

    /// Executes `DROP`.
    pub(super) fn remove(&mut self, kind: ObjectKind, name: &Name, if_exists: bool) -> Result<()> {
        if self.check_kind("DROP", kind, name, if_exists)? {
            self.forget(kind, &name.text);
        }
        Ok(())
    }

    /// Checks that this layer has the object, and that it is of this kind. With `if_exists`, a missing object gives
    /// `false` instead of an error. `verb` names the statement in messages.
    pub(super) fn check_kind(&self, verb: &str, kind: ObjectKind, name: &Name, if_exists: bool) -> Result<bool> {
        let exists = self.has(kind, &name.text);
        if !exists && if_exists {
            return Ok(false);
        }
        if kind == ObjectKind::Function {
            if !exists {
                return name.at.fail(unknown("function", &name.text, self.function_names().iter().map(String::as_str)));
            }
            return Ok(true);
        }

        let found = match self.objects.get(&name.text) {
            Some(Object::Table(_)) if self.statements.contains_key(&name.text) => ObjectKind::MaterializedTable,
            Some(Object::Table(_)) => ObjectKind::Table,
            Some(Object::View(_)) => ObjectKind::View,
            None if self.broken.contains_key(&name.text) => kind,
            None => return name.at.fail(unknown("table", &name.text, self.objects.keys().map(String::as_str))),
        };
        if found == kind {
            return Ok(true);
        }

        match found {
            ObjectKind::MaterializedTable => {
                name.at.fail(format!("this is a materialized table; use {verb} MATERIALIZED TABLE"))
            }
            ObjectKind::View => name.at.fail(format!("this is a view; use {verb} VIEW")),
            _ => name.at.fail(format!("this is a table; use {verb} TABLE")),
        }
    }

    /// Removes an object from this layer, if it exists, without any checks.
    pub(super) fn forget(&mut self, kind: ObjectKind, name: &str) {
        if kind == ObjectKind::Function {
            let number = self.own_function(name);
            self.functions.retain(|known| Some(*known) != number);
        } else {
            self.objects.remove(name);
            self.views.retain(|known| known.view.name.text != name);
        }
        self.statements.remove(&entry_name(kind, name));
        self.broken.remove(&entry_name(kind, name));
    }
}
