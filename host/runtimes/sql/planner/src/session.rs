//! The options of `SET`.

use std::collections::BTreeMap;

use sql_scalar::Settings;
use sql_syntax::Result;
use sql_syntax::ast::Name;
use sql_tables::{duration_ms, size_bytes};

use crate::error::unknown;

const ZONE: &str = "table.local-time-zone";
const TTL: &str = "table.exec.state.ttl";
const CACHE: &str = "table.exec.state.cache-size";
const IDLE_TIMEOUT: &str = "table.exec.source.idle-timeout";
const DUPLICATES: &str = "table.exec.source.cdc-events-duplicate";
const NOT_NULL: &str = "table.exec.sink.not-null-enforcer";
const SUM_OVERFLOW: &str = "table.exec.sum-overflow";
const JOIN_KEYS: &str = "table.optimizer.implied-join-keys";
const ROUNDED: &str = "table.display.rounded-floats";
const MODE: &str = "execution.runtime-mode";
const MODES: [&str; 3] = ["streaming", "batch", "automatic"];
/// An instance has 32 bits of addresses.
const CACHE_BYTES_MAX: u64 = 2 << 30;
/// The beginnings of Flink's options that change no result.
const IGNORED: [&str; 22] = [
    "table.exec.mini-batch.",
    "table.optimizer.",
    "table.dynamic-table-options.",
    "table.exec.sink.upsert-materialize",
    "table.exec.sink.keyed-shuffle",
    "table.exec.async-",
    "table.exec.deduplicate.",
    "table.exec.disabled-operators",
    "table.exec.interval-join.min-cleanup-interval",
    "table.exec.local-hash-agg.",
    "table.exec.operator-fusion-codegen.",
    "table.exec.rank.",
    "table.exec.resource.",
    "table.exec.simplify-operator-name-enabled",
    "table.exec.spill-compression.",
    "table.exec.uid.",
    "table.exec.window-agg.",
    "table.display.",
    "table.dml-sync",
    "table.generated-code.",
    "table.plan.",
    "sql-client.",
];
/// Flink's options that can have only their default.
const FIXED: [(&str, &str); 3] = [
    ("table.sql-dialect", "default"),
    ("table.exec.legacy-cast-behaviour", "DISABLED"),
    ("table.exec.sink.type-length-enforcer", "IGNORE"),
];

#[derive(Clone, Default)]
pub(crate) struct Session {
    pub given: BTreeMap<String, String>,
    pub settings: Settings,
    pub ttl_ms: Option<i64>,
    pub cache_bytes: Option<usize>,
    pub idle_timeout_ms: Option<u64>,
    pub has_duplicate_changes: bool,
    pub drops_nulls: bool,
    pub wraps_sums: bool,
    pub keeps_conditions: bool,
    pub rounds_floats: bool,
}

fn cache_bytes(size: &str) -> std::result::Result<usize, String> {
    let bytes = size_bytes(size).filter(|bytes| *bytes <= CACHE_BYTES_MAX).map(|bytes| bytes as usize);
    bytes.ok_or_else(|| format!("the cache size must be at most 2 gb, as in SET '{CACHE}' = '64 mb'"))
}

fn is_own(key: &str) -> bool {
    key.starts_with("table.") || key.starts_with("sql-client.") || key == MODE
}

impl Session {
    /// Sets an option, or with `None` resets it.
    pub fn set(&mut self, key: &Name, value: Option<&str>) -> Result<()> {
        let duration = || key.at.locate(duration_ms(value.unwrap_or("0"))).map(|ms| (ms > 0).then_some(ms));
        let choice = |default: &str, other: &str| match value.unwrap_or(default) {
            given if given.eq_ignore_ascii_case(default) => Ok(false),
            given if given.eq_ignore_ascii_case(other) => Ok(true),
            _ => key.at.fail(format!("the option '{}' must be '{default}' or '{other}'", key.text)),
        };
        match key.text.as_str() {
            ZONE => {
                self.settings =
                    value.map_or(Ok(Settings::default()), |zone| key.at.locate(Settings::with_zone(zone)))?
            }
            TTL => self.ttl_ms = duration()?.and_then(|ms| ms.try_into().ok()),
            CACHE => self.cache_bytes = value.map(|size| key.at.locate(cache_bytes(size))).transpose()?,
            IDLE_TIMEOUT => self.idle_timeout_ms = duration()?,
            DUPLICATES => self.has_duplicate_changes = choice("false", "true")?,
            NOT_NULL => self.drops_nulls = choice("ERROR", "DROP")?,
            SUM_OVERFLOW => self.wraps_sums = choice("ERROR", "WRAP")?,
            ROUNDED => self.rounds_floats = choice("false", "true")?,
            JOIN_KEYS => self.keeps_conditions = choice("true", "false")?,
            other if let Some((_, only)) = FIXED.iter().find(|(name, _)| *name == other) => {
                if value.is_some_and(|value| !value.eq_ignore_ascii_case(only)) {
                    return key.at.fail(format!("'{other}' can only be '{only}'"));
                }
            }
            MODE if value.is_none_or(|mode| MODES.iter().any(|known| mode.eq_ignore_ascii_case(known))) => {}
            MODE => return key.at.fail("the runtime mode must be 'streaming', 'batch' or 'automatic'"),
            other if !is_own(other) || IGNORED.iter().any(|start| other.starts_with(start)) => {}
            other => {
                return key.at.fail(unknown(
                    "option",
                    other,
                    [ZONE, TTL, CACHE, IDLE_TIMEOUT, DUPLICATES, NOT_NULL, SUM_OVERFLOW],
                ));
            }
        }
        self.given.remove(&key.text);
        self.given.extend(value.map(|value| (key.text.clone(), value.to_owned())));
        Ok(())
    }

    /// Returns the options that the rows of a job may depend on.
    pub fn result_options(&self) -> impl Iterator<Item = (&String, &String)> {
        let has_effect = |key: &str| key == JOIN_KEYS || !IGNORED.iter().any(|start| key.starts_with(start));
        self.given.iter().filter(move |(key, _)| is_own(key) && has_effect(key))
    }

    /// Returns the options that are the cluster's business.
    pub fn job_options(&self) -> Vec<(String, String)> {
        // The default mode is left out, since older clusters do not know the option.
        let changes_mode = |key: &str, value: &str| key == MODE && !value.eq_ignore_ascii_case("streaming");
        self.given.clone().into_iter().filter(|(key, value)| !is_own(key) || changes_mode(key, value)).collect()
    }
}
