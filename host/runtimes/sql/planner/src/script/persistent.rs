//! The tenant's catalog: loads its entries, and records how a script changes them.
//!
//! Invariant: an entry is loaded from its text before it is stored, and so is every entry that uses it. So a change that
//! would break a later script is refused.

use std::collections::{BTreeMap, BTreeSet};

use millrace_sql_catalog::{CatalogChange, CatalogUse, Entry, StoredColumns};
use sql_syntax::ast::{Located, Name, ObjectKind, OnConflict, Statement};
use sql_syntax::{Position, Result, parse, quoted_name};

use super::{passwords, printing};
use crate::bind::Binder;
use crate::catalog::{Catalog, entry_name};
use crate::error::File;

/// The stored form of the tenant's catalog. Its methods keep the loaded form, `script_catalog.persistent`, up to date.
pub(super) struct Persistent {
    /// Each entry with its position in `files`. It needs a file of its own, because source positions identify tables.
    entries: BTreeMap<String, (Entry, usize)>,
    /// The script's files, and then those of the entries.
    pub files: Vec<File>,
    /// Whether the host has supplied a catalog. A script in a bundle has none.
    is_available: bool,
    /// Whether a changed definition has become a temporary one (`repeating.rs`).
    pub has_diverged: bool,
    /// Set by the first `USE CATALOG millrace`.
    pub usage: Option<CatalogUse>,
    /// Warnings about the entries that the script defines.
    pub warnings: Vec<String>,
    /// The accumulators of the data warnings about its materialized tables.
    pub data_warnings: BTreeSet<String>,
}

/// Returns the declaration through which a script reads a stored table.
fn stored_table_statement(name: &str, StoredColumns { schema, key }: &StoredColumns) -> String {
    let columns = sql_tables::columns_of(schema).into_iter().chain(printing::primary_key(key));
    format!(
        "CREATE TABLE {} ({}) WITH ('connector' = 'table')",
        quoted_name(name),
        columns.collect::<Vec<_>>().join(", ")
    )
}

/// Parses the statement of an entry.
pub(super) fn parse_statement(file: usize, text: &str) -> Result<Statement> {
    match parse(file, text, &[])?.pop() {
        Some(Located { statement, .. }) => Ok(statement),
        None => Position { file, offset: 0 }.fail("the catalog entry's statement is empty"),
    }
}

impl Persistent {
    /// Without entries, the script has no such catalog.
    pub fn new(files: &[File], entries: Option<&[Entry]>) -> Self {
        let mut persistent = Self {
            entries: BTreeMap::new(),
            files: files.to_vec(),
            is_available: entries.is_some(),
            has_diverged: false,
            usage: None,
            warnings: Vec::new(),
            data_warnings: BTreeSet::new(),
        };
        for entry in entries.unwrap_or_default() {
            persistent.insert(entry.clone());
        }
        persistent
    }

    fn insert(&mut self, entry: Entry) {
        let text = match &entry.stored {
            Some(columns) => stored_table_statement(&entry.name, columns),
            None => entry.statement.clone(),
        };
        self.files.push(File { name: format!("catalog: {}", entry.name), text });
        self.entries.insert(entry.name.clone(), (entry, self.files.len() - 1));
    }

    /// Looks up an entry, and records the lookup.
    pub fn entry(&mut self, name: &str) -> Option<&Entry> {
        self.record_use(name);
        self.entries.get(name).map(|(entry, _)| entry)
    }

    /// Records that the script's plan depends on an entry, or on its absence.
    pub fn record_use(&mut self, name: &str) {
        if let Some(usage) = &mut self.usage {
            usage.used.insert(name.to_owned());
        }
    }

    /// Records a change for the JobManager to apply.
    pub fn record_change(&mut self, change: CatalogChange) {
        if let Some(usage) = &mut self.usage {
            usage.changes.push(change);
        }
    }

    /// Records what the script has looked up in the catalog since the last call.
    pub fn record_lookups(&mut self, script_catalog: &Catalog) {
        if let Some((usage, persistent)) = self.usage.as_mut().zip(script_catalog.persistent.as_ref()) {
            usage.used.extend(persistent.looked_up.take());
        }
    }

    /// Executes `USE CATALOG millrace`.
    pub fn open(&mut self, at: Position, script_catalog: &mut Catalog) -> Result<()> {
        if !self.is_available {
            return at.fail("a bundle has no catalog; run the script with `millrace sql`, or declare its tables in it");
        }
        self.usage.get_or_insert_default();
        script_catalog.persistent = Some(self.load_all(script_catalog).into());
        Ok(())
    }

    /// Loads all entries in dependency order. An entry that fails to load is marked as broken.
    fn load_all(&self, script_catalog: &Catalog) -> Catalog {
        let all_functions = script_catalog.all_functions.clone();
        let mut catalog =
            Catalog { all_functions, keeps_conditions: script_catalog.keeps_conditions, ..Catalog::default() };

        let mut waiting: BTreeSet<_> = self.entries.keys().collect();
        while !waiting.is_empty() {
            let is_ready = |name: &&String| self.entries[*name].0.uses.iter().all(|used| !waiting.contains(used));
            let mut ready: Vec<_> = waiting.iter().copied().filter(is_ready).collect();
            // Only a cycle leaves nothing ready. Its entries then fail to load, one after the other.
            if ready.is_empty() {
                ready.extend(waiting.first().copied());
            }

            for name in ready {
                waiting.remove(name);
                if let Err(error) = self.load(name, &mut catalog) {
                    catalog.broken.insert(name.clone(), error.message);
                }
            }
        }

        // The lookups during loading are not dependencies of the script.
        catalog.looked_up.take();
        catalog
    }

