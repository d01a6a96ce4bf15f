//! The tables, views and functions that a script has declared so far.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use sql_operators::SortKey;
use sql_scalar::Type;
use sql_syntax::ast::{ColumnKind, Name, ObjectKind, TableDefinition, View};
use sql_syntax::{Position, Result};
use sql_tables::Remote;

use crate::error::unknown;
use crate::plan::Rel;

/// A query whose names and types are resolved.
#[derive(Clone)]
pub(crate) struct Bound {
    pub rel: Rel,
    pub names: Vec<String>,
    /// The keys of `ORDER BY`, as far as a client can apply them. Those that are not selected are further columns of `rel`.
    pub order: Vec<SortKey>,
    /// The place of an `ORDER BY` that only a client can apply.
    pub unsorted: Option<Position>,
}

impl Bound {
    pub fn new(rel: Rel, names: Vec<String>) -> Self {
        Self { rel, names, order: Vec::new(), unsorted: None }
    }
}

#[derive(Clone)]
pub(crate) enum Object {
    Table(Box<TableDefinition>),
    View(Bound),
}

/// What it takes to bind a view again.
#[derive(Clone)]
pub(crate) struct WrittenView {
    pub view: View,
    /// The columns of the tables that it names, and its binder's count of implicit columns.
    pub tables: BTreeMap<String, Vec<String>>,
    pub implicit: usize,
}

pub(crate) struct Function {
    pub name: String,
    pub target: String,
    pub arguments: Vec<Type>,
    pub result: Type,
    pub is_table: bool,
    pub remote: Remote,
}

/// All that a catalog has under one name, which may be nothing.
#[derive(Default)]
pub(crate) struct Definition {
    pub object: Option<Object>,
    pub function: Option<usize>,
    /// With its position among the views.
    pub view: Option<(usize, WrittenView)>,
    pub statement: Option<String>,
    pub fault: Option<String>,
}

#[derive(Default)]
pub(crate) struct Catalog {
    pub objects: BTreeMap<String, Object>,
    /// The number of each function, in the order of their creation.
    pub functions: Vec<usize>,
    /// All functions of all catalogs. One that is dropped keeps its number, by which views refer to it.
    pub numbered: Rc<RefCell<Vec<Rc<Function>>>>,
    /// The folder of relative paths.
    pub folder: Option<String>,
    /// In the order of their creation.
    pub views: Vec<WrittenView>,
    /// Whether a join's keys are only those that its condition states, as in release 0.3.
    pub keeps_conditions: bool,
    /// The statements of views, functions and materialized tables, by the names of their entries.
    pub statements: BTreeMap<String, String>,
    /// Why objects that were declared earlier do not work any more. They can still be dropped.
    pub broken: BTreeMap<String, String>,
    /// The entries that are temporary, each with the definition that it hides.
    pub temporary: BTreeMap<String, Definition>,
    /// The tenant's catalog, while the script uses it. The script's own objects hide those of the same name.
    pub persistent: Option<Box<Self>>,
    /// The entries that were looked up.
    pub named: RefCell<BTreeSet<String>>,
}

/// Returns the name of an object's entry. Functions have names of their own, in any letter case.
pub(crate) fn entry_name(kind: ObjectKind, name: &str) -> String {
    if kind == ObjectKind::Function { format!("{}()", name.to_uppercase()) } else { name.to_owned() }
}

impl Catalog {
    /// Returns this catalog, and then the persistent one if it is in use.
    pub fn layers(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(self.persistent.as_deref())
    }

    /// Returns whether this catalog itself has an object.
    pub fn has(&self, kind: ObjectKind, name: &str) -> bool {
        let is_function = kind == ObjectKind::Function;
        self.broken.contains_key(&entry_name(kind, name))
            || if is_function { self.own_function(name).is_some() } else { self.objects.contains_key(name) }
    }

    pub fn object(&self, name: &Name) -> Result<&Object> {
        for layer in self.layers().filter(|layer| layer.has(ObjectKind::Table, &name.text)) {
            layer.named.borrow_mut().insert(name.text.clone());
            if let Some(why) = layer.broken.get(&name.text) {
                return name.at.fail(format!(
                    "the catalog entry '{}' is no longer valid, so replace or DROP it: {why}",
                    name.text
                ));
            }
            if let Some(object) = layer.objects.get(&name.text) {
                return Ok(object);
            }
        }
        let known = self.layers().flat_map(|layer| layer.objects.keys());
        name.at.fail(unknown("table", &name.text, known.map(String::as_str)))
    }

    pub fn table(&self, name: &Name) -> Result<&TableDefinition> {
        match self.object(name)? {
            Object::Table(table) => Ok(table),
            Object::View(_) => name.at.fail(format!("'{}' is a view, but this statement needs a table", name.text)),
        }
    }

    pub fn own_function(&self, name: &str) -> Option<usize> {
        let name = name.to_uppercase();
        self.functions.iter().copied().find(|number| self.function_at(*number).name.to_uppercase() == name)
    }

    /// Returns the number of a function.
    pub fn function(&self, name: &str) -> Option<usize> {
        let (layer, number) = self.layers().find_map(|layer| Some((layer, layer.own_function(name)?)))?;
        layer.named.borrow_mut().insert(entry_name(ObjectKind::Function, name));
        Some(number)
    }

    pub fn function_at(&self, number: usize) -> Rc<Function> {
        Rc::clone(&self.numbered.borrow()[number])
    }

    pub fn function_names(&self) -> Vec<String> {
        let mut seen = BTreeSet::new();
        let names =
            self.layers().flat_map(|layer| &layer.functions).map(|number| self.function_at(*number).name.clone());
        names.filter(|name| seen.insert(name.to_uppercase())).collect()
    }

    /// Adds what a table inherits by `LIKE`. Its own parts take precedence.
    pub fn inherit(&self, table: &mut TableDefinition) -> Result<()> {
        let Some((base, excluded)) = table.like.take() else { return Ok(()) };
        let mut base = self.table(&base)?.clone();
        let includes = |part| !excluded.contains(&part);
        base.columns.retain(|(name, kind)| {
            let is_new = table.columns.iter().all(|(own, _)| own.text != name.text);
            match kind {
                ColumnKind::Computed(_) => includes("GENERATED") && is_new,
                ColumnKind::Stored { metadata, .. } => metadata.is_none() || includes("METADATA") && is_new,
            }
        });
        table.columns.splice(..0, base.columns);
        base.column_texts.append(&mut table.column_texts);
        table.column_texts = base.column_texts;
        base.options
            .retain(|(key, _)| includes("OPTIONS") && table.options.iter().all(|(own, _)| own.text != key.text));
        table.options.append(&mut base.options);
        if table.watermark.is_none() && includes("WATERMARKS") {
            table.watermark = base.watermark;
            table.watermark_text = base.watermark_text;
        }
        if table.primary_key.is_empty() && includes("CONSTRAINTS") {
            table.primary_key = base.primary_key;
        }
        if table.partition_keys.is_empty() && includes("PARTITIONS") {
            table.partition_keys = base.partition_keys;
        }
        Ok(())
    }
}
