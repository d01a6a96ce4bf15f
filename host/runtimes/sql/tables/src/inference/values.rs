//! Chooses the type of one column from its sampled values, and adds the options that it needs.

use std::collections::BTreeSet;

use millrace_formats::json::shown;
use millrace_formats::sample::NULL_MARKS;
use sql_scalar::{Type, Value};

use super::draft::Draft;
use super::spelling::{
    Class, date_part, date_patterns, fits_double, has_month_name, is_boolean, is_code, is_score, unit_of_number,
};
use crate::table::TableError;
use crate::{text, times};

const DECIMAL_DIGITS_MAX: u8 = 38;

/// Numbers with more kinds of text beside them are more likely names, such as those of seats.
const UNITS_MAX: usize = 3;

const TIME_OPTIONS: [&str; 3] = ["date-format", "timestamp-format", "time-format"];
const SEPARATOR_OPTIONS: [&str; 2] = ["decimal-separator", "thousands-separator"];

/// Where values come from, which limits what they can mean.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    Csv(DecimalComma),
    JsonStrings,
    /// Numbers and booleans. Any strings among them may still be marks for missing values.
    JsonWords,
}

/// Whether the rest of a CSV file suggests that its numbers have a decimal comma.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum DecimalComma {
    Unlikely,
    Likely,
}

/// Returns the type of the column at `path`, whose values are trimmed.
pub fn infer(draft: &mut Draft, path: &str, mut values: Vec<&str>, origin: Origin) -> Result<Type, TableError> {
    let options = draft.of_column(path);
    let own_option = |name: &str| format!("fields.{path}.{name}");

    let null_literal = options.get("null-literal");
    values.retain(|value| Some(*value) != null_literal);
    let mut marks = null_marks(&options);
    marks.retain(|mark| values.contains(mark));
    values.retain(|value| !marks.contains(value));
    if values.is_empty() || values.contains(&"") {
        return Ok(Type::STRING);
    }

    // A format for the whole table, such as 'epoch-seconds', must not turn all its numbers into times.
    let is_compact = |format: &str| format.contains("yy") && format.contains("MM") && !format.contains(['/', '-', '.']);
    let prefers_time = TIME_OPTIONS
        .iter()
        .any(|name| draft.get(&own_option(name)).is_some() || draft.get(name).is_some_and(is_compact));

    let mut column = Column { path, values, options: &options, needed_option: None };
    let Some(ty) = column.choose_type(origin, prefers_time)? else {
        draft.warnings.extend(column.doubt_about_text(origin));
        return Ok(Type::STRING);
    };

    if let Some((name, value)) = &column.needed_option {
        draft.column_options.push((options.key(&own_option(name)), value.clone()));
    }
    if !marks.is_empty() && options.get("null-values").is_none() {
        draft.column_options.push((options.key(&own_option("null-values")), marks.join(";")));
    }
    Ok(ty)
}

/// Returns the texts that may stand for a missing value in a column with these options.
pub fn null_marks(options: &Draft) -> Vec<&str> {
    match options.get("null-values") {
        Some(declared) => declared.split(';').map(str::trim).collect(),
        None => NULL_MARKS.to_vec(),
    }
}

/// `None` if the values are not of the kind that was tried.
type Guess = Result<Option<Type>, TableError>;

struct Column<'a> {
    path: &'a str,
    /// At least one.
    values: Vec<&'a str>,
    options: &'a Draft,
    /// The option without which the chosen type would not read the values.
    needed_option: Option<(&'static str, String)>,
}

