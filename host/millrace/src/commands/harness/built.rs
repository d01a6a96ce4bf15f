//! Runs a test on the project's built component, in a cluster. Folders replace its sources and sinks.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, anyhow, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use millrace_client::api::{RunRequest, StopRequest};
use millrace_client::{Client, ClientOptions};
use millrace_core::harness::{Rows, Run};
use millrace_core::settings::{Folders, ROWS_READ, Test};
use millrace_types::JobStatus;

use super::source;
use crate::cli::Build;
use crate::commands::build::{self, ForTest};
use crate::commands::own_cluster::OwnCluster;
use crate::commands::{POLL, block_on, stop};

/// Names a cluster on this machine to use instead of a new one, which would compile the component again.
const CLUSTER: &str = "MILLRACE_TEST_CLUSTER";

type Inputs<'a> = BTreeMap<&'a str, Vec<Vec<u8>>>;

/// `project` is a directory or a source file.
pub(super) fn run(project: &Path, run: &Run, has_exact_values: bool) -> Result<Rows> {
    let work = tempfile::tempdir()?;
    let inputs = run.rows().map_err(|error| anyhow!("{error}"))?;
    let place =
        |kind: &str, (at, name): (usize, &str)| (name.to_owned(), format!("{}/{kind}-{at}", work.path().display()));
    let folders = Folders {
        sources: inputs.keys().copied().enumerate().map(|source| place("source", source)).collect(),
        sinks: run.sinks.iter().map(String::as_str).enumerate().map(|sink| place("sink", sink)).collect(),
        are_monitored: run.discard_instances.is_some(),
    };
    let test = Test { batch: run.batch, tables: run.tables.clone(), folders: Some(folders.clone()) };
    let test = ForTest { test, has_exact_values, edition: run.edition };
    let bundle = if project.is_file() {
        let file = work.path().join("app.mrb");
        fs::write(&file, source::bundle(project, &test)?)?;
        file
    } else {
        let options = Build { output: Some(work.path().to_owned()), ..Build::of(project.to_owned()) };
        build::bundle(&options, Some(&test))?
    };

    block_on(async {
        let given = std::env::var(CLUSTER).ok();
        let own =
            if given.is_none() { Some(OwnCluster::start(project, run.parallelism, &run.origins).await?) } else { None };
        let address = own.as_ref().map(|own| own.address.clone()).or(given).unwrap_or_default();
        let client = Client::new(&address, &ClientOptions::default())?;
        let bundle = client.upload(&bundle).await?;
        let jobs = Jobs { client: &client, bundle: &bundle, run, folders: &folders, work: work.path() };
        let ran = jobs.run_all(&inputs).await;
        // The cluster may stay, and a job that has not ended keeps the bundle.
        let _ = client.delete_bundle(&bundle).await;
        ran
    })?;
    folders.sinks.iter().map(|(name, folder)| Ok((name.clone(), rows_in(name, Path::new(folder))?))).collect()
}

struct Jobs<'a> {
    client: &'a Client,
    bundle: &'a str,
    run: &'a Run,
    folders: &'a Folders,
    work: &'a Path,
}

impl Jobs<'_> {
    async fn run_all(&self, inputs: &Inputs<'_>) -> Result<()> {
        if !self.folders.are_monitored {
            self.feed(inputs, "all", |rows| rows)?;
            return self.wait(&self.start(None).await?, None).await;
        }
        let rows = self.feed(inputs, "first", |rows| &rows[..rows.len() / 2])?;
        let savepoint = self.run_and_stop(None, rows, false).await?;
        let rows = self.feed(inputs, "second", |rows| &rows[rows.len() / 2..])?;
        self.run_and_stop(Some(savepoint), rows, true).await.map(drop)
    }

    /// Adds a file to each source's folder. Returns the number of rows.
    fn feed(&self, inputs: &Inputs<'_>, file: &str, part: fn(&[Vec<u8>]) -> &[Vec<u8>]) -> Result<usize> {
        let mut count = 0;
        for (rows, folder) in inputs.values().map(|rows| part(rows)).zip(self.folders.sources.values()) {
            fs::create_dir_all(folder)?;
            fs::write(
                Path::new(folder).join(file),
                rows.iter().map(|row| BASE64.encode(row) + "\n").collect::<String>(),
            )?;
            count += rows.len();
        }
        Ok(count)
    }

    async fn start(&self, savepoint_path: Option<String>) -> Result<String> {
        let request = RunRequest {
            program_args_list: Some(self.run.args.clone()),
            parallelism: Some(self.run.parallelism.into()),
            savepoint_path,
            flink_configuration: Some([("restart-strategy.type".to_owned(), "none".to_owned())].into()),
            ..RunRequest::default()
        };
        Ok(self.client.run(self.bundle, &request).await?.jobid)
    }

    /// Runs a job until it has read this many rows. Returns its savepoint.
    async fn run_and_stop(&self, from: Option<String>, rows: usize, drain: bool) -> Result<String> {
        let job = self.start(from).await?;
        self.wait(&job, Some(rows)).await?;
        let target_directory = Some(self.work.join("savepoints").display().to_string());
        let request = StopRequest { target_directory, drain: Some(drain), ..StopRequest::default() };
        let stopped = stop::stop(self.client, &job, &request, true).await;
        self.check(&job).await?;
        Ok(stopped?.0)
    }

    /// Waits until a job has finished, or all its tasks run and it has read this many rows.
    async fn wait(&self, job: &str, rows: Option<usize>) -> Result<()> {
        while self.check(job).await? != JobStatus::Finished {
            let details = self.client.job(job).await?;
            let runs = details.vertices.iter().all(|vertex| vertex.status == millrace_types::ExecutionState::Running);
            if let Some(rows) = rows.filter(|_| runs && details.state == JobStatus::Running) {
                let accumulators = self.client.accumulators(job).await?.user_task_accumulators;
                let read = accumulators.iter().filter(|accumulator| accumulator.name == ROWS_READ);
                if read.filter_map(|read| read.value.parse::<usize>().ok()).sum::<usize>() >= rows {
                    break;
                }
            }
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// Returns a job's status, or its failure.
    async fn check(&self, job: &str) -> Result<JobStatus> {
        let status = self.client.status(job).await?.status;
        match self.client.exceptions(job).await?.exception_history.entries.first() {
            Some(failure) => bail!("{}", failure.stacktrace),
            None if status.is_terminal() && status != JobStatus::Finished => bail!("the test's job is {status}"),
            None => Ok(status),
        }
    }
}

/// Returns the rows that a sink has written, the older files first.
fn rows_in(sink: &str, folder: &Path) -> Result<Vec<String>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| format!("there is no sink '{sink}'"))? {
        let entry = entry?;
        files.push((entry.metadata()?.modified()?, entry.path()));
    }
    files.sort();
    let mut rows = Vec::new();
    for (_, file) in files {
        for line in fs::read_to_string(file)?.lines() {
            rows.push(String::from_utf8(BASE64.decode(line)?)?);
        }
    }
    Ok(rows)
}
