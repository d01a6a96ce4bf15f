//! Declared fields that the records never have.

use millrace::batch::{BatchReader, BatchWriter};
use sql_scalar::{ChunkBuilder, Field, Settings, Type};

use crate::harness::stream;

/// Decodes each record as the last of a long batch, and returns the paths that all reports have missed.
fn missing(ty: &Type, format: &str, records: &[&str], is_fast: bool) -> Vec<String> {
    let table = stream(&[("v", ty.clone()), ("unused", Type::Int)], &format!("format={format}"));
    let mut decoder = (sql_tables::source(&table, &Settings::default()).unwrap().decoder)(&[true, false]);
    for last in records {
        let mut writer = BatchWriter::new(false, false);
        for record in std::iter::repeat_n(&records[0], 300).chain([last]) {
            writer.row(0, &[], record.as_bytes());
        }

        let batch = BatchReader::new(writer.finish()).unwrap();
        let mut rows = batch.rows();
        while rows.len() > 0 {
            if is_fast {
                decoder.fill(&mut rows, &mut ChunkBuilder::default());
            } else {
                decoder.decode(0, rows.next().unwrap().payload).unwrap();
            }
        }
        decoder.report_missing_fields();
    }

    let counts = sql_scalar::take_counts();
    let (_, checks) = counts.iter().find(|(name, _)| name == "numColumnChecks").unwrap();
    let always = counts.iter().filter(|(_, count)| count == checks);
    always.filter_map(|(name, _)| name.strip_prefix("numColumnMisses.")).map(str::to_owned).collect()
}

fn pair() -> Type {
    Type::Row(Vec::from(["a", "b"].map(|name| Field { name: name.to_owned(), ty: Type::Int })).into())
}

#[test]
fn both_decoders_find_missing_fields_at_any_depth() {
    let array = Type::Array(pair().into());
    let map = Type::Map(Type::STRING.into(), array.clone().into());
    for (ty, records, expected) in [
        (Type::Int, [r#"{"V":1}"#, r#"{"w":{"v":1}}"#], "v"),
        (Type::Int, ["{}", r#"{"v":1}"#], ""),
        (Type::Int, [r#"{"v":null}"#, "{}"], ""),
        (pair(), ["{}", r#"{"v":{"a":1,"B":2}}"#], "v.b"),
        (pair(), [r#"{"v":null}"#, "{}"], "v. v.a v.b"),
        (array, [r#"{"v":[]}"#, r#"{"v":[{},{"b":1}]}"#], "v.a"),
        (map.clone(), ["{}", r#"{"v":{"b":[{"a":1}]}}"#], "v.b"),
        (map, [r#"{"v":{"k":[{"a":null,"b":null}]}}"#, "{}"], ""),
    ] {
        for is_fast in [false, true] {
            assert_eq!(missing(&ty, "json", &records, is_fast).join(" "), expected, "{records:?}, {is_fast}");
        }
    }
}

#[test]
fn change_events_and_arrays_of_records_are_checked() {
    let event = r#"{"payload":{"op":"c","after":{"v":{"a":null}}}}"#;
    assert_eq!(missing(&pair(), "debezium-json", &[event], false), ["v.b"]);
    assert_eq!(missing(&pair(), "json", &[r#"[{},{"v":{"a":null}}]"#], false), ["v.b"]);
}
