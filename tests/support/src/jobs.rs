//! Runs jobs on a cluster of any kind and waits for them.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use millrace_client::api::{JobDetails, RunRequest};
use millrace_client::{Client, ClientOptions};
use millrace_types::{ExecutionState, JobStatus};

use crate::process::PATIENCE;
use crate::wait;

/// How long a job that still reads records may take to finish. A paced job's input grows with the time that its test
/// has taken, so on a busy machine it has more to do and is slower.
const PROGRESS_TIME_MAX: Duration = Duration::from_mins(10);

/// A cluster, as its users see it.
pub struct Jobs {
    pub client: Client,
}

impl Jobs {
    /// Connects to the cluster at this address.
    pub fn at(address: &str) -> Result<Self> {
        Ok(Self { client: Client::new(address, &ClientOptions::default())? })
    }

    /// Returns the cluster's address as `HOST:PORT`.
    pub fn address(&self) -> String {
        let url = self.client.base_url();
        url.split_once("://").map_or(url, |(_, address)| address).to_owned()
    }

    /// Uploads a bundle, runs it and returns the job's id.
    pub async fn run(&self, bundle: &Path, run: Run<'_>) -> Result<String> {
        let id = self.client.upload(bundle).await?;
        Ok(self.client.run(&id, &run.request()).await?.jobid)
    }

    /// Returns the attempt of each task and its deployment time.
    pub async fn attempts(&self, job: &str) -> Result<Vec<(u32, i64)>> {
        let mut attempts = Vec::new();
        for vertex in self.client.job(job).await?.vertices {
            let vertex = self.client.vertex(job, &vertex.id).await?;
            attempts.extend(vertex.subtasks.iter().map(|subtask| (subtask.attempt, subtask.start_time)));
        }
        Ok(attempts)
    }

    /// Waits until a job is in a state that satisfies a condition.
    pub async fn wait_for(&self, job: &str, condition: impl Fn(&JobDetails) -> bool) -> Result<JobDetails> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let details = self.client.job(job).await?;
            if condition(&details) {
                return Ok(details);
            }
            if Instant::now() > deadline {
                bail!("job {job} is {} after {PATIENCE:?}: {details:#?}", details.state);
            }
            wait::pause(deadline).await;
        }
    }

    /// Waits until all tasks of a job run, or it has finished; returns a failure's text as the error.
    pub async fn wait_running(&self, job: &str) -> Result<JobDetails> {
        let runs = |details: &JobDetails| {
            details.state == JobStatus::Running
                && details.vertices.iter().all(|vertex| vertex.status == ExecutionState::Running)
                && all_tasks_started(details)
        };
        let details = self.wait_for(job, |details| runs(details) || details.state.is_terminal()).await?;
        if details.state.is_terminal() && details.state != JobStatus::Finished {
            bail!("job {job} is {} and should run: {}", details.state, self.failure(job).await?);
        }
        Ok(details)
    }

    /// Waits until a job has finished; returns a failure's text as the error.
    pub async fn wait_finished(&self, job: &str) -> Result<JobDetails> {
        let records = |details: &JobDetails| details.vertices.iter().map(|it| it.metrics.read_records).sum::<u64>();
        let (began, mut read) = (Instant::now(), 0);
        let details = loop {
            let since = Instant::now();
            let is_extended = |details: &JobDetails| {
                since.elapsed() > PATIENCE / 2 && began.elapsed() < PROGRESS_TIME_MAX && records(details) > read
            };
            let details = self.wait_for(job, |details| details.state.is_terminal() || is_extended(details)).await?;
            if details.state.is_terminal() {
                break details;
            }
            read = records(&details);
        };
        if details.state != JobStatus::Finished {
            bail!("job {job} is {}: {}", details.state, self.failure(job).await?);
        }
        Ok(details)
    }

    /// Waits until a job has failed and returns the cause.
    pub async fn wait_failed(&self, job: &str) -> Result<String> {
        let details = self.wait_for(job, |details| details.state.is_terminal()).await?;
        if details.state != JobStatus::Failed {
            bail!("job {job} is {} and should have failed", details.state);
        }
        self.failure(job).await
    }

    /// Returns the cause of a job's latest failure.
    pub async fn failure(&self, job: &str) -> Result<String> {
        let history = self.client.exceptions(job).await?.exception_history;
        Ok(history.entries.first().map(|entry| entry.stacktrace.clone()).unwrap_or_default())
    }

    /// Waits until there are this many TaskManagers with this many free slots.
    pub async fn wait_for_slots(&self, task_managers: u32, free: u32) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let overview = self.client.overview().await?;
            if (overview.taskmanagers, overview.slots_available) == (task_managers, free) {
                return Ok(());
            }
            if Instant::now() > deadline {
                bail!("there should be {task_managers} TaskManagers with {free} free slots: {overview:?}");
            }
            wait::pause(deadline).await;
        }
    }
}

/// Returns whether each task runs or has finished, as checkpoints and savepoints require. The status of a vertex does
/// not show this: as in Flink, a vertex is RUNNING while some of its subtasks are still being deployed.
pub fn all_tasks_started(details: &JobDetails) -> bool {
    all_tasks(details, |state| matches!(state, ExecutionState::Running | ExecutionState::Finished))
}

/// Returns whether the state of each task satisfies a condition.
pub fn all_tasks(details: &JobDetails, condition: impl Fn(ExecutionState) -> bool) -> bool {
    details.vertices.iter().flat_map(|vertex| &vertex.tasks).all(|(state, count)| *count == 0 || condition(*state))
}

/// Options for running a bundle.
#[derive(Debug, Clone, Default)]
pub struct Run<'a> {
    /// The application's arguments.
    pub args: Vec<&'a str>,
    pub parallelism: u32,
    /// Seed of the mode that discards instances.
    pub discard_seed: Option<u64>,
    /// Additional options of the run.
    pub options: Vec<(&'a str, &'a str)>,
    /// Savepoint or retained checkpoint to start from.
    pub from: Option<&'a str>,
}

impl Run<'_> {
    /// Returns the REST request for this run.
    pub fn request(&self) -> RunRequest {
        let seed = self.discard_seed.map(|seed| ("sandbox.discard-instances.seed".to_owned(), seed.to_string()));
        let options = self.options.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        RunRequest {
            program_args_list: Some(self.args.iter().map(ToString::to_string).collect()),
            parallelism: Some(i64::from(self.parallelism.max(1))),
            savepoint_path: self.from.map(str::to_owned),
            flink_configuration: Some(options.chain(seed).collect::<BTreeMap<_, _>>()),
            ..RunRequest::default()
        }
    }
}
