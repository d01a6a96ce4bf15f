//! Selects the entries of a catalog that the planner or a job gets.

use std::collections::BTreeSet;

use millrace_rest_api::SqlRequest;
use millrace_sql_catalog::Entry;
use millrace_table_core::{Catalog, ListedTable, Listing};

use crate::error::DispatcherError;

/// What a job needs of the catalog.
pub(crate) struct UsedEntries {
    pub entries: Vec<Entry>,
    /// The bundle of its functions.
    pub functions: Option<String>,
}

/// Returns the entries of the tables that jobs fill. An object of the same name hides such a table.
fn entries_of_jobs<'a>(listing: &'a Listing, catalog: &'a Catalog) -> impl Iterator<Item = Entry> + 'a {
    let entry = |(name, table): (&String, &ListedTable)| Entry {
        name: name.clone(),
        statement: String::new(),
        uses: Vec::new(),
        stored: Some(table.columns.clone()),
    };
    listing.of_jobs().filter(|(name, _)| !catalog.objects.contains_key(*name)).map(entry)
}

/// Returns all that a script can name.
pub(crate) fn entries_of(listing: &Listing) -> Vec<Entry> {
    let objects = listing.catalog.objects.values().map(|object| object.entry.clone());
    objects.chain(entries_of_jobs(listing, &listing.catalog)).collect()
}

/// Returns the entries with these names, and all that they use.
pub(crate) fn used_entries(
    listing: &Listing,
    catalog: &Catalog,
    names: &[String],
    request: &SqlRequest,
) -> Result<UsedEntries, DispatcherError> {
    let objects = catalog.closure(names);
    let mut bundles: BTreeSet<_> = objects.iter().flat_map(|object| &object.bundle).chain(&request.functions).collect();
    if bundles.len() > 1 {
        return Err(DispatcherError::Invalid(format!(
            "a job must take all its functions from one bundle, but these are from {bundles:?}: recreate the \
             functions from a single bundle"
        )));
    }
    let wanted: BTreeSet<_> = objects.iter().flat_map(|object| &object.entry.uses).chain(names).collect();
    let of_jobs = entries_of_jobs(listing, catalog).filter(|entry| wanted.contains(&entry.name));
    let entries = objects.iter().map(|object| object.entry.clone()).chain(of_jobs).collect();
    Ok(UsedEntries { entries, functions: bundles.pop_first().cloned() })
}