impl Column<'_> {
    fn choose_type(&mut self, origin: Origin, prefers_time: bool) -> Guess {
        if prefers_time && let Some(ty) = self.time_type(self.options)? {
            return Ok(Some(ty));
        }
        if origin != Origin::JsonStrings && self.are_booleans() {
            return Ok(Some(Type::Boolean));
        }

        let has_notation = self.has_option(&SEPARATOR_OPTIONS) || self.has_option(&["number-units"]);
        let number = match origin {
            _ if self.any(is_code) => None,
            // Separators apply only to numbers in strings.
            Origin::JsonWords => self.number_type(&self.options.without(&SEPARATOR_OPTIONS))?,
            _ if has_notation => self.number_type(self.options)?,
            Origin::Csv(decimal_comma) => self.csv_number(decimal_comma)?,
            Origin::JsonStrings => None,
        };
        if number.is_some() || self.any(|value| value.parse::<f64>().is_ok()) {
            return Ok(number);
        }
        self.date_or_time()
    }

    fn any(&self, test: impl Fn(&str) -> bool) -> bool {
        self.values.iter().copied().any(test)
    }

    fn all(&self, test: impl Fn(&str) -> bool) -> bool {
        self.values.iter().copied().all(test)
    }

    fn has_option(&self, names: &[&str]) -> bool {
        names.iter().any(|name| self.options.get(name).is_some())
    }

    /// Returns the first type that reads all values.
    fn first_fitting(&self, options: &Draft, types: &[Type]) -> Guess {
        let dialect = options.dialect()?;
        // A value that rules out one type often rules out the next, so it is tried first.
        let mut misfit: Option<&str> = None;
        for ty in types {
            let mut values = misfit.into_iter().chain(self.values.iter().copied());
            misfit = values.find(|value| matches!(text::parse(value, ty, dialect), Err(_) | Ok(Value::Null)));
            if misfit.is_none() {
                return Ok(Some(ty.clone()));
            }
        }
        Ok(None)
    }

    fn are_booleans(&self) -> bool {
        // By itself, this is as likely the code of Norway.
        if matches!(self.values[..], ["no" | "NO"]) {
            return false;
        }

        // One letter alone, such as F, is more likely a category.
        let has_letter = |letter: &str| self.any(|value| value.eq_ignore_ascii_case(letter));
        let are_letters = self.all(|value| matches!(value, "t" | "f" | "T" | "F"));
        self.all(is_boolean) || (are_letters && has_letter("t") && has_letter("f"))
    }

    fn number_type(&self, options: &Draft) -> Guess {
        let has_decimal_comma =
            options.get("decimal-separator") == Some(",") || options.get("thousands-separator") == Some(".");
        let separator = if has_decimal_comma { ',' } else { '.' };
        let digits = |text: &str| text.bytes().filter(u8::is_ascii_digit).count();

        let is_float =
            |value: &str| value.contains(char::is_alphabetic) && value.replace(',', ".").parse::<f64>().is_ok();
        if self.any(is_float) {
            return self.first_fitting(options, &[Type::Double]);
        }

        let fractions = self.values.iter().filter_map(|value| value.split_once(separator));
        let Some(scale) = fractions.map(|(_, fraction)| digits(fraction)).max() else {
            return self.first_fitting(options, &[Type::BigInt, Type::Decimal(DECIMAL_DIGITS_MAX, 0)]);
        };

        let scale = scale.min(DECIMAL_DIGITS_MAX.into()) as u8;
        let mut types = [Type::Double, Type::Decimal(DECIMAL_DIGITS_MAX, scale)];
        if !self.all(|value| fits_double(value, separator)) {
            types.reverse();
        }
        self.first_fitting(options, &types)
    }

    /// Finds out what the points and commas in numbers mean.
    fn csv_number(&mut self, decimal_comma: DecimalComma) -> Guess {
        let is_plain = self.all(|value| value.parse::<f64>().is_ok());
        if is_plain && (decimal_comma == DecimalComma::Unlikely || !self.any(|value| value.contains('.'))) {
            return self.number_type(self.options);
        }
        // The parser also takes spaces and parentheses, but those do not show that a text is a number.
        if !self.all(|value| value.replace([',', '.'], "").parse::<f64>().is_ok()) {
            return Ok(None);
        }

        let with_point = self.number_type(&self.options.with("thousands-separator", ","))?;
        let with_comma = self.number_type(&self.options.with("thousands-separator", "."))?;
        let has_point = self.any(|value| value.contains('.'));

        let (ty, name, value) = match (with_point, with_comma) {
            (Some(_), Some(_)) => {
                let sign = if has_point { "." } else { "," };
                let example = self.values.iter().copied().find(|value| value.contains(sign)).unwrap_or_default();
                return Err(self.ambiguity("number", example, &SEPARATOR_OPTIONS.map(|name| (name, sign))));
            }
            (Some(ty), None) if is_plain => return Ok(Some(ty)),
            (Some(ty), None) => (ty, "thousands-separator", ","),
            // Elsewhere, 1,2 may be a list, and 192.168.100.200 an address.
            (None, Some(ty)) if decimal_comma == DecimalComma::Likely && !self.all(is_address) => {
                if has_point {
                    (ty, "thousands-separator", ".")
                } else {
                    (ty, "decimal-separator", ",")
                }
            }
            (None, _) => return Ok(None),
        };
        self.needed_option = Some((name, value.to_owned()));
        Ok(Some(ty))
    }

    fn time_type(&self, options: &Draft) -> Guess {
        let mut types = Vec::new();
        // Times that happen to be midnight are still timestamps.
        if !self.any(|value| value.contains(':')) {
            types.push(Type::Date);
        }
        if self.has_option(&["time-format"]) || !self.any(is_score) {
            types.extend([0, 3].map(Type::Time));
        }
        types.extend([3, 6, 9].map(Type::TimestampLtz));
        types.extend([3, 6, 9].map(Type::Timestamp));
        self.first_fitting(options, &types)
    }

    /// Chooses one order of day, month and year for the whole column.
    fn date_or_time(&mut self) -> Guess {
        if self.has_option(&["date-format", "timestamp-format"]) {
            return self.time_type(self.options);
        }

        // The order depends only on the dates, which many timestamps share. Equal ones are adjacent in sorted values.
        let mut dates =
            Column { path: self.path, values: self.values.clone(), options: self.options, needed_option: None };
        dates.values.dedup_by(|a, b| date_part(a) == date_part(b));

        // A value without leading zeros rules out that the year is first.
        let unordered = dates.values.iter().filter_map(|value| Some((*value, date_patterns(value)?)));
        let Some((example, (sign, patterns))) = unordered.min_by_key(|(_, (_, patterns))| patterns.len()) else {
            return self.time_type(self.options);
        };

        let mut readings: Vec<(String, Type)> = Vec::new();
        for pattern in patterns {
            let pattern = pattern.replace('/', &sign.to_string());
            if let Some(ty) = dates.time_type(&self.options.with("date-format", &pattern))? {
                readings.push((pattern, ty));
            }
        }
        let Some((pattern, mut ty)) = readings.first().cloned() else { return Ok(None) };

        // The other times of day may be invalid, or need a higher precision.
        if dates.values.len() < self.values.len() {
            let Some(for_all) = self.time_type(&self.options.with("date-format", &pattern))? else { return Ok(None) };
            ty = for_all;
        }
        if readings.len() > 1 {
            let choices: Vec<_> = readings.iter().map(|(pattern, _)| ("date-format", pattern.as_str())).collect();
            return Err(self.ambiguity("date", example, &choices));
        }

        self.needed_option = Some(("date-format", pattern));
        Ok(Some(ty))
    }

    /// Returns a warning if the values have become text, although they may be meant as numbers or dates.
    fn doubt_about_text(&self, origin: Origin) -> Option<String> {
        let path = self.path;
        if let Some(settings) = self.settings_for_numbers(origin) {
            let example = self.values.iter().find(|value| value.parse::<f64>().is_err()).unwrap_or(&self.values[0]);
            return Some(format!(
                "the column `{path}` is STRING, so it is compared as text; if values such as {} are numbers, set \
                 {settings}",
                shown(example)
            ));
        }

        let is_number = |value: &str| Class::of(value) == Class::Number;
        let may_be_numbers = origin != Origin::JsonStrings && !self.any(is_code);
        let (what, is_usual): (&str, &dyn Fn(&str) -> bool) = if may_be_numbers && self.most(is_number) {
            ("numbers", &is_number)
        } else if self.most(is_date) {
            ("dates", &is_date)
        } else if self.has_quantities() {
            return Some(format!(
                "the column `{path}` is STRING, so it is compared as text; if values such as {} are amounts, convert \
                 them with REGEXP_EXTRACT and CAST",
                shown(self.values[0])
            ));
        } else {
            return None;
        };

        let advice = match self.values.iter().find(|value| !is_usual(value)) {
            Some(other) => format!(
                "if {} stands for a missing value, list it in {}; if it is part of a title, set 'csv.skip-lines'; \
                 if it is part of a second header or a footer, skip or remove that line",
                shown(other),
                self.option("null-values")
            ),
            None if what == "dates" => {
                format!("list their formats in {}, or set {}", self.option("date-format"), self.option("time-zone"))
            }
            // Digits with several points or commas are versions, addresses or lists.
            None => return None,
        };
        Some(format!("the column `{path}` is STRING, although most of its values look like {what}; {advice}"))
    }

    fn most(&self, test: impl Fn(&str) -> bool) -> bool {
        2 * self.values.iter().filter(|value| test(value)).count() > self.values.len()
    }

    /// Returns whether the values seem to be numbers with units or signs that no option would read.
    fn has_quantities(&self) -> bool {
        let is_number = |value: &str| value.parse::<f64>().is_ok();
        let has_sign = |sign: char| self.any(|value| value.starts_with(sign));
        if self.all(is_number) {
            // Without a negative one, they may be telephone numbers.
            return has_sign('+') && has_sign('-');
        }

        let unit_of = |value| unit_of_number(value).filter(|unit| !unit.is_empty());
        let units: Vec<&str> = self.values.iter().copied().filter_map(unit_of).collect();
        2 * units.len() > self.values.len() && BTreeSet::from_iter(units).len() <= UNITS_MAX
    }

    /// Returns the settings with which all values would be numbers.
    fn settings_for_numbers(&self, origin: Origin) -> Option<String> {
        let mut units: BTreeSet<&str> = self.values.iter().copied().map(unit_of_number).collect::<Option<_>>()?;
        units.remove("");

        // Several units cannot be ignored, and JSON quotes a plain number only if it is meant as text.
        let is_plain = self.all(|value| value.parse::<f64>().is_ok());
        if units.len() > 1 || is_plain || self.any(is_code) || self.all(is_address) {
            return None;
        }

        let unit = units.first().map(|unit| ("number-units", *unit));
        let thousands = |sign| Some(("thousands-separator", sign));
        let mut separators =
            [thousands(" "), thousands(","), thousands("."), Some(("decimal-separator", ",")), thousands("'")];
        if unit.is_some() {
            separators[0] = None;
        }
        if origin == Origin::Csv(DecimalComma::Likely) {
            separators.swap(1, 2);
        }

        for separator in separators {
            let needed = unit.into_iter().chain(separator);
            let trial = needed.clone().fold(self.options.clone(), |trial, (name, value)| trial.with(name, value));
            // The separator may contradict one that the user has set.
            if let Ok(Some(_)) = self.number_type(&trial) {
                let settings: Vec<_> = needed.map(|(name, value)| self.setting(name, value)).collect();
                return Some(settings.join(" and "));
            }
        }
        None
    }

    /// Returns the quoted name of one of this column's options.
    fn option(&self, name: &str) -> String {
        format!("'{}fields.{}.{name}'", self.options.prefix, self.path.replace('\'', "''"))
    }

    fn setting(&self, name: &str, value: &str) -> String {
        format!("{} = '{}'", self.option(name), value.replace('\'', "''"))
    }

    fn ambiguity(&self, what: &str, example: &str, choices: &[(&str, &str)]) -> TableError {
        let path = self.path;
        let prefix = &self.options.prefix;
        let settings: Vec<_> = choices.iter().map(|(name, value)| self.setting(name, value)).collect();
        let mut general: Vec<_> = choices.iter().map(|(name, _)| format!("'{prefix}{name}'")).collect();
        general.dedup();

        let message = format!(
            "the {what}s in the column `{path}`, such as {}, are ambiguous; set {} (for all columns, use {})",
            shown(example),
            settings.join(" or "),
            general.join(" or ")
        );
        TableError::at("format", message)
    }
}

fn is_address(text: &str) -> bool {
    text.parse::<std::net::Ipv4Addr>().is_ok()
}

/// Recognises a date, which a time of day may follow.
fn is_date(text: &str) -> bool {
    let is_iso = times::parse(date_part(text), &Type::Date).is_some() && text.contains('-');
    is_iso || date_patterns(text).is_some() || has_month_name(date_part(text))
}
