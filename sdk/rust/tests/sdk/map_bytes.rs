//! `map_bytes` gives the same records whether or not it works directly on batches.

use std::io::Write;

use millrace::prelude::*;
use millrace::testing::{OperatorHarness, PipelineOptions, PipelineOutput, run_pipeline};
use millrace::{Opaque, RecordBuffer};

/// Uses every way to write to the buffer, which must hold nothing but this record.
fn describe(record: &[u8], out: &mut RecordBuffer<'_>) -> Result<()> {
    if record == b"poison" {
        return Err(Error::msg("a bad record"));
    }
    out.extend_from_slice(record);
    out.reverse();
    out.push(b'|');
    out.extend(record.iter().take(2).copied());
    let written = out.len();
    Ok(write!(out, "|{written}")?)
}

fn described(record: &[u8]) -> Vec<u8> {
    let reversed: Vec<u8> = record.iter().rev().copied().collect();
    let front = &record[..record.len().min(2)];
    [&reversed, &b"|"[..], front, format!("|{}", record.len() + 1 + front.len()).as_bytes()].concat()
}

/// Includes an empty record, one that is not UTF-8, and one that is larger than a batch.
fn records() -> Vec<Vec<u8>> {
    let short = (0..50).map(|number| format!("record {number}").into_bytes());
    short.chain([Vec::new(), vec![0xff, 0], vec![b'x'; 70_000], b"last".to_vec()]).collect()
}

fn source(env: &Environment) -> Stream<Vec<u8>> {
    env.from_source(KafkaSource::bytes("kafka:9092", ["in"]), "in")
}

fn sink() -> NativeSink<Raw> {
    KafkaSink::bytes("kafka:9092", "out")
}

fn run(build: fn(&Environment), options: &PipelineOptions) -> Result<PipelineOutput> {
    let builder = move |env: &Environment, _: &Args| {
        build(env);
        Ok(())
    };
    run_pipeline(builder, options)
}

/// Pipelines in which the operator is next to the source, to the sink, to both, or has a second reader.
const PIPELINES: [fn(&Environment); 4] = [
    |env| drop(source(env).map_bytes(describe).name("describe").sink_to(sink(), "out")),
    |env| drop(source(env).filter(|_| true).map_bytes(describe).name("describe").sink_to(sink(), "out")),
    |env| drop(source(env).map_bytes(describe).name("describe").filter(|_| true).sink_to(sink(), "out")),
    |env| {
        let mapped = source(env).map_bytes(describe).name("describe");
        mapped.sink_to(DiscardSink::new(), "nowhere");
        mapped.sink_to(sink(), "out");
    },
];

#[test]
fn every_pipeline_gives_the_same_records() {
    let expected: Vec<_> = records().iter().map(|record| described(record)).collect();
    for (number, pipeline) in PIPELINES.into_iter().enumerate() {
        let whole = PipelineOptions::new().input("in", records());
        let cut_up = (0..8).map(|seed| PipelineOptions::new().input("in", records()).discard_instances(seed));
        for options in cut_up.chain([whole]) {
            assert!(run(pipeline, &options).unwrap().rows("out").unwrap() == expected, "pipeline {number}");
        }
    }
}

#[test]
fn an_error_names_the_operator() {
    for pipeline in PIPELINES {
        let error = run(pipeline, &PipelineOptions::new().lines("in", ["good", "poison"])).err().unwrap();
        assert_eq!(error.to_string(), "operator 'describe': a bad record");
    }
}

#[test]
fn other_formats_on_raw_edges_are_still_decoded_and_encoded() {
    let record = b"abc".to_vec();
    let decoding = |env: &Environment| {
        let source = NativeSource::<Vec<u8>, Opaque>::new("kafka");
        env.from_source(source, "in").map_bytes(describe).sink_to(sink(), "out");
    };
    let output = run(decoding, &PipelineOptions::new().input("in", [record.to_bytes()])).unwrap();
    assert_eq!(output.rows("out").unwrap(), [described(&record)]);

    let encoding = |env: &Environment| {
        source(env).map_bytes(describe).sink_to(NativeSink::<Opaque>::new("kafka"), "out");
    };
    let output = run(encoding, &PipelineOptions::new().input("in", [record.clone()])).unwrap();
    assert_eq!(output.rows("out").unwrap(), [described(&record).to_bytes()]);
}

#[test]
fn decoded_records_keep_their_timestamps() {
    let mut harness = OperatorHarness::new(|records: Stream<Vec<u8>>| records.map_bytes(describe)).unwrap();
    harness.push_at(b"a".to_vec(), 7).unwrap();
    harness.push(b"b".to_vec()).unwrap();
    assert_eq!(harness.take_outputs_at().unwrap(), [(described(b"a"), Some(7)), (described(b"b"), None)]);
}
