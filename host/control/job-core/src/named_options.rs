//! Options that are set by name, as in Flink: their descriptions, and the parsing of their values.

use millrace_types::{QuantityError, parse_duration_ms};

/// Maximum length of a wrong value in an error message, in characters.
const SHOWN_CHARS_MAX: usize = 80;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NamedOption {
    pub key: &'static str,
    /// Default value; empty: not set.
    pub default: &'static str,
    pub description: &'static str,
}

pub(crate) const fn option(key: &'static str, default: &'static str, description: &'static str) -> NamedOption {
    NamedOption { key, default, description }
}

/// Reason why options are refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OptionError {
    /// No option has this name.
    #[error("\"{key}\" is not an option of {of}")]
    Unknown {
        key: String,
        /// The feature that the options configure.
        of: &'static str,
    },
    /// A value is invalid.
    #[error("the option {key} is \"{value}\": {what}")]
    Invalid {
        key: &'static str,
        /// The value, possibly truncated.
        value: String,
        /// Description of a valid value.
        what: String,
    },
    /// Two values contradict each other.
    #[error("{0}")]
    Contradiction(String),
}

/// An option to set, with its value as written.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Setting<'a> {
    pub option: NamedOption,
    pub value: &'a str,
}

impl<'a> Setting<'a> {
    /// Finds the option of this name. `of` names the feature that the options configure, for the error message.
    pub fn find(options: &[NamedOption], of: &'static str, key: &str, value: &'a str) -> Result<Self, OptionError> {
        let known = options.iter().find(|option| option.key == key);
        let known = known.ok_or_else(|| OptionError::Unknown { key: key.to_owned(), of })?;
        Ok(Self { option: *known, value: value.trim() })
    }

    /// Creates the error of an invalid value. `what` describes a valid one.
    pub fn wrong(&self, what: impl Into<String>) -> OptionError {
        let value = self.value.chars().take(SHOWN_CHARS_MAX).collect();
        OptionError::Invalid { key: self.option.key, value, what: what.into() }
    }

    /// Parses a value that is one of several names; the option's description lists them.
    pub fn named<T>(&self, read: impl Fn(&str) -> Option<T>) -> Result<T, OptionError> {
        read(self.value).ok_or_else(|| self.wrong(self.option.description))
    }

    pub fn count(&self, min: u32, max: u32) -> Result<u32, OptionError> {
        let read = self.value.parse().ok().filter(|count| (min..=max).contains(count));
        read.ok_or_else(|| self.wrong(format!("write a whole number from {min} to {max}")))
    }

    /// Parses a duration of at least `min_ms`, in milliseconds.
    pub fn duration_ms(&self, min_ms: u64) -> Result<u64, OptionError> {
        let read = parse_duration_ms(self.value).map_err(|error: QuantityError| self.wrong(error.to_string()))?;
        if read < min_ms { Err(self.wrong(format!("it has to be {min_ms} ms or longer"))) } else { Ok(read) }
    }

    pub fn truth(&self) -> Result<bool, OptionError> {
        self.value.to_ascii_lowercase().parse().map_err(|_| self.wrong("write true or false"))
    }
}
