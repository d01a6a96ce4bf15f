//! Finds the header of CSV files, and gathers the values of each column.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use millrace_formats::sample::{SampledFile, column_names};
use millrace_formats::typed::FIELDS_MAX;
use sql_scalar::Field;

use super::csv_syntax::{self, Record, TOP_RECORDS_MAX, records, usual_width};
use super::draft::Draft;
use super::spelling::{Class, proves_decimal_separator};
use super::values::{self, DecimalComma, Origin};
use crate::table::TableError;

/// The years that statistical tables use as column names.
const YEARS: Range<u16> = 1800..2200;

pub fn infer(draft: &mut Draft, sample: &[SampledFile]) -> Result<Vec<Field>, TableError> {
    let Some(longest) = sample.iter().max_by_key(|file| file.text.len()) else { return Ok(Vec::new()) };
    if longest.text.trim_start_matches(['[', ' ', '\r', '\n']).starts_with("{\"") {
        return Err(TableError::at("format", format!("\"{}\" contains JSON; set 'format' = 'json'", longest.path)));
    }
    csv_syntax::detect(draft, &longest.text)?;
    for file in sample {
        check_line_ends(draft, file)?;
    }

    let declared = [draft.flag("header")?, draft.flag("ignore-first-line")?];
    let has_header = match declared {
        [None, None] => detect_header(draft, longest)?,
        _ => declared.contains(&Some(true)),
    };
    if declared == [None, None] {
        draft.set("header", &has_header.to_string());
    }

    let mut columns = Columns::default();
    for file in sample {
        columns.add_file(draft, file, has_header)?;
    }
    if has_header && columns.widths.iter().any(|width| *width < columns.names.len()) {
        draft.set("missing-columns", "null");
    }
    if columns.has_trailing_delimiters {
        draft.set("extra-fields", "ignore-empty");
    }
    if has_header && columns.has_empty_rows {
        draft.set("empty-rows", "keep");
    }

    let origin = Origin::Csv(columns.decimal_comma(draft));
    let mut fields = Vec::new();
    for (name, distinct) in columns.names.iter().zip(&columns.values) {
        let ty = values::infer(draft, name, distinct.iter().map(String::as_str).collect(), origin)?;
        fields.push(Field { name: name.clone(), ty });
    }
    Ok(fields)
}

/// In a file with a line feed, carriage returns are data. Lines that end with one would become a single wide record.
fn check_line_ends(draft: &Draft, file: &SampledFile) -> Result<(), TableError> {
    let first = records(draft, &file.text)?.next().unwrap_or_default();
    if first.iter().any(|field| field.replace("\r\n", "").contains('\r')) {
        let message = format!(
            "some lines of \"{}\" seem to end with carriage returns and others with line feeds; use one kind of line \
             ending, or declare the columns",
            file.path
        );
        return Err(TableError::at("path", message));
    }
    Ok(())
}

fn top_records(draft: &Draft, file: &SampledFile) -> Result<Vec<Record>, TableError> {
    Ok(records(draft, &file.text)?.take(TOP_RECORDS_MAX).collect())
}

fn count_values(record: &[String]) -> usize {
    record.iter().filter(|field| !field.is_empty()).count()
}

