//! Bytes that sort like the values that they encode. No key is the beginning of another.

use sql_scalar::Value;

use crate::codec::float_bits;

const SIGN: u64 = 1 << 63;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SortKey {
    pub column: usize,
    pub is_descending: bool,
    pub nulls_first: bool,
}

/// Replaces the content of `out` with a row's key.
pub(crate) fn encode(order: &[SortKey], row: &[Value], out: &mut Vec<u8>) {
    out.clear();
    for key in order {
        let start = out.len();
        let value = &row[key.column];
        ascending(value, out);
        if if value.is_null() { !key.nulls_first } else { key.is_descending } {
            out[start..].iter_mut().for_each(|byte| *byte = !*byte);
        }
    }
}

/// The first byte is 1 for null, and from 2 to 4 otherwise. 0 ends a list.
fn ascending(value: &Value, out: &mut Vec<u8>) {
    out.push(match value {
        Value::Null => 1,
        Value::Wide(number) if **number < 0 => 2,
        Value::Wide(_) => 4,
        _ => 3,
    });
    match value {
        Value::Null => {}
        Value::Bool(truth) => out.push(u8::from(*truth)),
        Value::Int(number) => out.extend(of_int(*number)),
        Value::Wide(number) => out.extend(number.to_be_bytes()),
        Value::Float(number) => {
            let bits = float_bits(*number);
            out.extend(if bits & SIGN == 0 { bits | SIGN } else { !bits }.to_be_bytes());
        }
        Value::Timestamp(millis, nanos) => {
            out.extend(of_int(*millis));
            out.extend(nanos.to_be_bytes());
        }
        Value::Str(text) => escaped(text.as_bytes(), out),
        Value::Bytes(bytes) => escaped(bytes, out),
        Value::List(values) => {
            values.iter().for_each(|value| ascending(value, out));
            out.push(0);
        }
    }
}

fn escaped(bytes: &[u8], out: &mut Vec<u8>) {
    for byte in bytes {
        out.push(*byte);
        if *byte == 0 {
            out.push(1);
        }
    }
    out.extend([0, 0]);
}

pub(crate) fn of_int(number: i64) -> [u8; 8] {
    (number as u64 ^ SIGN).to_be_bytes()
}

/// Reads the number with which a key begins.
pub(crate) fn leading_int(key: &[u8]) -> i64 {
    key.first_chunk().map_or(i64::MIN, |bytes| (u64::from_be_bytes(*bytes) ^ SIGN) as i64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;

    fn ascending_values() -> Vec<Vec<Value>> {
        let numbers =
            [-(1 << 100), -(1 << 64), i64::MIN.into(), -1, 0, 255, 256, 1 << 31, i64::MAX.into(), 1 << 63, 1 << 99];
        let floats = [f64::NEG_INFINITY, -1.5, -0.0, 0.0, 1e-320, f64::INFINITY, -f64::NAN];
        let long = "a".repeat(255);
        let texts = ["", "\0", "\0\0", "\0\x01", "\x01", "a", "a\0", &long[1..], &long, "é"];
        let lists =
            [vec![], vec![Value::Null], vec![Value::Int(0)], vec![Value::Int(0), Value::Null], vec![Value::Int(1)]];
        vec![
            numbers.map(Value::decimal).into(),
            floats.map(Value::Float).into(),
            texts.map(|text| Value::Str(text.into())).into(),
            lists.map(|list| Value::List(list.into())).into(),
            [(-1, 0), (-1, 999_999), (0, 0), (0, 1)].map(|(millis, nanos)| Value::Timestamp(millis, nanos)).into(),
        ]
    }

    #[test]
    fn keys_sort_like_their_values() {
        for (is_descending, nulls_first) in [(false, false), (false, true), (true, false), (true, true)] {
            for mut values in ascending_values() {
                if is_descending {
                    values.reverse();
                }
                values.insert(if nulls_first { 0 } else { values.len() }, Value::Null);
                let mut last = Vec::new();
                for value in values {
                    let mut key = Vec::new();
                    encode(
                        &[SortKey { column: 0, is_descending, nulls_first }],
                        std::slice::from_ref(&value),
                        &mut key,
                    );
                    assert!(last < key, "{value:?}");
                    last = [key, vec![255; 4]].concat();
                }
            }
        }
    }

    #[test]
    fn rows_come_back_from_their_bytes() {
        for row in ascending_values() {
            let mut bytes = Vec::new();
            codec::encode(&row, &mut bytes);
            assert_eq!(codec::to_row(&bytes).unwrap(), row);
            assert!(codec::to_row(&bytes[..bytes.len() - 1]).is_err());
        }
    }
}
