//! The fuzz target for the Rust SDK's reader of JSON, whose values and errors have to be those of `serde_json`.

use std::collections::BTreeMap;
use std::fmt::Debug;

use millrace::{Decode, Json};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;

/// Reads the input as many types. Their fields and variants are named `a` and `b`, so that random input finds them.
pub fn rust_json(bytes: &[u8]) {
    // The SDK also accepts these strings as floats.
    if bytes.windows(4).any(|end| end == b"NaN\"" || end == b"ity\"") {
        return;
    }

    macro_rules! compare_all {
        ($($type:ty),*) => {$(
            compare::<$type>(bytes);
            compare::<Vec<Option<$type>>>(bytes);
            compare::<Pair<$type>>(bytes);
        )*};
    }
    compare_all!(Value, IgnoredAny, Box<RawValue>, Lenient, Variant, Untagged, Flattened, (u8, Value), ());
    compare_all!(bool, i64, u64, i128, f32, f64, char, String, BTreeMap<String, i32>, BTreeMap<u8, Value>);
}

fn compare<T: DeserializeOwned + Debug + 'static>(bytes: &[u8]) {
    let found = <Json<T> as Decode<T>>::decode(bytes);
    let expected = serde_json::from_slice::<T>(bytes);

    let is_same = match (&found, &expected) {
        // Unlike `==`, the text tells 0.0 from -0.0.
        (Ok(found), Ok(expected)) => format!("{found:?}") == format!("{expected:?}"),
        // The SDK reads text that is not UTF-8 in a slower way, whose errors have other words.
        (Err(found), Err(expected)) => {
            str::from_utf8(bytes).is_err() || found.to_string().contains(&expected.to_string())
        }
        _ => false,
    };
    assert!(is_same, "{found:?} is not {expected:?} for {} in {}", std::any::type_name::<T>(), bytes.escape_ascii());
}

#[derive(Debug, Deserialize)]
#[expect(dead_code, reason = "values are compared by their `Debug` text")]
struct Pair<T> {
    a: T,
    b: Option<T>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
#[expect(dead_code, reason = "values are compared by their `Debug` text")]
enum Variant {
    A,
    B(Value),
    Ab(u8, Value),
    Ba { a: Value },
}

#[derive(Debug, Deserialize)]
#[serde(untagged)]
#[expect(dead_code, reason = "values are compared by their `Debug` text")]
enum Untagged {
    Number(u16),
    Text(String),
    Pair(Pair<Value>),
}

#[derive(Debug, Deserialize)]
#[expect(dead_code, reason = "values are compared by their `Debug` text")]
struct Flattened {
    a: Option<Value>,
    #[serde(flatten)]
    rest: BTreeMap<String, Value>,
}

/// A type that keeps its error instead of returning it, as wrappers that fall back to a default do.
#[derive(Debug)]
#[expect(dead_code, reason = "values are compared by their `Debug` text")]
struct Lenient(Result<Pair<u8>, String>);

impl<'de> Deserialize<'de> for Lenient {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self(Pair::deserialize(deserializer).map_err(|error| error.to_string())))
    }
}

#[cfg(test)]
mod tests {
    use rand::prelude::*;

    use super::*;

    const NAMES: [&str; 7] = ["a", "a", "b", "ab", "ba", "7", "\\u0061"];
    const STRING_PARTS: [&str; 12] =
        ["a", "b", " ", "more than sixteen letters", "é", "€𝄞", "\\n", "\\\"", "\\\\", "\\u00e9", "\\ud834", "\\udd1e"];
    const DAMAGE: &[u8] = b"\0\t\n \"+,-.019:E[\\]aeflnu{}\x7f\xc3\xff";

    fn choose<'a>(rng: &mut StdRng, choices: &[&'a str]) -> &'a str {
        choices[rng.random_range(0..choices.len())]
    }

    fn number(rng: &mut StdRng) -> String {
        let digits = if rng.random() { 2 } else { rng.random_range(1..=22) };
        let whole = rng.random::<u128>() % 10u128.pow(digits);
        let ending = choose(rng, &["", "", "", "", ".0", ".25", ".1234567890123456789", "e2", "E-7", "e400"]);
        format!("{}{whole}{ending}", choose(rng, &["", "", "-"]))
    }

    fn value(rng: &mut StdRng, levels: u32) -> String {
        let count = rng.random_range(0..4);
        let text = match rng.random_range(0..if levels == 0 { 4 } else { 10 }) {
            0 => choose(rng, &["null", "true", "false"]).to_owned(),
            1 | 2 => number(rng),
            3 => format!("\"{}\"", (0..count).map(|_| choose(rng, &STRING_PARTS)).collect::<String>()),
            4..=6 => format!("[{}]", Vec::from_iter((0..count).map(|_| value(rng, levels - 1))).join(",")),
            _ => {
                let member =
                    |_| format!("\"{}\"{}{}", choose(rng, &NAMES), choose(rng, &[":", " :"]), value(rng, levels - 1));
                format!("{{{}}}", Vec::from_iter((0..count).map(member)).join(","))
            }
        };
        let blanks = ["", "", "", "", " ", " \r\n\t"];
        format!("{}{text}{}", choose(rng, &blanks), choose(rng, &blanks))
    }

    #[test]
    fn the_sdk_reads_valid_and_damaged_json_as_serde_json_does() {
        let seeds = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 50_000 } else { 500 };
        for seed in 0..seeds {
            let rng = &mut StdRng::seed_from_u64(seed);
            let levels = rng.random_range(0..4);
            let mut json = value(rng, levels).into_bytes();
            rust_json(&json);

            let at = rng.random_range(0..json.len());
            let other = DAMAGE[rng.random_range(0..DAMAGE.len())];
            match rng.random_range(0..4) {
                0 => json[at] = other,
                1 => json.insert(at, other),
                2 => drop(json.remove(at)),
                _ => json.truncate(at),
            }
            rust_json(&json);
        }
    }

    #[test]
    fn the_sdk_allows_as_many_levels_as_serde_json() {
        for levels in [32, 33, 64, 65, 97, 127, 128, 129] {
            rust_json(["[".repeat(levels), "]".repeat(levels)].concat().as_bytes());
        }
    }
}
