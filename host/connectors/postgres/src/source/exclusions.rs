//! Remembers the columns that `exclude-columns` has matched, so that a rename or a detached partition does not reveal one.
//!
//! Invariant: a column stays excluded for as long as the options have a pattern that once matched it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::identity::Part;
use super::options::Options;
use super::patterns;
use crate::catalog::{Table, TableName};
use crate::error::{Error, Result};

/// Maximum number of remembered names that no selected column has. They may return, as in a restore.
const ABSENT_MAX: usize = 10_000;

/// Maximum number of former partitions that are remembered for a column.
const FORMER_PARTITIONS_MAX: usize = 100;

/// The most recently seen columns come first.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Exclusions(Vec<Exclusion>);

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Exclusion {
    pattern: String,
    /// The id of the table and the number of the column, which survive a rename.
    ids: Option<(u32, i16)>,
    /// The ids of the table's partitions. In a detached one, the column has the same name, but maybe another number.
    partitions: BTreeSet<u32>,
    /// The names survive a dump and restore.
    table: TableName,
    column: String,
}

impl Exclusions {
    /// Follows the catalog and the options. Returns a warning for each column that has a new name outside the patterns.
    pub fn update<'a>(
        &mut self,
        options: &Options,
        tables: impl Iterator<Item = (&'a Table, &'a [Part])>,
    ) -> Vec<String> {
        let mut earlier = std::mem::take(&mut self.0);
        earlier.retain(|known| options.exclude_columns.contains(&known.pattern));

        let mut warnings = Vec::new();
        for (table, parts) in tables {
            let name = &table.name;
            let was_partition = |known: &Exclusion| parts.iter().any(|part| known.partitions.contains(&part.oid));
            let concerns_table = |known: &&Exclusion| {
                known.table == *name || known.ids.is_some_and(|(oid, _)| oid == table.oid) || was_partition(known)
            };
            let of_table: Vec<&Exclusion> = earlier.iter().filter(concerns_table).collect();

            for column in &table.columns {
                let ids = Some((table.oid, column.number));
                for pattern in &options.exclude_columns {
                    let of_pattern = || of_table.iter().filter(|known| known.pattern == *pattern);
                    let has_known_name = of_pattern().any(|known| known.table == *name && known.column == column.name);
                    let same_column = of_pattern().find(|known| known.ids == ids);
                    let is_detached = of_pattern().any(|known| known.column == column.name && was_partition(known));
                    let is_renamed = !has_known_name && (same_column.is_some() || is_detached);

                    if is_renamed && !options.excludes(name, &column.name) {
                        warnings.push(format!(
                            "a column that {pattern:?} excluded is now {name}.{}, and stays excluded. Add the new name \
                             to \"exclude-columns\" (mirror: --exclude-column)",
                            column.name
                        ));
                    }
                    if has_known_name || is_renamed || patterns::matches_column(pattern, name, &column.name) {
                        self.0.push(Exclusion {
                            pattern: pattern.clone(),
                            ids,
                            partitions: partitions(table, parts, same_column.copied()),
                            table: name.clone(),
                            column: column.name.clone(),
                        });
                    }
                }
            }
        }

        earlier.retain(|old| {
            !self.0.iter().any(|new| new.table == old.table && new.column == old.column && new.pattern == old.pattern)
        });
        earlier.truncate(ABSENT_MAX);
        self.0.extend(earlier);
        warnings
    }

    /// Returns the names of a table's excluded columns, as of the last update.
    pub fn columns_of(&self, table: &TableName) -> Vec<String> {
        self.0.iter().filter(|known| known.table == *table).map(|known| known.column.clone()).collect()
    }

    /// On another server, the ids belong to other tables.
    pub fn forget_ids(&mut self) {
        for known in &mut self.0 {
            known.ids = None;
            known.partitions.clear();
        }
    }

    pub fn has_matched(&self, pattern: &str) -> bool {
        self.0.iter().any(|known| known.pattern == pattern)
    }

    /// Fails if a pattern has never matched. A typing error must not let a secret column through.
    pub fn check_patterns(&self, options: &Options) -> Result<()> {
        for pattern in &options.exclude_columns {
            if !self.has_matched(pattern) {
                return Err(Error::unusable(
                    format!("no column of the selected tables matches the exclusion {pattern:?}"),
                    "use the form TABLE.COLUMN or SCHEMA.TABLE.COLUMN, where * matches any text. If the column was \
                     dropped, remove its pattern (mirror: --include-column)",
                ));
            }
        }
        Ok(())
    }
}

/// Includes former partitions, because a detached one may be selected only later.
fn partitions(table: &Table, parts: &[Part], earlier: Option<&Exclusion>) -> BTreeSet<u32> {
    let mut ids: BTreeSet<u32> = parts.iter().map(|part| part.oid).filter(|oid| *oid != table.oid).collect();
    if let Some(earlier) = earlier {
        let former = &earlier.partitions - &ids;
        ids.extend(former.into_iter().rev().take(FORMER_PARTITIONS_MAX));
    }
    ids
}
