//! A query of nexmark that runs as long as a test needs it, with known expected rows (see [`crate::pace`]).

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::checkpoints;
use crate::expected::{Expected, committed_rows};
use crate::jobs::{Jobs, Run};
use crate::pace::Pace;
use crate::repository;

/// Events per second of event time: sparse, so that a short run has many windows.
const EVENTS_PER_SECOND: u64 = 1_000;

/// Events generated per second. The word count uses a lower rate.
const RATE: u64 = 5_000;
const SENTENCES_RATE: u64 = 500;

/// A running query.
pub struct Query {
    pub job: String,
    query: &'static str,
    parallelism: u32,
    options: Vec<(&'static str, String)>,
    folder: PathBuf,
    pace: Pace,
}

impl Query {
    /// Starts the query with these options, with its rows and savepoints below a folder, and waits until all its tasks
    /// run.
    pub async fn start(
        jobs: &Jobs,
        folder: &Path,
        query: &'static str,
        parallelism: u32,
        options: &[(&'static str, &str)],
    ) -> Result<Self> {
        let options = options.iter().map(|(key, value)| (*key, (*value).to_owned())).collect();
        let pace = Pace::begin(if reads_sentences(query) { SENTENCES_RATE } else { RATE });
        let mut query = Self { job: String::new(), query, parallelism, options, folder: folder.join(query), pace };
        let rate = query.pace.per_second.to_string();
        query.run(jobs, &["--rate", &rate], None).await?;
        jobs.wait_running(&query.job).await?;
        Ok(query)
    }

    async fn run(&mut self, jobs: &Jobs, length: &[&str], from: Option<&str>) -> Result<()> {
        let output = self.output();
        let density = EVENTS_PER_SECOND.to_string();
        let mut args = vec!["--query", self.query, "--output", output.to_str().context("a path")?];
        if !reads_sentences(self.query) {
            args.extend(["--events-per-second", &density]);
        }
        args.extend(length);
        let options = self.options.iter().map(|(key, value)| (*key, value.as_str())).collect();
        let run = Run { args, parallelism: self.parallelism, options, from, ..Run::default() };
        self.job = jobs.run(&repository::bundle("nexmark")?, run).await?;
        Ok(())
    }

    /// Returns the folder of its rows.
    pub fn output(&self) -> PathBuf {
        self.folder.join("rows")
    }

    /// Waits for this many more checkpoints.
    pub async fn wait_for_checkpoints(&self, jobs: &Jobs, more: u64) -> Result<()> {
        // Compares ids, because a new leader's counts leave out the checkpoints of its predecessor.
        let before = checkpoints::wait_for(jobs, &self.job, |stats| stats.latest.is_some()).await?;
        let until = before.latest.unwrap_or_default() + more;
        checkpoints::wait_for(jobs, &self.job, |stats| stats.latest.is_some_and(|id| id >= until)).await?;
        Ok(())
    }

    /// Returns the running attempt of each task and its start time.
    pub async fn attempts(&self, jobs: &Jobs) -> Result<Vec<(u32, i64)>> {
        jobs.attempts(&self.job).await
    }

    /// Checks that the job has not ended, which proves that the test's faults hit a running job.
    pub async fn still_runs(&self, jobs: &Jobs) -> Result<()> {
        let state = jobs.client.job(&self.job).await?.state;
        ensure!(!state.is_terminal(), "the job is {state}, and its input has no end");
        Ok(())
    }

    /// Stops the query, then resumes it on bounded input until it finishes. Returns the total number of records.
    pub async fn finish(&mut self, jobs: &Jobs) -> Result<u64> {
        let savepoint = checkpoints::stop_at_last(jobs, &self.job, &self.folder.join("savepoints")).await?;
        let records = self.pace.end();
        self.run(jobs, &["--events", &records.to_string()], Some(&savepoint)).await?;
        jobs.wait_finished(&self.job).await?;
        Ok(records)
    }

    /// Calls [`Self::finish`], and compares all committed rows with the expected ones.
    pub async fn is_exact(mut self, jobs: &Jobs) -> Result<()> {
        let records = self.finish(jobs).await?;
        Expected::of(self.query, records, EVENTS_PER_SECOND)?.compare(committed_rows(&self.output())?)?;
        Ok(())
    }
}

fn reads_sentences(query: &str) -> bool {
    query.starts_with("wc")
}
