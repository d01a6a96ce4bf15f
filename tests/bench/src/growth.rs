//! The cost of more work: longer records, more subtasks. Time and memory should grow no faster than the work.

use std::fmt;
use std::path::Path;

use anyhow::Result;
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::repository;
use serde::Serialize;

use crate::process::Standalone;

/// Maximum number of subtasks of a vertex.
const PARALLELISM_MAX: u32 = 64;

/// Records of each run with more subtasks.
const EXCHANGED: u64 = 8_000_000;

/// Total size of the records of each length, in bytes.
const LONG_BYTES: u64 = 4_000_000_000;

/// One run.
#[derive(Debug, Serialize)]
pub struct Measured {
    work: String,
    records: u64,
    ns_per_record: f64,
    rss_mb: u64,
}

impl fmt::Display for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { work, records, ns_per_record, rss_mb } = self;
        write!(f, "{work:<32} {:>6.1} M records {ns_per_record:>9.0} ns each {rss_mb:>7} MB", *records as f64 / 1e6)
    }
}

/// A job to run, and the number of records that it processes.
struct Work<'a> {
    name: String,
    bundle: &'a Path,
    records: u64,
    arguments: Vec<String>,
    parallelism: u32,
}

impl Work<'_> {
    /// Runs the job in a fresh cluster, so that earlier runs do not affect the memory measurement.
    async fn run(self, folder: &Path) -> Result<Measured> {
        let folder = tempfile::tempdir_in(folder)?;
        let slots = PARALLELISM_MAX.to_string();
        let cluster = Standalone::start_with(folder.path(), &["--slots", &slots])?;
        let bundle = cluster.client.upload(self.bundle).await?;
        let before = cluster.cpu_seconds()?;
        let job = cluster.run_with(&bundle, self.arguments, self.parallelism, &[]).await?;
        cluster.wait_finished(&job).await?;
        let cpu_s = cluster.cpu_seconds()? - before;
        let ns_per_record = cpu_s * 1e9 / self.records as f64;
        let measured =
            Measured { work: self.name, records: self.records, ns_per_record, rss_mb: cluster.peak_memory_mb()? };
        println!("{measured}");
        Ok(measured)
    }
}

/// Measures, and prints the results.
pub async fn measure(folder: &Path) -> Result<Vec<Measured>> {
    let nexmark = repository::bundle("nexmark")?;
    let mut all = Vec::new();
    for length in [100, 1_000, 10_000] {
        let records = LONG_BYTES / length;
        let graph = format!(
            "[graph.nodes.from]\nnative-source = {{ connector = \"datagen\", options = {{ kind = \"random\", length = {length}, \
             rows = {records} }} }}\n\n[graph.nodes.to]\nnative-sink = {{ connector = \"discard\" }}\n\n\
             [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = \"rebalance\"\nformat = \"raw\"\n"
        );
        let bundle = write_bundle(folder, &graph)?;
        let name = format!("records of {length} bytes");
        let work = Work { name, bundle: &bundle, records, arguments: Vec::new(), parallelism: 2 };
        all.push(work.run(folder).await?);
    }
    let mut parallelism = 1;
    while parallelism <= PARALLELISM_MAX {
        let arguments = ["--query", "q0x", "--events", &EXCHANGED.to_string()].map(str::to_owned).to_vec();
        let name = format!("q0x, p = {parallelism}");
        let work = Work { name, bundle: &nexmark, records: EXCHANGED, arguments, parallelism };
        all.push(work.run(folder).await?);
        parallelism *= 2;
    }
    Ok(all)
}
