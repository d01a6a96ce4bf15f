//! The inputs and outputs of an application's functions, for each kind of step.
//!
//! A plan can opt in to chains, which replace several of these calls. `PROTOCOL.md` describes them.
//!
//! | step | gets | returns |
//! | --- | --- | --- |
//! | map | `[record, …]` | `[record, …]` |
//! | flatMap | `[record, …]` | `[[record, …], …]` |
//! | filter | `[record, …]` | `[true or false, …]` |
//! | key | `[record, …]` | `[key, …]` |
//! | timestamps | `[record, …]` | `[milliseconds since 1970, …]` |
//! | session gap | `[record, …]` | `[milliseconds, …]` |
//! | watermark | `[[record, time], …]` | `[watermark or null, …]` |
//! | partitionCustom | `[[record, number of subtasks], …]` | `[subtask, …]` |
//! | open | `{"subtask": …, "parallelism": …, "maxParallelism": …}` | `null` |
//! | process | `[[record, time or null], …]` | a [`Reply`] |
//! | fold | `[[state or null, [record, …]], …]`, one for each key | the states after each record: `[[state, …], …]` |
//! | processKeyed | [`KeyedCall`](keyed) | a [`Reply`] with states and timers |
//! | coProcess | the same, without keys | a [`Reply`] |
//! | window, merge | `[[state or null, [record, …]], [state or null, [record, …]]]` | the state of both |
//! | window, fold | `[state or null, [record, …]]` | the new state |
//! | window, function | `[[key, [start, end] or null, state or null, [record, …]], …]`, with the records not yet folded | a [`Reply`] |
//! | coGroup | `[[key, [start, end] or null, [record of the first stream, …], [record of the second, …]], …]` | a [`Reply`] |
//! | intervalJoin | `[[record of the first stream, record of the second], …]` | `[record, …]` |

pub(crate) mod chain;
pub(crate) mod connected;
mod decoded;
mod due;
pub(crate) mod fold;
pub(crate) mod joins;
pub(crate) mod keep;
pub(crate) mod keyed;
mod own_triggers;
pub(crate) mod plain;
pub(crate) mod sql;
pub(crate) mod states;
mod triggers;
pub(crate) mod watermarks;
pub(crate) mod windows;

use std::borrow::Cow;

use millrace::{Accumulator, AverageAccumulator, DoubleCounter, DoubleMaximum, DoubleMinimum, LongCounter, Result};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::json::{self, Raw, fault};

/// An emitted record: its value, an optional timestamp of its own, and an optional side output tag.
#[derive(Debug, Deserialize)]
pub(crate) struct Emitted<'a>(
    #[serde(borrow)] pub Raw<'a>,
    #[serde(default)] pub Option<i64>,
    #[serde(default, borrow)] pub Option<Cow<'a, str>>,
);

/// The reply of a chain, or of a function that has a context.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields, bound(deserialize = "'de: 'a"))]
pub(crate) struct Reply<'a> {
    /// Without a chain: the emitted records, as one list for each input.
    pub outputs: Vec<Vec<Emitted<'a>>>,
    /// With a chain: the index of the input that each record came from. The next three fields are further columns.
    pub from: Vec<usize>,
    #[serde(deserialize_with = "texts")]
    pub records: Vec<&'a str>,
    pub times: Vec<Option<i64>>,
    pub keys: Vec<Raw<'a>>,
    /// The greatest timestamp that the chain has assigned.
    pub latest: Option<i64>,
    /// With a chain: the index of an input, the tag of a side output, and a record.
    pub sides: Vec<(usize, String, Raw<'a>)>,
    /// The states that the function wrote or read. It may have changed a state in place after reading it.
    pub states: Vec<Used<'a>>,
    /// The size of what the language caches beyond the texts that the bridge sees, such as named states.
    pub named_bytes: usize,
    /// Timer changes: the key's index, the clock, the time, and `true` to set the timer or `false` to delete it.
    pub timers: Vec<(usize, &'a str, i64, bool)>,
    /// The number of timers that the language has handled, if it has ended the call early.
    pub handled: Option<usize>,
    pub accumulated: Vec<Accumulated<'a>>,
}

impl<'a> Reply<'a> {
    /// Parses an answer. Records that follow the object as lines are not parsed.
    pub fn read(answer: &'a str) -> Result<Self> {
        let mut values = serde_json::Deserializer::from_str(answer).into_iter::<Self>();
        let mut reply = values.next().ok_or_else(|| fault("the reply is empty"))?.map_err(fault)?;

        let lines = answer[values.byte_offset()..].trim_ascii();
        if !lines.is_empty() {
            reply.records = json::lines(lines);
        }
        Ok(reply)
    }
}

fn texts<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<&'de str>, D::Error> {
    let values = Vec::<Raw<'de>>::deserialize(deserializer)?;
    Ok(values.into_iter().map(RawValue::get).collect())
}

/// A key's index, its state (`null` if cleared), and whether the function wrote the state.
#[derive(Debug, Deserialize)]
pub(crate) struct Used<'a>(pub usize, #[serde(borrow)] pub Raw<'a>, #[serde(default)] pub bool);

/// An update of an accumulator: its name, its kind, a number, and how many values that number combines.
#[derive(Debug, Deserialize)]
pub(crate) struct Accumulated<'a>(#[serde(borrow)] Cow<'a, str>, Kind, f64, #[serde(default)] u64);

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Kind {
    Count,
    Sum,
    Minimum,
    Maximum,
    Average,
}

/// Access to accumulators, which the contexts of process functions provide.
pub(crate) trait Accumulators {
    fn accumulator<A: Accumulator>(&self, name: &str) -> Result<A>;
}

/// Applies a function's accumulator updates to the operator's accumulators.
pub(crate) fn accumulate(context: &impl Accumulators, accumulated: &[Accumulated<'_>]) -> Result<()> {
    for Accumulated(name, kind, number, count) in accumulated {
        match kind {
            #[expect(clippy::cast_possible_truncation, reason = "a language without whole numbers counts in floats")]
            Kind::Count => context.accumulator::<LongCounter>(name)?.add(*number as i64),
            Kind::Sum => context.accumulator::<DoubleCounter>(name)?.add(*number),
            Kind::Minimum => context.accumulator::<DoubleMinimum>(name)?.add(*number),
            Kind::Maximum => context.accumulator::<DoubleMaximum>(name)?.add(*number),
            Kind::Average => context.accumulator::<AverageAccumulator>(name)?.add_many(*number, *count),
        }
    }
    Ok(())
}

/// Checks that a function has returned one answer for each record.
pub(crate) fn check_count(answers: usize, records: usize) -> Result<()> {
    if answers == records {
        return Ok(());
    }
    Err(fault(format_args!("got {answers} results for {records} records")))
}
