//! Reads a Parquet file into chunks of columns and writes them again, and prints the processor time of both in seconds.
//! `tests/oracles/lake/parquet_rate.py` compares that with PyArrow.
//!
//! Arguments: the file, its schema, and a folder for the output.

#![allow(clippy::print_stdout, reason = "the result")]

use std::error::Error;
use std::sync::Arc;

use millrace_connector_api::{
    AccessPolicy, CollectSender, ConnectorError, PollStatus, SinkContext, SourceContext, TaskLog,
};
use millrace_connector_file::CONNECTORS;
use millrace_types::{BATCH_BYTES, CrashPoints, JobId, NodeId, Timestamp};
use millrace_wire::{BatchBuilder, BatchView};
use rustix::time::{ClockId, clock_gettime};
use serde_json::{Value, json};

const ROUNDS: u32 = 5;

struct Quiet;

impl TaskLog for Quiet {
    fn line(&self, _: &str) {}
}

#[async_trait::async_trait]
impl CollectSender for Quiet {
    async fn send(&self, _: Vec<Vec<u8>>) -> Result<(), ConnectorError> {
        Ok(())
    }
}

fn processor_seconds() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}

async fn read(options: &Value, mut take: impl FnMut(BatchView)) -> Result<(), ConnectorError> {
    let (source, policy) = ((CONNECTORS.sources[0].read)(&options.to_string())?, AccessPolicy::unrestricted());
    let splits = source.splits(None, 1, &policy).await?.splits;
    let mut reader = source.reader(SourceContext::alone(policy, Arc::new(Quiet)))?;
    let mut out = BatchBuilder::new(reader.flags());
    for split in splits {
        let (mut offset, mut status) = (Vec::new(), PollStatus::More);
        while status != PollStatus::Finished {
            let polled = reader.poll(&split, &offset, &mut out, BATCH_BYTES as usize).await?;
            (offset, status) = (polled.offset, polled.status);
            take(out.finish_view());
        }
    }
    Ok(())
}

async fn write(options: &Value, round: u32, batches: &[BatchView]) -> Result<(), ConnectorError> {
    let context = SinkContext {
        job: JobId::from_bytes([0; 16]),
        submitted_at: Timestamp(round.into()),
        other_jobs: Vec::new(),
        node: NodeId(0),
        takes_json: false,
        subtask: 0,
        parallelism: 1,
        attempt: 0,
        checkpointed: false,
        restored: None,
        lineage: None,
        policy: AccessPolicy::unrestricted(),
        crash_points: CrashPoints::default(),
        log: Arc::new(Quiet),
        collect: Arc::new(Quiet),
    };
    let mut sink = (CONNECTORS.sinks[0].read)(&options.to_string())?.open(context).await?;
    for batch in batches {
        sink.write(batch).await?;
    }
    sink.end_input().await?;
    sink.finish().await
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [file, schema, folder] = &arguments[..] else { return Err("the arguments are FILE SCHEMA FOLDER".into()) };
    let source = json!({ "paths": [file], "format": "parquet", "schema": schema, "chunks": true });
    let sink = json!({ "path": folder, "format": "parquet", "schema": schema, "chunks": true });
    let (mut batches, mut reading, mut writing) = (Vec::new(), f64::MAX, f64::MAX);
    read(&source, |batch| batches.push(batch)).await?;
    for round in 0..ROUNDS {
        let began = processor_seconds();
        read(&source, drop).await?;
        let between = processor_seconds();
        write(&sink, round, &batches).await?;
        (reading, writing) = (reading.min(between - began), writing.min(processor_seconds() - between));
    }
    println!("{reading} {writing}");
    Ok(())
}
