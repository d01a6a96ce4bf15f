//! One round, from its plan to the comparison of the committed output.

use std::fmt;
use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result};

use super::job::Job;
use super::plan::{EVENTS_PER_SECOND, Plan};
use crate::checkpoints::Stats;
use crate::expected::{self, Expected};

/// The result of a round.
#[derive(Debug)]
pub struct Outcome {
    /// Number of rows, all equal to the reference.
    pub rows: usize,
    /// Checkpoint statistics of the last run.
    pub stats: Stats,
    /// Duration of the round in seconds.
    pub seconds: f64,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { rows, seconds, stats } = self;
        let Stats { completed, failed, restored, .. } = stats;
        write!(
            f,
            "{rows} rows are exact after {seconds:.1} s; of the last run's checkpoints {completed} \
             are complete, {failed} failed, {restored} were restored"
        )
    }
}

/// Runs a plan with all files below a folder; reports events to `report`.
pub async fn run(plan: &Plan, folder: &Path, report: &mut dyn FnMut(&str)) -> Result<Outcome> {
    let began = Instant::now();
    let mut report = |text: &str| report(&format!("{:>7.2} s  {text}", began.elapsed().as_secs_f64()));
    let mut job = Job::start(&plan.job, folder).await?;
    report("the job is submitted");
    for fault in &plan.faults {
        job.reach(fault.when).await.with_context(|| fault.to_string())?;
        job.suffer(fault.harm).await.with_context(|| fault.to_string())?;
        report(&fault.to_string());
    }
    let records = job.finish().await?;
    report(&format!("the job has finished with {records} records"));
    job.check_output()?;
    let expected = Expected::of(plan.job.query, records, EVENTS_PER_SECOND)?;
    let rows = expected.compare(expected::committed_rows(Path::new(&job.output()))?)?;
    Ok(Outcome { rows, stats: job.stats().await?, seconds: began.elapsed().as_secs_f64() })
}
