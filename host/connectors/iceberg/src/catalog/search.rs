//! Finds tables by their UUID or their owner. The REST API has no such lookups, so this loads one table after another.

use std::collections::{BTreeSet, VecDeque};

use millrace_connector_net::http_client::escaped;
use serde_json::Value;

use super::{Catalog, is_catalog_error, short_json, split_name};
use crate::error::TryError;
use crate::options::Options;
use crate::table::{OWNER, Table};
use crate::update::{Update, UpdateRequest};

/// Maximum number of requests in one search, not counting repetitions.
const REQUESTS_MAX: usize = 5_000;

const NOT_FOUND: &str = "it responded with 404 Not Found";

pub struct Search<'a> {
    catalog: &'a mut Catalog,
    /// The search begins in this table's namespace.
    old_name: &'a str,
    requests: usize,
    /// The namespaces to list. The empty name stands for the parent of all.
    namespaces: VecDeque<String>,
    visited: BTreeSet<String>,
    /// The tables to load.
    names: Vec<String>,
}

impl Catalog {
    /// Loads the table with this UUID, whichever name it has now. A search begins in the namespace of its old name.
    pub fn load_by_uuid(&mut self, name: &str, uuid: &str) -> Result<Option<Table>, TryError> {
        if let Some(table) = self.load_by_known_names(name, uuid)? {
            return Ok(Some(table));
        }

        let last_name = self.new_names.get(uuid).map_or(name, String::as_str).to_owned();
        if let Some(table) = self.load_expected(&last_name)?
            && table.table_uuid == uuid
        {
            return Ok(Some(table));
        }

        let mut search = Search::new(self, name);
        while let Some(table) = search.next_table(|_| true)? {
            if table.table_uuid == uuid {
                self.new_names.insert(uuid.to_owned(), table.name.clone());
                return Ok(Some(table));
            }
        }
        Ok(None)
    }

    /// Loads the table with this UUID, if it has this name or the one that the last search has found.
    pub fn load_by_known_names(&mut self, name: &str, uuid: &str) -> Result<Option<Table>, TryError> {
        let new_name = self.new_names.get(uuid).cloned();
        for name in [name].into_iter().chain(new_name.as_deref()) {
            if let Some(table) = self.load(name)?
                && table.table_uuid == uuid
            {
                return Ok(Some(table));
            }
        }
        Ok(None)
    }

    /// Loads a table that used to exist. Returns `None` only if several tries agree that it is gone.
    pub fn load_expected(&mut self, name: &str) -> Result<Option<Table>, TryError> {
        match self.retry(name, |catalog| catalog.check_exists(name)) {
            Ok(()) => self.load(name)?.map(Some).ok_or_else(|| TryError::Retryable(NOT_FOUND.to_owned())),
            // This tells a missing table from a forbidden one.
            Err(TryError::Unfit(_)) => self.load(name),
            Err(error) => Err(error),
        }
    }

    fn check_exists(&mut self, name: &str) -> Result<(), TryError> {
        let url = format!("{}?snapshots=refs", self.table_url(name)?);
        let response = self.get_once(name, &url)?;
        if response.status().is_success() {
            return Ok(());
        }

        let is_from_catalog = is_catalog_error(&response);
        let is_credible = match Search::new(self, name).is_listed()? {
            Some(true) if !is_from_catalog => {
                return Err(TryError::Retryable(format!("{NOT_FOUND}, although it lists the table")));
            }
            // A catalog can list a table whose metadata file it cannot find, briefly or for good.
            Some(is_listed) => !is_listed,
            None => is_from_catalog,
        };
        Err(TryError::Refused { error: self.failed(name, NOT_FOUND), is_credible })
    }

    /// Removes the sink's owner from its tables. Returns whether it had any.
    pub fn release(&mut self, options: &Options) -> Result<bool, TryError> {
        let Some(owner) = &options.owner else { return Ok(false) };
        let mut had_table = false;
        let any_table = options.any_table();
        self.retry(&any_table, |catalog| {
            let mut search = Search::new(catalog, &any_table);
            while let Some(table) = search.next_table(|name| options.may_write(name))? {
                if table.properties.get(OWNER) == Some(owner) {
                    let mut request = UpdateRequest::new(&table);
                    request.updates.push(Update::RemoveProperties { removals: vec![OWNER.to_owned()] });
                    had_table = true;
                    search.catalog.update(&table, &request)?;
                }
            }
            Ok(had_table)
        })
    }
}

