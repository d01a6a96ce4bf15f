//! Decides whether a record with too few or too many fields is read.

use serde::{Deserialize, Serialize};

/// What to do about a record with too few fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "registry", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ShortRows {
    /// treat the record as malformed
    #[default]
    Fail,
    /// read the missing fields as null, or as empty without `schema`, and count the record
    Pad,
}

/// What to do about a record with too many fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "registry", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ExtraFields {
    /// treat the record as malformed
    #[default]
    Fail,
    /// ignore delimiters at the end of the record
    IgnoreEmpty,
    /// also drop extra values, and count the record
    Ignore,
}

#[derive(Debug, Clone, Copy)]
pub struct Widths {
    pub short_rows: ShortRows,
    pub extra_fields: ExtraFields,
}

impl Widths {
    pub fn allow(self, uneven: Uneven) -> bool {
        match uneven {
            Uneven::Short => self.short_rows == ShortRows::Pad,
            Uneven::TrailingDelimiters(_) => self.extra_fields != ExtraFields::Fail,
            Uneven::ExtraValues => self.extra_fields == ExtraFields::Ignore,
        }
    }
}

/// How a record differs from the expected number of fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Uneven {
    Short,
    /// It has this many extra fields, and all are empty.
    TrailingDelimiters(usize),
    ExtraValues,
}

impl Uneven {
    #[inline]
    pub fn of<'a>(found: usize, expected: usize, field: impl Fn(usize) -> &'a [u8]) -> Option<Self> {
        if found <= expected {
            return (found < expected).then_some(Self::Short);
        }

        let are_empty = (expected..found).all(|index| field(index).trim_ascii().is_empty());
        Some(if are_empty { Self::TrailingDelimiters(found - expected) } else { Self::ExtraValues })
    }

    /// Returns whether Flink reads such a record into a table, with or without `ignore-parse-errors`.
    pub fn is_read_by_flink(self, ignores_errors: bool) -> bool {
        self == Self::TrailingDelimiters(1) || (self == Self::Short && ignores_errors)
    }

    /// Returns the purpose, the name and the value of the option that reads such a record.
    pub fn remedy(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Short => ("if only its last fields are missing", "short-rows", "pad"),
            Self::TrailingDelimiters(_) => ("to ignore the delimiters at its end", "extra-fields", "ignore-empty"),
            Self::ExtraValues => (
                "if no value contains an unquoted delimiter, and the last fields can be dropped",
                "extra-fields",
                "ignore",
            ),
        }
    }
}
