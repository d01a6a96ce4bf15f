//! Sources and sinks that are written in the application's language.
//!
//! One function of the layer stands for a connector. Its input is a list: the name of a method of `sdk/wit/connector`,
//! and its arguments. `["open", context]` creates the connector, and replaces an earlier one.

use std::time::Duration;

use millrace::custom::{ConnectorContext, Polled, SinkWriter, SourceReader};
use millrace::{Environment, Error, Result};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::formats::{Bytes, JsonText, Text};
use crate::json::Json;
use crate::layer::Function;
use crate::plan::Records;

/// How long an idle split waits, unless its source says otherwise.
const IDLE_MS: u64 = 100;

/// An opened connector.
pub(crate) struct Custom(pub Function);

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Answer {
    records: Vec<Box<RawValue>>,
    offset: String,
    status: Status,
    wait_ms: Option<u64>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum Status {
    More,
    Idle,
    Finished,
}

/// Lets the host open a function as a source. Returns the source's name.
pub(crate) fn offer_source(env: &Environment, function: Function, records: Records) -> Result<String> {
    let name = format!("#{}", function.number);
    let open = move |context: &ConnectorContext| Custom::open(&function, context);
    match records {
        Records::Json => env.offer_source(&name, JsonText, open),
        Records::Text | Records::Bytes => env.offer_source(&name, Text, open),
        _ => return Err(wrong_format()),
    }
    Ok(name)
}

/// Lets the host open a function as a sink. Returns the sink's name.
pub(crate) fn offer_sink(env: &Environment, function: Function, records: Records) -> Result<String> {
    let name = format!("#{}", function.number);
    let open = move |context: &ConnectorContext| Custom::open(&function, context);
    match records {
        Records::Json => env.offer_sink(&name, JsonText, open),
        Records::Text => env.offer_sink(&name, Text, open),
        Records::Bytes => env.offer_sink(&name, Bytes, open),
        _ => return Err(wrong_format()),
    }
    Ok(name)
}

fn wrong_format() -> Error {
    Error::msg("the records of a custom connector must be \"json\", \"text\" or \"bytes\"")
}

impl Custom {
    pub(crate) fn open(function: &Function, context: &ConnectorContext) -> Result<Self> {
        let ConnectorContext { subtask, parallelism, attempt, checkpointed, .. } = context;
        let context =
            json!({ "subtask": subtask, "parallelism": parallelism, "attempt": attempt, "checkpointed": checkpointed });
        let opened = Self(function.clone());
        opened.run(&json!(["open", context])).map(|()| opened)
    }

    pub(crate) fn call<T: DeserializeOwned>(&self, input: &Value) -> Result<T> {
        let result = serde_json::from_str(&self.0.call(&input.to_string())?);
        result.map_err(|error| {
            Error::from(error).context(format_args!("the connector's {} call returned an invalid result", input[0]))
        })
    }

    /// Calls a method that has no result.
    pub(crate) fn run(&self, input: &Value) -> Result<()> {
        self.0.call(&input.to_string()).map(drop)
    }
}

impl SourceReader for Custom {
    type Record = Json;

    fn splits(&mut self) -> Result<Vec<String>> {
        self.call(&json!(["splits"]))
    }

    fn poll(&mut self, split: &str, offset: &str, _bytes_max: usize) -> Result<Polled<Json>> {
        let Answer { records, offset, status, wait_ms } = self.call(&json!(["poll", split, offset]))?;
        let records = records.iter().map(|record| record.get().to_owned()).collect();
        Ok(match status {
            Status::More => Polled::more(records, offset),
            Status::Idle => Polled::idle(records, offset, Duration::from_millis(wait_ms.unwrap_or(IDLE_MS))),
            Status::Finished => Polled::finished(records, offset),
        })
    }

    fn checkpointed(&mut self, split: &str, offset: &str) -> Result<()> {
        self.run(&json!(["checkpointed", split, offset]))
    }

    fn backlog(&mut self, split: &str, offset: &str) -> Result<Option<u64>> {
        self.call(&json!(["backlog", split, offset]))
    }

    fn tick(&mut self) -> Result<()> {
        self.run(&json!(["tick"]))
    }
}

impl SinkWriter for Custom {
    type Record = Json;

    fn write(&mut self, transaction: &str, records: Vec<Json>) -> Result<()> {
        self.0.call(&format!("[\"write\",{},[{}]]", json!(transaction), records.join(","))).map(drop)
    }

    fn prepare(&mut self, transaction: &str) -> Result<String> {
        self.call(&json!(["prepare", transaction]))
    }

    fn commit(&mut self, transaction: &str, prepared: &str) -> Result<()> {
        self.run(&json!(["commit", transaction, prepared]))
    }

    fn recover(&mut self) -> Result<Vec<String>> {
        self.call(&json!(["recover"]))
    }

    fn abort(&mut self, transaction: &str) -> Result<()> {
        self.run(&json!(["abort", transaction]))
    }

    fn tick(&mut self) -> Result<()> {
        self.run(&json!(["tick"]))
    }
}
