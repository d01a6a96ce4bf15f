//! Compares the processor time per record of this build with that of another build.
//!
//! A shared machine changes its speed within seconds, so runs that follow each other hide small differences. Here both
//! builds run the same job at the same time on the same processor, and a change of speed affects them alike.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use futures::future::try_join;
use millrace_tests::repository;

use crate::process::Standalone;

/// The queries without and with state, with numbers of records that take about 1.5 s of processor time. The kernel
/// reports that time in steps of 10 ms. Its finer figures are per thread, and vanish when the thread ends.
const STATELESS: [(&str, u64); 5] =
    [("chain", 60_000_000), ("q0", 4_500_000), ("q0x", 1_500_000), ("q1", 4_500_000), ("q2", 12_000_000)];
const STATEFUL: [(&str, u64); 4] = [("wc", 900_000), ("q5", 7_500_000), ("q7", 12_000_000), ("q8", 12_000_000)];

/// A job that ends as soon as the bundle is compiled.
const WARM_UP: Workload = Workload { query: "wc", records: 10, parallelism: 1, checkpoints: false };

const CHECKPOINTS: (&str, &str) = ("execution.checkpointing.interval", "1 s");

/// Otherwise the CPU time for compiling the built-in runtimes counts for the job during which that compilation ends.
const NO_RUNTIMES: [&str; 2] = ["-D", "taskmanager.sandbox.compile.prepare-runtimes=false"];

const HEADER: &str = "query  p  checkpoints  this ns/record  other ns/record  this ÷ other";

/// Runs all workloads on this build and on another `millrace` binary with its nexmark bundle, and prints a table.
/// Only this build's jobs get the options, each as `KEY=VALUE`.
pub async fn measure(binary: &Path, bundle: &Path, options: &[String]) -> Result<()> {
    let options =
        options.iter().map(|option| option.split_once('=').with_context(|| format!("{option} is not KEY=VALUE")));
    let options = options.collect::<Result<Vec<_>>>()?;
    for file in [binary, bundle] {
        ensure!(file.is_file(), "{} is not a file", file.display());
    }
    // A bare file name would be looked up in `PATH`.
    let binary = std::path::absolute(binary)?;
    let folder = tempfile::tempdir()?;

    let this = Standalone::start_with(&folder.path().join("this"), &NO_RUNTIMES)?;
    let this = Build::warm_up(this, &repository::bundle("nexmark")?).await?;
    let other = Standalone::start_program(&binary, &folder.path().join("other"), &NO_RUNTIMES)?;
    let other = Build::warm_up(other, bundle).await?;

    let processor = last_processor()?;
    this.cluster.pin(processor)?;
    other.cluster.pin(processor)?;
    println!("{HEADER}");
    for workload in workloads() {
        let (this_ns, other_ns) =
            try_join(this.ns_per_record(&workload, &options), other.ns_per_record(&workload, &[])).await?;
        println!(
            "{:<5} {:>2} {:>12} {this_ns:>15.1} {other_ns:>16.1} {:>13.3}",
            workload.query,
            workload.parallelism,
            if workload.checkpoints { "each second" } else { "none" },
            this_ns / other_ns
        );
    }
    Ok(())
}

/// A job that both builds run.
struct Workload {
    query: &'static str,
    records: u64,
    parallelism: u32,
    checkpoints: bool,
}

fn workloads() -> Vec<Workload> {
    let mut all = Vec::new();
    for (queries, checkpoints) in [(&STATELESS[..], false), (&STATEFUL[..], false), (&STATEFUL[..], true)] {
        for &(query, records) in queries {
            all.extend([1, 2].map(|parallelism| Workload { query, records, parallelism, checkpoints }));
        }
    }
    all
}

/// A build's cluster, and the id of its uploaded bundle.
struct Build {
    cluster: Standalone,
    bundle: String,
}

impl Build {
    /// Uploads the bundle and runs it once, so that compiling it is not measured.
    async fn warm_up(cluster: Standalone, bundle: &Path) -> Result<Self> {
        let bundle = cluster.client.upload(bundle).await?;
        let build = Self { cluster, bundle };
        build.ns_per_record(&WARM_UP, &[]).await?;
        Ok(build)
    }

    /// Runs a job to its end and returns the processor time per record.
    async fn ns_per_record(&self, workload: &Workload, options: &[(&str, &str)]) -> Result<f64> {
        // No `--aligned`, because older bundles lack it.
        let arguments = ["--query", workload.query, "--events", &workload.records.to_string()].map(str::to_owned);
        let options: Vec<_> = options.iter().copied().chain(workload.checkpoints.then_some(CHECKPOINTS)).collect();
        let before = self.cluster.cpu_seconds()?;
        let job = self.cluster.run_with(&self.bundle, arguments.to_vec(), workload.parallelism, &options).await?;
        self.cluster.wait_finished(&job).await?;
        Ok((self.cluster.cpu_seconds()? - before) * 1e9 / workload.records as f64)
    }
}

/// Returns the last processor that this process may use. The first one tends to handle more interrupts.
fn last_processor() -> Result<u32> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let list = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:"));
    let last = list.and_then(|list| list.rsplit([',', '-']).next()).context("the kernel lists no processors")?;
    Ok(last.trim().parse()?)
}
