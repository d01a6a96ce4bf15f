//! The table that a query's changes add up to. Rows stay JSON texts, so that numbers keep their digits.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};

use anyhow::{Context, Result, ensure};
use millrace_types::format_bytes;
use serde::Deserialize;
use serde_json::value::RawValue;

/// Maximum size of a table's rows.
const TABLE_BYTES_MAX: u64 = 1024 * 1024 * 1024;

/// What a row counts against that limit besides its text.
const ROW_OVERHEAD_BYTES: u64 = 64;

/// Number of rows that are kept of a table that grows for ever.
const NEWEST_ROWS_MAX: usize = 200;

#[derive(Deserialize)]
pub(super) struct Change<'a> {
    #[serde(borrow)]
    pub(super) before: Option<&'a RawValue>,
    #[serde(borrow)]
    pub(super) after: Option<&'a RawValue>,
}

impl<'a> Change<'a> {
    pub(super) fn parse(text: &'a str) -> Result<Self> {
        serde_json::from_str(text).context("cannot decode a changelog row in the query's result")
    }
}

#[derive(Default)]
pub(super) struct Table {
    /// How often each row occurs. Negative while one subtask's removal has overtaken another one's insertion.
    counts: BTreeMap<Box<str>, i64>,
    /// Takes the place of `counts` if only the newest rows are kept.
    newest: Option<VecDeque<Box<str>>>,
    count: i64,
    bytes: u64,
}

impl Table {
    /// Returns a table for insertions only, which forgets old rows.
    pub(super) fn of_newest_rows() -> Self {
        Self { newest: Some(VecDeque::new()), ..Self::default() }
    }

    pub(super) fn apply(&mut self, change: &Change<'_>) -> Result<()> {
        change.before.into_iter().for_each(|row| self.add(row.get(), -1));
        change.after.into_iter().for_each(|row| self.add(row.get(), 1));
        ensure!(
            self.bytes <= TABLE_BYTES_MAX,
            "the result is larger than {}: add a LIMIT, or write it to a table with INSERT INTO",
            format_bytes(TABLE_BYTES_MAX)
        );
        Ok(())
    }

    fn add(&mut self, row: &str, times: i64) {
        self.count += times;
        if let Some(newest) = &mut self.newest {
            if newest.len() == NEWEST_ROWS_MAX {
                newest.pop_front();
            }
            return newest.push_back(row.into());
        }
        let mut entry = match self.counts.entry(row.into()) {
            Entry::Occupied(entry) => entry,
            Entry::Vacant(entry) => entry.insert_entry(0),
        };
        let bytes = row.len() as u64 + ROW_OVERHEAD_BYTES;
        self.bytes -= entry.get().unsigned_abs() * bytes;
        *entry.get_mut() += times;
        self.bytes += entry.get().unsigned_abs() * bytes;
        if *entry.get() == 0 {
            entry.remove();
        }
    }

    /// Returns the number of rows, forgotten ones included.
    pub(super) fn count(&self) -> u64 {
        u64::try_from(self.count).unwrap_or_default()
    }

    pub(super) fn forgets(&self) -> bool {
        self.newest.is_some()
    }

    /// Returns the rows in the order of their bytes, or the newest ones as they came.
    pub(super) fn rows(&self) -> impl Iterator<Item = &str> {
        let counted = self.counts.iter().flat_map(|(row, count)| (0..*count).map(move |_| row));
        counted.chain(self.newest.iter().flatten()).map(AsRef::as_ref)
    }

    /// Checks that each removed row was also inserted.
    pub(super) fn check_complete(&self) -> Result<()> {
        self.counts.iter().try_for_each(|(row, count)| {
            ensure!(
                *count > 0,
                "the query retracted the row {row:.200}, which it never added. Check for an input that deletes rows \
                 it did not insert, or for a non-deterministic function"
            );
            Ok(())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_removal_may_overtake_its_row_but_must_not_be_left_over() -> Result<()> {
        let mut table = Table::default();
        table.apply(&Change::parse(r#"{"before":[1.0],"after":[2.50]}"#)?)?;
        assert!(table.check_complete().is_err());
        for change in [r#"{"after":[1.0]}"#, r#"{"after":[2.50]}"#] {
            table.apply(&Change::parse(change)?)?;
        }
        assert_eq!(table.rows().collect::<Vec<_>>(), ["[2.50]", "[2.50]"]);
        table.check_complete()
    }
}
