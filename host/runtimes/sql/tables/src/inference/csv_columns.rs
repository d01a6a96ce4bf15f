//! Gathers the values of each column of CSV files.

use std::collections::{BTreeMap, BTreeSet};

use millrace_formats::sample::{SampledFile, column_names};
use millrace_formats::typed::FIELDS_MAX;
use sql_scalar::Field;

use super::csv_header::{self, begins_with_header, title_length, top_records};
use super::csv_syntax::{self, Record, is_from_sink, records, usual_width};
use super::csv_totals::Totals;
use super::draft::Draft;
use super::spelling::proves_decimal_separator;
use super::values::{self, DecimalComma, Origin};
use crate::table::TableError;

pub fn infer(draft: &mut Draft, sample: &[SampledFile]) -> Result<Vec<Field>, TableError> {
    let Some(longest) = sample.iter().max_by_key(|file| file.text.len()) else { return Ok(Vec::new()) };
    if longest.text.trim_start_matches(['[', ' ', '\r', '\n']).starts_with("{\"") {
        return Err(TableError::at("format", format!("\"{}\" contains JSON; set 'format' = 'json'", longest.path)));
    }
    csv_syntax::detect(draft, longest)?;
    for file in sample {
        check_line_ends(draft, file)?;
    }

    let declared = [draft.flag("header")?, draft.flag("ignore-first-line")?];
    let has_header = match declared {
        [None, None] => csv_header::detect(draft, longest, sample)?,
        _ => declared.contains(&Some(true)),
    };
    if declared == [None, None] {
        draft.set("header", &has_header.to_string());
    }

    if has_header {
        csv_header::check_is_no_title(draft, longest)?;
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
    columns.decide_about_empty_rows(draft, has_header);
    draft.warnings.extend(columns.doubt_about_total.take());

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
    /// Whether there are rows without values that are certainly data.
    has_null_rows: bool,
    /// Whether there are other rows without values between the rows of a file, and whether there are any below them.
    has_inner_empty_rows: bool,
    has_final_empty_rows: bool,
    /// The warning about a row that seems to sum up others.
    doubt_about_total: Option<String>,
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
        self.has_null_rows |= width == 1 && file.text.trim().lines().any(str::is_empty);

        let targets = self.add_names(names);
        if targets.iter().collect::<BTreeSet<_>>().len() < width {
            return failure(
                "has columns whose names differ only in letter case, and an earlier file has just one of them; \
                 declare the columns, or choose a 'path' with files of one kind",
            );
        }

        let skipped = if has_header { title_length + 1 + draft.line_count("skip-lines-after-header")? } else { 0 };
        let mut follows_empty_row = false;
        let mut totals = Totals::default();
        for record in records(draft, &file.text)?.skip(skipped) {
            // The job reports such a record. Its values may be in the wrong columns.
            if (record.len() < width && !allows_short) || (is_long(&record) && !allows_long) {
                continue;
            }

            self.has_trailing_delimiters |= record.len() > width;
            match record.iter().find(|value| !value.is_empty()) {
                Some(_) => self.has_inner_empty_rows |= std::mem::take(&mut follows_empty_row),
                None if width == 1 || is_from_sink(file) => self.has_null_rows = true,
                None => follows_empty_row = true,
            }

            totals.add(&record);
            for (target, value) in targets.iter().zip(record).filter(|(_, value)| !value.is_empty()) {
                self.values[*target].insert(value);
            }
        }

        // The ending may begin inside a quoted value, so it has no say in the types.
        for record in records(draft, &file.ending)?.filter(|record| record.len() == width) {
            totals.add_after_gap(&record);
        }

        self.has_final_empty_rows |= follows_empty_row;
        if self.doubt_about_total.is_none() {
            self.doubt_about_total = totals.warning(file);
        }
        Ok(())
    }

    /// Spreadsheets leave empty rows at the end, which the source skips and counts. Any others may be rows of NULLs.
    fn decide_about_empty_rows(&self, draft: &mut Draft, has_header: bool) {
        const KEPT: &str = "lines that have only delimiters are read as rows of NULLs";
        if draft.get("empty-rows").is_some() {
            return;
        }

        if has_header && (self.has_null_rows || self.has_inner_empty_rows) {
            draft.set("empty-rows", "keep");
        }
        if has_header && self.has_inner_empty_rows {
            draft.warnings.push(format!("{KEPT}; set 'csv.empty-rows' to 'skip' if they are not data, or to 'keep'"));
        } else if !has_header && (self.has_inner_empty_rows || self.has_final_empty_rows) {
            draft.warnings.push(format!("{KEPT}; leave them out with WHERE, or set 'csv.empty-rows' = 'keep'"));
        }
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