impl<'a> Search<'a> {
    pub fn new(catalog: &'a mut Catalog, old_name: &'a str) -> Self {
        let namespaces = VecDeque::from([split_name(old_name).0.to_owned(), String::new()]);
        Self { catalog, old_name, requests: 0, namespaces, visited: BTreeSet::new(), names: Vec::new() }
    }

    pub fn next_table(&mut self, is_wanted: impl Fn(&str) -> bool) -> Result<Option<Table>, TryError> {
        loop {
            while let Some(name) = self.names.pop() {
                if is_wanted(&name)
                    && let Some(table) = self.ask(|catalog| catalog.load(&name))?
                {
                    return Ok(Some(table));
                }
            }

            let Some(namespace) = self.namespaces.pop_front() else { return Ok(None) };
            if self.visited.insert(namespace.clone()) {
                self.names = self.tables_in(&namespace)?.unwrap_or_default();
                let children = self.namespaces_in(&namespace)?.unwrap_or_default();
                self.namespaces.extend(children);
                self.namespaces.truncate(REQUESTS_MAX);
            }
        }
    }

    /// Returns whether the catalog lists a table with the old name, or `None` if its lists do not tell.
    fn is_listed(&mut self) -> Result<Option<bool>, TryError> {
        // Glue ignores the case of names.
        let contains = |names: &[String], name: &str| names.iter().any(|other| other.eq_ignore_ascii_case(name));

        let (namespace, _) = split_name(self.old_name);
        if let Some(tables) = self.tables_in(namespace)? {
            return Ok(Some(contains(&tables, self.old_name)));
        }

        let (parent, _) = split_name(namespace);
        match self.namespaces_in(parent)? {
            Some(namespaces) if !contains(&namespaces, namespace) => Ok(Some(false)),
            _ => Ok(None),
        }
    }

    /// Skips whatever the job may not see or cannot use, and everything beyond the limit.
    fn ask<T>(&mut self, request: impl Fn(&mut Catalog) -> Result<Option<T>, TryError>) -> Result<Option<T>, TryError> {
        self.requests += 1;
        if self.requests > REQUESTS_MAX {
            return Ok(None);
        }

        // Skipping a renamed table because of an outage would make it look dropped.
        let mut outcome = request(self.catalog);
        if matches!(outcome, Err(TryError::Refused { .. } | TryError::Final(_))) {
            self.catalog.fetch_config(self.old_name)?;
            outcome = request(self.catalog);
        }

        match outcome {
            Err(TryError::Refused { .. } | TryError::Unfit(_) | TryError::Final(_)) => Ok(None),
            outcome => outcome,
        }
    }

    fn tables_in(&mut self, namespace: &str) -> Result<Option<Vec<String>>, TryError> {
        if namespace.is_empty() {
            return Ok(None);
        }
        let url = format!("{}/tables", self.catalog.namespace_url(self.old_name, namespace)?);
        let Some(tables) = self.list(&url, "identifiers")? else { return Ok(None) };
        Ok(Some(tables.iter().filter_map(|table| Some(format!("{namespace}.{}", table["name"].as_str()?))).collect()))
    }

    fn namespaces_in(&mut self, parent: &str) -> Result<Option<Vec<String>>, TryError> {
        let mut url = format!("{}/namespaces", self.catalog.root(self.old_name)?);
        if !parent.is_empty() {
            url = format!("{url}?parent={}", self.catalog.escaped_namespace(parent));
        }
        let Some(listed) = self.list(&url, "namespaces")? else { return Ok(None) };
        let namespaces = listed.into_iter().flat_map(serde_json::from_value::<Vec<String>>);
        Ok(Some(namespaces.map(|levels| levels.join(".")).collect()))
    }

    /// Returns the items of all pages, or `None` if a page is not available.
    fn list(&mut self, url: &str, member: &str) -> Result<Option<Vec<Value>>, TryError> {
        let old_name = self.old_name;
        let separator = if url.contains('?') { '&' } else { '?' };

        let mut items = Vec::new();
        let mut page_url = url.to_owned();
        while items.len() < REQUESTS_MAX {
            let Some(body) = self.ask(|catalog| catalog.get(old_name, &page_url))? else { return Ok(None) };
            let page = short_json(&body);
            items.extend(page[member].as_array().into_iter().flatten().cloned());

            let Some(token) = page["next-page-token"].as_str().filter(|token| !token.is_empty()) else { break };
            page_url = format!("{url}{separator}pageToken={}", escaped(token));
        }
        Ok(Some(items))
    }
}
