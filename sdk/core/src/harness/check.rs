//! Checks a connector of the test's process, which is function 0. Besides a connector's methods, that function has
//! `["reset"]`, and for a sink `["output"]`.

use std::collections::BTreeMap;
use std::rc::Rc;

use millrace::custom::{ConnectorContext, Polled, SourceReader};
use millrace::testing::{CheckOptions, check_sink, check_source};
use millrace::{Decode, Result};
use millrace_inspect::tags::{canonical, plain, tag_start};
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

use crate::custom::Custom;
use crate::formats::{JsonText, TAGS_LONG_INTEGERS};
use crate::json::Json;
use crate::layer::Function;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase", deny_unknown_fields)]
pub enum Check {
    Sink {
        records: Vec<Box<RawValue>>,
        #[serde(default)]
        at_least_once: bool,
    },
    Source {
        expected: Vec<Box<RawValue>>,
        #[serde(default)]
        at_least_once: bool,
    },
}

impl Check {
    /// Runs the check. `kill` ends what the last connector has opened.
    pub(crate) fn run(&self, function: &Function, kill: impl Fn()) -> Result<()> {
        let (Self::Sink { records, at_least_once } | Self::Source { expected: records, at_least_once }) = self;
        let options = if *at_least_once { CheckOptions::new().at_least_once() } else { CheckOptions::new() };
        let expected = Expected::new(records)?;
        let records: Result<Vec<Json>> = records.iter().map(|record| expected.as_given(record.get())).collect();
        let test = Custom(function.clone());
        let open = |context: &ConnectorContext| {
            kill();
            Custom::open(function, context)
        };
        let reset = || {
            kill();
            test.run(&json!(["reset"]))
        };
        let output = || {
            let seen: Vec<Box<RawValue>> = test.call(&json!(["output"]))?;
            seen.iter().map(|record| expected.as_given(record.get())).collect()
        };
        match self {
            Self::Sink { .. } => check_sink(open, &records?, output, reset, &options),
            Self::Source { .. } => {
                check_source(|context| Ok(Compared(open(context)?, expected.clone())), &records?, reset, &options)
            }
        }
    }
}

/// The texts of a test's records by their canonical forms, so that spaces and the order of fields make no difference.
#[derive(Clone)]
struct Expected(Rc<BTreeMap<String, Json>>);

impl Expected {
    fn new(records: &[Box<RawValue>]) -> Result<Self> {
        let entry = |record: &RawValue| crossed(record.get()).and_then(|record| Ok((canonical(&record)?, record)));
        Ok(Self(Rc::new(records.iter().map(|record| entry(record)).collect::<Result<_>>()?)))
    }

    /// Returns the text of the test's record that equals this one, if there is one.
    fn as_given(&self, record: &str) -> Result<Json> {
        let record = crossed(record)?;
        Ok(self.0.get(&canonical(&record)?).cloned().unwrap_or(record))
    }
}

/// Returns a record as it is after it has crossed between a connector and the operators.
fn crossed(record: &str) -> Result<Json> {
    // Only a connector of bytes gets this tag.
    if record.starts_with(&tag_start("bytes")) {
        return Ok(record.to_owned());
    }
    // The language has tagged a long integer, so it needs the tag.
    TAGS_LONG_INTEGERS.set(TAGS_LONG_INTEGERS.get() || record.contains(&tag_start("number")));
    Ok(JsonText::decode(plain(record)?.as_bytes())?)
}

/// A source whose equal records have equal texts.
struct Compared(Custom, Expected);

impl SourceReader for Compared {
    type Record = Json;

    fn splits(&mut self) -> Result<Vec<String>> {
        self.0.splits()
    }

    fn poll(&mut self, split: &str, offset: &str, bytes_max: usize) -> Result<Polled<Json>> {
        let polled = self.0.poll(split, offset, bytes_max)?;
        Ok(Polled {
            records: polled.records.iter().map(|record| self.1.as_given(record)).collect::<Result<_>>()?,
            ..polled
        })
    }

    fn checkpointed(&mut self, split: &str, offset: &str) -> Result<()> {
        self.0.checkpointed(split, offset)
    }

    fn backlog(&mut self, split: &str, offset: &str) -> Result<Option<u64>> {
        self.0.backlog(split, offset)
    }

    fn tick(&mut self) -> Result<()> {
        self.0.tick()
    }
}
