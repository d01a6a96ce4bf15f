//! The statements that are answered without a job.

use std::collections::BTreeSet;

use sql_syntax::ast::{Name, ObjectKind, Statement};
use sql_syntax::{Position, Result};

use super::job::Job;
use super::outcome::Outcome;
use super::printing::table_statement;
use crate::bind::Binder;
use crate::catalog::{Catalog, Object, entry_name};
use crate::plan::Role;
use crate::session::Session;

pub(super) fn answer(
    at: Position,
    statement: &Statement,
    catalog: &Catalog,
    session: &Session,
) -> Result<Option<Outcome>> {
    let (columns, rows): (&[&str], Vec<Vec<String>>) = match statement {
        Statement::Explain(statement) => {
            let mut job = Job::default();
            job.add(at, statement, catalog, session)?;
            (&["plan"], job.finish(catalog).0.explain().lines().map(|line| vec![line.to_owned()]).collect())
        }
        Statement::Show(ObjectKind::Function) => (&["function name"], one_column(catalog.function_names())),
        Statement::Show(ObjectKind::View) => (&["view name"], names(catalog, ObjectKind::View)),
        Statement::Show(kind) => (&["table name"], names(catalog, *kind)),
        Statement::ShowCreate(kind, name) => (&["result"], vec![vec![statement_of(catalog, *kind, name)?]]),
        Statement::ShowCatalogs { only_current } => {
            let all = [("default_catalog", false), ("millrace", true)].into_iter();
            let shown =
                all.filter(|(_, is_persistent)| !only_current || *is_persistent == catalog.persistent.is_some());
            (&["catalog name"], one_column(shown.map(|(name, _)| name.to_owned())))
        }
        Statement::ShowSettings => {
            (&["key", "value"], session.given.clone().into_iter().map(|(key, value)| vec![key, value]).collect())
        }
        Statement::Describe(name) => {
            let bound = Binder::new(catalog).named(name, &Vec::new())?;
            let key = catalog.table(name).map(|table| &table.primary_key[..]).unwrap_or_default();
            let rows = bound.names.into_iter().zip(&bound.rel.columns).map(|(name, column)| {
                let is_key = key.iter().any(|part| part.text == name);
                let time = match column.role {
                    Role::EventTime => "event time",
                    Role::ProcessingTime => "processing time",
                    _ => "",
                };
                vec![name, column.ty.to_string(), if is_key { "primary" } else { "" }.to_owned(), time.to_owned()]
            });
            (&["name", "type", "key", "time attribute"], rows.collect())
        }
        _ => return Ok(None),
    };
    Ok(Some(Outcome::Answer { columns: columns.iter().map(|&name| name.to_owned()).collect(), rows }))
}

fn one_column(values: impl IntoIterator<Item = String>) -> Vec<Vec<String>> {
    values.into_iter().map(|value| vec![value]).collect()
}

/// As in Flink, views are among the tables.
fn names(catalog: &Catalog, kind: ObjectKind) -> Vec<Vec<String>> {
    let mut names = BTreeSet::new();
    for layer in catalog.layers() {
        let is_shown = |(name, object): &(&String, &Object)| match (kind, object) {
            (ObjectKind::Table, _) | (ObjectKind::View, Object::View(_)) => true,
            (ObjectKind::MaterializedTable, Object::Table(_)) => layer.statements.contains_key(*name),
            _ => false,
        };
        names.extend(layer.objects.iter().filter(is_shown).map(|(name, _)| name.clone()));
        names.extend(layer.broken.keys().filter(|_| kind == ObjectKind::Table).cloned());
    }
    one_column(names)
}

fn statement_of(catalog: &Catalog, kind: ObjectKind, name: &Name) -> Result<String> {
    let layer = catalog.layers().find(|layer| layer.has(kind, &name.text)).or(catalog.persistent.as_deref());
    let layer = layer.unwrap_or(catalog);
    let key = entry_name(kind, &name.text);
    layer.named.borrow_mut().insert(key.clone());
    layer.check_kind("SHOW CREATE", kind, name, false)?;
    layer.statements.get(&key).cloned().map_or_else(|| layer.table(name).map(table_statement), Ok)
}
