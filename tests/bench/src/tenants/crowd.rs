//! A thousand tenants with a small job each on one process.

use std::fmt;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use millrace_client::{Client, ClientOptions};
use millrace_tests::jobs::Run;
use millrace_tests::repository;
use millrace_types::JobStatus;
use serde::Serialize;

use crate::process::Standalone;

const TENANTS: usize = 1_000;

/// Number of concurrent uploads: each upload is compiled.
const UPLOADS: usize = 4;

/// Duration of the measurement while all jobs run without input.
const WATCHED: Duration = Duration::from_secs(20);

/// Number of requests for the metrics of a tenant.
const ASKED: u32 = 20;

/// Polling interval and time limit for the start of a job.
const POLL: Duration = Duration::from_millis(5);
const PATIENCE: Duration = Duration::from_secs(60);

#[derive(Debug, Serialize)]
pub struct Measured {
    tenants: usize,
    /// From the first submission until the last job runs, in seconds.
    submitted_s: f64,
    /// From the last submission until its job runs, in milliseconds.
    last_ms: f64,
    memory_mb: u64,
    /// Processors that the process uses without input.
    idle_cpu: f64,
    /// Duration of a request for `/metrics` of one tenant, in milliseconds.
    metrics_ms: f64,
}

impl fmt::Display for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { tenants, submitted_s, last_ms, memory_mb, idle_cpu, metrics_ms } = self;
        write!(
            f,
            "{tenants} tenants with a job each: run in {submitted_s:.1} s, the last one within {last_ms:.0} ms; {memory_mb} MB, \
             {idle_cpu:.3} processors while nothing comes; /metrics of one takes {metrics_ms:.1} ms"
        )
    }
}

/// Adds a tenant that uploads the bundle. Returns the bundle's id and the tenant's client.
async fn upload(admin: &Client, number: usize, bundle: &Path) -> Result<(String, Client)> {
    let name = format!("tenant-{number}");
    admin.add_tenant(&name).await?;
    let options = ClientOptions { tenant: Some(name), ..ClientOptions::default() };
    let client = Client::new(admin.base_url(), &options)?;
    Ok((client.upload(bundle).await?, client))
}

/// Runs the measurement in a fresh standalone process.
pub async fn measure(folder: &Path) -> Result<Measured> {
    let slots = TENANTS.to_string();
    let options = ["--slots", &slots, "-D", "taskmanager.sandbox.max-instances=1100"];
    let cluster = Standalone::start_with(&folder.join("many-tenants"), &options)?;
    let bundle = repository::bundle("faulty")?;
    let uploaded = stream::iter(0..TENANTS).map(|number| upload(&cluster.client, number, &bundle));
    let clients: Vec<_> = uploaded.buffer_unordered(UPLOADS).try_collect().await?;
    let began = Instant::now();
    let mut last = Duration::ZERO;
    for (bundle, client) in &clients {
        let args = vec!["rests"];
        let submitted = Instant::now();
        let job = client.run(bundle, &Run { args, parallelism: 1, ..Run::default() }.request()).await?.jobid;
        while client.status(&job).await?.status != JobStatus::Running {
            ensure!(submitted.elapsed() < PATIENCE, "a job does not run");
            tokio::time::sleep(POLL).await;
        }
        last = submitted.elapsed();
    }
    let submitted_s = began.elapsed().as_secs_f64();
    let (_, client) = clients.first().context("a tenant")?;
    let asked = Instant::now();
    for _ in 0..ASKED {
        let (status, _) = client.raw(reqwest::Method::GET, "/metrics", None).await?;
        ensure!(status.is_success(), "/metrics: {status}");
    }
    let metrics_ms = asked.elapsed().as_secs_f64() * 1e3 / f64::from(ASKED);
    let before = cluster.cpu_seconds()?;
    tokio::time::sleep(WATCHED).await;
    let idle_cpu = (cluster.cpu_seconds()? - before) / WATCHED.as_secs_f64();
    let memory_mb = cluster.idle_memory_mb().await?;
    Ok(Measured { tenants: TENANTS, submitted_s, last_ms: last.as_secs_f64() * 1e3, memory_mb, idle_cpu, metrics_ms })
}
