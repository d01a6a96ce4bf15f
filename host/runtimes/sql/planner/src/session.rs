//! Validates and stores the options of `SET`. Options that are not about SQL are passed on to the cluster.

use std::collections::BTreeMap;

use millrace_sql_catalog::ALLOW_HISTORY_LOSS;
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
/// Passes the option `temporal-filters` of a materialized table to its job.
const TEMPORAL_FILTERS: &str = "table.internal.temporal-filters";
const REDEFINITION: &str = "sql-client.redefinition";
pub(crate) const MODE: &str = "execution.runtime-mode";
const MODES: [&str; 3] = ["streaming", "batch", "automatic"];
/// Half of a Wasm instance's 32-bit address space.
const CACHE_BYTES_MAX: u64 = 2 << 30;
/// Prefixes of Flink options that do not affect results. They are accepted and ignored.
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
/// Flink options for which only the default value is supported.
const FIXED: [(&str, &str); 3] = [
    ("table.sql-dialect", "default"),
    ("table.exec.legacy-cast-behaviour", "DISABLED"),
    ("table.exec.sink.type-length-enforcer", "IGNORE"),
];

/// The options in effect for a statement.
#[derive(Clone, Default)]
pub(crate) struct Session {
    /// Every option that is set, as written. The other fields hold parsed values.
    pub given: BTreeMap<String, String>,
    /// The time zone.
    pub settings: Settings,
    pub ttl_ms: Option<i64>,
    pub cache_bytes: Option<usize>,
    pub idle_timeout_ms: Option<u64>,
    /// Whether changelog sources may deliver a change more than once.
    pub has_duplicate_changes: bool,
    /// Whether a sink drops a row that violates `NOT NULL`, instead of failing.
    pub drops_nulls: bool,
    /// Whether an integer `SUM` wraps around on overflow, instead of failing.
    pub wraps_sums: bool,
    /// Whether implied join keys are turned off.
    pub keeps_conditions: bool,
    pub rounds_floats: bool,
    pub allows_history_loss: bool,
    /// Whether a `CREATE` that conflicts with the catalog defines a temporary object, instead of failing.
    pub redefines_temporarily: bool,
    /// Whether conditions on the current time are tested again as time passes.
    pub has_temporal_filters: bool,
}

fn cache_bytes(size: &str) -> std::result::Result<usize, String> {
    let bytes = size_bytes(size).filter(|bytes| *bytes <= CACHE_BYTES_MAX).map(|bytes| bytes as usize);
    bytes.ok_or_else(|| format!("the cache size must be at most 2 gb, as in SET '{CACHE}' = '64 mb'"))
}

/// Returns whether the planner validates an option, and not the cluster.
fn is_sql_option(key: &str) -> bool {
    key.starts_with("table.") || key.starts_with("sql-client.") || key == MODE
}

fn is_ignored(key: &str) -> bool {
    IGNORED.iter().any(|prefix| key.starts_with(prefix))
}

/// Validates an option that has no field in [`Session`].
fn check_other_option(key: &Name, value: Option<&str>) -> Result<()> {
    let name = key.text.as_str();
    let is_unset_or = |allowed: &str| value.is_none_or(|value| value.eq_ignore_ascii_case(allowed));

    if let Some((_, only)) = FIXED.iter().find(|(fixed, _)| *fixed == name) {
        if !is_unset_or(only) {
            return key.at.fail(format!("'{name}' can only be '{only}'"));
        }
    } else if name == MODE {
        if !MODES.into_iter().any(is_unset_or) {
            return key.at.fail("the runtime mode must be 'streaming', 'batch' or 'automatic'");
        }
    } else if is_sql_option(name) && !is_ignored(name) {
        let known = [ZONE, TTL, CACHE, IDLE_TIMEOUT, DUPLICATES, NOT_NULL, ALLOW_HISTORY_LOSS, SUM_OVERFLOW];
        return key.at.fail(unknown("option", name, known));
    }
    Ok(())
}

impl Session {
    /// Sets an option, or with `None` resets it.
    pub fn set(&mut self, key: &Name, value: Option<&str>) -> Result<()> {
        // A duration of zero turns its feature off.
        let duration = || key.at.locate(duration_ms(value.unwrap_or("0"))).map(|ms| (ms > 0).then_some(ms));
        let is_non_default = |default: &str, other: &str| match value.unwrap_or(default) {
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
            DUPLICATES => self.has_duplicate_changes = is_non_default("false", "true")?,
            NOT_NULL => self.drops_nulls = is_non_default("ERROR", "DROP")?,
            SUM_OVERFLOW => self.wraps_sums = is_non_default("ERROR", "WRAP")?,
            TEMPORAL_FILTERS => self.has_temporal_filters = is_non_default("false", "true")?,
            ALLOW_HISTORY_LOSS => self.allows_history_loss = is_non_default("false", "true")?,
            REDEFINITION => self.redefines_temporarily = is_non_default("error", "temporary")?,
            ROUNDED => self.rounds_floats = is_non_default("false", "true")?,
            JOIN_KEYS => self.keeps_conditions = is_non_default("true", "false")?,
            _ => check_other_option(key, value)?,
        }

        match value {
            Some(value) => self.given.insert(key.text.clone(), value.to_owned()),
            None => self.given.remove(&key.text),
        };
        Ok(())
    }

    /// Returns the session in which a materialized table is planned, and the statement that gives its job the same one.
    /// Unlike other settings, this one must not outlast the definition that has it.
    pub fn with_temporal_filters(&self, has_temporal_filters: bool) -> (Self, String) {
        let mut session = Self { has_temporal_filters, ..self.clone() };
        session.given.remove(TEMPORAL_FILTERS);

        let statement =
            if has_temporal_filters { format!("SET '{TEMPORAL_FILTERS}' = 'true';\n") } else { String::new() };
        (session, statement)
    }

    /// Returns the options that the rows of a job may depend on.
    pub fn result_options(&self) -> impl Iterator<Item = (&String, &String)> {
        let has_effect = |key: &str| key == JOIN_KEYS || !(is_ignored(key) || key == ALLOW_HISTORY_LOSS);
        self.given.iter().filter(move |(key, _)| is_sql_option(key) && has_effect(key))
    }

    /// Returns the options to pass to the cluster with the job.
    pub fn job_options(&self) -> Vec<(String, String)> {
        // The default mode is left out, since older clusters do not know the option.
        let changes_mode = |key: &str, value: &str| key == MODE && !value.eq_ignore_ascii_case("streaming");
        self.given.clone().into_iter().filter(|(key, value)| !is_sql_option(key) || changes_mode(key, value)).collect()
    }
}
