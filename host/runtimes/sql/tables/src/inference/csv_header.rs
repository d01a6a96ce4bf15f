//! Decides whether CSV files have a header, and how many records stand above it.

use std::ops::Range;

use millrace_formats::sample::SampledFile;

use super::csv_syntax::{Record, TOP_RECORDS_MAX, is_from_sink, records, usual_width};
use super::draft::Draft;
use super::spelling::Class;
use crate::table::TableError;

/// The years that statistical tables use as column names.
const YEARS: Range<u16> = 1800..2200;

pub fn top_records(draft: &Draft, file: &SampledFile) -> Result<Vec<Record>, TableError> {
    Ok(records(draft, &file.text)?.take(TOP_RECORDS_MAX).collect())
}

pub fn count_values(record: &[String]) -> usize {
    record.iter().filter(|field| !field.is_empty()).count()
}

/// Returns whether the first record is a header, or `None` if no column has a type that could show it.
pub fn begins_with_header(records: &[Record]) -> Option<bool> {
    let (first, rows) = records.split_first()?;
    let mut verdict = None;
    for (at, field) in first.iter().enumerate() {
        let own = Class::of(field);
        let below = rows.iter().filter_map(|row| row.get(at)).map(|value| Class::of(value));
        let below: Vec<Class> = below.filter(|class| *class != Class::Missing).collect();
        let is_usual = |class: &Class| 2 * below.iter().filter(|other| *other == class).count() > below.len();

        match Class::TYPED.into_iter().find(is_usual) {
            _ if own == Class::Missing => {}
            Some(usual) if usual != own => return Some(true),
            _ if own.is_typed() && (below.is_empty() || below.contains(&own)) => verdict = Some(false),
            _ => {}
        }
    }
    verdict
}

/// Returns the number of records above the header, such as a title. The file source finds the header by its names.
pub fn title_length(top: &[Record]) -> usize {
    let (width, _) = usual_width(top);
    // A record of the full width may be a sparse header or row, so it is never skipped on a guess.
    let possible = &top[..possible_title_length(top)];

    // Several lines with several values may be rows from before the file gained columns.
    let is_like_row = |record: &&Record| count_values(record) > 1 && !record[0].starts_with('#');
    if possible.iter().filter(is_like_row).count() > 1 {
        return 0;
    }
    possible.iter().take_while(|record| record.len() != width || count_values(record) == 0).count()
}

/// Returns the number of records that look like a title, and are followed by one that looks like a header.
fn possible_title_length(top: &[Record]) -> usize {
    let (width, _) = usual_width(top);
    let is_title =
        |record: &&Record| count_values(record) <= 1 || 2 * record.len() <= width || record[0].starts_with('#');
    let length = top.iter().take_while(is_title).count();

    // A header with only one name looks like a title too, so the line below must prove to be the header.
    let is_comment = |record: &Record| count_values(record) == 0 || record[0].starts_with('#') && record.len() < width;
    let is_proved = begins_with_header(&top[length..]).unwrap_or_else(|| top[..length].iter().all(is_comment));
    let has_number = |record: &Record| record.iter().any(|field| Class::of(field) == Class::Number);
    if is_proved && !top.get(length).is_some_and(has_number) { length } else { 0 }
}

/// Returns whether the files have a header. `file` is the longest of them.
pub fn detect(draft: &mut Draft, file: &SampledFile, sample: &[SampledFile]) -> Result<bool, TableError> {
    let failure = |why: &str| TableError::at("format", format!("the first line of \"{}\" could be {why}", file.path));

    let top = top_records(draft, file)?;
    let title_length = title_length(&top);
    if title_length < possible_title_length(&top) && draft.get("skip-lines").is_none() {
        return Err(failure(
            "a title or the header; set 'csv.skip-lines' to the number of lines above the header, or set \
             'csv.header' = 'true' if there are none",
        ));
    }

    let top = &top[title_length..];
    let verdict = begins_with_header(top);
    let has_header = match verdict {
        Some(has_header) => has_header,
        None => text_begins_with_header(draft, file, top, sample)?,
    };
    let [first, second, ..] = top else { return Ok(has_header) };
    if verdict.is_none() && !has_header {
        return Ok(false);
    }

    let has_numeric_names = has_numeric_names(first, second);
    let is_doubtful =
        if has_header { resembles_rows(first, &top[1..]) && !has_numeric_names } else { has_numeric_names };
    if is_doubtful || (verdict.is_none() && lacks_typed_value(first, &top[1..])) {
        return Err(failure("a header or data; set 'csv.header' = 'true' or 'csv.header' = 'false'"));
    }
    Ok(has_header)
}

