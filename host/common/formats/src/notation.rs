//! How a column of CSV or JSON spells its dates, times, numbers, booleans and missing values.
//!
//! Invariant: without options, a value is read only if it has one plausible meaning. The error for any other value names
//! the option that settles it. No value's meaning depends on the rows before it, which differ between splits and restarts.

mod ascii;
pub mod clocks;
pub mod dates;
mod moments;
mod numbers;
mod options;
mod time_formats;
mod time_hints;

pub use self::moments::{FindZone, Moment, TimeNotation, Zone};
pub use self::numbers::NumberNotation;
use self::options::Given;
pub use self::options::{COLUMN_OPTIONS, InvalidOption, OptionNames, OptionValues, Scope, group_by_column};
pub use self::time_hints::date_patterns;
use crate::json::shortened;
use crate::typed::{Cell, Kind, parse_number, parse_text};

/// Each word for true, followed by its opposite.
const TRUTHS: [&str; 12] = ["true", "false", "t", "f", "yes", "no", "y", "n", "1", "0", "on", "off"];

/// Advice quotes parts of a value in full, so a longer value gets none.
const ADVISED_BYTES_MAX: usize = 200;

pub struct Notation {
    pub names: OptionNames,
    pub times: TimeNotation,
    pub numbers: NumberNotation,
    /// Whether, as in Flink, every boolean other than `true` is false.
    pub has_only_true: bool,
    null_literal: Option<String>,
    null_values: Vec<String>,
    null_values_scope: Scope,
}

impl Notation {
    /// Combines the [`COLUMN_OPTIONS`] and the `null-literal` of a table with a column's own options.
    pub fn new(
        table: &OptionValues,
        own: &OptionValues,
        names: OptionNames,
        find_zone: FindZone,
    ) -> Result<Self, InvalidOption> {
        let given = Given { table, own, names: &names };
        if let Some(unknown) = own.keys().find(|name| !COLUMN_OPTIONS.contains(&name.as_str())) {
            return Err(given.invalid(unknown, format!("the options of a column are {}", COLUMN_OPTIONS.join(", "))));
        }

        let has_only_true = match given.text("boolean-format").map(str::to_ascii_lowercase).as_deref() {
            None | Some("words") => false,
            Some("only-true") => true,
            Some(_) => return Err(given.unexpected("boolean-format", "'words' or 'only-true'")),
        };
        // Unlike in other lists, an empty item counts: JSON may have "" for a missing number.
        let null_values = given.text("null-values").into_iter().flat_map(|list| list.split(';'));
        let null_values = null_values.map(|mark| mark.trim_ascii().to_owned()).collect();

        Ok(Self {
            times: TimeNotation::new(&given, find_zone)?,
            numbers: NumberNotation::new(&given)?,
            has_only_true,
            null_literal: given.text("null-literal").map(str::to_owned),
            null_values,
            null_values_scope: given.scope("null-values"),
            names,
        })
    }

    /// Returns the texts that stand for null in a column that is not a string.
    #[inline]
    pub fn null_marks(&self) -> impl Iterator<Item = &str> {
        self.null_literal.iter().chain(&self.null_values).map(String::as_str)
    }

    #[inline]
    pub fn is_null(&self, text: &str) -> bool {
        self.null_marks().any(|mark| mark == text)
    }

    /// Reads a value that is not null, as [`parse_text`] does, but in any spelling. Also returns whether two of the listed
    /// formats read it differently.
    ///
    /// # Errors
    /// If the type cannot hold the value exactly.
    pub fn parse_exact<'a>(
        &self,
        kind: &Kind,
        text: &'a str,
        bytes: &'a mut Vec<u8>,
    ) -> Result<(Cell<'a>, bool), String> {
        let is_custom = match kind {
            Kind::Boolean => self.has_only_true,
            _ if kind.is_numeric() => self.numbers.is_custom,
            _ if kind.is_temporal() => self.times.is_custom(),
            _ => return parse_text(kind, text, bytes).map(|cell| (cell, false)),
        };
        if !is_custom && let Ok(cell) = parse_text(kind, text, bytes) {
            return Ok((cell, false));
        }

        self.parse_spelled(kind, text.trim_ascii()).ok_or_else(|| {
            let hint = self.hint(text.trim_ascii(), kind).map(|hint| format!("; {hint}")).unwrap_or_default();
            format!("{:?} does not fit the type {kind}{hint}", shortened(text))
        })
    }

    fn parse_spelled(&self, kind: &Kind, text: &str) -> Option<(Cell<'static>, bool)> {
        if kind.is_temporal() {
            let moment = self.times.parse(text, kind).filter(|moment| moment.fits(kind))?;
            let cell = if *kind == Kind::Date {
                Cell::Integer(moment.days())
            } else {
                Cell::Instant(moment.seconds, moment.nanos)
            };
            return Some((cell, moment.is_ambiguous));
        }

        let cell = match kind {
            Kind::Boolean if self.has_only_true => Cell::Boolean(text.eq_ignore_ascii_case("true")),
            Kind::Boolean => Cell::Boolean(parse_boolean_word(text)?),
            _ => parse_number(kind, &self.numbers.to_standard(text)?).ok()?,
        };
        Some((cell, false))
    }

    /// Returns the remedy for a value that cannot be read, if there is one.
    pub fn hint(&self, text: &str, kind: &Kind) -> Option<String> {
        if text.len() > ADVISED_BYTES_MAX {
            return None;
        }
        if *kind == Kind::Boolean {
            return Some(format!(
                "true, t, yes, y, 1 and on are true, and their opposites false; {}; to read everything except true as \
                 false, set {}",
                self.null_hint(text),
                self.names.setting(Scope::Table, "boolean-format", "only-true")
            ));
        }

        let is_spreadsheet_error = text.starts_with('#');
        let is_zero_date = kind.is_temporal() && text.starts_with("0000-00-00");
        if is_spreadsheet_error || is_zero_date || !text.contains(char::is_numeric) {
            return Some(self.null_hint(text));
        }
        if kind.is_numeric() {
            return self.numbers.hint(text, &self.names);
        }
        kind.is_temporal().then(|| time_hints::hint(&self.times, text, kind, &self.names))
    }

    /// Keeps the marks that are already set, which earlier values have needed.
    fn null_hint(&self, text: &str) -> String {
        let setting = if self.null_marks().next().is_none() || text.contains(';') {
            self.names.setting(Scope::Table, "null-literal", text)
        } else {
            let marks: Vec<&str> = self.null_values.iter().map(String::as_str).chain([text]).collect();
            self.names.setting(self.null_values_scope, "null-values", &marks.join(";"))
        };
        format!("if it stands for a missing value, set {}", setting.replace(char::is_control, " "))
    }
}

impl std::fmt::Debug for Notation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Notation").field("names", &self.names).finish_non_exhaustive()
    }
}

/// Reads `true`, `yes`, `1` and the like, and their opposites.
pub fn parse_boolean_word(text: &str) -> Option<bool> {
    TRUTHS.iter().position(|word| word.eq_ignore_ascii_case(text)).map(|at| at % 2 == 0)
}
