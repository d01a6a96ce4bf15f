//! The tenant's catalog: loads its entries, and notes how a script changes them.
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

pub(super) struct Persistent {
    /// Each with the number of the file that declares it. The place of a declaration tells one table from another.
    entries: BTreeMap<String, (Entry, usize)>,
    /// The script's files, and then those of the entries.
    pub files: Vec<File>,
    is_offered: bool,
    /// Set by the first `USE CATALOG millrace`.
    pub usage: Option<CatalogUse>,
}

/// Returns the statement by which a script reads a stored table.
fn reading(name: &str, StoredColumns { schema, key }: &StoredColumns) -> String {
    let columns = sql_tables::columns_of(schema).into_iter().chain(printing::primary_key(key));
    format!(
        "CREATE TABLE {} ({}) WITH ('connector' = 'table')",
        quoted_name(name),
        columns.collect::<Vec<_>>().join(", ")
    )
}

/// Parses the statement of an entry.
pub(super) fn only_statement(file: usize, text: &str) -> Result<Statement> {
    match parse(file, text, &[])?.pop() {
        Some(Located { statement, .. }) => Ok(statement),
        None => Position { file, offset: 0 }.fail("the catalog entry's statement is empty"),
    }
}

impl Persistent {
    /// Without entries, the script has no such catalog.
    pub fn new(files: &[File], entries: Option<&[Entry]>) -> Self {
        let mut persistent =
            Self { entries: BTreeMap::new(), files: files.to_vec(), is_offered: entries.is_some(), usage: None };
        entries.into_iter().flatten().for_each(|entry| persistent.insert(entry.clone()));
        persistent
    }

    fn insert(&mut self, entry: Entry) {
        let text =
            entry.stored.as_ref().map_or_else(|| entry.statement.clone(), |columns| reading(&entry.name, columns));
        self.files.push(File { name: format!("catalog: {}", entry.name), text });
        self.entries.insert(entry.name.clone(), (entry, self.files.len() - 1));
    }

    pub fn entry(&mut self, name: &str) -> Option<&Entry> {
        if let Some(usage) = &mut self.usage {
            usage.used.insert(name.to_owned());
        }
        self.entries.get(name).map(|(entry, _)| entry)
    }

    pub fn note(&mut self, change: CatalogChange) {
        if let Some(usage) = &mut self.usage {
            usage.changes.push(change);
        }
    }

    /// Notes what the script has looked up in the catalog since the last call.
    pub fn note_lookups(&mut self, session: &Catalog) {
        if let Some((usage, persistent)) = self.usage.as_mut().zip(session.persistent.as_ref()) {
            usage.used.extend(persistent.named.take());
        }
    }

    pub fn open(&mut self, at: Position, session: &mut Catalog) -> Result<()> {
        if !self.is_offered {
            return at.fail("a bundle has no catalog; run the script with `millrace sql`, or declare its tables in it");
        }
        self.usage.get_or_insert_default();
        session.persistent = Some(self.load_all(session).into());
        Ok(())
    }

    /// Loads each entry after those that it uses.
    fn load_all(&self, session: &Catalog) -> Catalog {
        let numbered = session.numbered.clone();
        let mut catalog = Catalog { numbered, keeps_conditions: session.keeps_conditions, ..Catalog::default() };
        let mut waiting: BTreeSet<_> = self.entries.keys().collect();
        while !waiting.is_empty() {
            let is_ready = |name: &&String| self.entries[*name].0.uses.iter().all(|used| !waiting.contains(used));
            let mut ready: Vec<_> = waiting.iter().copied().filter(is_ready).collect();
            // In a circle, the first one lacks a table, and so do the others.
            ready.extend(waiting.first().copied().filter(|_| ready.is_empty()));
            for name in ready {
                waiting.remove(name);
                if let Err(error) = self.load(name, &mut catalog) {
                    catalog.broken.insert(name.clone(), error.message);
                }
            }
        }
        catalog.named.take();
        catalog
    }

