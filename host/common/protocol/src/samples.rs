//! Samples of a task's input and state, on which the leader tries new code before an upgrade.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_types::NodeId;
use serde::{Deserialize, Serialize};

/// Maximum number of records that a task remembers for each input.
pub const RECENT_ROWS_MAX: usize = 32;
/// Larger records are not remembered.
pub const RECENT_ROW_BYTES_MAX: usize = 16 * 1024;

/// The samples of one task.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskSamples {
    pub inputs: Vec<InputSample>,
    /// The operators whose states have no declared types, by uid.
    pub operators: BTreeMap<String, StateSample>,
}

/// The newest records that an operator has received from a connector.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InputSample {
    pub node: NodeId,
    pub port: u32,
    pub batch: Bytes,
}

/// Everything that an operator has stored for some keys, and its state without keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateSample {
    /// Keyed batches of state keys and values without expiry times, by the name of their state.
    pub entries: Vec<(String, Bytes)>,
    pub timers: Vec<TimerSample>,
    /// Whether a limit was reached, so that other stored values may have fields or types that these lack.
    pub is_partial: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimerSample {
    pub is_event_time: bool,
    pub timestamp: i64,
    pub key: Bytes,
    pub namespace: Bytes,
}
