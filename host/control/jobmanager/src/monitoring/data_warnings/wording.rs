//! The words of each data warning: how much is affected, why, and what to change.
//!
//! Neither part ends with a period. A remedy says how to correct the job; `tables/warnings.rs` adds how to correct the
//! rows that a table already has.

use millrace_protocol::DataCounter;

/// Marks where a remedy's command takes the job's id, for readers who do not know it.
pub(super) const JOB_PLACEHOLDER: &str = "{job}";

/// A reason and its remedy.
type Wording = (String, &'static str);

/// Returns `None` for a counter that gives no warning.
pub(super) fn explain(counter: DataCounter, detail: &str, count: u64) -> Option<Wording> {
    about_processing(counter, detail, count)
        .or_else(|| about_text_input(counter, detail, count))
        .or_else(|| about_columns(counter, detail, count))
}

fn were(count: u64, noun: &str) -> String {
    if count == 1 { format!("1 {noun} was") } else { format!("{count} {noun}s were") }
}

fn about_processing(counter: DataCounter, detail: &str, count: u64) -> Option<Wording> {
    Some(match counter {
        DataCounter::LateRecords => (
            format!("{} dropped for arriving behind the watermark", were(count, "late record")),
            "Increase the watermark delay: the interval of WATERMARK FOR in SQL, the out-of-orderness in an SDK, or \
             --max-delay for a WASI program. For bounded input, set execution.runtime-mode to batch",
        ),
        DataCounter::DroppedDeletes => (
            format!("{} dropped because the query's state had no such row", were(count, "retraction")),
            "Read the changelog from its beginning or from a snapshot. Files are read in the order of their names, so \
             pad any numbers in the names with zeros. If the state has expired, increase 'table.exec.state.ttl'",
        ),
        DataCounter::NullRows => (
            format!("{} dropped for having NULL in a key or NOT NULL column of the sink", were(count, "row")),
            "Supply a value, for example with COALESCE, or set 'table.exec.sink.not-null-enforcer' to 'ERROR' to see \
             the column",
        ),
        DataCounter::SkippedRecords if detail == "repeats" => (
            format!("{} assumed to be repeated, because the change events have no log position", were(count, "insert")),
            "If the primary key is DEFERRABLE, rows may be missing: keep `lsn` or `scn` and `txId` in each event's \
             `source`. Otherwise the result is correct, and 'changelog-mode' = 'upsert' avoids this warning",
        ),
        DataCounter::SkippedRecords if detail == "other-topics" => (
            format!("{} dropped for matching no topic filter", were(count, "MQTT message")),
            "`millrace logs{job}` names the topics. To keep such messages, set other-topics (SQL: 'scan.other-topics')",
        ),
        DataCounter::SkippedRecords => (
            format!("{} skipped", were(count, "malformed record")),
            "Remove 'ignore-parse-errors' to see the position and the cause of the first one",
        ),
        DataCounter::UnreadableRecords => (
            format!("{} skipped by a source, counting a lost part of a file as one", were(count, "unreadable record")),
            "`millrace logs{job}` shows the causes. Repair the input, or correct the source's format options",
        ),
        DataCounter::FailedRecords => (
            format!("{} skipped after causing a failure", were(count, "record")),
            "`millrace failed{job}` shows each record and its error. Fix the code or the input, and process them again",
        ),
        DataCounter::FutureTimestamps => (
            format!("{} too far in the future to advance the watermark", were(count, "timestamp")),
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
        DataCounter::LostInput if detail == "mqtt-queue" => (
            "The MQTT broker skipped messages, which are lost if its queue was full".to_owned(),
            "Check the broker's log. Enlarge its queue, or take checkpoints more often",
        ),
        DataCounter::LostInput => (
            format!("A part of {detail} was gone before it could be read"),
            "`millrace logs{job}` shows what is missing. Supply it again, and keep the input for longer",
        ),
        DataCounter::RepeatedInput => (
            format!("A part of {detail} was read again, so rows may be repeated"),
            "`millrace logs{job}` shows the cause. Deduplicate the rows by a key, or process the input from its beginning",
        ),
        DataCounter::RewrittenFiles => (
            format!(
                "{} read again, so the result also has the rows of the earlier content",
                were(count, "rewritten file")
            ),
            "`millrace logs{job}` names the files. Only append to a monitored file, and give new data a new file name",
        ),
        DataCounter::RejectedOutput => (
            format!("{} rejected by a sink and skipped", were(count, "record")),
            "`millrace logs{job}` shows the causes. Correct the records or the target's constraints, and write them again",
        ),
        DataCounter::LostOutput => (
            format!("{} written in a transaction that is lost, or may be", were(count, "record")),
            "`millrace logs{job}` shows the offsets. To write them again, restore an earlier checkpoint or savepoint",
        ),
        DataCounter::SplitTransactions => (
            "A checkpoint split a source transaction, so readers of the target could see only part of it for a time"
                .to_owned(),
            "No change was lost. Raise the source's transaction-size (mirror: --source transaction-size=SIZE), or write \
             smaller transactions. A checkpoint waits at most two minutes for a transaction of any size",
        ),
        DataCounter::ReducedBatches => (
            "A batch failed and its parts succeeded, so the job continued with smaller batches".to_owned(),
            "No record was lost, and `millrace logs{job}` shows the failure. For a WASI program, --batch-size avoids the retries",
        ),
        DataCounter::SlowStarts => (
            "The program takes long to start, and starts again for each batch".to_owned(),
            "To keep it running, add --resident, and make it flush stdout after each line",
        ),
        _ => return None,
    })
}

fn about_text_input(counter: DataCounter, detail: &str, count: u64) -> Option<Wording> {
    Some(match counter {
        DataCounter::InvalidLines => (
            format!("{} read with U+FFFD in place of invalid bytes", were(count, "line")),
            "If the files are not UTF-8, set 'raw.charset' to their encoding, such as windows-1252",
        ),
        DataCounter::UnterminatedLines => (
            format!("{} held back at the end of a monitored file", were(count, "unterminated record")),
            "It is read when the rest of it arrives, and `millrace logs{job}` names the file. If such files are complete, \
             set 'source.last-line-timeout'",
        ),
        DataCounter::DrainedLines => (
            format!("{} treated as complete when the job was drained", were(count, "unterminated line")),
            "If the file was still being written, that record is cut short; `millrace logs{job}` names the file. Stop the \
             writer first, or stop the job without --drain",
        ),
        DataCounter::PaddedFiles => (
            format!("{} read with a space after each delimiter, which is part of the text", were(count, "CSV file")),
            "Set 'csv.trim-spaces' to 'true' to remove the spaces, or to 'false' to keep them",
        ),
        DataCounter::EmptyRows => (
            format!("{} skipped", were(count, "empty CSV row")),
            "Set 'csv.empty-rows' to 'keep' if such rows are data",
        ),
        DataCounter::RowsAboveHeader => (
            format!("{} skipped above a CSV header", were(count, "line")),
            "If they are rows, move them into a file of their own. Otherwise, set 'csv.skip-lines'",
        ),
        DataCounter::PathConflicts => (
            format!("{} read with a field that differs from its NAME=VALUE directory", were(count, "CSV file")),
            "The field's value was used. If the files should not contain that column, declare it in PARTITIONED BY",
        ),
        DataCounter::PaddedRecords => (
            format!("{} padded with NULL for having too few fields", were(count, "CSV record")),
            "If you expect no short records, look for a footer, a wrong delimiter or a column that the input lacks",
        ),
        DataCounter::TruncatedRecords if !detail.is_empty() => (
            format!("{} ignored, because the inferred table has no field `{detail}`", were(count, "JSON value")),
            "Add the field to the table. If it replaces another one, combine both with COALESCE. To ignore new fields, \
             declare the columns without 'json.inferred'",
        ),
        DataCounter::TruncatedRecords => (
            format!("{} cut short for having too many fields", were(count, "CSV record")),
            "Declare a column for each field, and quote the values that contain the delimiter",
        ),
        DataCounter::HeadersAsData => {
            (format!("{} read as data", were(count, "CSV header")), "Set 'csv.header' = 'true'")
        }
        DataCounter::WrongDelimiters => (
            format!("{} read with another delimiter than the likely one, '{detail}'", were(count, "CSV file")),
            "Set 'csv.field-delimiter' to that character",
        ),
        DataCounter::HeaderMismatches => (
            format!("{} read by position, although the header has `{detail}` elsewhere", were(count, "CSV file")),
            "Set 'csv.header' = 'true' to match the columns by name, or declare them in the header's order",
        ),
        _ => return None,
    })
}

fn about_columns(counter: DataCounter, detail: &str, count: u64) -> Option<Wording> {
    Some(match counter {
        DataCounter::NulledValues => (
            format!("{} read as NULL", were(count, "invalid value")),
            "If a DECIMAL overflows, increase its precision. If the table has 'ignore-parse-errors', remove it to see \
             the first such value and the option that reads it",
        ),
        DataCounter::AlteredTables => (
            format!("A column of {detail} was dropped, renamed or otherwise changed, so earlier rows may be outdated"),
            "PostgreSQL sends no events for this. Alter the target in the same way, or take a new snapshot",
        ),
        DataCounter::ColumnMisses => (
            format!("The column `{detail}` is NULL in every row, because no record that was read has a value for it"),
            "Check the spelling and the letter case of its name. Declare a nested field inside a ROW column, and a \
             changelog's partition column in PARTITIONED BY",
        ),
        DataCounter::FilesLackingColumn => (
            format!("{} read with NULL for the missing column `{detail}`", were(count, "file")),
            "If the column has another name in those files, declare that name too, and combine both with COALESCE",
        ),
        DataCounter::FilesWithNewColumn => (
            format!("{} read without the column `{detail}`, which the inferred table lacks", were(count, "CSV file")),
            "Add the column to the table, and set 'csv.missing-columns' = 'null' if other files lack it. To ignore new \
             columns, declare the table's columns without 'csv.inferred'",
        ),
        DataCounter::AmbiguousValues => (
            format!("{} read into `{detail}` with the first of several formats that disagree", were(count, "value")),
            "Give the column its own format, with an option such as 'csv.fields.COLUMN.date-format' or \
             'json.fields.COLUMN.timestamp-format'. If the column itself mixes these formats, correct the input, or \
             declare it as STRING and convert it in the query",
        ),
        DataCounter::RoundedValues => (
            format!("{} rounded to fit the column `{detail}`", were(count, "value")),
            "Declare a type with enough decimal places, such as DECIMAL(38, 10), TIME(3) or TIMESTAMP(3). A bare DECIMAL \
             or TIME has none",
        ),
        DataCounter::BareDecimals => {
            let subject = if detail.is_empty() { "A value".to_owned() } else { format!("The column `{detail}`") };
            (
                format!("{subject} is rounded to a whole number, because a bare DECIMAL or NUMERIC is DECIMAL(10, 0)"),
                "Declare a type with decimal places, such as DECIMAL(38, 10), or DECIMAL(38, 0) for whole numbers",
            )
        }
        DataCounter::TextNumbers => (
            format!("The numeric column `{detail}` is inferred as STRING, so it is compared as text, where '9' > '10'"),
            "Declare it with a type such as DECIMAL(38, 10), or CAST it to that type",
        ),
        DataCounter::UnenforcedKeys => (
            format!("The PRIMARY KEY of `{detail}` replaces no rows, so each record with the same key is another row"),
            "Set 'changelog-mode' = 'upsert' to keep the last row of each key, or remove the PRIMARY KEY",
        ),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_counter_has_words() {
        let silent: Vec<_> = DataCounter::ALL.iter().filter(|counter| explain(**counter, "a", 1).is_none()).collect();
        assert_eq!(silent, [&DataCounter::ColumnChecks]);
    }
}
