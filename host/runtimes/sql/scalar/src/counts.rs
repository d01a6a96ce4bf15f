//! Counts dropped and altered data in code that has no access to the host, such as expressions and decoders.
//!
//! Each operator passes the counts on at the end of its call, and the host turns them into warnings.

use std::cell::{Cell, RefCell};

/// Maximum number of counts that have a detail, in one call of an operator.
const DETAILS_MAX: usize = 1_024;

/// The host has the same names in `host/common/protocol/src/data_counters.rs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Counter {
    NullRows,
    NulledValues,
    ColumnChecks,
    ColumnMisses,
    PaddedRecords,
    TruncatedRecords,
    AmbiguousValues,
    RoundedValues,
    BareDecimals,
    TextNumbers,
    UnenforcedKeys,
}

impl Counter {
    /// Returns the name of the accumulator for a detail, which may be empty.
    pub fn about(self, detail: &str) -> String {
        let name = match self {
            Self::NullRows => "numNullRowsDropped",
            Self::NulledValues => "numValuesReadAsNull",
            Self::ColumnChecks => "numColumnChecks",
            Self::ColumnMisses => "numColumnMisses",
            Self::PaddedRecords => "numRecordsPadded",
            Self::TruncatedRecords => "numRecordsTruncated",
            Self::AmbiguousValues => "numAmbiguousValues",
            Self::RoundedValues => "numValuesRounded",
            Self::BareDecimals => "numTasksUsingBareDecimal",
            Self::TextNumbers => "numTasksUsingNumbersAsText",
            Self::UnenforcedKeys => "numTasksIgnoringPrimaryKey",
        };
        if detail.is_empty() { name.to_owned() } else { format!("{name}.{detail}") }
    }
}

struct Count {
    counter: Counter,
    detail: String,
    total: i64,
    /// The last attempt that has added to the total, and the total before that attempt.
    attempt: u64,
    total_before: i64,
}

thread_local! {
    static COUNTS: RefCell<Vec<Count>> = const { RefCell::new(Vec::new()) };
    static ATTEMPT: Cell<u64> = const { Cell::new(0) };
}

/// Adds one to a counter. `detail` is empty or the name of a table or field, never a value from the input.
#[cold]
pub fn count(counter: Counter, detail: &str) {
    let attempt = ATTEMPT.get();
    COUNTS.with_borrow_mut(|counts| {
        if let Some(known) = counts.iter_mut().find(|known| known.counter == counter && known.detail == detail) {
            if known.attempt != attempt {
                known.attempt = attempt;
                known.total_before = known.total;
            }
            known.total += 1;
        } else if detail.is_empty() || counts.len() < DETAILS_MAX {
            counts.push(Count { counter, detail: detail.to_owned(), total: 1, attempt, total_before: 0 });
        }
    });
}

/// Undoes the counts of an attempt that fails, because its work is repeated in another way. Attempts do not nest.
#[inline(always)]
pub fn count_if_successful<T>(attempt: impl FnOnce() -> Option<T>) -> Option<T> {
    ATTEMPT.set(ATTEMPT.get() + 1);
    let outcome = attempt();
    if outcome.is_none() {
        undo_attempt();
    }
    outcome
}

#[cold]
fn undo_attempt() {
    COUNTS.with_borrow_mut(|counts| {
        for known in counts.iter_mut().filter(|known| known.attempt == ATTEMPT.get()) {
            known.total = known.total_before;
        }
    });
}

/// Returns the counts since the last call, by the names of their accumulators.
pub fn take_counts() -> Vec<(String, i64)> {
    let counts = COUNTS.take().into_iter().filter(|known| known.total > 0);
    counts.map(|known| (known.counter.about(&known.detail), known.total)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_attempt_counts_nothing() {
        for (column, outcome) in [("a", Some(())), ("a", None), ("b", None), ("a", Some(()))] {
            count_if_successful(|| {
                count(Counter::RoundedValues, column);
                outcome
            });
        }
        assert_eq!(take_counts(), [("numValuesRounded.a".to_owned(), 2)]);
    }
}
