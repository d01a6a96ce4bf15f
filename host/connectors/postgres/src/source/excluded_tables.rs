//! Remembers the tables that `exclude` has matched, so that a rename or a detached partition does not reveal one.
//!
//! Migrations also fill a table under an excluded name, and then give it its real one. That table has to be copied. If
//! a new name does not show which case it is, the table is *withheld*: it is paused until the user decides.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::discovery::{self, Match};
use super::identity::Fault;
use super::options::{Options, TABLES_MAX};
use super::patterns;
use crate::catalog::TableName;
use crate::client::{Connection, number_array};
use crate::error::Result;

pub const WAS_EXCLUDED: Fault = (
    "was excluded before it was renamed or detached, and is not copied",
    "exclude its new name too (mirror: --exclude), or resync it by its exact name to copy it (`millrace mirror resync`)",
);

/// Maximum number of tables and partitions that a poll finds for one pattern.
const MATCHES_MAX: usize = 10_000;

const DROPPED: &str = "SELECT id FROM unnest($1::oid[]) id WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = id)";

/// What each pattern has excluded.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ExcludedTables(BTreeMap<String, Excluded>);

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Excluded {
    /// The ids of tables and partitions, each with the hash of the name that has matched. Names would bloat the offset.
    tables: BTreeMap<u32, u32>,
    /// The new names, oldest first. Unlike ids, they survive a dump and restore.
    withheld: Vec<TableName>,
}

impl ExcludedTables {
    /// Records the tables that are excluded now. Forgets dropped tables, and patterns that the options no longer have.
    pub async fn update(&mut self, connection: &mut Connection, options: &Options) -> Result<()> {
        self.0.retain(|pattern, _| options.exclude.contains(pattern));
        if options.exclude.is_empty() {
            return Ok(());
        }

        let mut unmatched: BTreeSet<u32> = self.0.values().flat_map(|it| it.tables.keys().copied()).collect();
        for table in discovery::matched_by_each(connection, &options.exclude, MATCHES_MAX).await? {
            let Some(pattern) = options.exclude.get(table.pattern) else { continue };
            self.0.entry(pattern.clone()).or_default().tables.insert(table.oid, hash(&table.name));
            unmatched.remove(&table.oid);
        }

        for row in connection.query(DROPPED, &[&number_array(unmatched)]).await? {
            let oid: u32 = row.get(0)?;
            for excluded in self.0.values_mut() {
                excluded.tables.remove(&oid);
            }
        }
        Ok(())
    }

    /// Decides whether to withhold a table whose name is selected. `has_known_name` says that it replaces a table
    /// that the source has read, or is one.
    pub fn decide_to_withhold(&mut self, table: &Match, has_known_name: bool, options: &Options) -> bool {
        let names_it = |pattern: &String| !pattern.contains('*') && patterns::matches_table(pattern, &table.name);
        let is_wanted = has_known_name || options.resync.iter().any(names_it);

        let mut is_withheld = false;
        for (pattern, excluded) in &mut self.0 {
            if !is_wanted && excluded.covers(table, pattern) {
                excluded.withhold(table);
                is_withheld = true;
            } else {
                excluded.release(table);
            }
        }
        is_withheld
    }

    /// On another server, the ids belong to other tables.
    pub fn forget_ids(&mut self) {
        for excluded in self.0.values_mut() {
            excluded.tables.clear();
        }
    }
}

impl Excluded {
    fn covers(&self, table: &Match, pattern: &str) -> bool {
        if self.withheld.contains(&table.name) {
            return true;
        }
        if let Some(name) = temporary_name(pattern, &table.name)
            && self.tables.get(&table.oid) == Some(&hash(&name))
        {
            return false;
        }
        table.parts.iter().any(|part| self.tables.contains_key(&part.oid))
    }

    fn withhold(&mut self, table: &Match) {
        for part in &table.parts {
            self.tables.entry(part.oid).or_default();
        }

        if !self.withheld.contains(&table.name) {
            self.withheld.push(table.name.clone());
        }
        if self.withheld.len() > TABLES_MAX {
            self.withheld.remove(0);
        }
    }

    fn release(&mut self, table: &Match) {
        for part in &table.parts {
            self.tables.remove(&part.oid);
        }
        self.withheld.retain(|name| *name != table.name);
    }
}

/// Returns `sales.orders_tmp` for the pattern `*_tmp` and the table `sales.orders`.
fn temporary_name(pattern: &str, name: &TableName) -> Option<String> {
    let table_pattern = pattern.rsplit('.').next()?;
    let (prefix, suffix) = table_pattern.split_once('*')?;
    Some(format!("{}.{prefix}{}{suffix}", name.schema, name.table))
}

fn hash(name: &str) -> u32 {
    xxh3_64(name.as_bytes()) as u32
}
