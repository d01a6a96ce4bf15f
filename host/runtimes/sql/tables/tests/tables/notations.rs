//! Dates, times and numbers as people and other programs spell them.

use sql_scalar::{Settings, Type};
use sql_tables::Table;

use crate::harness::{select, stream, table};

const MONEY: Type = Type::Decimal(12, 2);
const STAMP: Type = Type::Timestamp(3);
const INSTANT: Type = Type::TimestampLtz(3);

/// `options` are `NAME=VALUE`, separated by `|`.
fn declare(format: &str, ty: &Type, options: &str) -> Table {
    let mut table = stream(&[("v", ty.clone())], &format!("format={format}"));
    let options = options.split('|').filter_map(|option| option.split_once('='));
    table.options.extend(options.map(|(name, value)| (format!("{format}.{name}"), value.to_owned())));
    table
}

/// Reads a text as a CSV field and as a JSON string, which have to agree.
fn read(ty: &Type, options: &str, text: &str) -> Result<String, String> {
    let csv = select(&declare("csv", ty, options), format!(r#""{text}""#));
    let json = select(&declare("json", ty, options), format!(r#"{{"v":"{text}"}}"#));
    assert_eq!(csv.as_ref().ok(), json.as_ref().ok(), "{text}");
    csv
}

#[test]
fn unambiguous_spellings_need_no_option() {
    for (ty, standard, spellings) in [
        (Type::Date, "2026-01-31", "2026/01/31|2026.1.31|20260131|31/01/2026|1/31/2026|31.01.2026|2026年1月31日"),
        (
            Type::Date,
            "2026-01-31",
            "31 Jan 2026|31JAN2026|Jan 31 2026|Saturday, January 31st, 2026|2026-01-31T00:00:00Z",
        ),
        (Type::Date, "2026-09-09", "09/09/2026|Sept. 9, 2026"),
        (Type::Time(3), "00:05:00", "12:05 AM|12:05\u{202f}a.m.|00:05:00Z|00:05:00,000"),
        (STAMP, "2026-01-31 00:00:00", "2026-01-31|31-Jan-2026|2026-01-30T24:00:00|2026-01-30 24:00"),
        (INSTANT, "2016-12-31 23:59:59Z", "2016-12-31T23:59:60Z|2016-12-31T15:59:60-08:00"),
        (STAMP, "2026-01-31 20:00:00", "2026/01/31 20:00|1/31/2026, 8:00:00 PM|Sat Jan 31 20:00:00 2026"),
        (STAMP, "2026-01-31 12:00:00.123", "2026-01-31 12:00:00,123|2026-01-31t12:00:00.123456789012"),
        (INSTANT, "2026-01-31 08:00:00Z", "2026-01-31 08:00:00 UTC|20260131T080000Z|31/Jan/2026:03:00:00 -0500"),
        (INSTANT, "2026-01-31 08:00:00Z", "Sat, 31 Jan 2026 08:00:00 GMT|Sat Jan 31 09:00:00 +0100 2026"),
        (
            INSTANT,
            "2026-01-31 08:00:00Z",
            "Sat Jan 31 2026 09:00:00 GMT+0100 (CET)|2026-01-31T09:00+01:00[Europe/Rome]",
        ),
        (MONEY, "-1234.5", "-1,234.50|(1234.5)|1234.5-|\u{2212}1\u{a0}234.5|-1'234.5|－１２３４．５"),
        (Type::Int, "1234500", "1,234,500|12,34,500|1.2345E+06|1234500.0"),
    ] {
        let expected = read(&ty, "", standard).unwrap();
        for text in spellings.split('|') {
            assert_eq!(read(&ty, "", text), Ok(expected.clone()), "{text}");
        }
    }
}

#[test]
fn an_ambiguous_value_is_read_with_the_option_that_its_error_names() {
    for (ty, text, name, value, standard) in [
        (Type::Date, "01/02/2026", "date-format", "d/M/yyyy", "2026-02-01"),
        (Type::Date, "01/02/2026", "date-format", "M/d/yyyy", "2026-01-02"),
        (Type::Date, "46053", "date-format", "spreadsheet", "2026-01-31"),
        (Type::Date, "20484", "date-format", "epoch-days", "2026-01-31"),
        (Type::Date, "1999", "date-format", "yyyy", "1999-01-01"),
        (Type::Time(0), "0.75", "time-format", "spreadsheet", "18:00:00"),
        (STAMP, "1.2.2026 08:00:00.5", "date-format", "d.M.yyyy", "2026-02-01 08:00:00.5"),
        (STAMP, "46053.3333333333", "timestamp-format", "spreadsheet", "2026-01-31 08:00:00"),
        (STAMP, "20260131080000", "timestamp-format", "yyyyMMddHHmmss", "2026-01-31 08:00:00"),
        (INSTANT, "1769846400.25", "timestamp-format", "epoch-seconds", "2026-01-31 08:00:00.25Z"),
        (INSTANT, "1769846400250", "timestamp-format", "epoch-millis", "2026-01-31 08:00:00.25Z"),
        (INSTANT, "2026-01-31 08:00", "time-zone", "UTC", "2026-01-31 08:00:00Z"),
        (Type::Double, "1,234", "thousands-separator", ",", "1234"),
        (Type::Double, "1,234", "decimal-separator", ",", "1.234"),
        (Type::Int, "12.500", "thousands-separator", ".", "12500"),
        (MONEY, "1.234,5", "decimal-separator", ",", "1234.5"),
        (MONEY, "1\u{a0}234,5", "decimal-separator", ",", "1234.5"),
        (MONEY, "$-12.5", "number-units", "$", "-12.5"),
        (MONEY, "($1,200.50)", "number-units", "$", "-1200.5"),
        (Type::Int, "12 kg", "number-units", "kg", "12"),
        (Type::Boolean, "maybe", "boolean-format", "only-true", "false"),
    ] {
        let error = read(&ty, "", text).unwrap_err();
        assert!(error.contains(&format!("'csv.{name}' = '{value}'")), "{error}");
        assert_eq!(read(&ty, &format!("{name}={value}"), text).unwrap(), read(&ty, "", standard).unwrap(), "{text}");
    }
}

#[test]
fn options_take_precedence_over_the_standard_spelling() {
    for (ty, options, text, standard) in [
        (Type::Int, "thousands-separator=.", "1.000", "1000"),
        (Type::Double, "decimal-separator=,", "-Infinity", "-Infinity"),
        (Type::Date, "date-format=yyyy-dd-MM", "2026-01-02", "2026-02-01"),
        (Type::Date, "date-format=yyyy-MM;dd/MM/yy", "1/2/99", "1999-02-01"),
        (Type::Date, "date-format=dd/MM/yy", "2026-01-31", "2026-01-31"),
        (STAMP, "timestamp-format=dd.MM.yy HH.mm.ss.SSS", "31.01.26 8.00.00.5", "2026-01-31 08:00:00.5"),
        (INSTANT, "time-zone=Europe/Berlin", "2026-07-01 02:00", "2026-07-01 00:00:00Z"),
        (Type::Boolean, "boolean-format=only-true", "yes", "false"),
        (Type::Boolean, "boolean-format=only-true", "", "false"),
    ] {
        assert_eq!(read(&ty, options, text).unwrap(), read(&ty, "", standard).unwrap(), "{text}");
    }

    let german = declare("json", &MONEY, "thousands-separator=.");
    assert_eq!(select(&german, r#"{"v":1.250}"#).unwrap(), r#"{"after":[1.25]}"#, "JSON's own numbers have a point");
    assert!(sql_tables::sink(&german, &Settings::default()).is_err());
    assert_eq!(read(&Type::Int, "null-literal=n/a", "n/a").unwrap(), r#"{"after":[null]}"#);
}

#[test]
fn doubtful_values_are_errors() {
    for (ty, options, texts) in [
        (Type::Date, "", "31/01/26|30 Feb 2026|Mon, 31 Jan 2026|20112012|2026-01-31 08:00|2026-01|-2026/01/31"),
        (Type::Date, "date-format=MM/dd/yyyy", "31/01/2026|02/30/2026|01/00/2026|01/31/26"),
        (STAMP, "timestamp-format=yyyy-dd-MM HH:mm", "2026-01-02 08:00:30|2026-01-31 08:00"),
        (Type::Time(0), "", "13:00 PM|08:00+01:00|2026-01-31 08:00"),
        (STAMP, "", "2026-01-31 08:00 CST|2026-01-31-05:00|2026-01-31 08:00 UTC +1|0044-03-15 08:00:00+00 BC|08:00"),
        (STAMP, "", "2026-07-31 8:00 GMT Daylight Time|2026-01-31 8:00 +01:00 p.m.|0044-03-15 08:00 +00 B.C."),
        (STAMP, "timestamp-format=epoch-seconds", "1769846400250|1e99"),
        (Type::Double, "", "1,23.5|(-1)|--1|1 2|0,123.5|1.2.3|-|12,5"),
        (Type::Double, "decimal-separator=,", "1.234|1.5|1,234.5"),
        (Type::Double, "thousands-separator=,", "12,5"),
        (Type::Int, "", "1.5|1e-1|1e30"),
    ] {
        for text in texts.split('|') {
            assert!(read(&ty, options, text).is_err(), "{text}");
        }
    }
}

#[test]
fn a_pattern_that_would_misread_values_is_rejected() {
    for pattern in
        ["dd/mm/yyyy", "dd/MM", "yyyy-MM-dd hh:mm", "%d/%m/%y", "YYYY-MM-DD", "dd/MM/yyyy HH:mm:SS", "dd/mm/yyyy HH:MM"]
    {
        assert!(
            sql_tables::check(&declare("csv", &STAMP, &format!("timestamp-format={pattern}"))).is_err(),
            "{pattern}"
        );
    }
}

#[test]
fn debezium_char_values_lose_their_padding() {
    let columns = [("fixed", Type::Char(3)), ("varying", Type::STRING)];
    let event = r#"{"op":"c","after":{"fixed":"a  ","varying":"a  "}}"#;
    let read = |options: &str| select(&stream(&columns, &format!("format=debezium-json {options}")), event).unwrap();

    assert_eq!(read(""), r#"{"after":["a","a  "]}"#);
    assert_eq!(read("trim-char=false"), r#"{"after":["a  ","a  "]}"#);
}

#[test]
fn the_bare_nan_and_infinity_of_python_are_numbers() {
    let table = stream(&[("s", Type::STRING), ("v", Type::Array(Type::Double.into()))], "");
    let row = select(&table, r#"{"s": "\" NaN", "unused": NaN, "v": [NaN, Infinity, -Infinity]}"#).unwrap();
    assert_eq!(row, r#"{"after":["\" NaN",["NaN","Infinity","-Infinity"]]}"#);
}

#[test]
fn a_value_from_the_path_ignores_the_notation_of_the_file() {
    let options = "connector=filesystem path=/in format=csv csv.thousands-separator=. csv.null-literal=NA";
    for (ty, given, standard) in [
        (Type::Decimal(9, 3), "1.125", "1.125"),
        (Type::STRING, "NA", "NA"),
        (Type::STRING, "NULL", "NULL"),
        (Type::Int, "NULL", ""),
    ] {
        let length = given.len() as u32 + 1;
        let record = [&1u32.to_le_bytes()[..], &length.to_le_bytes(), b"\xfe", given.as_bytes()].concat();
        let expected = select(&declare("csv", &ty, ""), standard).unwrap();
        assert_eq!(select(&table(&[("v", ty)], options), record).unwrap(), expected);
    }
}

#[test]
fn a_log_line_that_begins_like_an_array_is_one_skipped_record() {
    let table = declare("json", &Type::Int, "ignore-parse-errors=true");
    let mut decoder = (sql_tables::source(&table, &Settings::default()).unwrap().decoder)(&[true]);
    decoder.decode(0, b"[2024-01-01 10:00] started").unwrap();
    assert_eq!(decoder.take_skipped(), 1);
}

#[test]
fn a_json_value_from_the_path_ignores_the_notation_of_the_file() {
    for options in ["", "thousands-separator=."] {
        for (ty, given, standard) in
            [(Type::Double, "1.125", "1.125"), (Type::STRING, "NULL", "\"NULL\""), (Type::Int, "NULL", "null")]
        {
            let row = select(&declare("json", &ty, options), format!("{{\"v\":\t \t\"{given}\"}}")).unwrap();
            assert_eq!(row, format!("{{\"after\":[{standard}]}}"));
        }
    }
}

#[test]
fn the_null_literal_applies_to_json_numbers() {
    for ty in [Type::Int, Type::Double, MONEY] {
        let table = declare("json", &ty, "null-literal=-999");
        assert_eq!(select(&table, r#"{"v":-999}"#).unwrap(), r#"{"after":[null]}"#, "{ty}");
    }
}

#[test]
fn a_json_number_that_loses_its_fraction_is_counted() {
    for record in [r#"{"v":1.9}"#, r#"{"v":2.0}"#] {
        select(&declare("json", &Type::Int, ""), record).unwrap();
    }
    assert_eq!(sql_scalar::take_counts(), [("numValuesRounded.v".to_owned(), 1)]);
}

#[test]
fn a_time_that_loses_milliseconds_is_counted() {
    for (ty, text, count) in [
        (Type::Time(0), "08:00:00.75", 1),
        (Type::Time(0), "08:00:00.000", 0),
        (Type::Timestamp(1), "2026/01/31 08:00:00.75", 1),
        (STAMP, "2026-01-31 08:00:00.750999", 0),
    ] {
        select(&declare("csv", &ty, ""), text).unwrap();
        let counts = sql_scalar::take_counts();
        assert_eq!(counts, vec![("numValuesRounded.v".to_owned(), 1); count], "{text}");
    }
}

#[test]
fn an_error_names_exact_values_if_turning_that_off_reads_the_value() {
    for (ty, text, is_named) in
        [(INSTANT, "2026-03-01T10:00:05.123456+00:00", true), (MONEY, "1.234", true), (Type::Int, "1.5", false)]
    {
        let error = read(&ty, "exact-values=true", text).unwrap_err();
        assert_eq!(error.contains("'csv.exact-values' = 'false'"), is_named, "{error}");
        assert_eq!(read(&ty, "exact-values=false", text).is_ok(), is_named, "{text}");
    }
}
