//! Two tenants on one process: the cost of a busy neighbour, and whether processor shares match the weights.

mod crowd;
mod neighbours;

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use millrace_client::{Client, ClientOptions};
use millrace_tests::jobs::{Jobs, Run};
use millrace_tests::repository;
use millrace_types::Quota;
use serde::Serialize;

use crate::process::Standalone;

pub use crowd::{Measured as Crowd, measure as crowd};
pub use neighbours::{Measured as Neighbours, measure as neighbours};

/// Number of the neighbour's tasks, each of which keeps a processor busy.
const SPINNING: u32 = 8;

/// Number of records of the timed job, which has one task.
const TIMED_RECORDS: u64 = 60_000_000;

/// Duration of the measurement of shares, after the tasks have started.
const WATCHED: Duration = Duration::from_secs(10);

/// The weights of two busy tenants.
const WEIGHTS: [u64; 2] = [1, 3];

/// The processor shares of two busy tenants.
#[derive(Debug, Serialize)]
pub struct Shares {
    /// Duration of the job in seconds: alone, and beside the neighbour.
    alone_s: f64,
    beside_s: f64,
    /// Records that the heavier tenant processes for each record of the lighter one.
    weighted: f64,
}

impl fmt::Display for Shares {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { alone_s, beside_s, weighted } = self;
        writeln!(
            f,
            "one task: {alone_s:.1} s alone, {beside_s:.1} s beside {SPINNING} spinning ones of another tenant: {:.2} times",
            beside_s / alone_s
        )?;
        write!(
            f,
            "two tenants of {SPINNING} spinning tasks with weights {} : {}: {weighted:.2} times the records",
            WEIGHTS[1], WEIGHTS[0]
        )
    }
}

/// A tenant with its bundle.
struct Tenant {
    jobs: Jobs,
    bundle: String,
}

impl Tenant {
    async fn add(cluster: &Standalone, name: &str) -> Result<Self> {
        cluster.client.add_tenant(name).await?;
        let options = ClientOptions { tenant: Some(name.to_owned()), ..ClientOptions::default() };
        let client = Client::new(cluster.client.base_url(), &options)?;
        let bundle = client.upload(&repository::bundle("nexmark")?).await?;
        Ok(Self { jobs: Jobs { client }, bundle })
    }

    async fn run(&self, query: &str, records: u64, parallelism: u32) -> Result<String> {
        let records = records.to_string();
        let run = Run { args: vec!["--query", query, "--events", &records], parallelism, ..Run::default() };
        Ok(self.jobs.client.run(&self.bundle, &run.request()).await?.jobid)
    }

    /// Returns the duration of a job with one task, in seconds.
    async fn timed(&self) -> Result<f64> {
        let began = Instant::now();
        let job = self.run("chain", TIMED_RECORDS, 1).await?;
        self.jobs.wait_finished(&job).await?;
        Ok(began.elapsed().as_secs_f64())
    }

    /// Returns the number of records that a job's first vertex has sent.
    async fn sent(&self, job: &str) -> Result<u64> {
        let details = self.jobs.client.job(job).await?;
        Ok(details.vertices.first().context("a vertex")?.metrics.write_records)
    }
}

/// Measures the shares in a fresh standalone process.
pub async fn shares(folder: &Path) -> Result<Shares> {
    let cluster = Standalone::start_with(&folder.join("tenants"), &["--slots", "32"])?;
    let light = Tenant::add(&cluster, "light").await?;
    let heavy = Tenant::add(&cluster, "heavy").await?;
    let alone_s = light.timed().await?;
    let neighbour = heavy.run("chain", u64::MAX / 4, SPINNING).await?;
    heavy.jobs.wait_running(&neighbour).await?;
    let beside_s = light.timed().await?;
    heavy.jobs.client.cancel(&neighbour).await?;

    for (name, weight) in ["light", "heavy"].into_iter().zip(WEIGHTS) {
        cluster.client.set_quotas(name, &BTreeMap::from([(Quota::Weight, Some(weight))])).await?;
    }
    let tenants = [&light, &heavy];
    let mut jobs = Vec::new();
    for tenant in tenants {
        // Two vertices with half as many subtasks each.
        let job = tenant.run("q0x", u64::MAX / 4, SPINNING / 2).await?;
        tenant.jobs.wait_running(&job).await?;
        jobs.push(job);
    }
    let look = async || -> Result<[u64; 2]> { Ok([light.sent(&jobs[0]).await?, heavy.sent(&jobs[1]).await?]) };
    let before = look().await?;
    tokio::time::sleep(WATCHED).await;
    let after = look().await?;
    let weighted = (after[1] - before[1]) as f64 / (after[0] - before[0]) as f64;
    Ok(Shares { alone_s, beside_s, weighted })
}
