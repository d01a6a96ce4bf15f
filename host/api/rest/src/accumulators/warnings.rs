//! Explains a job's data counters to its user: how much was dropped, why, and what to change.

use millrace_protocol::{DataCounter, DataCounts};
use millrace_rest_api::DataWarning;

/// Returns a warning for each counter. `operators` has the counts of each operator, summed over its subtasks.
pub(super) fn warnings(operators: impl Iterator<Item = DataCounts>) -> Vec<DataWarning> {
    let mut totals = DataCounts::default();
    for counts in operators {
        for (name, count) in counts.iter() {
            // It is normal that some of the input lacks a column, for example the files from before it was added.
            let is_miss = matches!(DataCounter::parse(name), Some((DataCounter::ColumnMisses, _)));
            if !is_miss || count >= counts.get(DataCounter::ColumnChecks) {
                totals.add(name, count);
            }
        }
    }
    totals.iter().filter_map(|(name, count)| warning(name, count)).collect()
}

fn warning(name: &str, count: u64) -> Option<DataWarning> {
    let (counter, detail) = DataCounter::parse(name)?;
    let were = |noun: &str| if count == 1 { format!("1 {noun} was") } else { format!("{count} {noun}s were") };

    let (reason, remedy) = match counter {
        DataCounter::LateRecords => (
            format!("{} dropped for arriving behind the watermark", were("late record")),
            "Increase the watermark delay: the interval of WATERMARK FOR in SQL, the out-of-orderness in an SDK, or \
             --max-delay for a WASI program. For bounded input, set execution.runtime-mode to batch",
        ),
        DataCounter::DroppedDeletes => (
            format!("{} dropped because the query's state had no such row", were("retraction")),
            "Read the changelog from its beginning or from a snapshot. Files are read in the order of their names, so \
             pad any numbers in the names with zeros. If the state has expired, increase 'table.exec.state.ttl'",
        ),
        DataCounter::NullRows => (
            format!("{} dropped for having NULL in a key or NOT NULL column of the sink", were("row")),
            "Supply a value, for example with COALESCE, or set 'table.exec.sink.not-null-enforcer' to 'ERROR' to see \
             the column",
        ),
        DataCounter::SkippedRecords if detail == "repeats" => (
            format!("{} assumed to be repeated, because the change events have no log position", were("insert")),
            "If the primary key is DEFERRABLE, rows may be missing: keep `lsn` or `scn` and `txId` in each event's \
             `source`. Otherwise the result is correct, and 'changelog-mode' = 'upsert' avoids this warning",
        ),
        DataCounter::SkippedRecords => (
            format!("{} skipped", were("malformed record")),
            "Remove 'ignore-parse-errors' to see the position and the cause of the first one",
        ),
        DataCounter::NulledValues => (
            format!("{} read as NULL", were("invalid value")),
            "Remove 'ignore-parse-errors' to see the first one and the option that reads it. If a DECIMAL overflows, \
             increase its precision",
        ),
        DataCounter::UnreadableRecords => (
            format!("{} skipped by a source", were("unreadable record or file section")),
            "`millrace logs` shows the causes. Repair the input, or correct the source's format options",
        ),
        DataCounter::InvalidLines => (
            format!("{} read with U+FFFD in place of invalid bytes", were("line")),
            "If the files are not UTF-8, set 'raw.charset' to their encoding, such as windows-1252",
        ),
        DataCounter::UnterminatedLines => (
            format!("{} held back at the end of a monitored file", were("unterminated record")),
            "It is read when the rest of it arrives, and `millrace logs` names the file. If such files are complete, \
             set 'source.last-line-timeout'",
        ),
        DataCounter::DrainedLines => (
            format!("{} treated as complete when the job was drained", were("unterminated line")),
            "If the file was still being written, that record is cut short; `millrace logs` names the file. Stop the \
             writer first, or stop the job without --drain",
        ),
        DataCounter::PaddedFiles => (
            format!("{} read with a space after each delimiter, which is part of the text", were("CSV file")),
            "Set 'csv.trim-spaces' to 'true' to remove the spaces, or to 'false' to keep them",
        ),
        DataCounter::EmptyRows => {
            (format!("{} skipped", were("empty CSV row")), "Set 'csv.empty-rows' to 'keep' if such rows are data")
        }
        DataCounter::PathConflicts => (
            format!("{} read with a field that differs from its NAME=VALUE directory", were("CSV file")),
            "The field's value was used. If the files should not contain that column, declare it in PARTITIONED BY",
        ),
        DataCounter::FailedRecords => (
            format!("{} skipped after causing a failure", were("record")),
            "`millrace failed` shows each record and its error. Fix the code or the input, and process them again",
        ),
        DataCounter::FutureTimestamps => (
            format!("{} too far in the future to advance the watermark", were("timestamp")),
            "Correct the input's timestamps, or increase pipeline.max-future-timestamp",
        ),
        DataCounter::FutureWatermarks => (
            "The watermark is more than a day ahead of the clock, so current records are late".to_owned(),
            "Set pipeline.max-future-timestamp, for example to 1 h, so that wrong timestamps do not advance it. When \
             you resume from a savepoint, also set execution.state-recovery.watermark to the last correct event time",
        ),
        DataCounter::WrongTimeUnits => (
            format!("The timestamps look like {detail} since 1970, but windows and timers take them as milliseconds"),
            "Convert them in the timestamp function. For a WASI program, correct --time-unit. In SQL, \
             TO_TIMESTAMP_LTZ takes seconds with the precision 0, and milliseconds with 3",
        ),
        DataCounter::ColumnMisses => (
            format!("The column `{detail}` is NULL in every row, because no file that was read has it"),
            "Check the spelling and the letter case of its name. Declare a nested field inside a ROW column, and a \
             changelog's partition column in PARTITIONED BY",
        ),
        DataCounter::ReducedBatches => (
            "A batch failed and its parts succeeded, so the job continued with smaller batches".to_owned(),
            "No record was lost, and `millrace logs` shows the failure. For a WASI program, --batch-size avoids the retries",
        ),
        DataCounter::SlowStarts => (
            "The program takes long to start, and starts again for each batch".to_owned(),
            "To keep it running, add --resident, and make it flush stdout after each line",
        ),
        DataCounter::ColumnChecks => return None,
    };
    Some(DataWarning { counter: name.to_owned(), count, reason, remedy: remedy.to_owned() })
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
        let orders = counts(&[("numColumnChecks", 3), ("numColumnMisses.a.b", 3), ("numColumnMisses.added", 2)]);
        let users = counts(&[("numColumnChecks", 9), ("numColumnMisses.added", 1)]);

        let found = warnings([orders, users].into_iter());
        assert_eq!(found.len(), 1);
        assert!(found[0].reason.contains("`a.b`"), "{found:?}");
    }
}
