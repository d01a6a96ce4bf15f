//! Tests that floats cross a JSON edge unchanged.

use std::collections::BTreeMap;

use millrace::{Decode, Encode, Json};
use proptest::prelude::*;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

fn written<T: Serialize>(value: &T) -> String {
    let mut bytes = Vec::new();
    Json::<()>::encode(value, &mut bytes).unwrap();
    String::from_utf8(bytes).unwrap()
}

fn read<T: DeserializeOwned + 'static>(text: &str) -> Result<T, String> {
    <Json<T> as Decode<T>>::decode(text.as_bytes()).map_err(|error| error.to_string())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(5_000))]

    /// The standard library writes and parses the texts. A NaN beside the numbers selects the second reader.
    #[test]
    fn every_finite_float_is_read_and_written_exactly(wide: u64, narrow: u32) {
        let (double, single) = (f64::from_bits(wide), f32::from_bits(narrow));
        if double.is_finite() && single.is_finite() {
            for last in ["0", "\"NaN\""] {
                let text = format!("[{double:e}, {double:.25e}, {single:e}, {last}]");
                let (short, long, single, _) = read::<(f64, f64, f32, f64)>(&text).unwrap();
                prop_assert_eq!((short.to_bits(), long.to_bits(), single.to_bits()), (wide, wide, narrow), "{}", text);
            }
            prop_assert_eq!(written(&double).parse::<f64>().unwrap().to_bits(), wide);
            prop_assert_eq!(written(&single).parse::<f32>().unwrap().to_bits(), narrow);
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct Wrapped(f32);

#[derive(Debug, Serialize, Deserialize)]
struct Pair(f64, u128);

#[derive(Debug, Serialize, Deserialize)]
enum Event {
    None,
    Single(f64),
    Pair(f64, bool),
    Named { rate: f32 },
}

#[derive(Debug, Serialize, Deserialize)]
struct Everywhere {
    name: String,
    plain: f64,
    optional: Vec<Option<f64>>,
    wrapped: (Wrapped, Pair),
    by_number: BTreeMap<i32, Box<f64>>,
    events: Vec<Event>,
    anything: serde_json::Value,
}

#[test]
fn nan_and_infinity_are_read_and_written_by_name_wherever_a_type_has_a_float() {
    let text = concat!(
        r#"{"name":"NaN","plain":"NaN","optional":[null,"Infinity",-0.0],"#,
        r#""wrapped":["-Infinity",["NaN",340282366920938463463374607431768211455]],"by_number":{"-1":"Infinity"},"#,
        r#""events":["None",{"Single":"NaN"},{"Pair":["-Infinity",true]},{"Named":{"rate":"Infinity"}}],"#,
        r#""anything":{"a":["NaN",1.5,-2,null,"\n"]}}"#
    );
    let value: Everywhere = read(text).unwrap();
    assert!(value.plain.is_nan() && value.name == "NaN");
    assert_eq!((value.optional[1], value.wrapped.0.0), (Some(f64::INFINITY), f32::NEG_INFINITY));
    assert_eq!(written(&value), text);
}

/// The branches of a union in Avro, as the host names them.
#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "@type")]
enum Payment {
    Paid { rate: Option<f64>, note: String },
    Refunded { rates: Vec<f32> },
}

#[test]
fn floats_in_a_tagged_enum_are_read_by_name_and_strings_never_become_floats() {
    for text in [
        r#"{"@type":"Paid","rate":"NaN","note":"a"}"#,
        r#"{"@type":"Paid","rate":1.5,"note":"NaN"}"#,
        r#"{"@type":"Refunded","rates":[0.1,"-Infinity"]}"#,
    ] {
        assert_eq!(written(&read::<Payment>(text).unwrap()), text);
    }
    assert!(read::<Payment>(r#"{"@type":"Paid","rate":"NaN","note":"NaN"}"#).is_err());
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "@type")]
enum Reading {
    Taken { before: serde_json::Value, rate: f64, after: serde_json::Value },
}

#[derive(Debug, Serialize, Deserialize)]
struct WithOthers {
    rate: f64,
    #[serde(flatten)]
    others: BTreeMap<String, serde_json::Value>,
}

#[test]
fn a_name_in_a_value_of_any_type_stays_a_string() {
    let tagged = r#"{"@type":"Taken","before":"NaN","rate":"NaN","after":{"a":["Infinity"]}}"#;
    assert_eq!(written(&read::<Reading>(tagged).unwrap()), tagged);
    let flattened = r#"{"rate":"Infinity","name":"NaN"}"#;
    assert_eq!(written(&read::<WithOthers>(flattened).unwrap()), flattened);
    let many = format!(r#"{{"@type":"Refunded","rates":[{}1]}}"#, "\"NaN\",".repeat(1_001));
    assert!(read::<Payment>(&many).unwrap_err().contains("more than 1000"));
}

#[test]
fn a_single_is_rounded_once() {
    // By way of a double, this becomes the next single.
    let (single, _) = read::<(f32, f32)>(r#"[7.038531e-26, "NaN"]"#).unwrap();
    assert_eq!(single, 7.038531e-26);
}

#[test]
fn what_is_not_a_float_is_refused_with_the_text_before_it() {
    for wrong in ["\"nan\"", "\"1.5\"", "null", "1e39", "[1]"] {
        for first in ["1", "\"NaN\""] {
            let error = read::<BTreeMap<String, f32>>(&format!(r#"{{"a": {first}, "rate": {wrong}}}"#)).unwrap_err();
            assert!(error.contains("\"rate\":"), "{error}");
        }
    }
    assert!(read::<u64>("\"NaN\"").unwrap_err().contains("expected u64"));
    assert!(read::<f64>("\"NaN\" 1").unwrap_err().contains("trailing"));
}
