//! A test that moves its application on step by step. After the run's first line and after each [`Step`], the harness says
//! `{"done": {"sinks": …, "state": […], "timers": […]}}`. The sinks have the rows since the step before.

use millrace::testing::{PipelineHarness, StoredEntry, StoredTimer};
use millrace::{Clock, Result};
use serde::Deserialize;
use serde_json::{Value, json};

use super::run::Input;
use crate::json::{self, Time};

type Rows = std::collections::BTreeMap<String, Vec<String>>;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
enum Step {
    Push { source: String, input: Input, timestamp: Option<i64> },
    Watermark(Time),
    Clock(Time),
    End,
}

fn shown_entry(StoredEntry { uid, name, key, entry, value, .. }: StoredEntry) -> String {
    let [key, entry] = [key, entry].map(|json| json.unwrap_or_else(|| "null".to_owned()));
    format!(
        r#"{{"uid":{},"name":{},"key":{key},"entry":{entry},"value":{value}}}"#,
        Value::from(uid),
        Value::from(name)
    )
}

fn shown_timer(StoredTimer { uid, clock, time_ms, key, .. }: StoredTimer) -> String {
    let clock = if clock == Clock::EventTime { "event" } else { "processing" };
    format!(r#"{{"uid":{},"key":{key},"clock":"{clock}","time":{time_ms}}}"#, Value::from(uid))
}

/// Takes the steps that `next` returns for the outcome of each, until it returns nothing.
pub(super) fn serve(
    mut harness: PipelineHarness,
    sinks: &[String],
    next: impl Fn(&str) -> Result<String>,
) -> Result<Rows> {
    loop {
        let state = json::array(harness.state()?.into_iter().map(shown_entry));
        let timers = json::array(harness.timers()?.into_iter().map(shown_timer));
        let rows: Rows =
            sinks.iter().map(|sink| Ok((sink.clone(), harness.take_lines(sink)?))).collect::<Result<_>>()?;
        let line = next(&format!(r#"{{"sinks":{},"state":{state},"timers":{timers}}}"#, json!(rows)))?;
        if line.is_empty() {
            return Ok(Rows::new());
        }
        match serde_json::from_str(&line)? {
            Step::Push { source, input, timestamp } => {
                input.rows()?.iter().try_for_each(|row| harness.push(&source, row, timestamp))?;
            }
            Step::Watermark(time) => harness.watermark(time.ms())?,
            Step::Clock(time) => harness.set_processing_time(time.ms())?,
            Step::End => harness.watermark(i64::MAX)?,
        }
    }
}
