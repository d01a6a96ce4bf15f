//! Answers the lookups of a test from lines that the user has prepared.
//!
//! Each distinct record gets the next line, and the last line serves all further ones. A record keeps its answer when the
//! test runs it again.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use millrace_connector_registry::operator;
use millrace_graph::{JobGraph, NodeKind};
use millrace_types::Failure;
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};

use super::endpoints::{Endpoint, sinks};
use crate::error::DispatcherError;

#[derive(Clone, Default)]
pub(super) struct PreparedAnswers {
    /// The lines of each lookup, by its name or uid. Those without a name serve all other lookups.
    lines: Arc<BTreeMap<Option<String>, Vec<Bytes>>>,
    /// For each lookup, the line of each record that it has seen.
    assigned: Arc<Mutex<BTreeMap<String, BTreeMap<Bytes, usize>>>>,
}

impl PreparedAnswers {
    /// Reads the answers of a request, and checks that the graph has the lookups for them.
    pub fn parse(graph: &JobGraph, fields: &[(Option<String>, Bytes)]) -> Result<Self, DispatcherError> {
        let lookups: Vec<Endpoint> = sinks(graph).into_iter().filter(is_lookup).collect();
        let mut lines = BTreeMap::<_, Vec<Bytes>>::new();
        for (name, text) in fields {
            if !lookups
                .iter()
                .any(|lookup| name.as_ref().is_none_or(|name| [&lookup.name, &lookup.node.uid].contains(&name)))
            {
                let names: Vec<_> = lookups.iter().map(|lookup| &lookup.name).collect();
                return Err(DispatcherError::Invalid(format!(
                    "the answers fit no lookup of the code, which has these: {names:?}. Direct requests take no answers"
                )));
            }

            let filled = text.split(|byte| *byte == b'\n').filter(|line| !line.trim_ascii().is_empty());
            lines.entry(name.clone()).or_default().extend(filled.map(|line| text.slice_ref(line)));
        }
        Ok(Self { lines: Arc::new(lines), assigned: Arc::default() })
    }

    /// Returns the same answers for the test of another version.
    pub fn unassigned(&self) -> Self {
        Self { lines: Arc::clone(&self.lines), assigned: Arc::default() }
    }

    pub fn cover(&self, lookup: &Endpoint) -> bool {
        self.lines_of(lookup).is_some()
    }

    /// Returns a lookup's results for some records; `None` if it has no answers.
    pub fn results(&self, lookup: &Endpoint, records: &BatchView) -> Result<Option<BatchView>, DispatcherError> {
        let (NodeKind::NativeOperator(connector), Some(lines)) = (&lookup.node.kind, self.lines_of(lookup)) else {
            return Ok(None);
        };
        let failed = |error| Failure::from(error).in_operator(&lookup.name);
        let connector = operator(connector).map_err(failed)?;

        let mut assigned = self.assigned.lock().unwrap_or_else(PoisonError::into_inner);
        let assigned = assigned.entry(lookup.name.clone()).or_default();
        let mut results = BatchBuilder::new(BatchFlags { timestamped: records.flags().timestamped, keyed: false });
        for row in records.rows() {
            let record = Bytes::copy_from_slice(row.payload);
            let next_line = assigned.len().min(lines.len() - 1);
            let line = *assigned.entry(record.clone()).or_insert(next_line);
            results.push(row.timestamp, None, &connector.prepared_result(&record, &lines[line]).map_err(failed)?);
        }
        Ok(Some(results.finish_view()))
    }

    fn lines_of(&self, lookup: &Endpoint) -> Option<&Vec<Bytes>> {
        let names = [Some(lookup.name.clone()), Some(lookup.node.uid.clone()), None];
        names.iter().find_map(|name| self.lines.get(name)).filter(|lines| is_lookup(lookup) && !lines.is_empty())
    }
}

fn is_lookup(endpoint: &Endpoint) -> bool {
    matches!(endpoint.node.kind, NodeKind::NativeOperator(_))
}
