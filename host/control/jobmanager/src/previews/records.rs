//! The input of a test: lines that the user has sent, or the recent records of a job.

use bytes::Bytes;
use millrace_graph::{Format, JobGraph};
use millrace_protocol::{InputSample, RECENT_ROW_BYTES_MAX, RECENT_ROWS_MAX};
use millrace_rest_api::SourceSample;
use millrace_types::{NodeId, format_bytes};
use millrace_wire::{BatchView, encode_fields};
use serde::de::IgnoredAny;

use super::endpoints::{Endpoint, counterparts};
use super::output::first_records;
use crate::error::DispatcherError;
use crate::in_memory::specs::all_edges;
use crate::trial::SOURCE_SAMPLES_MAX;

const INPUT_RECORDS_MAX: usize = 10_000;
const INPUT_BYTES_MAX: usize = 4 * 1024 * 1024;

#[derive(Clone)]
pub(super) struct Record {
    /// Its position in the whole input, from 1.
    pub number: usize,
    pub source: NodeId,
    pub timestamp: Option<i64>,
    pub payload: Bytes,
}

/// Reads a record from each line. As in a stream, a blank line is a record only for a source of text.
pub(super) fn parse(
    sources: &[Endpoint],
    inputs: &[(Option<String>, Bytes)],
    now_ms: i64,
) -> Result<Vec<Record>, DispatcherError> {
    let too_large = || {
        let bytes = format_bytes(INPUT_BYTES_MAX as u64);
        DispatcherError::Invalid(format!("a test takes at most {INPUT_RECORDS_MAX} records and {bytes}: send fewer"))
    };
    if inputs.iter().map(|(_, text)| text.len()).sum::<usize>() > INPUT_BYTES_MAX {
        return Err(too_large());
    }

    let mut records = Vec::new();
    for (name, text) in inputs {
        let source = find_source(sources, name.as_deref())?;
        for line in text.split_inclusive(|byte| *byte == b'\n') {
            let line = line.strip_suffix(b"\n").unwrap_or(line);
            if source.format != Format::Raw && line.trim_ascii().is_empty() {
                continue;
            }

            let number = records.len() + 1;
            if number > INPUT_RECORDS_MAX {
                return Err(too_large());
            }

            let payload =
                encode(line.strip_suffix(b"\r").unwrap_or(line), source, number - 1, now_ms).map_err(|why| {
                    DispatcherError::Invalid(format!(
                        "record {number} does not suit the source \"{}\": {why}",
                        source.name
                    ))
                })?;
            records.push(Record { number, source: source.id, timestamp: Some(now_ms), payload });
        }
    }

    if records.is_empty() {
        return Err(DispatcherError::Invalid("the input is empty: send one record on each line".to_owned()));
    }
    Ok(records)
}

fn find_source<'a>(sources: &'a [Endpoint], name: Option<&str>) -> Result<&'a Endpoint, DispatcherError> {
    let found = match (name, sources) {
        (_, []) => {
            let text = "the code generates its own records, and reads no connector that a test could replace";
            return Err(DispatcherError::Invalid(text.to_owned()));
        }
        (Some(name), _) => sources.iter().find(|source| source.name == name || source.node.uid == name),
        (None, [only]) => Some(only),
        (None, _) => None,
    };

    found.ok_or_else(|| {
        let fields: Vec<String> = sources.iter().map(|source| format!("\"input.{}\"", source.name)).collect();
        DispatcherError::Invalid(format!(
            "name the source of the records, with one of the fields {}",
            fields.join(", ")
        ))
    })
}

