//! Notices that a table which reads CSV by position does not fit the header or the delimiter of a file. Flink reads such
//! a file too, so this gives only a warning.

use millrace_formats::sample::NULL_MARKS;
use millrace_protocol::DataCounter;

use super::csv_layout::{CsvColumn, CsvLayout, DELIMITERS};
use super::csv_records::has_skip_prefix;
use crate::source::options::FileSourceOptions;

/// How many of a file's first lines are compared with the table.
pub const COMPARED_LINES_MAX: usize = 10;

type Record = Vec<String>;

/// Returns the warning about a file that begins with these lines, and its detail.
pub fn find(lines: &[&[u8]], layout: &CsvLayout, options: &FileSourceOptions) -> Option<(DataCounter, String)> {
    let records = split(lines, layout.delimiter, options);
    let columns = options.columns.as_deref()?;

    // The columns that are taken from the file, and not from its path.
    let is_in_file = |at: &usize| !matches!(layout.wanted.get(*at), Some(CsvColumn::Folder(_)));
    let columns: Vec<&String> = (0..columns.len()).filter(is_in_file).map(|at| &columns[at]).collect();

    if let Some(delimiter) = better_delimiter(lines, &records, columns.len(), options) {
        return Some((DataCounter::WrongDelimiters, char::from(delimiter).escape_default().to_string()));
    }

    let (first, rows) = records.split_first()?;
    let header: Vec<String> = first.iter().map(|name| simplified(name)).collect();
    let declared: Vec<String> = columns.iter().map(|name| simplified(name)).collect();
    let is_named = |name: &String| !name.is_empty() && header.contains(name);

    if options.header() {
        let moved =
            (0..declared.len()).find(|at| header.get(*at) != Some(&declared[*at]) && is_named(&declared[*at]))?;
        return Some((DataCounter::HeaderMismatches, columns[moved].clone()));
    }

    let names_most_columns = 2 * declared.iter().filter(|name| is_named(name)).count() > declared.len();
    // A table that tolerates bad records reports words in a numeric column anyway.
    let has_other_names = !options.skips_undecodable() && has_words_above_numbers(first, rows);
    (names_most_columns || has_other_names).then(|| (DataCounter::HeadersAsData, String::new()))
}

fn split(lines: &[&[u8]], delimiter: u8, options: &FileSourceOptions) -> Vec<Record> {
    let mut parser = options.csv_parser(delimiter);
    let mut records = Vec::new();
    for line in lines.iter().filter(|line| !has_skip_prefix(line, options)) {
        match parser.parse(line) {
            Ok(Some(record)) => {
                let field = |at| String::from_utf8_lossy(record.field(at).trim_ascii()).into_owned();
                records.push((0..record.len()).map(field).collect());
            }
            Ok(None) => {}
            // The next lines may be within quotes.
            Err(_) => break,
        }
    }
    records
}

/// Returns a delimiter that splits all lines evenly, if the table's own does not give its number of columns.
fn better_delimiter(lines: &[&[u8]], own: &[Record], columns: usize, options: &FileSourceOptions) -> Option<u8> {
    let fits = 2 * own.iter().filter(|record| record.len() == columns).count() > own.len();
    // Any delimiter fits one column. A user who sets a delimiter for it means to read whole lines.
    if fits && (columns > 1 || options.delimiter.is_some()) {
        return None;
    }

    let is_unsplit = own.len() > 1 && own.iter().all(|record| record.len() == 1);
    DELIMITERS.into_iter().find(|delimiter| {
        let records = split(lines, *delimiter, options);
        let width = records.first().map_or(0, Vec::len);
        width > 1 && (width == columns || is_unsplit) && records.iter().all(|record| record.len() == width)
    })
}

/// Makes `Order ID` equal to `order_id`.
fn simplified(name: &str) -> String {
    name.chars().filter(|sign| sign.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

fn has_words_above_numbers(first: &[String], rows: &[Record]) -> bool {
    let is_number = |text: &String| text.parse::<f64>().is_ok();
    let is_word = |text: &String| {
        text.starts_with(char::is_alphabetic) && !is_number(text) && !NULL_MARKS.contains(&text.as_str())
    };
    let is_numeric = |at: usize| rows.iter().all(|row| row.get(at).is_some_and(is_number));
    first.len() > 1 && rows.len() > 1 && first.iter().all(is_word) && (0..first.len()).any(is_numeric)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn only_a_file_that_contradicts_the_table_gives_a_warning() {
        for (columns, header, text, expected) in [
            ("item,net_price", false, "Item,Net price\ntea,low", Some((DataCounter::HeadersAsData, ""))),
            ("a,b", false, "item,price\ntea,1\nmug,2", Some((DataCounter::HeadersAsData, ""))),
            ("a,b", false, "pot,NA\ntea,1\nmug,2", None),
            ("low,high", true, "high,low\n2,1", Some((DataCounter::HeaderMismatches, "low"))),
            ("low,high", true, "minimum,high\n1,2", None),
            ("a,b", false, "tea\t1\nmug\t2", Some((DataCounter::WrongDelimiters, "\\t"))),
            ("a", false, "tea;1\nmug;2", Some((DataCounter::WrongDelimiters, ";"))),
            ("a", false, "tea;1\nmug", None),
            ("a,b", false, "x;y,1\nx;z,2", None),
        ] {
            let columns: Vec<_> = columns.split(',').collect();
            let options = serde_json::json!({ "paths": ["/a"], "format": "csv", "columns": columns, "header": header });
            let options = FileSourceOptions::parse(&options.to_string()).unwrap();
            let lines: Vec<_> = text.lines().map(str::as_bytes).collect();

            let found = find(&lines, &CsvLayout::all(columns.len(), b','), &options);
            assert_eq!(found, expected.map(|(counter, detail)| (counter, detail.to_owned())), "{text}");
        }
    }
}
