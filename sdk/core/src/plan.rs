//! The plan that a language's builder returns: the application's steps. Steps refer to the layer's functions by number.

use std::collections::BTreeMap;

use millrace::{Data, Stream};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// An application.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Plan {
    #[serde(default)]
    pub name: Option<String>,
    /// The names of the arguments that the builder has read. Other arguments are rejected.
    #[serde(default)]
    pub args: Vec<String>,
    /// A step refers to earlier steps by index.
    pub steps: Vec<Step>,
    /// Operators for other components of the bundle.
    #[serde(default)]
    pub operators: Vec<Operator>,
    /// Whether the SDK follows `values = "exact"`. One that is older than the setting does not.
    #[serde(default)]
    pub has_exact_values: bool,
    /// Whether integers beyond 2^53 reach the language as tags, because its parser would round them.
    #[serde(default)]
    pub tags_long_integers: bool,
    /// Whether a fold emits its key and state in the tag `folded`, for a language that has tuples.
    #[serde(default)]
    pub tags_folds: bool,
    /// The function that runs chains of maps, filters, timestamp functions and key selectors (`PROTOCOL.md`).
    #[serde(default)]
    pub chain: Option<u32>,
    /// Those of the builder's `offers` that the language takes.
    #[serde(default)]
    pub takes: Vec<Offer>,
}

/// An optional part of the protocol (`PROTOCOL.md`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Offer {
    /// The language caches maps and lists.
    Collections,
    /// The language gets many timers in one call.
    TimerBatches,
}

impl Offer {
    pub(crate) const ALL: &[Self] = &[Self::Collections, Self::TimerBatches];
}

/// An operator for other components.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Operator {
    /// The name by which other components refer to the operator.
    pub name: String,
    /// The format of the records sent between the components.
    #[serde(default = "json")]
    pub records: Records,
    /// Step 0 stands for the incoming records, and is not in the list.
    #[serde(default)]
    pub steps: Vec<Step>,
    /// The step whose records are sent back.
    #[serde(default)]
    pub output: usize,
    /// Instead of a format and steps: the function that answers SQL's calls (`PROTOCOL.md`).
    #[serde(default)]
    pub sql_function: Option<u32>,
}

const fn json() -> Records {
    Records::Json
}

/// An operator and its settings.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Step {
    pub does: Does,
    /// Identifies the operator's state in later versions of the application.
    #[serde(default)]
    pub uid: Option<String>,
    /// The name that users see.
    #[serde(default)]
    pub name: Option<String>,
    #[serde(default)]
    pub parallelism: Option<u32>,
    /// Called once in each instance of the operator, before its other functions.
    #[serde(default)]
    pub open: Option<u32>,
    /// Reads stored keys and values before an upgrade or a restore ([`crate::stored`]).
    #[serde(default)]
    pub check: Option<u32>,
    /// Whether the step's function passes its output through a chain, and keeps keyed state decoded.
    #[serde(default)]
    pub starts_chain: bool,
    /// Whether the step's function is called at the end of the input.
    #[serde(default)]
    pub has_end: bool,
}

/// The settings of a step's operator.
pub(crate) struct Described {
    pub uid: Option<String>,
    pub name: Option<String>,
    pub parallelism: Option<u32>,
}

impl Described {
    /// Sets an operator's uid, name and parallelism, where the step gives them.
    pub fn apply<T: Data>(&self, mut stream: Stream<T>) -> Stream<T> {
        if let Some(uid) = &self.uid {
            stream = stream.uid(uid);
        }
        if let Some(name) = &self.name {
            stream = stream.name(name);
        }
        if let Some(parallelism) = self.parallelism {
            stream = stream.set_parallelism(parallelism);
        }
        stream
    }

    /// Returns the settings for a step's second operator. The first operator has the state, so it keeps the uid.
    pub const fn without_state(&self) -> Self {
        Self { uid: None, name: None, parallelism: self.parallelism }
    }
}

/// A stream whose records have keys.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Keyed {
    /// The step that produces the records.
    pub of: usize,
    /// The key selector; `None`: each record is its own key.
    #[serde(default)]
    pub by: Option<u32>,
    /// Without `by`: the selector for those records that have tags, since only their language knows which are equal.
    #[serde(default)]
    pub tagged_by: Option<u32>,
    /// Whether all records have the key `null`. The operator then runs in one subtask.
    #[serde(default)]
    pub all: bool,
}

/// The record format of a connector or of another component.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Records {
    /// Strings.
    Text,
    /// Any JSON value.
    Json,
    /// Lists of fields.
    Csv,
    /// Any JSON value, encoded as MessagePack. Used only between components.
    Msgpack,
    /// Bytes.
    Bytes,
    /// Lists of the parts that a connector's option `fields` names.
    Fields,
    /// Whole Kafka records (`kafka.rs`).
    Kafka(Parts),
}

/// The formats of the parts of a Kafka record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Parts {
    pub key: Part,
    pub value: Part,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Part {
    Text,
    Json,
    Bytes,
}

/// A state that a function reads and writes by requests (`millrace_services::states`).
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct State {
    pub name: String,
    pub kind: StateKind,
    pub ttl_ms: Option<i64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum StateKind {
    /// A map for each key, with one entry whose key is `null`.
    Value,
    Map,
    List,
    /// A map that every subtask has. Only broadcast records may change it; the language sees to that.
    Broadcast,
    /// A list of the subtask. A restore distributes its elements.
    OperatorList,
    /// A list of the subtask. After a restore, each subtask has the elements of all.
    UnionList,
}

/// How records are spread over the subtasks of the next operator, by Flink's names.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Partitioning {
    Rebalance,
    Rescale,
    Shuffle,
    Broadcast,
    Global,
}

