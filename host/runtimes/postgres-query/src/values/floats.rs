//! Reads and writes `real` and `double precision` as text.

use super::types::Type;

/// In scientific notation, this many decimals identify any float.
const DECIMALS_MAX: usize = 16;
/// A change this many places after a number's last digit affects its rounding only if it is exactly between two floats.
const NUDGE_PLACES: usize = 40;

/// Parses a float. Unlike Rust, PostgreSQL rejects a number that overflows to infinity or underflows to zero.
pub fn read(text: &str, ty: Type) -> Option<f64> {
    let number = if ty == Type::Float4 { text.parse::<f32>().ok()?.into() } else { text.parse::<f64>().ok()? };

    if number == 0.0 || number.is_infinite() {
        let mut mantissa = text.bytes().take_while(|byte| !matches!(byte, b'e' | b'E'));
        if mantissa.any(|byte| matches!(byte, b'1'..=b'9')) {
            return None;
        }
    }
    Some(number)
}

/// Returns the digits of a text such as `1.5e3`, and the exponent of the first.
fn split_scientific(scientific: &str) -> (String, i32) {
    let (digits, exponent) = scientific.split_once('e').unwrap_or_default();
    (digits.replace('.', ""), exponent.parse().unwrap_or(0))
}

/// Returns whether a decimal number is exactly halfway between two floats.
fn is_midpoint(scientific: &str, ty: Type) -> bool {
    let (digits, exponent) = split_scientific(scientific);
    let exponent = exponent + 1 - digits.len() as i32;
    let lower = digits.parse().map_or(0, |digits: u64| digits - 1);

    let just_below = format!("{lower}.{:9>NUDGE_PLACES$}e{exponent}", 9);
    let just_above = format!("{digits}.{:0NUDGE_PLACES$}e{exponent}", 1);
    read(&just_below, ty) != read(&just_above, ty)
}

/// Returns the fewest digits that read back as the same number. Unlike Rust, PostgreSQL rounds a tie to an even digit,
/// and avoids digits that are exactly between two floats.
fn shortest(magnitude: f64, ty: Type) -> String {
    let (rust_shortest, bits) = match ty {
        Type::Float4 => (format!("{:e}", magnitude as f32), f32::MANTISSA_DIGITS),
        _ => (format!("{magnitude:e}"), f64::MANTISSA_DIGITS),
    };

    // A smaller float has fewer digits than the midpoints next to it, so no midpoint can be its shortest form.
    let may_be_midpoint = magnitude >= (1_u64 << bits) as f64;
    let is_acceptable = |text: &str| read(text, ty) == Some(magnitude) && !(may_be_midpoint && is_midpoint(text, ty));

    let (digits, _) = split_scientific(&rust_shortest);
    for decimals in digits.len() - 1..=DECIMALS_MAX {
        let rounded = format!("{magnitude:.decimals$e}");
        if is_acceptable(&rounded) {
            return rounded;
        }
        if is_acceptable(&rust_shortest) {
            break;
        }
    }
    rust_shortest
}

/// Prints a float as PostgreSQL does, which uses scientific notation for very large and very small numbers.
pub fn write(number: f64, ty: Type) -> String {
    if !number.is_finite() {
        return number.to_string().replace("inf", "Infinity");
    }

    let sign = if number.is_sign_negative() { "-" } else { "" };
    let (digits, exponent) = split_scientific(&shortest(number.abs(), ty));
    let with_point = |whole: usize| match digits.split_at_checked(whole) {
        Some((_, "")) | None => format!("{sign}{digits:0<whole$}"),
        Some((before, after)) => format!("{sign}{before}.{after}"),
    };

    match (exponent, ty) {
        (-4..0, _) => format!("{sign}0.{}{digits}", "0".repeat(exponent.unsigned_abs() as usize - 1)),
        (0..6, _) | (6..15, Type::Float8) => with_point(exponent as usize + 1),
        _ => format!("{}e{exponent:+03}", with_point(1)),
    }
}
