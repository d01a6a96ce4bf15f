//! Finds the delimiter, quote and escape characters of CSV files, by parsing their first lines with each candidate.

use std::collections::BTreeMap;

use millrace_formats::csv::{CsvParser, Fed, Syntax};
use millrace_formats::line::{Line, LineEnd};
use millrace_formats::sample::SampledFile;

use super::draft::Draft;
use super::spelling::{Class, unit_of_number};
use crate::csv::Csv;
use crate::options::Options;
use crate::table::TableError;

/// As written in options. Of two that fit equally well, the first one wins.
const DELIMITERS: [&str; 4] = [",", ";", "\\t", "|"];

/// How many records decide the delimiter and the header.
pub const TOP_RECORDS_MAX: usize = 200;

pub type Record = Vec<String>;

/// Splits a file as the file source does, and trims the fields. Malformed records are left out.
pub fn records<'a>(draft: &'a Draft, text: &'a str) -> Result<impl Iterator<Item = Record>, TableError> {
    Ok(parse(draft, text, false)?.flatten())
}

/// A malformed record is `None`. With `is_strict`, that includes one with a stray quote.
fn parse<'a>(
    draft: &'a Draft,
    text: &'a str,
    is_strict: bool,
) -> Result<impl Iterator<Item = Option<Record>>, TableError> {
    let syntax = Csv::from_options(&Options::new(&draft.table), &draft.prefix)?.syntax();
    let mut parser = CsvParser::new(Syntax { is_strict, ..syntax }, true, usize::MAX);
    parser.skips_spaces = draft.flag("trim-spaces")? == Some(true);
    let skip_prefix = draft.get("skip-prefix");

    let lines = text.split('\n').skip(draft.line_count("skip-lines")?);
    Ok(lines.filter_map(move |line| {
        let is_skipped = skip_prefix.is_some_and(|prefix| line.starts_with(prefix));
        if is_skipped && !parser.is_open() {
            return None;
        }

        let content = line.trim_end_matches('\r').as_bytes();
        let end = if line.ends_with('\r') { LineEnd::CarriageReturnNewline } else { LineEnd::Newline };
        match parser.feed(Line { content, position: 0, end }) {
            Ok(Fed::Record(record)) if !record.is_blank() => {
                let field = |at| String::from_utf8_lossy(record.field(at).trim_ascii()).into_owned();
                Some(Some((0..record.len()).map(field).collect::<Record>()))
            }
            Ok(_) => None,
            Err(_) => {
                parser.reset();
                Some(None)
            }
        }
    }))
}

/// Returns the most common number of fields, and how many records have it.
pub fn usual_width(records: &[Record]) -> (usize, usize) {
    let mut counts: BTreeMap<usize, usize> = BTreeMap::new();
    for record in records {
        *counts.entry(record.len()).or_default() += 1;
    }
    counts.into_iter().max_by_key(|(_, count)| *count).unwrap_or_default()
}

/// How well a delimiter splits a file. Earlier fields matter more.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Fit {
    regular_records: usize,
    /// Tells `1,5;2,5` from three fields.
    typed_percent: usize,
    width: usize,
}

/// Returns `None` if most records are not split at all.
fn fit(draft: &Draft, text: &str) -> Result<Option<Fit>, TableError> {
    let top: Vec<Record> = parse(draft, text, true)?.take(TOP_RECORDS_MAX).flatten().collect();
    let (width, regular_records) = usual_width(&top);
    if width < 2 {
        return Ok(None);
    }

    let fields = top.iter().flatten();
    let typed = fields.clone().filter(|field| Class::of(field).is_typed()).count();
    Ok(Some(Fit { regular_records, typed_percent: 100 * typed / fields.count(), width }))
}

/// If most rows have one field, only the header shows whether they are too short or the file has one column.
fn delimiter_of_first_record(draft: &Draft, text: &str) -> Result<&'static str, TableError> {
    let mut widest = (1, DELIMITERS[0]);
    for delimiter in DELIMITERS {
        let trial = draft.with("field-delimiter", delimiter);
        let width = parse(&trial, text, true)?.next().flatten().map_or(0, |record| record.len());
        if width > widest.0 {
            widest = (width, delimiter);
        }
    }
    Ok(widest.1)
}

