//! Keyed state and windows with exactly-once checkpoints each second, compared with native loops that keep the same
//! state without checkpoints.

use std::fmt;

use anyhow::Result;
use millrace_tests::checkpoints::{self, Taken};
use serde::Serialize;

use crate::native;
use crate::process::Standalone;
use crate::queries::{NATIVE_ONE_IN, aligned_arguments, thread_seconds};

/// Checkpoint interval.
const INTERVAL: (&str, &str) = ("execution.checkpointing.interval", "1 s");

/// A query on a backend.
pub struct Stateful {
    pub name: &'static str,
    backend: &'static str,
    records: u64,
}

/// The queries, in the order of the table.
pub const STATEFUL: [Stateful; 6] = [
    Stateful { name: "wc", backend: "hashmap", records: 12_000_000 },
    Stateful { name: "wc", backend: "disk", records: 12_000_000 },
    Stateful { name: "q5", backend: "hashmap", records: 48_000_000 },
    Stateful { name: "q5", backend: "disk", records: 48_000_000 },
    Stateful { name: "q7", backend: "hashmap", records: 160_000_000 },
    Stateful { name: "q8", backend: "hashmap", records: 160_000_000 },
];

/// One line of `target/bench.json`.
#[derive(Debug, Serialize)]
pub struct Measured {
    name: &'static str,
    backend: &'static str,
    parallelism: u32,
    records: u64,
    records_per_cpu_s: u64,
    native_records_per_cpu_s: u64,
    checkpoints: usize,
    checkpoint_ms_p50: u64,
    checkpoint_bytes: u64,
    state_bytes: u64,
    pause_ms_max: u64,
    rss_mb: u64,
}

pub const HEADER: &str = "with checkpoints  p   records/CPU-s   native loop  ratio  checkpoints  \
                          ms p50      bytes  pause max  peak memory";

impl fmt::Display for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ours = self.records_per_cpu_s as f64;
        let native = self.native_records_per_cpu_s as f64;
        write!(
            f,
            "{:<4}{:<12}{:>3} {:>13.2} M {:>11.2} M {:>6.2} {:>12} {:>7} {:>10} {:>7} ms {:>9} MB",
            self.name,
            self.backend,
            self.parallelism,
            ours / 1e6,
            native / 1e6,
            ours / native,
            self.checkpoints,
            self.checkpoint_ms_p50,
            self.checkpoint_bytes,
            self.pause_ms_max,
            self.rss_mb
        )
    }
}

fn median(numbers: impl Iterator<Item = u64>) -> u64 {
    let mut numbers: Vec<u64> = numbers.collect();
    numbers.sort_unstable();
    numbers.get(numbers.len() / 2).copied().unwrap_or_default()
}

impl Stateful {
    /// Runs the native loop and then the query.
    pub async fn measure(&self, cluster: &Standalone, bundle: &str, parallelism: u32) -> Result<Measured> {
        let native_records = self.records / NATIVE_ONE_IN;
        let began = thread_seconds();
        native::run(self.name, native_records)?;
        let native_s = thread_seconds() - began;

        cluster.forget_peak()?;
        let cpu_before = cluster.cpu_seconds()?;
        let arguments = aligned_arguments(self.name, self.records, parallelism);
        let options = [INTERVAL, ("state.backend.type", self.backend)];
        let job = cluster.run_with(bundle, arguments, parallelism, &options).await?;
        cluster.wait_finished(&job).await?;
        let cpu_s = cluster.cpu_seconds()? - cpu_before;
        let rss_mb = cluster.peak_memory_mb()?;
        let taken = checkpoints::taken(&cluster.client, &job).await?;
        Ok(Measured {
            name: self.name,
            backend: self.backend,
            parallelism,
            records: self.records,
            records_per_cpu_s: (self.records as f64 / cpu_s) as u64,
            native_records_per_cpu_s: (native_records as f64 / native_s) as u64,
            checkpoints: taken.len(),
            checkpoint_ms_p50: median(taken.iter().map(|taken| taken.duration_ms)),
            checkpoint_bytes: median(taken.iter().map(|taken| taken.bytes)),
            state_bytes: median(taken.iter().map(|taken| taken.state_bytes)),
            pause_ms_max: taken.iter().map(|taken| taken.pause_ms).max().unwrap_or_default(),
            rss_mb,
        })
    }
}

/// Number of keys that change between two checkpoints.
const KEYS_CHANGING: u64 = 10_000;

/// Records per second: slow enough for slow machines, and for several checkpoints after all keys exist.
const RECORDS_PER_S: u64 = 1_000_000;

/// Number of records after all keys exist: enough for a few seconds.
const RECORDS_CHANGING: u64 = 8 * RECORDS_PER_S;

/// Checkpoint sizes for a state of this many keys, of which a constant number changes.
#[derive(Debug, Serialize)]
pub struct Weight {
    keys: u64,
    keys_changing: u64,
    checkpoint_bytes: u64,
    state_bytes: u64,
}

impl fmt::Display for Weight {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { keys, keys_changing, checkpoint_bytes, state_bytes } = self;
        write!(f, "{keys_changing} of {keys} keys change: {checkpoint_bytes} bytes a checkpoint, {state_bytes} in all")
    }
}

/// Measures the sizes of checkpoints.
pub async fn weight(cluster: &Standalone, bundle: &str, keys: u64) -> Result<Weight> {
    let events = (keys + RECORDS_CHANGING).to_string();
    let all = keys.to_string();
    let again = KEYS_CHANGING.to_string();
    let rate = RECORDS_PER_S.to_string();
    let arguments = ["--query", "keys", "--keys", &all, "--again", &again, "--events", &events, "--rate", &rate];
    let job = cluster.run_with(bundle, arguments.map(str::to_owned).to_vec(), 1, &[INTERVAL]).await?;
    cluster.wait_finished(&job).await?;
    let taken = checkpoints::taken(&cluster.client, &job).await?;
    // Uses the later half: by then all keys exist.
    let later: &[Taken] = &taken[taken.len() / 2..];
    Ok(Weight {
        keys,
        keys_changing: KEYS_CHANGING,
        checkpoint_bytes: median(later.iter().map(|taken| taken.bytes)),
        state_bytes: median(later.iter().map(|taken| taken.state_bytes)),
    })
}
