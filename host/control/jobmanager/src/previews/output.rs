//! Collects the output of a test as text.

use std::sync::Arc;

use millrace_formats::typed::{Chunk, Kind, RowType};
use millrace_graph::{Format, JobGraph};
use millrace_inspect::{Format as ShownFormat, show_record};
use millrace_types::{NodeId, format_bytes};
use millrace_wire::BatchView;

use super::endpoints::{Endpoint, sinks};
use crate::error::DispatcherError;
use crate::in_memory::graph::Sinks;

/// Maximum size of the output of one run.
const OUTPUT_BYTES_MAX: usize = 16 * 1024 * 1024;

/// A list of records in a response ends when it has reached one of these.
const SHOWN_RECORDS_MAX: usize = 1_000;
const SHOWN_BYTES_MAX: usize = 1024 * 1024;

#[derive(Default)]
pub(super) struct Output {
    pub sinks: Vec<Endpoint>,
    /// The records of each of those.
    pub records: Vec<Vec<String>>,
    bytes: usize,
}

impl Output {
    pub fn of(graph: &JobGraph) -> Self {
        let sinks = sinks(graph);
        Self { records: vec![Vec::new(); sinks.len()], sinks, bytes: 0 }
    }

    pub fn is_empty(&self) -> bool {
        self.records.iter().all(Vec::is_empty)
    }
}

impl Sinks for Output {
    fn accept(&mut self, node: NodeId, batch: &BatchView) -> Result<(), DispatcherError> {
        let Some(at) = self.sinks.iter().position(|sink| sink.id == node) else { return Ok(()) };
        let format = self.sinks[at].format;

        for text in batch.rows().flat_map(|row| texts_of(row.payload, format)) {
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
}

/// Returns a record as text, or as hexadecimal digits if it is binary. A chunk of columns gives each of its rows as JSON.
pub(super) fn texts_of(payload: &[u8], format: Format) -> Box<dyn Iterator<Item = String>> {
    if let Some(chunk) = decode_chunk(payload) {
        return Box::new((0..chunk.len()).map(move |row| {
            let mut json = Vec::new();
            chunk.put_json(row, &mut json);
            String::from_utf8_lossy(&json).into_owned()
        }));
    }

    let format = match format {
        Format::Raw | Format::Json => ShownFormat::Raw,
        Format::Fields => ShownFormat::Fields,
        Format::Msgpack => ShownFormat::Msgpack,
        Format::Internal => ShownFormat::Internal,
    };
    Box::new(std::iter::once(show_record(&[], payload, format, false).text))
}

fn decode_chunk(payload: &[u8]) -> Option<Chunk> {
    Chunk::rows_of(payload)?;

    // A chunk contains its schema. The expected one would only save parsing it.
    let expected = RowType::new([("unknown".to_owned(), Kind::Boolean.nullable())]).ok()?;
    Chunk::decode(payload, &Arc::new(expected)).ok()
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