    fn load(&self, name: &str, catalog: &mut Catalog) -> Result<()> {
        let (entry, file) = &self.entries[name];
        match parse_statement(*file, &self.files[*file].text)? {
            Statement::CreateTable { table, .. } => {
                catalog.create_table(*table, OnConflict::Replace, None)?;
            }
            Statement::CreateView { view, written, .. } => catalog.create_view(&view, &written, OnConflict::Replace)?,
            Statement::CreateFunction { function, written, .. } => {
                catalog.create_function(function, &written, OnConflict::Replace)?;
            }
            _ => return Position { file: *file, offset: 0 }.fail("the catalog entry's statement is not a declaration"),
        }

        // A materialized table is loaded as a plain table, but keeps its own statement.
        if entry.stored.is_some() && !entry.statement.is_empty() {
            catalog.statements.insert(name.to_owned(), entry.statement.clone());
        }
        Ok(())
    }

    /// Returns the error of each invalid entry. This includes materialized tables whose query no longer binds, although
    /// their rows can still be read.
    fn errors(&self, catalog: &Catalog) -> BTreeMap<String, String> {
        let mut errors = catalog.broken.clone();
        for (entry, file) in self.entries.values().filter(|(entry, _)| entry.stored.is_some()) {
            if let Ok(Statement::CreateMaterialized { table, .. }) = parse_statement(*file, &entry.statement)
                && let Err(error) = Binder::new(catalog).outermost_query(&table.query.query)
            {
                errors.insert(entry.name.clone(), error.message);
            }
        }
        catalog.looked_up.take();
        errors
    }

    /// Adds or replaces an entry, and returns it with its dependencies filled in.
    pub fn define(
        &mut self,
        kind: ObjectKind,
        name: &Name,
        entry: Entry,
        script_catalog: &mut Catalog,
    ) -> Result<Entry> {
        if name.text.ends_with("()") {
            return name.at.fail("names that end in () are reserved for functions in the catalog; choose another name");
        }
        passwords::check(name.at, &entry.statement)?;
        self.record_lookups(script_catalog);

        let mut catalog = script_catalog.persistent.take().unwrap_or_default();
        let key = entry.name.clone();
        let is_replacement = self.entry(&key).is_some();
        let errors_before = if is_replacement { self.errors(&catalog) } else { BTreeMap::new() };

        // Load the entry from its text, as later scripts will. Its lookups are its dependencies.
        catalog.forget(kind, &name.text);
        self.insert(entry);
        let refused = |error: sql_syntax::Error| {
            name.at.error(format!("this definition cannot be saved in the catalog: {}", error.message))
        };
        self.load(&key, &mut catalog).map_err(refused)?;
        let Some((entry, _)) = self.entries.get_mut(&key) else {
            return name.at.fail("a bug in the SQL planner, please report it: the new catalog entry is missing");
        };
        entry.uses.extend(catalog.looked_up.take());
        let entry = entry.clone();

        // A name in the entry must mean the same in this script as in later ones.
        let is_hidden = |used: &&String| match used.strip_suffix("()") {
            Some(function) => script_catalog.has(ObjectKind::Function, function),
            None => script_catalog.has(ObjectKind::Table, used),
        };
        if let Some(hidden) = entry.uses.iter().find(is_hidden) {
            return name.at.fail(format!("a temporary '{hidden}' hides the one in the catalog; DROP it first"));
        }
        for used in &entry.uses {
            self.record_use(used);
        }

        if is_replacement {
            *catalog = self.load_all(script_catalog);
            let errors = self.errors(&catalog);
            let new_error = errors.iter().find(|(name, _)| **name == key || !errors_before.contains_key(*name));
            if let Some((broken, why)) = new_error {
                return name.at.fail(format!("this would break '{broken}', so DROP that first: {why}"));
            }
        }

        script_catalog.persistent = Some(catalog);
        Ok(entry)
    }

    /// Replaces an entry without a check.
    pub fn restore(&mut self, entry: Entry, script_catalog: &mut Catalog) {
        self.insert(entry);
        script_catalog.persistent = Some(self.load_all(script_catalog).into());
    }

    /// Drops an entry, unless another entry depends on it.
    pub fn remove(&mut self, kind: ObjectKind, name: &Name, script_catalog: &mut Catalog) -> Result<()> {
        let key = entry_name(kind, &name.text);
        let users = self.entries.values().filter(|(entry, _)| entry.uses.contains(&key));
        let users: Vec<_> = users.map(|(entry, _)| format!("'{}'", entry.name)).collect();
        if !users.is_empty() {
            return name.at.fail(format!(
                "'{}' is used by {}; DROP the dependent objects first",
                name.text,
                users.join(", ")
            ));
        }

        self.entries.remove(&key);
        if let Some(catalog) = &mut script_catalog.persistent {
            catalog.forget(kind, &name.text);
        }
        self.record_change(CatalogChange::Drop(key));
        Ok(())
    }
}
