//! The text of strings and floats inside stored identifiers, such as operator uids and state fingerprints.
//!
//! Invariant: the output never changes, because savepoints depend on it. It equals the `Debug` output of Rust 1.95,
//! which releases up to 0.4 stored. `Debug` itself is not stable: for example, it follows new versions of Unicode.

mod escaped;

/// Returns a string in double quotes, with special characters escaped.
pub fn quoted(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for character in text.chars() {
        match character {
            '\0' => out.push_str("\\0"),
            '\t' => out.push_str("\\t"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            ' '..='~' => out.push(character),
            _ if escaped::is_escaped(character) => out.push_str(&format!("\\u{{{:x}}}", u32::from(character))),
            _ => out.push(character),
        }
    }
    out.push('"');
    out
}

/// Returns the shortest digits that identify a number, such as `1.0`, `0.25` or `1.5e-7`.
pub fn float(number: f64) -> String {
    if number.is_nan() {
        return "NaN".to_owned();
    }

    let sign = if number.is_sign_negative() { "-" } else { "" };
    let magnitude = number.abs();
    if magnitude.is_infinite() {
        format!("{sign}inf")
    } else if magnitude != 0.0 && !(1e-4..1e16).contains(&magnitude) {
        format!("{sign}{magnitude:e}")
    } else if magnitude.fract() == 0.0 {
        format!("{sign}{magnitude}.0")
    } else {
        format!("{sign}{magnitude}")
    }
}
