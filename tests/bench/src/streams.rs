//! Streams beside one Kafka broker with `acks=all` on the same disk: single records from one client and from many, large
//! bodies, the memory for a growing stream, and the time from a post to a job.
//!
//! A stream acknowledges records when they are on the disk. A broker does that only for a topic with
//! `flush.messages=1`, so it is measured with and without that option.

mod latency;
mod writers;

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use millrace_tests::kafka_broker::KafkaBroker;
use serde::Serialize;

use crate::process::{Standalone, cpu_seconds_of};
use latency::Latency;
use writers::{RECORD_BYTES, Target, Writers};

const CROWD: usize = 64;
const RATE_TIME: Duration = Duration::from_secs(4);

/// Time for the JVM to compile what handles requests.
const JIT_TIME: Duration = Duration::from_secs(15);

/// Clients, records in a request, and requests of the large bodies: 1 GB in all.
const LARGE_CLIENTS: usize = 4;
const LARGE_RECORDS: usize = 10_000;
const LARGE_REQUESTS: usize = 1_000;

/// Single records of one client, each a write of its own, for each step of the growing stream.
const STEP_WRITES: usize = 2_000;
const STEPS: usize = 4;

/// Takes back the options by which tests make a broker look at its logs all the time.
const CALM: &str = "log.cleaner.backoff.ms=15000\nlog.retention.check.interval.ms=300000\n\
                    transaction.abort.timed.out.transaction.cleanup.interval.ms=10000\n";

#[derive(Debug, Serialize)]
pub struct Measured {
    rates: Vec<Rates>,
    /// The process's private memory after each step of the growing stream, and after all of it was read.
    memory_mb: Vec<u64>,
    /// To a job's results, and through a job into a second stream.
    latencies: [Latency; 2],
}

#[derive(Debug, Serialize)]
struct Rates {
    name: &'static str,
    one_client_per_s: f64,
    crowd_per_s: f64,
    large_mb_per_s: f64,
    /// Counts the processor time of the server only.
    large_mb_per_cpu_s: f64,
}

/// Measures with its own cluster and broker, one after the other, and prints the results.
pub async fn measure(folder: &Path) -> Result<Measured> {
    let cluster = Standalone::start(&folder.join("streams-cluster"))?;
    let address = cluster.client.base_url().strip_prefix("http://").context("an address")?;
    let latencies = latency::through_jobs(&cluster, address, folder).await?;
    for (way, Latency { median_ms, p99_ms }) in ["a job's results", "a job → stream → follower"].iter().zip(&latencies)
    {
        println!("post → {way}: {median_ms:.1} ms at the median, {p99_ms:.1} ms at p99");
    }
    println!("\n{:<26} 1 client/s  {CROWD} clients/s  ratio  large: MB/s  MB per CPU-second", "");
    let own = rates("stream", Target::Stream(address, "rates"), || cluster.cpu_seconds()).await?;
    let memory_mb = growth(&cluster, address).await?;
    drop(cluster);

    let (broker, process) = KafkaBroker::start_measured(folder, CALM).await?;
    broker.python("create('warm')\ncreate('cached')\ncreate('flushed', 1, {'flush.messages': '1'})")?;
    let address = broker.address();
    Writers::connect(Target::Topic(&address, "warm"), CROWD, 1).await?.rate(JIT_TIME).await?;
    Writers::connect(Target::Topic(&address, "warm"), LARGE_CLIENTS, LARGE_RECORDS).await?.send(LARGE_REQUESTS).await?;
    broker.python("delete('warm')")?;
    let mut all = vec![own];
    for (name, topic) in [("Kafka, flush.messages=1", "flushed"), ("Kafka, without flushing", "cached")] {
        all.push(rates(name, Target::Topic(&address, topic), || cpu_seconds_of(process)).await?);
    }
    println!(
        "\nprivate memory in MB, at each {STEP_WRITES} writes and 250 MB of a stream, and after reading it: {memory_mb:?}"
    );
    Ok(Measured { rates: all, memory_mb, latencies })
}

async fn rates(name: &'static str, target: Target<'_>, cpu_seconds: impl Fn() -> Result<f64>) -> Result<Rates> {
    let one_client_per_s = Writers::connect(target, 1, 1).await?.rate(RATE_TIME).await?;
    let crowd_per_s = Writers::connect(target, CROWD, 1).await?.rate(RATE_TIME).await?;
    let mut writers = Writers::connect(target, LARGE_CLIENTS, LARGE_RECORDS).await?;
    let (began, before) = (Instant::now(), cpu_seconds()?);
    writers.send(LARGE_REQUESTS).await?;
    let mb = (LARGE_REQUESTS * LARGE_RECORDS * RECORD_BYTES) as f64 / 1e6;
    let (large_mb_per_s, large_mb_per_cpu_s) = (mb / began.elapsed().as_secs_f64(), mb / (cpu_seconds()? - before));
    let ratio = crowd_per_s / one_client_per_s;
    println!(
        "{name:<26} {one_client_per_s:>10.0}  {crowd_per_s:>12.0}  {ratio:>5.1}  {large_mb_per_s:>11.0}  \
         {large_mb_per_cpu_s:>17.0}"
    );
    Ok(Rates { name, one_client_per_s, crowd_per_s, large_mb_per_s, large_mb_per_cpu_s })
}

/// Lets a stream grow in bytes and in writes, and reads it.
async fn growth(cluster: &Standalone, address: &str) -> Result<Vec<u64>> {
    let target = Target::Stream(address, "growing");
    let mut memory_mb = Vec::new();
    for _ in 0..STEPS {
        Writers::connect(target, 1, LARGE_RECORDS).await?.send(LARGE_REQUESTS / STEPS).await?;
        Writers::connect(target, 1, 1).await?.send(STEP_WRITES).await?;
        memory_mb.push(cluster.private_memory_mb().await?);
    }
    let mut response = reqwest::get(format!("http://{address}/v1/streams/growing")).await?;
    let mut bytes = 0;
    while let Some(chunk) = response.chunk().await? {
        bytes += chunk.len();
    }
    let records = LARGE_REQUESTS * LARGE_RECORDS + STEPS * STEP_WRITES;
    ensure!(bytes == records * (RECORD_BYTES + 1), "the stream has {bytes} bytes");
    memory_mb.push(cluster.private_memory_mb().await?);
    Ok(memory_mb)
}
