//! The counters from which a job reports what it has noticed in its files.

use std::collections::BTreeMap;

use millrace_protocol::DataCounter;

/// The increments that the task has not taken yet.
#[derive(Debug, Default)]
pub struct Counts {
    increments: BTreeMap<String, u64>,
}

impl Counts {
    pub fn add(&mut self, counter: DataCounter, count: u64) {
        self.add_about(counter, "", count);
    }

    pub fn add_about(&mut self, counter: DataCounter, detail: &str, count: u64) {
        if count > 0 {
            *self.increments.entry(counter.about(detail)).or_default() += count;
        }
    }

    /// Records that a file, or a part of it, has all declared columns except these.
    pub fn checked_columns<'a>(&mut self, missing: impl Iterator<Item = &'a String>) {
        self.add(DataCounter::ColumnChecks, 1);

        for name in missing {
            self.add_about(DataCounter::ColumnMisses, name, 1);
        }
    }

    pub fn add_all(&mut self, other: Self) {
        for (name, count) in other.increments {
            *self.increments.entry(name).or_default() += count;
        }
    }

    pub fn take(&mut self) -> Vec<(String, u64)> {
        std::mem::take(&mut self.increments).into_iter().collect()
    }
}
