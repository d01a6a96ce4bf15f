//! What the planner and the cluster say to each other about a tenant's catalog. `host/jobmanager/src/tables/catalog.rs` is
//! the other side.

use sql_syntax::ast::ObjectKind;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// That of a function ends in `()`.
    pub name: String,
    /// Empty for a table that is only known by the job that fills it.
    pub statement: String,
    /// The entries that the statement names.
    pub uses: Vec<String>,
    /// Set for the tables whose rows the cluster has.
    pub stored: Option<StoredColumns>,
}

/// The options `schema` and `key` of the host's sink `table`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredColumns {
    pub schema: String,
    pub key: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CatalogChange {
    Put(ObjectKind, Entry),
    /// Defines a materialized table, with the script of its job and the options of that run.
    Materialize {
        entry: Entry,
        script: String,
        /// The statements `SET` before the script, by their keys.
        settings: Vec<(String, String)>,
        options: Vec<(String, String)>,
        is_held: bool,
    },
    Drop(String),
    Suspend(String),
    Resume(String),
    Swap(String),
}

/// What a script has to do with the catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CatalogUse {
    /// The entries without which it would be planned differently.
    pub used: Vec<String>,
    pub changes: Vec<CatalogChange>,
}