/// Guesses for a file whose columns are all text, and warns unless something supports the guess. Most files have a header,
/// but a sink writes none by default.
fn text_begins_with_header(
    draft: &mut Draft,
    file: &SampledFile,
    top: &[Record],
    sample: &[SampledFile],
) -> Result<bool, TableError> {
    let Some((first, rows)) = top.split_first() else { return Ok(true) };
    let mut other_firsts = Vec::new();
    for other in sample.iter().filter(|other| other.path != file.path) {
        other_firsts.extend(records(draft, &other.text)?.next());
    }

    if is_from_sink(file) {
        let shares_value = |row: &Record| row != first && row.iter().zip(first).any(|(value, own)| value == own);
        let shares_no_name = |other: &Record| other.iter().all(|name| !first.contains(name));
        let is_only_record = rows.is_empty() && other_firsts.is_empty();
        if is_only_record || other_firsts.iter().any(shares_no_name) {
            return Ok(false);
        }

        // A value can also happen to equal the name of its column.
        if rows.iter().any(shares_value) {
            draft.warnings.push(format!(
                "the first line of \"{}\" is taken for a row, but could be a header; set 'csv.header' = 'true' if it is \
                 one, and otherwise 'false'",
                file.path
            ));
            return Ok(false);
        }
    }

    // pandas and R leave the name of their index empty.
    let is_numbered = |row: &Record| row.first().is_some_and(|value| Class::of(value) == Class::Number);
    let has_index = first.first().is_some_and(String::is_empty) && !rows.is_empty() && rows.iter().all(is_numbered);

    let is_spelled_as_header = !is_from_sink(file) && stands_out(first, rows);
    if !has_index && !other_firsts.contains(first) && !is_spelled_as_header {
        draft.warnings.push(format!(
            "the first line of \"{}\" is taken for a header, but could be a row; set 'csv.header' = 'false' if it is \
             one, and otherwise 'true'",
            file.path
        ));
    }
    Ok(true)
}

/// Returns whether a column's values are all spelled in one way, and its first field in another.
fn stands_out(first: &[String], rows: &[Record]) -> bool {
    let has_digit = |text: &str| text.contains(|sign: char| sign.is_ascii_digit());
    let spelling = |text: &str| (text.starts_with(char::is_uppercase), has_digit(text), text.contains('@'));

    first.iter().enumerate().any(|(at, name)| {
        let values = rows.iter().filter_map(|row| row.get(at)).filter(|value| !value.is_empty());
        let spellings: Vec<_> = values.map(|value| spelling(value)).collect();
        let [usual, _, ..] = spellings[..] else { return false };
        let is_like_name = !name.is_empty() && !has_digit(name) && !name.contains('@');
        is_like_name && spelling(name) != usual && spellings.iter().all(|other| *other == usual)
    })
}

/// Warns about a header that names so few columns that it may be a title, which a spreadsheet has filled with delimiters.
pub fn check_is_no_title(draft: &mut Draft, file: &SampledFile) -> Result<(), TableError> {
    let top = top_records(draft, file)?;
    let mut filled = top[title_length(&top)..].iter().filter(|record| count_values(record) > 0);
    let (Some(header), Some(next)) = (filled.next(), filled.next()) else { return Ok(()) };

    // pandas and R leave the name of their index empty.
    let lacks_only_index = header[0].is_empty() && count_values(header) + 1 == header.len();
    let is_sparse = 2 * count_values(header) <= count_values(next) && !lacks_only_index;
    if is_sparse && draft.get("skip-lines").is_none() {
        draft.warnings.push(format!(
            "the header of \"{}\" names few columns, and could be a title; set 'csv.skip-lines' to the number of lines \
             above the real header, or to 0",
            file.path
        ));
    }
    Ok(())
}

/// Returns whether a record has a number, time or boolean where a row has one too.
fn resembles_rows(first: &[String], rows: &[Record]) -> bool {
    first.iter().enumerate().any(|(at, field)| {
        let own = Class::of(field);
        own.is_typed() && rows.iter().filter_map(|row| row.get(at)).any(|value| Class::of(value) == own)
    })
}

/// Returns whether a record has no value where a row has a number, time or boolean. Its first field does not count,
/// because pandas and R leave the name of their index empty.
fn lacks_typed_value(first: &[String], rows: &[Record]) -> bool {
    let is_typed_below = |at: usize| rows.iter().filter_map(|row| row.get(at)).any(|value| Class::of(value).is_typed());
    first.iter().enumerate().any(|(at, field)| {
        let is_index = at == 0 && field.is_empty();
        !is_index && Class::of(field) == Class::Missing && is_typed_below(at)
    })
}

/// Returns whether the numbers in the first record are years or positions, which may name columns.
fn has_numeric_names(first: &[String], second: &[String]) -> bool {
    let count_years = |record: &[String]| {
        record.iter().filter(|field| field.parse::<u16>().is_ok_and(|number| YEARS.contains(&number))).count()
    };
    let typed = first.iter().filter(|field| Class::of(field).is_typed()).count();
    let names_years = count_years(first) == typed && count_years(second) < typed;

    // This is how pandas names the columns of an array.
    let names = first.iter().skip_while(|field| field.is_empty());
    let names_positions = typed > 1 && names.enumerate().all(|(at, field)| *field == at.to_string());
    names_years || names_positions
}
