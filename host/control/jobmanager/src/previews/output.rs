//! Collects the output of a test as text.

use millrace_connector_api::RecordCheck;
use millrace_connector_registry::sink;
use millrace_graph::{JobGraph, NodeKind};
use millrace_types::{NodeId, format_bytes};
use millrace_wire::BatchView;

use super::answers::PreparedAnswers;
use super::endpoints::{Endpoint, sinks};
use crate::error::DispatcherError;
use crate::in_memory::graph::Sinks;

/// Maximum size of the output of one run.
const OUTPUT_BYTES_MAX: usize = 16 * 1024 * 1024;

/// A list of records in a response ends when it has reached one of these.
const SHOWN_RECORDS_MAX: usize = 1_000;
const SHOWN_BYTES_MAX: usize = 1024 * 1024;

/// Number of refused records that are quoted.
const REFUSALS_MAX: usize = 10;

/// Maximum length of a record in an error, in characters.
pub(super) const QUOTED_CHARS_MAX: usize = 200;

/// The sinks that take any record.
const TOLERANT_SINKS: [&str; 3] = ["collect", "discard", "print"];

#[derive(Default)]
pub(super) struct Output {
    pub sinks: Vec<Endpoint>,
    /// The records of each of those.
    pub records: Vec<Vec<String>>,
    /// How many records the sinks would refuse, and the errors of the first ones.
    pub refused: usize,
    pub refusals: Vec<String>,
    /// The check of each sink, if it has one.
    checks: Vec<Option<RecordCheck>>,
    bytes: usize,
    pub answers: PreparedAnswers,
}

impl Output {
    pub fn of(graph: &JobGraph, answers: PreparedAnswers) -> Self {
        let sinks = sinks(graph);
        let check_of = |endpoint: &Endpoint| match &endpoint.node.kind {
            NodeKind::NativeSink(connector) => sink(connector).ok()?.record_check(endpoint.format),
            _ => None,
        };
        let checks = sinks.iter().map(check_of).collect();
        Self { records: vec![Vec::new(); sinks.len()], checks, sinks, answers, ..Self::default() }
    }

    /// Returns the names of the sinks that have got records, and that only a real job could show to accept them.
    pub fn unchecked_sinks(&self) -> Vec<&str> {
        let mut names = Vec::new();
        for ((sink, records), check) in self.sinks.iter().zip(&self.records).zip(&self.checks) {
            let NodeKind::NativeSink(connector) = &sink.node.kind else { continue };
            if check.is_none() && !records.is_empty() && !TOLERANT_SINKS.contains(&connector.connector.as_str()) {
                names.push(sink.name.as_str());
            }
        }
        names
    }

    fn check(&mut self, at: usize, payload: &[u8]) {
        let Some(Err(error)) = self.checks[at].as_mut().map(|check| check(payload)) else { return };

        self.refused += 1;
        if self.refusals.len() < REFUSALS_MAX {
            let sink = &self.sinks[at];
            let text = sink.texts_of(payload).next().unwrap_or_default();
            self.refusals.push(format!("the sink \"{}\" would refuse {text:.QUOTED_CHARS_MAX$}: {error}", sink.name));
        }
    }

    pub fn is_empty(&self) -> bool {
        self.records.iter().all(Vec::is_empty)
    }
}

impl Sinks for Output {
    fn accept(&mut self, node: NodeId, batch: &BatchView) -> Result<(), DispatcherError> {
        let Some(at) = self.sinks.iter().position(|sink| sink.id == node) else { return Ok(()) };
        batch.rows().for_each(|row| self.check(at, row.payload));

        for text in batch.rows().flat_map(|row| self.sinks[at].texts_of(row.payload)) {
            self.bytes += size_of::<String>() + text.len();
            if self.bytes > OUTPUT_BYTES_MAX {
                let limit = format_bytes(OUTPUT_BYTES_MAX as u64);
                return Err(DispatcherError::Invalid(format!(
                    "the output of a test may take {limit}: send fewer records"
                )));
            }
            self.records[at].push(text);
        }
        Ok(())
    }

    fn results_of(&mut self, node: NodeId, batch: &BatchView) -> Result<Option<BatchView>, DispatcherError> {
        let Some(lookup) = self.sinks.iter().find(|sink| sink.id == node) else { return Ok(None) };
        self.answers.results(lookup, batch)
    }
}

/// Returns as many records as a response shows.
pub(super) fn first_records(records: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut shown = Vec::new();
    let mut bytes = 0;
    for record in records.into_iter().take(SHOWN_RECORDS_MAX) {
        bytes += record.len();
        shown.push(record);
        if bytes >= SHOWN_BYTES_MAX {
            break;
        }
    }
    shown
}
