//! The tables, views and functions that a script can use.
//!
//! There are two layers: the script's own objects and, after `USE CATALOG millrace`, the tenant's persistent catalog
//! behind them. This file resolves names; `script` has the statements that change a catalog.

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
    /// The names of the selected columns.
    pub names: Vec<String>,
    /// The `ORDER BY` keys for the client to apply. Keys that are not selected are additional columns of `rel`.
    pub order: Vec<SortKey>,
    /// The position of an `ORDER BY` that the job cannot apply itself, which is an error in an `INSERT`.
    pub unsorted: Option<Position>,
}

impl Bound {
    /// Creates a query without an order.
    pub fn new(rel: Rel, names: Vec<String>) -> Self {
        Self { rel, names, order: Vec::new(), unsorted: None }
    }
}

/// What a name in `FROM` refers to. A table is bound at each use, because a hint can change its options.
#[derive(Clone)]
pub(crate) enum Object {
    Table(Box<TableDefinition>),
    View(Bound),
}

/// What `ALTER TABLE` needs to rebind a view.
#[derive(Clone)]
pub(crate) struct ViewSource {
    pub view: View,
    /// The columns that the view's tables had when it was created.
    pub tables: BTreeMap<String, Vec<String>>,
    /// The value of `Binder::implicit_columns` at that time.
    pub implicit_columns: usize,
}

/// A user-defined function.
pub(crate) struct Function {
    pub name: String,
    /// Its implementation, as `COMPONENT.FUNCTION`.
    pub target: String,
    pub arguments: Vec<Type>,
    /// For a table function, this is an array of rows.
    pub result: Type,
    pub is_table: bool,
    pub remote: Remote,
}

/// Everything that a catalog holds under one name, which may be nothing.
#[derive(Default)]
pub(crate) struct Definition {
    pub object: Option<Object>,
    pub function: Option<usize>,
    /// A view's source, with its position in [`Catalog::views`].
    pub view: Option<(usize, ViewSource)>,
    pub statement: Option<String>,
    pub error: Option<String>,
}

/// One layer of named objects. Its maps are keyed by [`entry_name`].
#[derive(Default)]
pub(crate) struct Catalog {
    pub objects: BTreeMap<String, Object>,
    /// This layer's functions in order of creation, as positions in `all_functions`.
    pub functions: Vec<usize>,
    /// The functions of all layers. Plans refer to them by position, so a dropped function stays in this list.
    pub all_functions: Rc<RefCell<Vec<Rc<Function>>>>,
    /// The base directory of relative paths.
    pub folder: Option<String>,
    /// In order of creation, so that a view is rebound after the views that it reads.
    pub views: Vec<ViewSource>,
    /// Whether a join's keys are only those that its condition states, as in release 0.3.
    pub keeps_conditions: bool,
    /// The `CREATE` statements of views, functions and materialized tables.
    pub statements: BTreeMap<String, String>,
    /// The errors of objects that were declared earlier and are no longer valid. Such objects can still be dropped.
    pub broken: BTreeMap<String, String>,
    /// The entries that are temporary, each with the definition that it hides.
    pub temporary: BTreeMap<String, Definition>,
    /// The tenant's catalog, while the script uses it. The script's own objects hide those of the same name.
    pub persistent: Option<Box<Self>>,
    /// The entries that have been looked up, from which dependencies are recorded.
    pub looked_up: RefCell<BTreeSet<String>>,
    /// Warnings about the statements that were bound with this layer.
    pub warnings: RefCell<BTreeSet<String>>,
}

/// Returns an object's key in the catalog. Functions have a separate, case-insensitive namespace.
pub(crate) fn entry_name(kind: ObjectKind, name: &str) -> String {
    if kind == ObjectKind::Function { format!("{}()", name.to_uppercase()) } else { name.to_owned() }
}

impl Catalog {
    /// Returns this catalog, and then the persistent one if it is in use.
    pub fn layers(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(self.persistent.as_deref())
    }

    /// Returns whether a name is taken in this layer, even if by a broken object. Tables and views share a namespace.
    pub fn has(&self, kind: ObjectKind, name: &str) -> bool {
        let is_valid = match kind {
            ObjectKind::Function => self.own_function(name).is_some(),
            _ => self.objects.contains_key(name),
        };
        is_valid || self.broken.contains_key(&entry_name(kind, name))
    }

    /// Looks up a table or a view in all layers, and records the lookup.
    pub fn object(&self, name: &Name) -> Result<&Object> {
        for layer in self.layers().filter(|layer| layer.has(ObjectKind::Table, &name.text)) {
            layer.looked_up.borrow_mut().insert(name.text.clone());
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

    /// Like [`Self::object`], but fails for a view.
    pub fn table(&self, name: &Name) -> Result<&TableDefinition> {
        match self.object(name)? {
            Object::Table(table) => Ok(table),
            Object::View(_) => name.at.fail(format!("'{}' is a view, but this statement needs a table", name.text)),
        }
    }

    /// Returns the number of a function in this layer.
    pub fn own_function(&self, name: &str) -> Option<usize> {
        let name = name.to_uppercase();
        self.functions.iter().copied().find(|number| self.function_at(*number).name.to_uppercase() == name)
    }

    /// Looks up a function's number in all layers, and records the lookup.
    pub fn function(&self, name: &str) -> Option<usize> {
        let (layer, number) = self.layers().find_map(|layer| Some((layer, layer.own_function(name)?)))?;
        layer.looked_up.borrow_mut().insert(entry_name(ObjectKind::Function, name));
        Some(number)
    }

    /// Returns the function with this number.
    pub fn function_at(&self, number: usize) -> Rc<Function> {
        Rc::clone(&self.all_functions.borrow()[number])
    }

    /// Returns the names of the visible functions.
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
                ColumnKind::Stored { metadata, .. } => metadata.is_none() || (includes("METADATA") && is_new),
            }
        });
        table.columns.splice(..0, base.columns);
        base.column_texts.append(&mut table.column_texts);
        table.column_texts = base.column_texts;

        if includes("OPTIONS") {
            base.options.retain(|(key, _)| table.options.iter().all(|(own, _)| own.text != key.text));
            table.options.append(&mut base.options);
        }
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
