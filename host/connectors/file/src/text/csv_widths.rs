//! Checks the number of fields in a CSV record, and finds the likely reason for a wrong one.

use millrace_formats::csv::{CsvRecord, Uneven, bad_field_count};
use millrace_formats::line::Malformed;

use super::csv_layout::{CsvLayout, DELIMITERS, setting, sql_delimiter};
use crate::source::options::FileSourceOptions;

/// Fails for an uneven record, unless the options allow it or Flink would read it into a table.
pub fn check(
    record: &CsvRecord<'_>,
    uneven: Uneven,
    layout: &CsvLayout,
    options: &FileSourceOptions,
) -> Result<(), Malformed> {
    let is_flink_table = options.table && !options.header();
    if options.widths().allow(uneven) || (is_flink_table && uneven.is_read_by_flink(options.skips_undecodable())) {
        return Ok(());
    }

    let (found, expected) = (record.len(), layout.fields);
    let advice = advice(record, uneven, layout, options);
    let reason = if is_flink_table {
        format!("it has {found} fields, but the table has {expected}; {advice}")
    } else {
        format!("it has {found} fields instead of the {expected} expected from the first record of the file; {advice}")
    };
    Err(bad_field_count(record.position, reason))
}

/// Padding or cutting a record would hide a mistake in the syntax, so signs of one come first.
fn advice(record: &CsvRecord<'_>, uneven: Uneven, layout: &CsvLayout, options: &FileSourceOptions) -> String {
    let (purpose, option, value) = uneven.remedy();
    let fields = || (0..record.len()).map(|at| record.field(at));

    let gives_all_fields = |other: &u8| {
        let count = fields().flatten().filter(|byte| *byte == other).count();
        *other != layout.delimiter && count > 0 && count + 1 >= layout.fields
    };
    if !options.header()
        && let Some(other) = DELIMITERS.into_iter().find(gives_all_fields).map(char::from)
    {
        return format!(
            "if {other:?} separates the fields, set \"delimiter\" (SQL: {}); otherwise, {purpose}, set \"{option}\"",
            sql_delimiter(other)
        );
    }

    if record.field(0).starts_with(b"#") && !options.syntax().has_comments {
        return format!(
            "if it is a comment, set \"comments\" (SQL: 'csv.allow-comments' = 'true'); otherwise, {purpose}, set \"{option}\""
        );
    }

    let has_late_quote = |field: &[u8]| field.starts_with(b" ") && field.trim_ascii_start().starts_with(b"\"");
    if uneven != Uneven::Short && options.trim_spaces.is_none() && fields().any(has_late_quote) {
        return "a space precedes a quote, so set \"trim-spaces\" (SQL: 'csv.trim-spaces' = 'true')".to_owned();
    }

    format!("{purpose}, {}", setting(option, value))
}
