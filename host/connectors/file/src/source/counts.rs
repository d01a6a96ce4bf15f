//! The counters from which a job reports what it has noticed in its files.

use std::collections::BTreeMap;

use millrace_protocol::DataCounter;

/// An operator has a limited number of counters, and missing columns must leave room for the others.
const COLUMNS_MAX: usize = 20;

/// The increments that the task has not taken yet.
#[derive(Debug, Default)]
pub struct Counts {
    increments: BTreeMap<String, u64>,
    /// The columns that have a counter.
    columns: Vec<String>,
}

impl Counts {
    pub fn add(&mut self, counter: DataCounter, count: u64) {
        self.add_named(counter.name(), count);
    }

    fn add_named(&mut self, name: &str, count: u64) {
        if count > 0 {
            *self.increments.entry(name.to_owned()).or_default() += count;
        }
    }

    /// Records that a file, or a part of it, has all declared columns except these.
    pub fn checked_columns<'a>(&mut self, missing: impl Iterator<Item = &'a String>) {
        self.add(DataCounter::ColumnChecks, 1);

        for name in missing {
            if !self.columns.contains(name) {
                if self.columns.len() == COLUMNS_MAX {
                    continue;
                }
                self.columns.push(name.clone());
            }
            self.add_named(&format!("{}.{name}", DataCounter::ColumnMisses.name()), 1);
        }
    }

    pub fn take(&mut self) -> Vec<(String, u64)> {
        std::mem::take(&mut self.increments).into_iter().collect()
    }
}
