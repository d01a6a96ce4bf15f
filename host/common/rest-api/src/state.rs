//! The state of operators: a Millrace extension.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// Any JSON value. Its numbers keep all their digits.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct JsonText(#[schemars(with = "serde_json::Value")] pub Box<RawValue>);

/// `GET /jobs/:jobid/state` and `GET /savepoints/:savepointid/state`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StateReport {
    /// The checkpoint or savepoint that was read.
    pub checkpoint: u64,
    /// When it was begun, in milliseconds since 1970.
    pub taken_at: u64,
    /// Whether a limit on size or time has cut the answer short. An export has everything.
    pub truncated: bool,
    /// Without `operator`: the operators that have state.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub operators: Option<Vec<StatefulOperator>>,
    /// Without `key`: the operator's largest keys.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub keys: Option<Vec<KeySize>>,
    /// The number of its keys that have state.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub key_count: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub key: Option<JsonText>,
    /// The key's states, by name. A map is a list of pairs.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub states: Option<BTreeMap<String, JsonText>>,
    /// The key's timers, each with `clock` and `timestamp`.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub timers: Option<Vec<JsonText>>,
}

/// An operator in a checkpoint or savepoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StatefulOperator {
    pub uid: String,
    /// The names of its states.
    pub states: Vec<String>,
    /// The size of its files, which may have entries that were replaced.
    pub bytes: u64,
}

/// The size of one key's states.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct KeySize {
    pub key: JsonText,
    pub bytes: u64,
    pub entries: u64,
}
