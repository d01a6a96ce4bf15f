//! CSV and JSON against what Apache Flink 2.3 has read and written, and against `serde_json`.

use sql_scalar::{Field, Type};

use crate::harness::{copy, select, stream, table};

const MONEY: Type = Type::Decimal(5, 2);

fn strings() -> Type {
    Type::Array(Type::STRING.into())
}

fn pair() -> Type {
    Type::Row([Field { name: "x".into(), ty: Type::Int }, Field { name: "y".into(), ty: Type::STRING }].into())
}

#[test]
fn csv_is_read_as_by_flink() {
    for (ty, field, expected) in [
        (Type::STRING, " a ", r#"" a ""#),
        (Type::STRING, r#""a""b""#, r#""a\"b""#),
        (Type::STRING, r#""N""#, "null"),
        (Type::Int, " 7 ", "7"),
        (Type::Int, "7,", "7"),
        (Type::Int, "1.5", "null"),
        (Type::TinyInt, "200", "null"),
        (Type::Boolean, "t", "true"),
        (Type::Boolean, "maybe", "null"),
        (MONEY, "1.005", "1.01"),
        (MONEY, "1234.5", "null"),
        (MONEY, "1e2", "100.00"),
        (Type::Double, "1e3", "1000"),
        (Type::Double, "-Infinity", r#""-Infinity""#),
        (Type::Date, "2024-2-3", r#""2024-02-03""#),
        (Type::Time(3), "10:00", r#""10:00:00.000""#),
        (Type::Timestamp(3), "2024-01-02 03:04:05.123456", r#""2024-01-02 03:04:05.123""#),
        (Type::TimestampLtz(3), "2024-01-02 03:04:05", "null"),
        (Type::BYTES, "YQ==", r#""x'61'""#),
        (strings(), "a;b;;N", r#"["a","b","",null]"#),
        (strings(), "", "[]"),
        (pair(), "1;x", r#"[1,"x"]"#),
    ] {
        let table = stream(&[("v", ty)], "format=csv csv.null-literal=N csv.ignore-parse-errors=true");
        assert_eq!(select(&table, field).unwrap(), format!(r#"{{"after":[{expected}]}}"#), "{field}");
    }
}

#[test]
fn json_is_read_as_by_flink() {
    for (ty, json, expected) in [
        (Type::STRING, "1.50", r#""1.50""#),
        (Type::STRING, r#"{"a": [1, 2]}"#, r#""{\"a\":[1,2]}""#),
        (Type::Int, r#""7""#, "7"),
        (Type::Int, "1.9", "1"),
        (Type::Int, "3000000000", "null"),
        (Type::Boolean, r#""TRUE""#, "true"),
        (MONEY, "1.005", "1.01"),
        (Type::Date, "5", "null"),
        (strings(), "[1,null]", r#"["1",null]"#),
        (pair(), r#"{"x":"q","y":"k"}"#, r#"[null,"k"]"#),
    ] {
        let table = stream(&[("v", ty)], "json.ignore-parse-errors=true");
        assert_eq!(select(&table, format!(r#"{{"v":{json}}}"#)).unwrap(), format!(r#"{{"after":[{expected}]}}"#));
    }
    assert_eq!(
        select(&stream(&[("v", Type::Int)], ""), r#"[{"v":1},{}]"#).unwrap(),
        r#"{"after":[1]}{"after":[null]}"#
    );
}

#[test]
fn values_are_written_as_by_flink() {
    for (ty, json, csv) in [
        (Type::STRING, r#""a b""#, r#""a b""#),
        (Type::STRING, r#""ü-x""#, "ü-x"),
        (Type::STRING, r#""abcdefghijklmnopqrstuvwxyzabc""#, r#""abcdefghijklmnopqrstuvwxyzabc""#),
        (Type::Int, "null", ""),
        (MONEY, "1E+2", "1E+2"),
        (MONEY, "1.5", "1.5"),
        (MONEY, "0", "0"),
        (Type::Double, "1.0E-5", "1.0E-5"),
        (Type::Time(3), r#""10:00:00""#, "10:00:00"),
        (Type::Timestamp(3), r#""2024-01-02 03:04:00.12""#, r#""2024-01-02 03:04:00.12""#),
        (Type::TimestampLtz(3), r#""1970-01-01 00:00:00Z""#, r#""1970-01-01 00:00:00Z""#),
        (Type::BYTES, r#""YQ==""#, "YQ=="),
        (pair(), r#"{"x":1,"y":"x"}"#, "1;x"),
    ] {
        let columns = [("v", ty)];
        let record = format!(r#"{{"v":{json}}}"#);
        for (options, expected) in [("format=json", record.as_str()), ("format=csv", csv)] {
            assert_eq!(copy(&stream(&columns, ""), &record, &stream(&columns, options)).unwrap(), expected);
        }
    }
}

/// Returns the record with each byte removed, replaced, or made the last.
fn damaged(record: &str) -> impl Iterator<Item = Vec<u8>> {
    let bytes = record.as_bytes();
    (0..bytes.len()).flat_map(move |at| {
        let pieces =
            ["", "\"", "\\", ",", "}", "]", "-", "e", ".", "é", " ", "9999999999999999999999999999999999999999"];
        pieces
            .map(|piece| [&bytes[..at], piece.as_bytes(), &bytes[at + 1..]].concat())
            .into_iter()
            .chain([bytes[..=at].to_vec()])
    })
}

#[test]
fn damaged_json_is_judged_as_by_serde() {
    let table = stream(&[("s", Type::STRING)], "");
    for record in damaged(r#"{"x":[1,-2.5,{"y":null},true,[]], "s":"é\n\u0011\"\\\/😀"}"#) {
        let ours = copy(&table, &record, &table).ok().map(|json| serde_json::from_str(&json).unwrap());
        let field = |json: serde_json::Value| json["s"].clone();
        assert_eq!(ours.map(field), serde_json::from_slice(&record).ok().map(field), "{}", record.escape_ascii());
    }
    assert_eq!(copy(&table, r#"{"s":"\ud83d\ude00\ud83d\u0041"}"#, &table).unwrap(), r#"{"s":"😀?A"}"#);
    assert!(select(&table, format!(r#"{{"x":{}"#, "[".repeat(100_000))).unwrap_err().contains("200 levels"));
}

#[test]
fn damaged_csv_is_refused_or_survives_a_round_trip() {
    let columns = [("s", Type::STRING), ("d", Type::Decimal(38, 9)), ("t", Type::TimestampLtz(9)), ("r", pair())];
    let table = stream(&columns, r"format=csv csv.escape-character=\");
    let mut accepted = 0;
    for record in damaged(r#""a""\,b",-123456789012345678901.5e-3,1969-12-31T23:59:59.123456789+01:30,1;x"#) {
        if let Ok(written) = copy(&table, &record, &table) {
            assert_eq!(select(&table, written), select(&table, &record), "{}", record.escape_ascii());
            accepted += 1;
        }
    }
    assert!(accepted > 100);
}

#[test]
fn a_file_of_csv_lines_reads_back_what_it_does_not_refuse() {
    let columns = [("v", Type::STRING)];
    for (options, json, line) in [
        ("", r#""""#, Some(r#""""#)),
        ("", r#""a\nb""#, Some("\"a\nb\"")),
        ("csv.multiline=false", r#""a\nb""#, None),
        (r#"csv.multiline=false csv.escape-character=""#, r#""a\nb""#, None),
        ("csv.disable-quote-character=true", "\"#a\"", None),
        (r"csv.escape-character=\ csv.disable-quote-character=true", "\"#a\"", Some(r"\#a")),
        ("csv.disable-quote-character=true", r#""a,b""#, None),
        (r"csv.escape-character=\", r#""a\r\nb""#, Some(r#""a\r\nb""#)),
        (r"csv.escape-character=\ csv.disable-quote-character=true", r#""a,\\\n""#, Some(r"a\,\\\n")),
        (r"csv.escape-character=\ csv.null-literal=\N", "null", Some(r"\N")),
    ] {
        let file =
            table(&columns, &format!("connector=filesystem path=/a format=csv csv.allow-comments=true {options}"));
        assert_eq!(copy(&stream(&columns, ""), format!(r#"{{"v":{json}}}"#), &file).ok().as_deref(), line);
        if let Some(line) = line {
            // The host splits the records of a file, with the parser that also reads messages.
            let messages = stream(&columns, &format!("format=csv csv.allow-comments=true {options}"));
            assert_eq!(copy(&messages, line, &stream(&columns, "")).unwrap(), format!(r#"{{"v":{json}}}"#));
        }
    }
}

#[test]
fn a_repeated_member_does_not_stand_in_for_a_missing_one() {
    let table = stream(&[("a", Type::Int), ("b", Type::Int)], "json.fail-on-missing-field=true");
    assert_eq!(select(&table, r#"{"b":1,"a":2}"#).unwrap(), r#"{"after":[2,1]}"#);
    assert!(select(&table, r#"{"a":1,"a":2}"#).unwrap_err().contains("no field `b`"));
}

#[test]
fn a_character_is_escaped_wherever_it_stands() {
    let table = stream(&[("s", Type::STRING)], "");
    for letter in (0..=255).map(char::from) {
        for at in 0..18 {
            let row = serde_json::json!({ "s": format!("{}{letter}é-{}", "a".repeat(at), "b".repeat(17 - at)) });
            assert_eq!(copy(&table, row.to_string(), &table).unwrap().parse::<serde_json::Value>().unwrap(), row);
        }
    }
}
