//! `CREATE` and `DROP`. A declaration is checked at once, whether it is used or not.

use sql_scalar::Type;
use sql_syntax::Result;
use sql_syntax::ast::{self, ColumnKind, Insert, Name, ObjectKind, OnConflict, Query, Returns, TableDefinition, View};

use crate::bind::{Binder, unique};
use crate::catalog::{Catalog, Function, Object, WrittenView};
use crate::error::unknown;

fn takes_effect(name: &Name, exists: bool, on_conflict: OnConflict) -> Result<bool> {
    if exists && on_conflict == OnConflict::Fail {
        return name.at.fail(format!("'{}' exists already; DROP it first, or write CREATE OR REPLACE", name.text));
    }
    Ok(!exists || on_conflict == OnConflict::Replace)
}

impl Catalog {
    /// Returns the `INSERT` that fills a table with `AS`.
    pub(super) fn create_table(
        &mut self,
        mut table: TableDefinition,
        on_conflict: OnConflict,
        query: Option<Box<Query>>,
    ) -> Result<Option<Insert>> {
        let name = table.name.clone();
        if !takes_effect(&name, self.objects.contains_key(&name.text), on_conflict)? {
            return Ok(None);
        }
        self.inherit(&mut table)?;
        let mut columns = Vec::new();
        if let Some(query) = &query {
            let bound = Binder::new(self).outermost_query(query)?;
            for (text, column) in unique(bound.names).into_iter().zip(bound.rel.all_columns()) {
                let own = Name { text, at: name.at };
                if table.columns.iter().all(|(known, _)| known.text != own.text) {
                    let kind = ColumnKind::Stored {
                        ty: column.ty,
                        is_required: false,
                        has_required_parts: false,
                        time_digits: Vec::new(),
                        metadata: None,
                        is_virtual: false,
                    };
                    table.columns.push((own.clone(), kind));
                }
                columns.push(own);
            }
        }
        if table.columns.is_empty() {
            return name.at.fail("the table has no columns; list them in parentheses, as in (id BIGINT, name STRING)");
        }
        Binder::new(self).scan(name.at, &table, &Vec::new())?;
        self.objects.insert(name.text.clone(), Object::Table(table.into()));
        Ok(query.map(|query| Insert {
            table: name,
            options: Vec::new(),
            partition: Vec::new(),
            columns,
            query: *query,
        }))
    }

    pub(super) fn create_view(&mut self, view: &View, on_conflict: OnConflict) -> Result<()> {
        if takes_effect(&view.name, self.objects.contains_key(&view.name.text), on_conflict)? {
            let mut binder = Binder::new(self);
            let bound = binder.view(view)?;
            let written = WrittenView { view: view.clone(), tables: binder.read_columns, implicit: binder.implicit };
            self.objects.insert(view.name.text.clone(), Object::View(bound));
            self.views.retain(|known| known.view.name.text != view.name.text);
            self.views.push(written);
        }
        Ok(())
    }

    pub(super) fn create_function(&mut self, function: ast::Function, on_conflict: OnConflict) -> Result<()> {
        let ast::Function { name, arguments, returns, target } = function;
        if !takes_effect(&name, self.function(&name.text).is_some(), on_conflict)? {
            return Ok(());
        }
        let Some((component, offered)) =
            target.text.split_once('.').filter(|(component, offered)| !component.is_empty() && !offered.is_empty())
        else {
            return target.at.fail("name a component of the bundle and its function, as in 'functions.count_words'");
        };
        let is_table = matches!(returns, Returns::Table(_));
        let result = match returns {
            Returns::Scalar(ty) => ty,
            Returns::Table(fields) => Type::Array(Type::Row(fields.into()).into()),
        };
        name.at.locate(arguments.iter().chain([&result]).try_for_each(sql_tables::check_function_type))?;
        let remote = sql_tables::function(component, offered, &arguments, &result, is_table);
        self.remove(ObjectKind::Function, &name, true)?;
        self.functions.push(Function {
            name: Some(name.text),
            target: target.text,
            arguments,
            result,
            is_table,
            remote,
        });
        Ok(())
    }

    pub(super) fn remove(&mut self, kind: ObjectKind, name: &Name, if_exists: bool) -> Result<()> {
        if kind == ObjectKind::Function {
            match self.function(&name.text) {
                Some(position) => self.functions[position].name = None,
                None if if_exists => {}
                None => {
                    return name.at.fail(unknown(
                        "function",
                        &name.text,
                        self.functions.iter().filter_map(|known| known.name.as_deref()),
                    ));
                }
            }
            return Ok(());
        }
        match (self.object(name), kind) {
            (Err(error), _) if !if_exists => return Err(error),
            (Ok(Object::Table(_)), ObjectKind::View) => return name.at.fail("this is a table; use DROP TABLE"),
            (Ok(Object::View(_)), ObjectKind::Table) => return name.at.fail("this is a view; use DROP VIEW"),
            _ => self.objects.remove(&name.text),
        };
        Ok(())
    }
}