/// Returns whether all commas are inside numbers, as in `Tee;1,50`.
fn has_commas_only_in_numbers(draft: &Draft, text: &str) -> Result<bool, TableError> {
    let is_number = |field: &str| {
        let is_digit = |sign: char| sign.is_ascii_digit();
        let Some((whole, fraction)) = field.split_once(',') else { return false };
        whole.ends_with(is_digit)
            && fraction.starts_with(is_digit)
            && !fraction.contains(',')
            && unit_of_number(field).is_some()
    };
    Ok(records(draft, text)?.take(TOP_RECORDS_MAX).flatten().all(|field| !field.contains(',') || is_number(&field)))
}

/// The file source recognises a sink's files in the same way.
pub fn is_from_sink(file: &SampledFile) -> bool {
    file.path.rsplit('/').next().is_some_and(|name| name.starts_with("part-"))
}

/// Warns if another delimiter fits as well as the one that it returns.
fn choose_delimiter(draft: &mut Draft, file: &SampledFile) -> Result<&'static str, TableError> {
    let doubt = |chosen: &str, other: &str| {
        format!(
            "its lines are split at '{chosen}', but '{other}' fits them too; set 'csv.field-delimiter' to the right one"
        )
    };

    let text = file.text.as_str();
    let mut fits = Vec::new();
    for delimiter in DELIMITERS {
        fits.extend(fit(&draft.with("field-delimiter", delimiter), text)?.map(|fit| (fit, delimiter)));
    }
    fits.sort_by(|(one, _), (other, _)| other.cmp(one));
    let Some(((best, chosen), others)) = fits.split_first() else { return delimiter_of_first_record(draft, text) };

    let rivals: Vec<_> = others.iter().filter(|(rival, _)| rival.regular_records == best.regular_records).collect();

    // By default, a sink writes commas between fields, and semicolons between the elements of an array.
    if is_from_sink(file) && rivals.iter().any(|(_, delimiter)| *delimiter == ",") {
        draft.warnings.push(doubt(",", chosen));
        return Ok(",");
    }

    for (rival, delimiter) in rivals {
        let may_have_decimal_commas = *chosen == "," && !is_from_sink(file);
        if may_have_decimal_commas && has_commas_only_in_numbers(&draft.with("field-delimiter", delimiter), text)? {
            return Ok(*delimiter);
        }
        if rival.typed_percent == best.typed_percent || is_from_sink(file) {
            draft.warnings.push(doubt(chosen, delimiter));
        }
    }
    Ok(*chosen)
}

/// Adds the options for whatever differs from RFC 4180.
pub fn detect(draft: &mut Draft, file: &SampledFile) -> Result<(), TableError> {
    if draft.get("field-delimiter").is_none() {
        let delimiter = choose_delimiter(draft, file)?;
        draft.set("field-delimiter", delimiter);
    }

    let text = file.text.as_str();
    let is_well_formed = |trial: &Draft| parse(trial, text, true).map(|mut all| all.all(|record| record.is_some()));
    if text.contains("\\\"") && !is_well_formed(draft)? && is_well_formed(&draft.with("escape-character", "\\"))? {
        draft.set("escape-character", "\\");
    }

    if !text.contains('"') && has_single_quotes(draft, text)? && is_well_formed(&draft.with("quote-character", "'"))? {
        draft.set("quote-character", "'");
    }
    Ok(())
}

/// Returns whether most records have a field in single quotes.
fn has_single_quotes(draft: &Draft, text: &str) -> Result<bool, TableError> {
    let top: Vec<Record> = records(draft, text)?.take(TOP_RECORDS_MAX).collect();
    let is_quoted = |record: &&Record| {
        record.iter().any(|field| field.starts_with('\'')) && record.iter().any(|field| field.ends_with('\''))
    };
    Ok(2 * top.iter().filter(is_quoted).count() > top.len())
}
