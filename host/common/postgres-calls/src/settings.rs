//! The parameters of a session.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub const TIME_ZONE: &str = "TimeZone";
pub const STATEMENT_TIMEOUT: &str = "statement_timeout";

/// Those of which a client hears at its start and after each change, with their defaults.
pub const REPORTED: [(&str, &str); 11] = [
    ("application_name", ""),
    ("client_encoding", "UTF8"),
    ("DateStyle", "ISO, MDY"),
    ("in_hot_standby", "off"),
    ("integer_datetimes", "on"),
    ("IntervalStyle", "postgres"),
    ("is_superuser", "off"),
    ("server_encoding", "UTF8"),
    ("server_version", "15.0 (Millrace)"),
    ("standard_conforming_strings", "on"),
    (TIME_ZONE, "UTC"),
];

const OTHERS: [(&str, &str); 16] = [
    ("bytea_output", "hex"),
    ("client_min_messages", "notice"),
    ("default_table_access_method", "heap"),
    ("default_transaction_isolation", "read committed"),
    ("default_transaction_read_only", "on"),
    ("extra_float_digits", "1"),
    ("jit", "off"),
    ("lc_collate", "C.UTF-8"),
    ("lock_timeout", "0"),
    ("max_identifier_length", "63"),
    ("max_index_keys", "32"),
    ("search_path", "\"$user\", public"),
    ("server_version_num", "150000"),
    (STATEMENT_TIMEOUT, "0"),
    ("transaction_isolation", "read committed"),
    ("transaction_read_only", "on"),
];

/// The units of spans, the largest first.
pub const UNITS_MS: [(&str, u64); 5] = [("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1_000), ("ms", 1)];

/// Those that are not at their defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings(pub BTreeMap<String, String>);

/// Returns all names with their defaults.
pub fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
    REPORTED.into_iter().chain(OTHERS)
}

/// Finds a name in any letter case.
pub fn find(name: &str) -> Option<(&'static str, &'static str)> {
    all().find(|(known, _)| known.eq_ignore_ascii_case(name))
}

pub fn span_ms(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(text.len()));
    let unit_ms = if unit.is_empty() { 1 } else { UNITS_MS.iter().find(|(name, _)| *name == unit.trim())?.1 };
    Some(u64::from(number.parse::<u32>().ok()?) * unit_ms)
}

impl Settings {
    pub fn time_zone(&self) -> &str {
        self.get(TIME_ZONE).unwrap_or_default()
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        find(name).map(|(name, default)| self.0.get(name).map_or(default, String::as_str))
    }
}
