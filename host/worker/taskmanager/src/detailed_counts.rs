//! The data counters of an operator that have a detail, such as a column's name.
//!
//! A wide table can have more of them than an operator has accumulators, and longer names. That must neither fail the
//! job nor hide a warning of another kind, so they are kept here, and take only the room that is left in a report.

use std::collections::BTreeMap;

use millrace_protocol::{DataCounter, DataCounts};
use millrace_types::{Accumulated, Accumulators};

/// Maximum number of details of one counter.
const DETAILS_MAX: usize = 512;
const ELLIPSIS: &str = "…";
/// How much of its end a shortened name keeps. The paths of nested fields differ there.
const TAIL_BYTES: usize = 40;

/// The counts by the names of their counters, and then of their accumulators.
#[derive(Debug, Default)]
pub(crate) struct DetailedCounts(BTreeMap<&'static str, BTreeMap<String, u64>>);

impl DetailedCounts {
    pub(crate) fn add(&mut self, counter: DataCounter, accumulator: &str, count: u64) {
        let details = self.0.entry(counter.name()).or_default();
        let name = shortened(accumulator);
        if details.len() < DETAILS_MAX || details.contains_key(&name) {
            let total = details.entry(name).or_default();
            *total = total.saturating_add(count);
        }
    }

    /// Adds as many counts as fit. The counters take turns.
    pub(crate) fn report(&self, accumulators: &mut Accumulators) {
        let checks = DataCounts::of(accumulators).get(DataCounter::ColumnChecks);
        let mut ranked = Vec::new();
        for (counter, details) in &self.0 {
            // A column that has occurred can never cause a warning again.
            let count_min = if *counter == DataCounter::ColumnMisses.name() { checks } else { 0 };
            ranked.extend(details.iter().filter(|(_, count)| **count >= count_min).enumerate());
        }
        ranked.sort_unstable();

        for (_, (name, count)) in ranked {
            let added = Accumulated::LongCounter(i64::try_from(*count).unwrap_or(i64::MAX));
            if accumulators.add(name, added).is_err() {
                return;
            }
        }
    }
}

fn shortened(name: &str) -> String {
    if name.len() <= Accumulators::NAME_BYTES_MAX {
        return name.to_owned();
    }

    let head_end = name.floor_char_boundary(Accumulators::NAME_BYTES_MAX - TAIL_BYTES - ELLIPSIS.len());
    let tail_start = name.ceil_char_boundary(name.len() - TAIL_BYTES);
    format!("{}{ELLIPSIS}{}", &name[..head_end], &name[tail_start..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_columns_and_long_names_hide_no_other_warning() {
        let mut counts = DetailedCounts::default();
        let mut add = |counter: DataCounter, detail: &str, count| counts.add(counter, &counter.about(detail), count);
        for column in 0..100 {
            add(DataCounter::AmbiguousValues, &format!("day{column}"), 1);
            add(DataCounter::ColumnMisses, &format!("rare{column}"), 1);
        }
        add(DataCounter::ColumnMisses, "typo", 2);
        add(DataCounter::RoundedValues, &format!("{}.price", "é".repeat(100)), 1);

        let mut accumulators = Accumulators::default();
        accumulators.add("numColumnChecks", Accumulated::LongCounter(2)).unwrap();
        counts.report(&mut accumulators);

        let has = |part: &str| accumulators.iter().any(|(name, _)| name.contains(part));
        assert!(has(".day") && has(".typo") && has("é.price") && !has(".rare"), "{accumulators:?}");
    }
}