/// Returns whether the first record is a header, or `None` if no column has a type that could show it.
fn begins_with_header(records: &[Record]) -> Option<bool> {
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
fn title_length(top: &[Record]) -> usize {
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

fn detect_header(draft: &Draft, file: &SampledFile) -> Result<bool, TableError> {
    let failure = |why: &str| TableError::at("format", format!("the first line of \"{}\" could be {why}", file.path));

    let top = top_records(draft, file)?;
    let title_length = title_length(&top);
    if title_length < possible_title_length(&top) && draft.get("skip-lines").is_none() {
        return Err(failure(
            "a title or the header; set 'csv.skip-lines' to the number of lines above the header, or set \
             'csv.header' = 'true' if there are none",
        ));
    }

    // If all columns are text, nothing tells, and most files have a header.
    let top = &top[title_length..];
    let verdict = begins_with_header(top);
    let has_header = verdict != Some(false);
    let [first, second, ..] = top else { return Ok(has_header) };

    let has_numeric_names = has_numeric_names(first, second);
    let is_doubtful =
        if has_header { resembles_rows(first, &top[1..]) && !has_numeric_names } else { has_numeric_names };
    if is_doubtful || (verdict.is_none() && lacks_typed_value(first, &top[1..])) {
        return Err(failure("a header or data; set 'csv.header' = 'true' or 'csv.header' = 'false'"));
    }
    Ok(has_header)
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

/// Returns the number of fields in the longest record, without trailing delimiters.
fn greatest_width(draft: &Draft, file: &SampledFile) -> Result<usize, TableError> {
    let last_value = |record: Record| record.iter().rposition(|field| !field.is_empty());
    Ok(records(draft, &file.text)?.filter_map(last_value).max().map_or(0, |at| at + 1))
}

/// The columns of all sampled files, in the order of their first appearance.
#[derive(Default)]
struct Columns {
    names: Vec<String>,
    positions: BTreeMap<String, usize>,
    /// The distinct values of each column, except the empty one.
    values: Vec<BTreeSet<String>>,
    /// The number of columns in each file.
    widths: Vec<usize>,
    has_trailing_delimiters: bool,
    has_empty_rows: bool,
}

impl Columns {
    fn add_file(&mut self, draft: &Draft, file: &SampledFile, has_header: bool) -> Result<(), TableError> {
        let top = top_records(draft, file)?;
        let title_length = if has_header { title_length(&top) } else { 0 };
        let Some(first) = top.get(title_length) else { return Ok(()) };

        let allows = |option: &str, word: &str| draft.get(option).is_some_and(|it| it.eq_ignore_ascii_case(word));
        let allows_short = allows("short-rows", "pad");
        let allows_long = allows("extra-fields", "ignore");

        let (usual, _) = usual_width(&top);
        let names = if has_header {
            column_names(first)
        } else if allows_short && !allows_long {
            column_names(&vec![""; greatest_width(draft, file)?.max(usual)])
        } else {
            column_names(&vec![""; usual])
        };
        let width = names.len();
        let is_long = |record: &Record| record.iter().skip(width).any(|field| !field.is_empty());

        let failure = |why: &str| Err(TableError::at("path", format!("\"{}\" {why}", file.path)));
        if width > FIELDS_MAX {
            return failure(&format!("has more than {FIELDS_MAX} columns"));
        }
        if !allows_long && 2 * top.iter().filter(|record| is_long(record)).count() > top.len() {
            return failure(
                "has more fields in most lines than in its first; set 'csv.skip-lines' to the number of lines above \
                 the header, or set 'csv.field-delimiter'. To drop the further fields, set 'csv.extra-fields' = 'ignore'",
            );
        }
        if has_header && draft.get("skip-prefix").is_some() && begins_with_header(&top) == Some(false) {
            return failure("has a header that 'csv.skip-prefix' seems to match; declare the columns");
        }
        if !self.names.is_empty() && !names.iter().any(|name| self.position(name).is_some()) {
            return failure("shares no column with the files before it; choose a 'path' with files of one kind");
        }

        // With one column, an empty line is the only way to write a missing value.
        self.has_empty_rows |= width == 1 && file.text.trim().lines().any(str::is_empty);

        let targets = self.add_names(names);
        if targets.iter().collect::<BTreeSet<_>>().len() < width {
            return failure(
                "has columns whose names differ only in letter case, and an earlier file has just one of them; \
                 declare the columns, or choose a 'path' with files of one kind",
            );
        }

        let skipped = if has_header { title_length + 1 + draft.line_count("skip-lines-after-header")? } else { 0 };
        for record in records(draft, &file.text)?.skip(skipped) {
            // The job reports such a record. Its values may be in the wrong columns.
            if (record.len() < width && !allows_short) || (is_long(&record) && !allows_long) {
                continue;
            }

            self.has_trailing_delimiters |= record.len() > width;
            self.has_empty_rows |= count_values(&record) == 0;
            for (target, value) in targets.iter().zip(record).filter(|(_, value)| !value.is_empty()) {
                self.values[*target].insert(value);
            }
        }
        Ok(())
    }

    /// As in the file source, letter case matters only if it tells two columns apart.
    fn position(&self, name: &str) -> Option<usize> {
        self.positions.get(name).or_else(|| self.positions.get(&name.to_lowercase())).copied()
    }

    /// Returns the column of each of a file's fields.
    fn add_names(&mut self, names: Vec<String>) -> Vec<usize> {
        self.widths.push(names.len());
        let known: Vec<_> = names.iter().map(|name| self.position(name)).collect();

        let mut targets = Vec::new();
        for (name, known) in names.into_iter().zip(known) {
            let target = known.unwrap_or(self.names.len());
            if known.is_none() {
                self.positions.entry(name.to_lowercase()).or_insert(target);
                self.positions.insert(name.clone(), target);
                self.names.push(name);
                self.values.push(BTreeSet::new());
            }
            targets.push(target);
        }
        targets
    }

    /// Spreadsheets separate fields by semicolons in the countries that write a decimal comma.
    fn decimal_comma(&self, draft: &Draft) -> DecimalComma {
        let is_used = |sign| self.values.iter().flatten().any(|value| proves_decimal_separator(value, sign));
        let is_likely = match draft.get("field-delimiter") {
            Some(",") => false,
            Some(";") => is_used(',') || !is_used('.'),
            _ => is_used(',') && !is_used('.'),
        };
        if is_likely { DecimalComma::Likely } else { DecimalComma::Unlikely }
    }
}