    fn load(&self, name: &str, catalog: &mut Catalog) -> Result<()> {
        let (entry, file) = &self.entries[name];
        match only_statement(*file, &self.files[*file].text)? {
            Statement::CreateTable { table, .. } => {
                catalog.create_table(*table, OnConflict::Replace, None).map(drop)?
            }
            Statement::CreateView { view, written, .. } => catalog.create_view(&view, &written, OnConflict::Replace)?,
            Statement::CreateFunction { function, written, .. } => {
                catalog.create_function(function, &written, OnConflict::Replace)?;
            }
            _ => return Position { file: *file, offset: 0 }.fail("the catalog entry's statement is not a declaration"),
        }
        if entry.stored.is_some() && !entry.statement.is_empty() {
            catalog.statements.insert(name.to_owned(), entry.statement.clone());
        }
        Ok(())
    }

    /// Returns why entries do not work. A materialized table can be read even so.
    fn faults(&self, catalog: &Catalog) -> BTreeMap<String, String> {
        let mut faults = catalog.broken.clone();
        for (entry, file) in self.entries.values().filter(|(entry, _)| entry.stored.is_some()) {
            if let Ok(Statement::CreateMaterialized { table, .. }) = only_statement(*file, &entry.statement)
                && let Err(error) = Binder::new(catalog).outermost_query(&table.query.query)
            {
                faults.insert(entry.name.clone(), error.message);
            }
        }
        catalog.named.take();
        faults
    }

    /// Adds or replaces an entry, and returns it with all that it uses.
    pub fn define(&mut self, kind: ObjectKind, name: &Name, entry: Entry, session: &mut Catalog) -> Result<Entry> {
        if name.text.ends_with("()") {
            return name.at.fail("names that end in () are reserved for functions in the catalog; choose another name");
        }
        passwords::check(name.at, &entry.statement)?;
        self.note_lookups(session);
        let mut catalog = session.persistent.take().unwrap_or_default();
        let key = entry.name.clone();
        let earlier = self.entry(&key).is_some().then(|| self.faults(&catalog));
        catalog.forget(kind, &name.text);
        self.insert(entry);
        let refused = |error: sql_syntax::Error| {
            name.at.error(format!("this definition cannot be saved in the catalog: {}", error.message))
        };
        self.load(&key, &mut catalog).map_err(refused)?;
        let Some((entry, _)) = self.entries.get_mut(&key) else {
            return name.at.fail("a bug in the SQL planner, please report it: the new catalog entry is missing");
        };
        entry.uses.extend(catalog.named.take());
        let entry = entry.clone();
        let is_hidden = |used: &&String| match used.strip_suffix("()") {
            Some(function) => session.has(ObjectKind::Function, function),
            None => session.has(ObjectKind::Table, used),
        };
        if let Some(hidden) = entry.uses.iter().find(is_hidden) {
            return name.at.fail(format!("a temporary '{hidden}' hides the one in the catalog; DROP it first"));
        }
        self.usage.iter_mut().for_each(|usage| usage.used.extend(entry.uses.clone()));
        if let Some(earlier) = earlier {
            *catalog = self.load_all(session);
            if let Some((broken, why)) =
                self.faults(&catalog).iter().find(|(name, _)| **name == key || !earlier.contains_key(*name))
            {
                return name.at.fail(format!("this would break '{broken}', so DROP that first: {why}"));
            }
        }
        session.persistent = Some(catalog);
        Ok(entry)
    }

    /// Replaces an entry without a check.
    pub fn restore(&mut self, entry: Entry, session: &mut Catalog) {
        self.insert(entry);
        session.persistent = Some(self.load_all(session).into());
    }

    pub fn remove(&mut self, kind: ObjectKind, name: &Name, session: &mut Catalog) -> Result<()> {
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
        session.persistent.iter_mut().for_each(|catalog| catalog.forget(kind, &name.text));
        self.note(CatalogChange::Drop(key));
        Ok(())
    }
}
