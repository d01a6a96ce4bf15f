//! Chunks on random rows and on damaged records. `tests/e2e/lake/matrix.rs` tests the conversions.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::sync::Arc;

use proptest::prelude::*;
use serde_json::{Value, json};

use super::{Chunk, Digits, RowType};

const SCHEMA: &str =
    "b BOOLEAN, n TINYINT, s STRING, d DECIMAL(3, 1), t TIME(3), l ARRAY<ROW<a INT>>, m MAP<STRING, BIGINT>";

fn rows() -> impl Strategy<Value = Vec<Value>> {
    use prop::collection::{btree_map, vec};
    use prop::option::of;
    let list = vec(of(of(any::<i32>()).prop_map(|a| json!({ "a": a }))), 0..3);
    let map = btree_map(".{0,2}", of(any::<i64>()), 0..3);
    let fields = (any::<Option<bool>>(), any::<Option<i8>>(), of(".{0,4}"), of("[1-9]\\.[0-9]"), of(list), of(map));
    vec(
        fields
            .prop_map(|(b, n, s, d, l, m)| json!({ "b": b, "n": n, "s": s, "d": d, "t": "08:00:00", "l": l, "m": m })),
        0..20,
    )
}

fn schema() -> Arc<RowType> {
    Arc::new(SCHEMA.parse().unwrap())
}

fn encoded(rows: &[Value]) -> Vec<u8> {
    let (mut chunk, mut record) = (Chunk::new(schema()), Vec::new());
    for row in rows {
        // A row that is refused leaves nothing behind.
        chunk.push_json(br#"{"b":true,"s":"x","l":[{"a":1},{"a":"x"}]}"#).unwrap_err();
        chunk.push_json(row.to_string().as_bytes()).unwrap();
    }
    chunk.encode(&mut record);
    record
}

fn json_of(chunk: &Chunk) -> Vec<Value> {
    let row = |row| {
        let mut out = Vec::new();
        chunk.put_json(row, &mut out);
        serde_json::from_slice(&out).unwrap()
    };
    (0..chunk.len()).map(row).collect()
}

proptest! {
    #[test]
    fn rows_survive_a_record_and_a_slice(rows in rows(), a in 0..20_usize, b in 0..20_usize) {
        let chunk = Chunk::decode(&encoded(&rows), &schema()).unwrap();
        let part = a.min(b).min(rows.len())..a.max(b).min(rows.len());
        prop_assert_eq!(json_of(&chunk.slice(part.clone())), &rows[part]);
        prop_assert_eq!(json_of(&chunk), rows);
    }

    #[test]
    fn a_damaged_record_is_refused_or_has_valid_rows(rows in rows(), damage in any::<[(prop::sample::Index, u8); 20]>()) {
        for (at, byte) in damage {
            let mut record = encoded(&rows);
            *at.get_mut(&mut record) = byte;
            let Ok(chunk) = Chunk::decode(&record, &schema()) else { continue };
            let mut again = Chunk::new(chunk.schema.clone());
            for row in json_of(&chunk) {
                prop_assert_eq!(again.push_json(row.to_string().as_bytes()).err(), None);
            }
        }
    }
}

#[test]
fn the_bytes_of_a_chunk_are_those_of_the_manual() {
    let (mut chunk, mut record) = (Chunk::new(Arc::new("s STRING".parse().unwrap())), Vec::new());
    for row in [r#"{"s":"ab"}"#, "{}"] {
        chunk.push_json(row.as_bytes()).unwrap();
    }
    chunk.rows.children[0].validity[0] &= 3;
    chunk.encode(&mut record);
    let buffer = |bytes: &[u8]| {
        let padding = vec![0; bytes.len().next_multiple_of(8) - bytes.len()];
        [&(bytes.len() as u64).to_le_bytes(), bytes, &padding].concat()
    };
    let buffers = [chunk.schema.text().as_bytes(), &[1], &[0, 0, 0, 0, 2, 0, 0, 0, 2, 0, 0, 0], b"ab"].map(buffer);
    assert_eq!(record, [b"\0MC1\x02\0\0\0", &buffers.concat()[..]].concat());
}

#[test]
fn a_conversion_counts_the_numbers_that_it_rounds() {
    let with_scale = |scale: u8| -> Arc<RowType> {
        let decimal = format!("DECIMAL(9, {scale})");
        Arc::new(format!("a {decimal}, b {decimal}, r ROW<c ARRAY<{decimal}>>").parse().unwrap())
    };
    let mut stored = Chunk::new(with_scale(3));
    stored.push_json(br#"{"a":"1.255","b":"1.250","r":{"c":["0.001",null,"2.000","0.999"]}}"#).unwrap();

    let converted = stored.convert(&with_scale(2), Digits::Drop, &|_| None).unwrap();
    assert_eq!(converted.rounded_values(), [("a".to_owned(), 1), ("r.c".to_owned(), 2)]);
}

#[test]
fn a_conversion_counts_the_times_that_lose_milliseconds() {
    let schema = |text: &str| -> Arc<RowType> { Arc::new(text.parse().unwrap()) };
    let mut stored = Chunk::new(schema("a TIME(6), b TIME(6), c STRING"));
    stored.push_json(br#"{"a":"08:00:00.750000","b":"08:00:00.750999","c":"2026-01-31 08:00:00.75"}"#).unwrap();

    let converted = stored.convert(&schema("a TIME(0), b TIME(3), c TIMESTAMP(1)"), Digits::Drop, &|_| None).unwrap();
    assert_eq!(converted.rounded_values(), [("a".to_owned(), 1), ("c".to_owned(), 1)]);
}

#[test]
fn microseconds_are_cut_towards_the_past_and_nulls_stay() {
    let chunk = |ty: &str, values: [Value; 3]| {
        let mut chunk = Chunk::new(Arc::new(format!("t {ty}").parse().unwrap()));
        for value in values {
            chunk.push_json(json!({ "t": value }).to_string().as_bytes()).unwrap();
        }
        chunk
    };
    let stored = || {
        chunk("TIMESTAMP(6)", [json!("1969-12-31 23:59:59.999999"), Value::Null, json!("2026-01-31 08:00:00.750999")])
    };
    let cut = chunk("TIMESTAMP(3)", [json!("1969-12-31 23:59:59.999"), Value::Null, json!("2026-01-31 08:00:00.750")]);

    let converted = stored().convert(&cut.schema, Digits::Drop, &|_| None).unwrap();
    assert_eq!(json_of(&converted), json_of(&cut));

    assert!(stored().convert(&cut.schema, Digits::Refuse, &|_| None).is_err());
    let required = Arc::new("t TIMESTAMP(3) NOT NULL".parse().unwrap());
    assert!(stored().convert(&required, Digits::Drop, &|_| None).is_err());
}
