//! The options `execution.failed-records` of a run.

use millrace_connector_api::Delivery;
use millrace_connector_registry::{sink, source};
use millrace_graph::{JobGraph, NativeConnector, NodeKind};
use millrace_protocol::{FAILED_COUNT_OPTION, FAILED_PERCENT_OPTION, FailedRecordSettings};
use millrace_types::parse_duration_ms;
use serde_json::{Value, json};

pub(crate) const MODE: &str = "execution.failed-records";
pub(crate) const CAREFUL_TIME: &str = "execution.failed-records.careful-time";
pub(crate) const STREAM: &str = "execution.failed-records.stream";
pub(crate) const TOPIC: &str = "execution.failed-records.topic";
pub(crate) const BROKERS: &str = "execution.failed-records.brokers";

const ID_PREFIX: &str = "transactional-id-prefix";

/// The highest limit on a job's failed records. The leader keeps their names in memory.
const COUNT_MAX: u32 = 100_000;

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct FailedRecordOptions {
    settings: FailedRecordSettings,
    has_careful_time: bool,
    stream: Option<String>,
    topic: Option<String>,
    brokers: Option<String>,
}

fn nodes(graph: &JobGraph) -> impl Iterator<Item = &NodeKind> {
    graph.vertices.iter().flat_map(|vertex| &vertex.nodes).map(|(_, node)| &node.kind)
}

/// Returns whether a restart neither repeats rows in a sink nor loses input.
fn restarts_unseen(graph: &JobGraph, is_checkpointed: bool) -> bool {
    nodes(graph).all(|kind| match kind {
        NodeKind::NativeSink(connector)
            if connector.connector == "discard"
                || connector.committed_sink().or_else(|| connector.stored_sink()).is_some() =>
        {
            true
        }
        NodeKind::NativeSink(connector) if is_checkpointed => {
            let delivery = sink(connector).map(|sink| sink.properties().delivery);
            matches!(delivery, Ok(Delivery::ExactlyOnce | Delivery::ExactlyOnceWithCheckpoints))
        }
        // Some subtasks may have published their output already.
        NodeKind::NativeSink(_) => false,
        NodeKind::NativeSource(connector) => {
            is_checkpointed || source(connector).is_ok_and(|source| !source.is_endless())
        }
        NodeKind::NativeOperator(_) | NodeKind::Source(_) | NodeKind::Operator(_) => true,
    })
}

impl FailedRecordOptions {
    /// The error says which values are valid.
    pub(crate) fn set(&mut self, key: &str, value: &str) -> Result<(), String> {
        let value = value.trim();
        let text = || Some(value.to_owned()).filter(|text| !text.is_empty());
        let upto = |max| {
            value
                .parse()
                .ok()
                .filter(|number| (1..=max).contains(number))
                .ok_or(format!("write a whole number from 1 to {max}"))
        };
        match (key, &*value.to_ascii_lowercase()) {
            (MODE, mode @ ("skip" | "fail")) => self.settings.skips = mode == "skip",
            (MODE, _) => return Err("write fail or skip".to_owned()),
            (FAILED_COUNT_OPTION, _) => self.settings.count_max = upto(COUNT_MAX)?,
            (FAILED_PERCENT_OPTION, _) => self.settings.percent_max = upto(100)?,
            (CAREFUL_TIME, time) => {
                let time = (time != "always").then(|| parse_duration_ms(time)).transpose();
                self.settings.careful_ms = time.map_err(|error| format!("{error}, or write always"))?;
                self.has_careful_time = true;
            }
            (STREAM, _) => self.stream = text(),
            (TOPIC, _) => self.topic = text(),
            _ => self.brokers = text(),
        }
        Ok(())
    }

    /// Returns the settings of a job's tasks. They are always careful if users would notice the restart that it takes
    /// to become so.
    pub(crate) fn settings(&self, graph: &JobGraph, is_checkpointed: bool) -> FailedRecordSettings {
        let may_restart = !self.settings.skips || self.has_careful_time || restarts_unseen(graph, is_checkpointed);
        let has_sink = !matches!(self.sink(graph, is_checkpointed), Ok(None));
        FailedRecordSettings { has_sink, careful_ms: self.settings.careful_ms.filter(|_| may_restart), ..self.settings }
    }

    /// Returns the sink that gets the skipped records, if the run names one.
    pub(crate) fn sink(&self, graph: &JobGraph, is_checkpointed: bool) -> Result<Option<NativeConnector>, String> {
        let (connector, options) = match (&self.stream, &self.topic) {
            (_, None) if self.brokers.is_some() => return Err(format!("{BROKERS} needs {TOPIC}")),
            (None, None) => return Ok(None),
            _ if !self.settings.skips => {
                return Err(format!(
                    "a stream or topic for failed records needs {MODE}=skip: set that option, or remove the stream or \
                     topic"
                ));
            }
            (Some(_), Some(_)) => return Err(format!("set either {STREAM} or {TOPIC}")),
            (Some(name), None) => ("stream", json!({ "name": name })),
            (None, Some(topic)) => ("kafka", self.kafka_options(topic, graph, is_checkpointed)?),
        };
        let name = json!(self.stream.as_ref().or(self.topic.as_ref()));
        let sources = nodes(graph).filter(|kind| kind.is_source()).filter_map(|kind| options_of(kind, connector));
        let mut read = sources.flat_map(|it| {
            it["topics"].as_array().cloned().unwrap_or_else(|| vec![it["name"].clone(), it["topics"].clone()])
        });
        if read.any(|read| read == name) {
            return Err(format!(
                "the job reads {name}, so it would read its own failed records again: choose another destination for \
                 them"
            ));
        }
        Ok(Some(NativeConnector { connector: connector.to_owned(), options: options.to_string() }))
    }

    fn kafka_options(&self, topic: &str, graph: &JobGraph, is_checkpointed: bool) -> Result<Value, String> {
        let mut options = json!({ "topic": topic, "properties": self.properties(graph)? });
        // The broker's access rules may allow only transactions that are named like the job's own.
        let own = nodes(graph).find_map(|kind| Some(options_of(kind, "kafka")?[ID_PREFIX].as_str()?.to_owned()));
        if !is_checkpointed {
            options["guarantee"] = json!("at-least-once");
        } else if let Some(own) = own {
            options[ID_PREFIX] = json!(own + "-failed");
        }
        Ok(options)
    }

    fn properties(&self, graph: &JobGraph) -> Result<Value, String> {
        if let Some(brokers) = &self.brokers {
            return Ok(json!({ "bootstrap.servers": brokers }));
        }
        let first = nodes(graph).find_map(|kind| options_of(kind, "kafka")?.get("properties").cloned());
        first.ok_or_else(|| format!("the job has no Kafka connector whose brokers {TOPIC} could use: set {BROKERS}"))
    }
}

fn options_of(kind: &NodeKind, connector: &str) -> Option<Value> {
    serde_json::from_str(&kind.native_connector().filter(|native| native.connector == connector)?.options).ok()
}
