//! Turns data counters into the warnings that all clients show.
//!
//! The counts come from a job's tasks, from the checkpoint that a table is read from, or from the SQL planner.

mod wording;

use millrace_protocol::{DataCounter, DataCounts};
use millrace_rest_api::DataWarning;
use millrace_types::JobId;

/// Returns a warning for each counter. `operators` has the counts of each operator, summed over its subtasks.
pub fn data_warnings(operators: impl Iterator<Item = DataCounts>) -> Vec<DataWarning> {
    let mut totals = DataCounts::default();
    for counts in operators {
        for (name, count) in counts.iter() {
            let is_miss = matches!(DataCounter::parse(name), Some((DataCounter::ColumnMisses, _)));
            if !is_miss || is_outermost_missing_field(name, &counts) {
                totals.add(name, count);
            }
        }
    }
    totals.iter().filter_map(|(name, count)| data_warning(name, count)).collect()
}

/// It is normal that some of the input lacks a field, for example the files from before it was added. If a `ROW`
/// has never occurred, nothing is known about its fields.
fn is_outermost_missing_field(accumulator: &str, counts: &DataCounts) -> bool {
    let checks = counts.get(DataCounter::ColumnChecks);
    let is_missing = |wanted: &str| counts.iter().any(|(name, count)| name == wanted && count >= checks);

    let mut enclosing = accumulator.match_indices('.').map(|(end, _)| &accumulator[..=end]);
    is_missing(accumulator) && !enclosing.any(is_missing)
}

pub(crate) fn data_warning(accumulator: &str, count: u64) -> Option<DataWarning> {
    data_warning_naming(None, accumulator, count)
}

/// Like [`data_warning`], but the commands in the remedy name the job.
pub(crate) fn data_warning_naming(job: Option<JobId>, accumulator: &str, count: u64) -> Option<DataWarning> {
    let (counter, detail) = DataCounter::parse(accumulator)?;
    // The detail comes from a guest, and a NUL would end a message of the PostgreSQL protocol.
    let detail = detail.replace('\t', "\\t").replace(char::is_control, " ");

    let (reason, remedy) = wording::explain(counter, &detail, count)?;
    let argument = job.map(|job| format!(" {job}")).unwrap_or_default();
    let remedy = remedy.replace(wording::JOB_PLACEHOLDER, &argument);
    Some(DataWarning { counter: accumulator.to_owned(), count, reason, remedy })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(values: &[(&str, u64)]) -> DataCounts {
        let mut counts = DataCounts::default();
        for (name, count) in values {
            counts.add(name, *count);
        }
        counts
    }

    #[test]
    fn a_column_is_reported_only_if_all_input_of_its_source_lacks_it() {
        let orders = counts(&[
            ("numColumnChecks", 3),
            ("numColumnMisses.a.b", 3),
            ("numColumnMisses.a.b.", 3),
            ("numColumnMisses.a.b.c", 3),
            ("numColumnMisses.added", 2),
        ]);
        let users = counts(&[("numColumnChecks", 9), ("numColumnMisses.added", 1)]);

        let found = data_warnings([orders, users].into_iter());
        assert_eq!(found.len(), 1);
        assert!(found[0].reason.contains("`a.b`"), "{found:?}");
    }
}
