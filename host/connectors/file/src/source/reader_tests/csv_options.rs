//! CSV files with uneven records or headers, and the spellings of typed values.

use millrace_protocol::DataCounter;

use super::tolerant::read_counting;
use super::{Case, fields, texts};
use crate::source::options::FileSourceOptions;

fn case(text: &str, options: &str) -> Case {
    Case::new("a", text.as_bytes(), &format!(r#", "format": "csv", "split-size": 7, {options}"#)).sized(5, 1)
}

fn error(text: &str, options: &str) -> String {
    case(text, options).read().unwrap_err().to_string()
}

#[test]
fn an_uneven_file_is_read_with_the_setting_that_its_error_names() {
    let padded = Some(DataCounter::PaddedRecords.about(""));
    let truncated = Some(DataCounter::TruncatedRecords.about(""));
    let lacking = Some(DataCounter::FilesLackingColumn.about("b"));

    for (text, has_header, option, value, counter) in [
        ("a,b\n1\n2,\n", true, "short-rows", "pad", &padded),
        ("1\n2,\n", false, "short-rows", "pad", &padded),
        ("a,b\n1,,\n2,,,\n", true, "extra-fields", "ignore-empty", &None),
        ("1,,\n2,\n", false, "extra-fields", "ignore-empty", &None),
        ("a,b\n1,,x\n2,,\n", true, "extra-fields", "ignore", &truncated),
        ("a,c\n1,b\n2,y\n", true, "missing-columns", "null", &lacking),
        ("Sales\nc;a\nx;1\ny;2\n", true, "missing-columns", "null", &lacking),
    ] {
        let typed = format!(r#""header": {has_header}, "schema": "a INT, b INT""#);
        let message = error(text, &typed);
        assert!(message.contains(&format!("'csv.{option}' = '{value}'")), "{message}");

        let (rows, counts) = read_counting(&case(text, &format!(r#"{typed}, "{option}": "{value}""#)));
        assert_eq!(texts(&rows), [r#"{"a":1,"b":null}"#, r#"{"a":2,"b":null}"#], "{text}");
        assert_eq!(Vec::from_iter(counts), Vec::from_iter(counter.clone().map(|name| (name, 1))), "{text}");

        let untyped = format!(r#""header": {has_header}, "columns": ["a", "b"], "{option}": "{value}""#);
        assert_eq!(fields(&case(text, &untyped).read().unwrap()), [["1", ""], ["2", ""]], "{text}");
    }
}

#[test]
fn a_mistake_in_the_syntax_is_not_answered_with_padding() {
    for (text, has_header, setting) in [
        ("1\t2\n", false, r"'csv.field-delimiter' = '\t'"),
        ("a,b\n1, \"x,y\"\n", true, "'csv.trim-spaces' = 'true'"),
        ("a,b\n# note\n", true, "'csv.allow-comments' = 'true'"),
        ("\nfrom,May\n\na,b\n1,2\n", true, "'csv.skip-lines' = '3'"),
    ] {
        let message = error(text, &format!(r#""header": {has_header}, "table": true, "columns": ["a", "b"]"#));
        assert!(message.contains(setting) && message.matches("' = '").count() == 1, "{message}");
    }
}

#[test]
fn a_title_or_a_row_is_not_taken_for_a_header_that_lacks_columns() {
    let options = r#""columns": ["a", "b"], "missing-columns": "null""#;
    assert_eq!(fields(&case("a\na,b\n1,2\n", options).read().unwrap()), [["1", "2"]]);
    assert!(error("1,2\na,3\n", options).contains("it has no column"));
}

#[test]
fn rows_above_a_wider_header_are_counted_but_a_title_is_not() {
    let counter = DataCounter::RowsAboveHeader.about("");
    for (above, expected) in [("a,b\n1,2\n3,4\n", Some(3)), ("Sales, May\nby Ann\n", None)] {
        let (rows, counts) = read_counting(&case(&format!("{above}a,b,c\n5,6,7\n"), r#""columns": ["a", "b", "c"]"#));
        assert_eq!((rows.len(), counts.get(&counter).copied()), (1, expected), "{above}");
    }
}

#[test]
fn a_new_column_is_counted_only_if_the_columns_were_inferred() {
    let counter = DataCounter::FilesWithNewColumn.about("note");
    for (is_inferred, expected) in [(true, vec![(counter, 1)]), (false, Vec::new())] {
        let options = format!(r#""columns": ["a", "b"], "inferred": {is_inferred}"#);
        let (rows, counts) = read_counting(&case("a,note,B,\n1,x,2,\n3,y,4,\n", &options));
        assert_eq!(fields(&rows), [["1", "2"], ["3", "4"]]);
        assert_eq!(Vec::from_iter(counts), expected);
    }
}

#[test]
fn a_schema_reads_the_spellings_of_sql() {
    for (kind, options, text, json) in [
        ("DATE", "", "7 Mar 2026", r#""2026-03-07""#),
        ("DECIMAL(9, 2)", "", "(1,250.5)", r#""-1250.50""#),
        ("BOOLEAN", "", " Yes", "true"),
        ("TIME(0)", "", "8:00 PM", r#""20:00:00""#),
        ("INT", r#", "thousands-separator": ".", "number-units": "kg""#, "1.000 kg", "1000"),
        ("INT", r#", "null-values": "NA;-999""#, "-999", "null"),
        ("INT", r#", "null-literal": "NA""#, "", "null"),
        ("STRING", r#", "null-values": "NA""#, "NA", r#""NA""#),
        ("TIMESTAMP_LTZ(0)", r#", "time-zone": "Europe/Berlin""#, "2026-07-01 02:00", r#""2026-07-01T00:00:00Z""#),
        ("DATE", r#", "date-format": "d/M/yy", "fields": {"v.date-format": "M/d/yy"}"#, "1/2/26", r#""2026-01-02""#),
    ] {
        let rows = case(&format!("v\n\"{text}\"\n"), &format!(r#""schema": "v {kind}"{options}"#)).read().unwrap();
        assert_eq!(texts(&rows), [format!(r#"{{"v":{json}}}"#)], "{text}");
    }
}

#[test]
fn a_schema_never_rounds_or_guesses_silently() {
    for (kind, text, advice) in [
        ("DECIMAL(9, 1)", "1.25", "declare a type that holds it"),
        ("TIMESTAMP(0)", "2026/01/31 08:00:00.5", "higher precision"),
        ("DATE", "1/2/2026", r#""date-format" = "d/M/yyyy" if it means 2026-02-01"#),
    ] {
        let message = error(&format!("v\n{text}\n"), &format!(r#""schema": "v {kind}""#));
        assert!(message.contains(advice), "{message}");
    }

    let options = r#""schema": "v DATE", "date-format": "d/M/yy;M/d/yy""#;
    let (_, counts) = read_counting(&case("v\n1/2/26\n2/2/26\n1/31/26\n", options));
    assert_eq!(counts[&DataCounter::AmbiguousValues.about("v")], 1);
}

#[test]
fn an_option_that_could_have_no_effect_is_rejected() {
    for (options, reason) in [
        (r#""date-format": "yyyy""#, "it needs \"schema\""),
        (r#""schema": "a DATE", "fields": {"b.date-format": "yyyy"}"#, "no column \"b\""),
        (r#""schema": "a DATE", "fields": {"a.format": "yyyy"}"#, "the options of a column are"),
        (r#""header": false, "missing-columns": "null""#, "matched by name"),
    ] {
        let error =
            FileSourceOptions::parse(&format!(r#"{{"paths": ["/a"], "format": "csv", {options}}}"#)).unwrap_err();
        assert!(error.to_string().contains(reason), "{error}");
    }
}
