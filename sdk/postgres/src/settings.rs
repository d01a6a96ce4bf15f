//! Checks `SET`. A value is taken only if answers follow it as in PostgreSQL, or if it cannot change any.

use millrace_postgres_calls::settings::{self, STATEMENT_TIMEOUT, TIME_ZONE, UNITS_MS, span_ms};

use crate::error::{Result, unsupported};
use crate::values::times::Zone;

const VALUE_CHARS_MAX: usize = 63;

/// Returns the name as PostgreSQL spells it.
pub fn name(given: &str) -> Result<&'static str> {
    settings::find(given)
        .map_or_else(|| unsupported(format_args!("the parameter \"{given:.80}\"")), |(name, _)| Ok(name))
}

/// Returns the value as `SHOW` has it.
pub fn value(name: &str, given: &str) -> Result<String> {
    let default = settings::find(name).map_or("", |(_, default)| default);
    let plain = given.to_ascii_lowercase().replace([' ', '-', '\'', '"'], "");
    let shown = |letter| if matches!(letter, ' '..='~') { letter } else { '?' };
    Ok(match (name, plain.as_str()) {
        _ if given.eq_ignore_ascii_case(default) => default.to_owned(),
        ("application_name", _) => given.bytes().take(VALUE_CHARS_MAX).map(char::from).map(shown).collect(),
        ("client_encoding", "utf8" | "unicode") | ("DateStyle", "iso" | "iso,mdy") => default.to_owned(),
        ("default_transaction_read_only" | "transaction_read_only", "true" | "off" | "false") => default.to_owned(),
        ("client_encoding", "sql_ascii") => "SQL_ASCII".to_owned(),
        ("extra_float_digits", _) if matches!(given, "2" | "3") => plain,
        ("jit", "on") | ("client_min_messages", "log" | "warning" | "error") => plain,
        ("search_path", "public" | "$user,public" | "pg_catalog,public") => {
            plain.replace("$user", "\"$user\"").replace(',', ", ")
        }
        (TIME_ZONE, _) => Zone::named(given)?.place().map_or_else(|| given.to_ascii_uppercase(), str::to_owned),
        (STATEMENT_TIMEOUT | "lock_timeout", _) if let Some(ms) = span_ms(given) => {
            let unit = UNITS_MS.iter().find(|(_, unit_ms)| ms > 0 && ms % unit_ms == 0);
            unit.map_or_else(|| "0".to_owned(), |(unit, unit_ms)| format!("{}{unit}", ms / unit_ms))
        }
        _ => return unsupported(format_args!("\"{given:.80}\" as {name}; leave it at \"{default}\"")),
    })
}
