//! What the JSON forms of Avro and Protobuf share: floats, bytes, and the key that names a value's type.

use std::str::FromStr;

use super::json::{put, shortened};

/// The key that names the type of a value, as in Protobuf's `Any`. No field can have this name.
pub const TYPE_KEY: &str = "@type";

/// The key beside [`TYPE_KEY`] for a value that has no fields.
pub const VALUE_KEY: &str = "value";

/// The strings for the numbers that JSON lacks.
pub const NOT_FINITE: [&str; 3] = ["NaN", "Infinity", "-Infinity"];

/// The changes of the JSON form that a user can opt into.
#[derive(Debug, Clone, Copy, Default)]
pub struct Form {
    /// Whether all values that could have another type get [`TYPE_KEY`], and not only ambiguous ones.
    pub type_names: bool,
    /// Whether records that hold a decimal's digits and its scale become strings.
    pub decimal_strings: bool,
}

/// Appends the shortest text that parses to the same float or double.
pub fn put_float<T: Copy + Into<f64> + serde::Serialize>(out: &mut Vec<u8>, number: T) {
    let [nan, above, below] = NOT_FINITE;
    match Into::<f64>::into(number) {
        wide if wide.is_finite() => put(out, &number),
        wide if wide.is_nan() => put(out, nan),
        wide => put(out, if wide > 0.0 { above } else { below }),
    }
}

/// Returns the float or double that is nearest to a text. A finite number never becomes infinite.
pub fn parse_float<T: Copy + Into<f64> + FromStr>(text: &str) -> Result<T, String> {
    let number: T = text.parse().map_err(|_| format!("\"{}\" is not a number", shortened(text)))?;
    if Into::<f64>::into(number).is_infinite() && text.bytes().any(|byte| byte.is_ascii_digit()) {
        return Err(format!("{} is too large for {} bits", shortened(text), 8 * size_of::<T>()));
    }
    Ok(number)
}

pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    crate::text::quoted(out, |out| crate::text::put_base64(out, bytes));
}

/// Names the type of the JSON object that begins at `start` and ends `out`.
pub fn name_object(out: &mut Vec<u8>, start: usize, name: &str) {
    let comma = if out[start..] == *b"{}" { "" } else { "," };
    let entry = format!("\"{TYPE_KEY}\":{}{comma}", serde_json::Value::from(name));
    out.splice(start + 1..start + 1, entry.bytes());
}

/// Wraps the JSON value that begins at `start` and ends `out` in an object that names its type.
pub fn name_value(out: &mut Vec<u8>, start: usize, name: &str) {
    let head = format!("{{\"{TYPE_KEY}\":{},\"{VALUE_KEY}\":", serde_json::Value::from(name));
    out.splice(start..start, head.bytes());
    out.push(b'}');
}

/// Returns a name without its namespace.
pub fn unqualified(name: &str) -> &str {
    name.rsplit_once('.').map_or(name, |(_, name)| name)
}

/// Finds the candidate with this full name, or else the only one that has it in some namespace.
pub fn find_named<T>(candidates: &[T], name: &str, name_of: impl Fn(&T) -> &str) -> Option<usize> {
    let mut similar = (0..candidates.len()).filter(|at| unqualified(name_of(&candidates[*at])) == unqualified(name));
    let exact = candidates.iter().position(|candidate| name_of(candidate) == name);
    exact.or_else(|| similar.next().filter(|_| similar.next().is_none()))
}
