//! The declaration of an option: its key, default and description, and the function that parses and stores its value.
//!
//! The code that uses an option declares it. The binary lists, validates and applies all options generically.

use crate::quantity::{parse_bytes, parse_duration_ms, parse_seconds_ms};

/// Maximum length of a wrong value in an error message, in characters.
const SHOWN_CHARS_MAX: usize = 80;

/// Stores a value in `T`. Its error describes a valid value.
pub type Setter<T> = fn(&mut T, OptionValue<'_>) -> Result<(), String>;

/// An option that sets a field of `T`. With `T = ()`, the value is only validated, and is read by its key.
#[derive(Debug)]
pub struct Setting<T> {
    pub key: &'static str,
    /// Empty if the option is not set by default.
    pub default: &'static str,
    pub description: &'static str,
    /// Whether the value must never be shown.
    pub is_secret: bool,
    setter: Setter<T>,
}

/// Why options are refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OptionError {
    #[error("\"{0}\" is not an option")]
    Unknown(String),
    #[error("the option {key} is \"{value}\": {what}")]
    Invalid {
        key: &'static str,
        /// The value, possibly truncated.
        value: String,
        /// Describes a valid value.
        what: String,
    },
    /// Two values contradict each other.
    #[error("{0}")]
    Contradiction(String),
}

impl<T> Setting<T> {
    pub const fn new(key: &'static str, default: &'static str, description: &'static str, setter: Setter<T>) -> Self {
        Self { key, default, description, is_secret: false, setter }
    }

    pub fn find<'a>(settings: &'a [Self], key: &str) -> Option<&'a Self> {
        settings.iter().find(|setting| setting.key == key)
    }

    /// Sets the option with this key.
    ///
    /// # Errors
    /// If there is no such option, or the value is invalid. The target is then unchanged.
    pub fn set_by_key(settings: &[Self], target: &mut T, key: &str, text: &str) -> Result<(), OptionError> {
        Self::find(settings, key).ok_or_else(|| OptionError::Unknown(key.to_owned()))?.set(target, text)
    }

    /// Sets each option to its default, so that a type's `Default` need not repeat the values.
    pub fn with_defaults(settings: &[Self], mut target: T) -> T {
        for setting in settings {
            let outcome = setting.set(&mut target, setting.default);
            debug_assert_eq!(outcome, Ok(()));
        }
        target
    }

    /// # Errors
    /// If the value is invalid. The target is then unchanged.
    pub fn set(&self, target: &mut T, text: &str) -> Result<(), OptionError> {
        (self.setter)(target, OptionValue(text)).map_err(|what| {
            let value = text.chars().take(SHOWN_CHARS_MAX).collect();
            OptionError::Invalid { key: self.key, value, what }
        })
    }
}

impl Setting<()> {
    /// Declares an option that accepts any text, and has no default.
    pub const fn secret(key: &'static str, description: &'static str) -> Self {
        Self { key, default: "", description, is_secret: true, setter: |(), _| Ok(()) }
    }
}

/// An option's value as it was written.
#[derive(Debug, Clone, Copy)]
pub struct OptionValue<'a>(pub &'a str);

#[allow(clippy::missing_errors_doc, reason = "each error describes a valid value")]
impl<'a> OptionValue<'a> {
    pub fn trimmed(self) -> &'a str {
        self.0.trim()
    }

    /// Returns `None` for an empty value, which leaves an option unset.
    pub fn optional<V>(self, parse: impl FnOnce(Self) -> Result<V, String>) -> Result<Option<V>, String> {
        if self.trimmed().is_empty() {
            return Ok(None);
        }
        parse(self).map(Some)
    }

    pub fn flag(self) -> Result<bool, String> {
        self.trimmed().to_ascii_lowercase().parse().map_err(|_| "write true or false".to_owned())
    }

    pub fn count(self) -> Result<u32, String> {
        self.trimmed().parse().map_err(|_| "write a whole number".to_owned())
    }

    pub fn count_between(self, min: u32, max: u32) -> Result<u32, String> {
        let count = self.count().ok().filter(|count| (min..=max).contains(count));
        count.ok_or_else(|| format!("write a whole number from {min} to {max}"))
    }

    pub fn bytes(self) -> Result<u64, String> {
        parse_bytes(self.0).map_err(|error| error.to_string())
    }

    pub fn duration_ms(self) -> Result<u64, String> {
        parse_duration_ms(self.0).map_err(|error| error.to_string())
    }

    pub fn duration_ms_at_least(self, min_ms: u64) -> Result<u64, String> {
        let duration_ms = self.duration_ms()?;
        if duration_ms < min_ms {
            return Err(format!("it has to be {min_ms} ms or longer"));
        }
        Ok(duration_ms)
    }

    /// As [`Self::duration_ms`], but a bare number means seconds.
    pub fn seconds_ms(self) -> Result<u64, String> {
        parse_seconds_ms(self.0).map_err(|error| error.to_string())
    }

    pub fn http_url(self) -> Result<String, String> {
        if !self.0.starts_with("http://") && !self.0.starts_with("https://") {
            return Err("it must begin with http:// or https://".to_owned());
        }
        Ok(self.0.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SETTINGS: &[Setting<(u32, Option<bool>)>] = &[
        Setting::new("count", "3", "", |target, value| value.count_between(1, 9).map(|it| target.0 = it)),
        Setting::new("flag", "", "", |target, value| value.optional(OptionValue::flag).map(|it| target.1 = it)),
    ];

    #[test]
    fn a_refused_value_is_named_and_changes_nothing() {
        let mut target = Setting::with_defaults(SETTINGS, (0, Some(true)));
        let mut error = |key, text| Setting::set_by_key(SETTINGS, &mut target, key, text).map_err(|it| it.to_string());

        assert_eq!(
            error("count", "10"),
            Err("the option count is \"10\": write a whole number from 1 to 9".to_owned())
        );
        assert_eq!(error("cuont", "1"), Err("\"cuont\" is not an option".to_owned()));
        assert_eq!(target, (3, None));
    }
}