pub(super) fn encode(line: &[u8], source: &Endpoint, offset: usize, now_ms: i64) -> Result<Bytes, String> {
    if let Some(kafka) = &source.kafka
        && !line.trim_ascii_start().starts_with(b"[")
    {
        let record = serde_json::from_slice(line).map_err(|error| format!("it is not a JSON object ({error})"))?;
        return Ok(kafka.encode(&record, offset, now_ms)?.into());
    }

    let format = source.format;
    if format == Format::Fields {
        let fields: Vec<String> = serde_json::from_slice(line)
            .map_err(|_| r#"write its fields as a JSON array of strings, such as ["tea", "2"]"#)?;
        let mut payload = Vec::new();
        encode_fields(fields.iter().map(String::as_bytes), &mut payload).map_err(|error| error.to_string())?;
        return Ok(payload.into());
    }

    if format == Format::Json {
        serde_json::from_slice::<IgnoredAny>(line).map_err(|error| format!("it is not JSON ({error})"))?;
    }
    Ok(Bytes::copy_from_slice(line))
}

/// Assigns the input that a job's operators remember to its sources.
pub(super) fn recent(graph: &JobGraph, sources: &[Endpoint], mut samples: Vec<InputSample>) -> Vec<Record> {
    let edges = all_edges(graph);
    let mut records = Vec::new();

    for source in sources {
        for edge in edges.iter().filter(|edge| edge.source == source.id) {
            // The sources of a union share a sample, which only the first one takes.
            let is_of_edge = |sample: &mut InputSample| sample.node == edge.target && sample.port == edge.target_port;
            let taken = samples.extract_if(.., is_of_edge).filter_map(|sample| BatchView::parse(sample.batch).ok());
            let batches: Vec<BatchView> = taken.filter(|batch| !batch.is_empty()).collect();

            for row in batches.iter().take(SOURCE_SAMPLES_MAX).flat_map(BatchView::rows) {
                records.push(Record {
                    number: records.len() + 1,
                    source: source.id,
                    timestamp: row.timestamp,
                    payload: Bytes::copy_from_slice(row.payload),
                });
            }

            // The source's other consumers have received the same records.
            if !batches.is_empty() {
                break;
            }
        }
    }
    records
}

/// Says which of a job's records [`recent`] has returned.
pub(super) fn coverage(recent: &[Record]) -> String {
    let size = format_bytes(RECENT_ROW_BYTES_MAX as u64);
    let omitted = format!("Tasks forget their records when they restart, and omit those with a secret or over {size}.");
    if recent.is_empty() {
        return format!("The job remembers no recent records: send some in the field `input`. {omitted}");
    }
    format!(
        "The sample has up to the last {RECENT_ROWS_MAX} records from each of up to {SOURCE_SAMPLES_MAX} subtasks \
         per source. {omitted}"
    )
}

/// Addresses the running version's records to the sources of the new version, and notes how those differ.
pub(super) fn readdress(
    records: &[Record],
    old: &[Endpoint],
    new: &[Endpoint],
    notes: &mut Vec<String>,
) -> Vec<Record> {
    let has_fields = |source: &Endpoint| source.format == Format::Fields;
    let mut readdressed = Vec::new();

    for (source, counterpart) in old.iter().zip(counterparts(old, new)) {
        let name = &source.name;
        let Some(target) = counterpart.map(|at| &new[at]).filter(|target| has_fields(target) == has_fields(source))
        else {
            notes.push(format!("The new version has no source for the records of \"{name}\"."));
            continue;
        };
        if target.node.kind != source.node.kind {
            notes.push(format!(
                "The options of the source \"{name}\" change, so it may deliver other records than these."
            ));
        }

        let own = records.iter().filter(|record| record.source == source.id);
        readdressed.extend(own.map(|record| Record { source: target.id, ..record.clone() }));
    }

    readdressed.sort_by_key(|record| record.number);
    readdressed
}

pub(super) fn show(sources: &[Endpoint], records: &[Record]) -> Vec<SourceSample> {
    let mut samples = Vec::new();
    for source in sources {
        let own = || records.iter().filter(|record| record.source == source.id);
        samples.push(SourceSample {
            source: source.name.clone(),
            count: own().count() as u64,
            records: first_records(own().flat_map(|record| source.texts_of(&record.payload))),
        });
    }
    samples
}
