//! Reads and writes `real` and `double precision` as text.

use super::types::Type;

/// This many digits after the first tell any two floats apart.
const DECIMALS_MAX: usize = 16;
/// A step this many places behind a number's last digit reaches another float only from exactly between the two.
const NUDGE_PLACES: usize = 40;

pub fn read(text: &str, of: Type) -> Option<f64> {
    let number = if of == Type::Float4 { text.parse::<f32>().ok()?.into() } else { text.parse::<f64>().ok()? };
    let has_digits =
        || text.bytes().take_while(|letter| !matches!(letter, b'e' | b'E')).any(|digit| matches!(digit, b'1'..=b'9'));
    Some(number).filter(|number| !((*number == 0.0 || number.is_infinite()) && has_digits()))
}

/// Returns the digits of a text such as `1.5e3`, and the exponent of the first.
fn parts(scientific: &str) -> (String, i32) {
    let (digits, exponent) = scientific.split_once('e').unwrap_or_default();
    (digits.replace('.', ""), exponent.parse().unwrap_or(0))
}

fn is_between_two(scientific: &str, of: Type) -> bool {
    let (digits, exponent) = parts(scientific);
    let exponent = exponent + 1 - digits.len() as i32;
    let lower = digits.parse().map_or(0, |digits: u64| digits - 1);
    read(&format!("{lower}.{:9>NUDGE_PLACES$}e{exponent}", 9), of)
        != read(&format!("{digits}.{:0NUDGE_PLACES$}e{exponent}", 1), of)
}

/// Returns the fewest digits that read back as the same number. Unlike Rust, PostgreSQL rounds a tie to an even digit,
/// and avoids digits that are exactly between two floats.
fn shortest(magnitude: f64, of: Type) -> String {
    let (own, bits) = match of {
        Type::Float4 => (format!("{:e}", magnitude as f32), f32::MANTISSA_DIGITS),
        _ => (format!("{magnitude:e}"), f64::MANTISSA_DIGITS),
    };
    // Below this, the number itself is shorter than the middle between it and a neighbour.
    let may_be_between = magnitude >= (1_u64 << bits) as f64;
    let rounded = (parts(&own).0.len() - 1..=DECIMALS_MAX).map(|decimals| format!("{magnitude:.decimals$e}"));
    let mut candidates = rounded.flat_map(|rounded| [rounded, own.clone()]);
    candidates.find(|it| read(it, of) == Some(magnitude) && !(may_be_between && is_between_two(it, of))).unwrap_or(own)
}

pub fn write(number: f64, of: Type) -> String {
    if !number.is_finite() {
        return number.to_string().replace("inf", "Infinity");
    }
    let sign = if number.is_sign_negative() { "-" } else { "" };
    let (digits, exponent) = parts(&shortest(number.abs(), of));
    let with_point = |whole: usize| match digits.split_at_checked(whole) {
        Some((_, "")) | None => format!("{sign}{digits:0<whole$}"),
        Some((before, after)) => format!("{sign}{before}.{after}"),
    };
    match (exponent, of) {
        (-4..0, _) => format!("{sign}0.{}{digits}", "0".repeat(exponent.unsigned_abs() as usize - 1)),
        (0..6, _) | (6..15, Type::Float8) => with_point(exponent as usize + 1),
        _ => format!("{}e{exponent:+03}", with_point(1)),
    }
}
