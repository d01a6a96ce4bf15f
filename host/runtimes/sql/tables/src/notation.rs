//! How a CSV or JSON table spells its dates, times, numbers and booleans.
//!
//! Invariant: without options, a value is read only if it has one plausible meaning. The error for any other value names
//! the option that settles it. No value's meaning depends on the rows before it, which differ between splits and restarts.

mod ascii;
mod clocks;
mod dates;
mod moments;
mod numbers;

use std::cell::RefCell;

use millrace_formats::json::shown;
use sql_scalar::Type;

use self::moments::TimeNotation;
use self::numbers::NumberNotation;
use crate::options::Options;
use crate::table::{Table, TableError};

/// The options that can give another meaning to the standard spellings, which sinks write.
const OVERRIDES: [&str; 5] =
    ["date-format", "time-format", "timestamp-format", "decimal-separator", "thousands-separator"];

thread_local! {
    /// A [`Dialect`](crate::dialect::Dialect) is copied for each value, so it only refers to its notation. There is one for
    /// each distinct set of format options in the script.
    static NOTATIONS: RefCell<Vec<&'static Notation>> = const { RefCell::new(Vec::new()) };
}

pub struct Notation {
    /// What the names of the format's options begin with, such as `value.csv.`.
    prefix: String,
    options: Vec<(String, String)>,
    pub times: TimeNotation,
    pub numbers: NumberNotation,
    /// Whether, as in Flink, every boolean other than `true` is false.
    pub has_only_true: bool,
    pub null_literal: Option<String>,
    /// Whether the table has one of the [`OVERRIDES`].
    pub is_custom: bool,
}

impl Notation {
    pub fn from_options(options: &Options<'_>, prefix: &str) -> Result<&'static Self, TableError> {
        let key = |name: &str| format!("{prefix}{name}");
        let notation = Self {
            prefix: prefix.to_owned(),
            options: options.table.options.iter().filter(|(key, _)| key.starts_with(prefix)).cloned().collect(),
            times: TimeNotation::from_options(options, prefix)?,
            numbers: NumberNotation::from_options(options, prefix)?,
            has_only_true: options.choice(&key("boolean-format"), &["words", "only-true"])? == Some("only-true"),
            null_literal: options.text(&key("null-literal")).map(str::to_owned),
            is_custom: OVERRIDES.iter().any(|name| options.text(&key(name)).is_some()),
        };

        NOTATIONS.with_borrow_mut(|all| {
            if let Some(same) = all.iter().find(|known| known.prefix == prefix && known.options == notation.options) {
                return Ok(*same);
            }
            let kept: &'static Self = Box::leak(Box::new(notation));
            all.push(kept);
            Ok(kept)
        })
    }

    /// Returns the remedy for a value that cannot be read, if there is one.
    pub fn hint(&self, text: &str, ty: &Type) -> Option<String> {
        let prefix = &self.prefix;
        let as_null = || format!("if it stands for a missing value, set '{prefix}null-literal' = {}", shown(text));

        if *ty == Type::Boolean {
            return Some(format!(
                "true, t, yes, y, 1 and on are true, and their opposites false; {}; to read everything except true as \
                 false, set '{prefix}boolean-format' = 'only-true'",
                as_null()
            ));
        }
        let is_spreadsheet_error = text.starts_with('#');
        if is_spreadsheet_error || !text.contains(char::is_numeric) {
            return Some(as_null());
        }
        if ty.is_numeric() {
            return self.numbers.hint(text, prefix);
        }
        crate::times::is_temporal(ty).then(|| self.times.hint(text, ty, prefix))
    }
}

/// Refuses to write a table that could misread its own output.
pub fn check_writable(table: &Table) -> Result<(), TableError> {
    for (key, _) in &table.options {
        let Some((format, name)) = key.rsplit_once('.') else { continue };
        if OVERRIDES.contains(&name) && (format.ends_with("csv") || format.contains("json")) {
            let message = format!("'{key}' applies only to reading; remove it from a table that is written");
            return Err(TableError::at(key, message));
        }
    }
    Ok(())
}
