//! Rewrites numbers such as `(1.234,50 €)` in the standard spelling.

use millrace_formats::json::shown;

use super::ascii::{is_digits, to_ascii_forms};
use crate::options::Options;
use crate::table::TableError;

/// Separators of thousands that are never a decimal separator.
const SAFE_SEPARATORS: [char; 2] = [' ', '\''];

pub struct NumberNotation {
    decimal: char,
    thousands: Option<char>,
    /// Texts that may stand before or after a number, the longest first.
    units: Vec<String>,
}

impl NumberNotation {
    pub fn from_options(options: &Options<'_>, prefix: &str) -> Result<Self, TableError> {
        let separator = |key: &str, expected: &str, allowed: &str| {
            options.parsed(key, expected, |text| {
                to_ascii_forms(text).parse().ok().filter(|it: &char| allowed.contains(*it))
            })
        };
        let thousands_key = format!("{prefix}thousands-separator");
        let thousands =
            separator(&thousands_key, "a comma, a point, a space, an apostrophe or an underscore", ",. '_")?;
        let decimal = separator(&format!("{prefix}decimal-separator"), "'.' or ','", ".,")?;
        let decimal = decimal.unwrap_or(if thousands == Some('.') { ',' } else { '.' });
        if thousands == Some(decimal) {
            return Err(options.invalid(&thousands_key, "different from the decimal separator"));
        }

        let units = options.list(&format!("{prefix}number-units")).unwrap_or_default();
        let mut units: Vec<String> = units.into_iter().map(to_ascii_forms).collect();
        units.sort_by_key(|unit| std::cmp::Reverse(unit.len()));
        Ok(Self { decimal, thousands, units })
    }

    /// Returns the number with only a sign, digits, a point and an exponent. The caller's parser checks the rest.
    pub fn to_standard(&self, text: &str) -> Option<String> {
        let text = to_ascii_forms(text);
        // A currency can be on either side of the sign.
        let (sign, unsigned) = split_sign(self.without_unit(text.trim()));
        let unsigned = self.without_unit(unsigned);

        let (whole, fraction) = match unsigned.split_once(self.decimal) {
            Some((whole, fraction)) => (whole, Some(fraction)),
            None => (unsigned, None),
        };
        let whole = self.without_groups(whole, fraction.is_some())?;
        Some(match fraction {
            Some(fraction) => format!("{sign}{whole}.{fraction}"),
            None => format!("{sign}{whole}"),
        })
    }

    fn without_unit<'a>(&self, text: &'a str) -> &'a str {
        let strip = |unit: &String| text.strip_prefix(unit.as_str()).or_else(|| text.strip_suffix(unit.as_str()));
        self.units.iter().find_map(strip).unwrap_or(text).trim()
    }

    fn without_groups(&self, whole: &str, has_fraction: bool) -> Option<String> {
        let is_separator =
            |sign: &char| ".,".contains(*sign) || SAFE_SEPARATORS.contains(sign) || self.thousands == Some(*sign);
        let Some(separator) = whole.chars().find(is_separator) else { return Some(whole.to_owned()) };

        let groups: Vec<&str> = whole.split(separator).collect();
        let [first, middle @ .., last] = groups.as_slice() else { return None };
        // In India, the groups before the last one have two digits.
        let is_regular =
            [2, 3].iter().any(|size| (1..=*size).contains(&first.len()) && middle.iter().all(|it| it.len() == *size));
        if !is_regular || last.len() != 3 || first.starts_with('0') || !groups.iter().all(|group| is_digits(group)) {
            return None;
        }

        // A single point or comma could also be the decimal separator.
        let is_certain = match self.thousands {
            Some(declared) => declared == separator,
            None => has_fraction || !middle.is_empty() || SAFE_SEPARATORS.contains(&separator),
        };
        is_certain.then(|| groups.concat())
    }

    /// Names the options with which a text would be a number.
    pub fn hint(&self, text: &str, prefix: &str) -> Option<String> {
        let is_number = |notation: &Self| notation.to_standard(text).is_some_and(|it| it.parse::<f64>().is_ok());
        let thousands_point = format!("if the point separates thousands, set '{prefix}thousands-separator' = '.'");
        if is_number(self) {
            let wider = "declare a type that holds it, such as BIGINT, DECIMAL or DOUBLE";
            let with_points = Self { decimal: ',', thousands: Some('.'), units: self.units.clone() };
            if self.decimal == '.' && text.contains('.') && is_number(&with_points) {
                return Some(format!("{thousands_point}; otherwise {wider}"));
            }
            return Some(wider.to_owned());
        }

        let plain = to_ascii_forms(text);
        let unit = plain.trim_matches(|sign: char| sign.is_ascii_digit() || "+-().,' ".contains(sign));
        let with = |decimal, thousands| is_number(&Self { decimal, thousands, units: vec![unit.to_owned()] });
        let readings = [with(',', Some('.')) || with(',', None), with('.', Some(',')) || with('.', None)];

        if readings.contains(&true) && !unit.is_empty() && !self.units.iter().any(|known| known == unit) {
            let units: Vec<&str> = self.units.iter().map(String::as_str).chain([unit]).collect();
            return Some(format!("to ignore the unit, set '{prefix}number-units' = {}", shown(&units.join(";"))));
        }
        let decimal_comma = format!("'{prefix}decimal-separator' = ','");
        match readings {
            [false, false] => None,
            [true, _] if self.decimal == ',' && self.thousands.is_none() => Some(thousands_point),
            _ if self.decimal == ',' || self.thousands.is_some() => {
                Some(format!("it does not match '{prefix}decimal-separator' and '{prefix}thousands-separator'"))
            }
            [true, false] => Some(format!("for a decimal comma, set {decimal_comma}")),
            [_, true] => Some(format!(
                "the comma is ambiguous: set '{prefix}thousands-separator' = ',' if it separates thousands, or {decimal_comma}"
            )),
        }
    }
}

/// Accountants write a negative number in parentheses, or with the minus sign last.
fn split_sign(text: &str) -> (&'static str, &str) {
    let in_parentheses = text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    match in_parentheses.or_else(|| text.strip_prefix('-')).or_else(|| text.strip_suffix('-')) {
        Some(unsigned) => ("-", unsigned),
        None => ("+", text.strip_prefix('+').unwrap_or(text)),
    }
}