/// When a window emits its result, instead of at its end.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Trigger {
    pub fires: Fires,
    /// Whether the window then drops its contents.
    #[serde(default)]
    pub purges: bool,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Fires {
    /// Each time the window has received this number of records.
    Count(u32),
    /// At this interval of event time, in milliseconds, and at the window's end.
    EventTime(u64),
    /// At this interval of processing time, in milliseconds, and at the window's end.
    ProcessingTime(u64),
    /// When this function says so (`functions/own_triggers.rs`).
    Own(u32),
}

/// The operation of a step.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase", deny_unknown_fields)]
pub enum Does {
    /// Reads from a connector of the host, or from the application's own if there is a function (`custom.rs`).
    Source { connector: String, options: BTreeMap<String, Value>, records: Records, function: Option<u32> },
    /// Maps each record to one record.
    Map { of: usize, function: u32 },
    /// Maps each record to any number of records.
    FlatMap { of: usize, function: u32 },
    /// Keeps the records for which the function returns true.
    Filter { of: usize, function: u32 },
    /// Maps each record to any number of records, with timestamps and side outputs.
    Process { of: usize, function: u32 },
    /// Reads a side output of an operator.
    Side { of: usize, tag: String },
    /// Merges the records of several steps.
    Union { of: Vec<usize> },
    /// Spreads the records over the subtasks of the next operator.
    Partition { of: usize, how: Partitioning },
    /// Sends all records of a key to one subtask of the next operator, which need not have keys.
    ByKey { of: Keyed },
    /// Sends each record to the subtask of the next operator that the function chooses.
    PartitionCustom { of: usize, function: u32 },
    /// Looks up each record with an operator of the host: `http-lookup` unless another one is named.
    Lookup { of: usize, connector: Option<String>, options: BTreeMap<String, Value>, records: Records },
    /// A function with named states, of one or two streams without keys. With `is_broadcast`, every subtask gets all
    /// records of the second.
    CoProcess {
        of: usize,
        with: Option<usize>,
        function: u32,
        #[serde(default)]
        is_broadcast: bool,
        #[serde(default)]
        states: Vec<State>,
    },
    /// Assigns timestamps and generates watermarks. Without a function, records keep the timestamps of their source.
    /// The function `watermark` takes the place of the delay.
    Timestamps {
        of: usize,
        function: Option<u32>,
        /// Whether the function gets each record with its earlier timestamp, as that of `process` does.
        #[serde(default)]
        has_times: bool,
        delay_ms: i64,
        idle_ms: Option<u64>,
        watermark: Option<u32>,
    },
    /// Folds the records of each key into a state, and emits the key and the state after every record.
    Fold { of: Keyed, function: u32 },
    /// A function with state and timers for each key.
    ProcessKeyed {
        of: Keyed,
        function: u32,
        /// Of the state that comes with each key.
        ttl_ms: Option<i64>,
        #[serde(default)]
        states: Vec<State>,
        /// A second stream with the same keys.
        with: Option<Keyed>,
        /// A stream whose records all subtasks get.
        broadcast: Option<usize>,
    },
    /// Groups the records of each key in windows.
    Window {
        of: Keyed,
        windows: Windows,
        #[serde(default)]
        lateness_ms: u64,
        /// The side output for late records.
        late: Option<String>,
        /// Folds records into the window's state; `None`: the window keeps all its records.
        fold: Option<u32>,
        /// Joins two states, so that windows that overlap or merge need not keep their records.
        merge: Option<u32>,
        trigger: Option<Trigger>,
        /// Turns a window's contents into records when the window ends.
        function: u32,
    },
    /// Groups the records of two streams by key and window.
    CoGroup {
        of: Keyed,
        with: Keyed,
        windows: Windows,
        #[serde(default)]
        lateness_ms: u64,
        /// The side output for late records of either stream.
        late: Option<String>,
        /// Turns a window's contents into records when the window ends.
        function: u32,
    },
    /// Pairs records with the same key if the second is `from_ms` to `to_ms` later. Both bounds may be negative.
    IntervalJoin {
        of: Keyed,
        with: Keyed,
        from_ms: i64,
        to_ms: i64,
        /// The side output for late records of either stream.
        late: Option<String>,
        /// Maps each pair to one record.
        function: u32,
    },
    /// Sends records through an operator of another component.
    Via {
        of: usize,
        component: String,
        /// Selects the operator if the component offers several.
        #[serde(default)]
        function: String,
        /// Configuration that is passed to the operator.
        #[serde(default)]
        config: String,
        records: Records,
    },
    /// Writes to a connector of the host, or to the application's own if there is a function.
    Sink { of: usize, connector: String, options: BTreeMap<String, Value>, records: Records, function: Option<u32> },
}

/// How the records of a key are grouped.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase", deny_unknown_fields)]
pub enum Windows {
    /// One window with all records, which ends with the input. With a trigger, it is Flink's global window.
    EndOfInput {},
    /// Consecutive windows that do not overlap.
    Tumbling {
        size_ms: u64,
        #[serde(default)]
        offset_ms: i64,
        #[serde(default)]
        processing_time: bool,
    },
    /// Windows that overlap.
    Sliding {
        size_ms: u64,
        slide_ms: u64,
        #[serde(default)]
        offset_ms: i64,
        #[serde(default)]
        processing_time: bool,
    },
    /// After every `slide` records, the last `size`.
    Count { size: u32, slide: u32 },
    /// Windows that end after `gap_ms` without records.
    Session {
        gap_ms: u64,
        /// Returns the gap after each record instead.
        gap: Option<u32>,
        #[serde(default)]
        processing_time: bool,
    },
}
