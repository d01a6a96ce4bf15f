//! The table that a query's changes add up to.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use millrace_rest_api::{SqlDescription, cells};
use millrace_types::{NodeId, format_bytes};
use millrace_wire::BatchView;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::error::DispatcherError;
use crate::in_memory::graph::Sinks;

/// Maximum size of a result.
const RESULT_BYTES_MAX: u64 = 32 * 1024 * 1024;
/// What a row counts against that limit besides its text.
const ROW_OVERHEAD_BYTES: u64 = 64;

#[derive(Deserialize)]
struct Change<'a> {
    #[serde(borrow)]
    before: Option<&'a RawValue>,
    #[serde(borrow)]
    after: Option<&'a RawValue>,
}

pub(super) struct QueryResult {
    /// How often each row occurs. Negative while a removal has overtaken its insertion.
    counts: BTreeMap<Box<str>, i64>,
    count: i64,
    bytes: u64,
    /// The number of rows after which the table is final.
    limit: Option<u64>,
}

fn unreadable(reason: impl std::fmt::Display) -> DispatcherError {
    DispatcherError::Internal(format!("the result of the query cannot be read: {reason}"))
}

impl Sinks for QueryResult {
    fn accept(&mut self, _: NodeId, batch: &BatchView) -> Result<(), DispatcherError> {
        batch.rows().try_for_each(|row| self.apply(row.payload))
    }
}

impl QueryResult {
    pub fn new(limit: Option<u64>) -> Self {
        Self { counts: BTreeMap::new(), count: 0, bytes: 0, limit }
    }

    pub fn is_complete(&self) -> bool {
        self.limit.is_some_and(|limit| u64::try_from(self.count).is_ok_and(|count| count >= limit))
    }

    fn apply(&mut self, change: &[u8]) -> Result<(), DispatcherError> {
        let Change { before, after } = serde_json::from_slice(change).map_err(unreadable)?;
        before.inspect(|row| self.add(row.get(), -1));
        after.inspect(|row| self.add(row.get(), 1));
        if self.bytes <= RESULT_BYTES_MAX {
            return Ok(());
        }
        Err(DispatcherError::Invalid(format!(
            "the result is larger than {}: add a LIMIT, or read all rows with GET /tables/NAME",
            format_bytes(RESULT_BYTES_MAX)
        )))
    }

    fn add(&mut self, row: &str, times: i64) {
        let mut entry = match self.counts.entry(row.into()) {
            Entry::Occupied(entry) => entry,
            Entry::Vacant(entry) => entry.insert_entry(0),
        };
        let bytes = row.len() as u64 + ROW_OVERHEAD_BYTES;
        self.bytes -= entry.get().unsigned_abs() * bytes;
        *entry.get_mut() += times;
        self.bytes += entry.get().unsigned_abs() * bytes;
        self.count += times;
        if *entry.get() == 0 {
            entry.remove();
        }
    }

    /// Returns the rows in the query's order, without the values that are only for that order.
    pub fn rows(&self, query: &SqlDescription) -> Result<Vec<String>, DispatcherError> {
        if let Some((row, _)) = self.counts.iter().find(|(_, count)| **count < 0) {
            return Err(unreadable(format_args!("it retracts the row {row:.200}, which it never added")));
        }
        let rows = self.counts.iter().flat_map(|(row, count)| (0..*count).map(move |_| &**row));
        let sorted = cells::sorted(rows, &query.columns, &query.sort_types, &query.order).map_err(unreadable)?;
        sorted.iter().map(|row| cells::selected(row.json, query).map(Into::into).map_err(unreadable)).collect()
    }
}
