//! Rewrites numbers such as `(1.234,50 €)` in the standard spelling.

use super::ascii::{is_digits, to_ascii_forms};
use super::options::{Given, InvalidOption, OptionNames, Scope};

const DECIMAL: &str = "decimal-separator";
const THOUSANDS: &str = "thousands-separator";
const UNITS: &str = "number-units";

/// Separators of thousands that are never a decimal separator.
const SAFE_SEPARATORS: [char; 2] = [' ', '\''];

/// Maximum length of a unit that advice quotes, in characters.
const QUOTED_UNIT_CHARS_MAX: usize = 4;

pub struct NumberNotation {
    decimal: char,
    thousands: Option<char>,
    /// Texts that may stand before or after a number, the longest first.
    units: Vec<String>,
    units_scope: Scope,
    decimal_scope: Scope,
    /// Whether a separator is set, which can change the meaning of a standard spelling.
    pub is_custom: bool,
}

impl NumberNotation {
    pub(super) fn new(given: &Given<'_>) -> Result<Self, InvalidOption> {
        let separator = |name: &str, expected: &str, allowed: &str| {
            let Some(text) = given.text(name) else { return Ok(None) };
            match to_ascii_forms(text).parse::<char>() {
                Ok(sign) if allowed.contains(sign) => Ok(Some(sign)),
                _ => Err(given.unexpected(name, expected)),
            }
        };
        let mut thousands = separator(THOUSANDS, "a comma, a point, a space, an apostrophe or an underscore", ",. '_")?;
        let mut decimal = separator(DECIMAL, "'.' or ','", ".,")?;
        let is_custom = thousands.is_some() || decimal.is_some();

        // A column may use one of the table's separators for the other purpose.
        if is_custom && thousands == decimal {
            match (given.scope(DECIMAL), given.scope(THOUSANDS)) {
                (Scope::Column, Scope::Table) => thousands = None,
                (Scope::Table, Scope::Column) => decimal = None,
                _ => return Err(given.unexpected(THOUSANDS, "different from the decimal separator")),
            }
        }
        let decimal = decimal.unwrap_or(if thousands == Some('.') { ',' } else { '.' });

        let mut units: Vec<String> = given.list(UNITS).into_iter().map(to_ascii_forms).collect();
        units.sort_by_key(|unit| std::cmp::Reverse(unit.len()));
        Ok(Self {
            decimal,
            thousands,
            units,
            units_scope: given.scope(UNITS),
            decimal_scope: given.scope(DECIMAL),
            is_custom,
        })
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
    pub(super) fn hint(&self, text: &str, names: &OptionNames) -> Option<String> {
        let plain = to_ascii_forms(text);
        let unit = plain.trim_matches(|sign: char| sign.is_ascii_digit() || "+-().,' _".contains(sign));
        let is_number = |notation: &Self| notation.to_standard(text).is_some_and(|it| it.parse::<f64>().is_ok());
        let fits = |decimal, thousands| is_number(&Self { decimal, thousands, units: vec![unit.to_owned()], ..*self });

        // Other columns may need the separators that the table already has.
        let scope = if self.is_custom { Scope::Column } else { Scope::Table };
        let thousands_point =
            |scope| format!("if the point separates thousands, set {}", names.setting(scope, THOUSANDS, "."));
        if is_number(self) {
            let wider = "declare a type that holds it, such as a DECIMAL with enough digits";
            if self.decimal == '.' && text.contains('.') && fits(',', Some('.')) {
                return Some(format!("{}; otherwise {wider}", thousands_point(scope)));
            }
            return Some(wider.to_owned());
        }

        let thousands_for =
            |decimal| [',', '.', ' ', '\'', '_'].into_iter().find(|it| *it != decimal && fits(decimal, Some(*it)));
        let (decimal, thousands) =
            ['.', ','].into_iter().find_map(|decimal| Some((decimal, thousands_for(decimal)?)))?;
        if !unit.is_empty() && !self.units.iter().any(|known| known == unit) {
            if !is_clearly_unit(unit, &plain) {
                return Some(format!("if it has a unit, add that to {}", names.option(self.units_scope, UNITS)));
            }
            let units: Vec<&str> = self.units.iter().map(String::as_str).chain([unit]).collect();
            return Some(format!(
                "to ignore the unit, set {}",
                names.setting(self.units_scope, UNITS, &units.join(";"))
            ));
        }

        let set_decimal = names.setting(scope, DECIMAL, &decimal.to_string());
        let set_thousands = names.setting(scope, THOUSANDS, &thousands.to_string());
        Some(if self.decimal == ',' && self.thousands.is_none() && fits(',', Some('.')) {
            let own_decimal = names.option(Scope::Column, DECIMAL);
            format!(
                "{}; if this column has decimal points, set {own_decimal} to '.'",
                thousands_point(self.decimal_scope)
            )
        } else if self.is_custom || thousands == '_' {
            format!(
                "it has other separators: if the whole column is written this way, set {set_decimal} and {set_thousands}; otherwise declare it as STRING"
            )
        } else if decimal == ',' {
            format!("for a decimal comma, set {set_decimal}")
        } else {
            let decimal_comma = names.setting(scope, DECIMAL, ",");
            format!("the comma is ambiguous: set {set_thousands} if it separates thousands, or {decimal_comma}")
        })
    }
}

/// Returns whether the text around a number is a symbol, or a short separate word. Advice must not quote other text: the
/// value may be a secret such as `hunter2`, and a secret is hidden in messages only where it appears in full.
fn is_clearly_unit(unit: &str, value: &str) -> bool {
    let is_symbol = !unit.contains(char::is_alphabetic);
    unit.chars().count() <= QUOTED_UNIT_CHARS_MAX && (is_symbol || value.contains(' '))
}

/// Accountants write a negative number in parentheses, or with the minus sign last.
fn split_sign(text: &str) -> (&'static str, &str) {
    let in_parentheses = text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    match in_parentheses.or_else(|| text.strip_prefix('-')).or_else(|| text.strip_suffix('-')) {
        Some(unsigned) => ("-", unsigned),
        None => ("+", text.strip_prefix('+').unwrap_or(text)),
    }
}
