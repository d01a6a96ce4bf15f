//! The state of a cluster, as `millrace top` requests it.

use std::collections::BTreeMap;
use std::time::Instant;

use millrace_client::api::{CheckpointCounts, ClusterOverview, GroupInfo, JobDetails, JobSummary, TaskManagerInfo};
use millrace_client::{Client, ClientError};
use tokio::task::JoinSet;

/// Maximum number of jobs whose tasks are requested, starting with the selected one.
const DETAILED_JOBS_MAX: usize = 16;

/// The metric for the number of records that a job reads from its sources.
const RATE: &str = "numRecordsInPerSecond";

/// A sample: the state of a cluster at one time.
#[derive(Debug, Clone)]
pub(super) struct Sample {
    /// When the sample was requested, by the local clock.
    pub(super) at: Instant,
    /// The server that answered, `http://HOST:PORT`.
    pub(super) from: String,
    pub(super) overview: ClusterOverview,
    pub(super) group: GroupInfo,
    pub(super) task_managers: Vec<TaskManagerInfo>,
    /// Running jobs first, then those that have ended; each newest first.
    pub(super) jobs: Vec<JobSummary>,
    /// Details of some jobs, by id.
    pub(super) details: BTreeMap<String, Details>,
}

/// Details of one job.
#[derive(Debug, Clone)]
pub(super) struct Details {
    pub(super) job: JobDetails,
    pub(super) checkpoints: CheckpointCounts,
    /// Records per second that the job reads from its sources, while they are running.
    pub(super) records_per_second: Option<f64>,
}

impl Sample {
    /// Requests the state of the cluster, with details of running jobs and of the selected one.
    pub(super) async fn take(client: &Client, selected: Option<&str>) -> Result<Self, ClientError> {
        let at = Instant::now();
        let (overview, group, task_managers, jobs) =
            tokio::try_join!(client.overview(), client.members(), client.task_managers(), client.jobs())?;
        let mut jobs = jobs.jobs;
        jobs.sort_by_key(|job| (job.state.is_terminal(), std::cmp::Reverse(job.start_time)));
        let runs = jobs.iter().filter(|job| !job.state.is_terminal()).map(|job| job.jid.as_str());
        let selected = selected.filter(|selected| jobs.iter().any(|job| job.jid == *selected));
        let first = selected.or(jobs.first().map(|job| job.jid.as_str()));
        let mut wanted: Vec<&str> = first.into_iter().chain(runs.filter(|job| Some(*job) != first)).collect();
        wanted.truncate(DETAILED_JOBS_MAX);
        let details = details_of(client, &wanted).await?;
        let from = client.base_url().to_owned();
        Ok(Self { at, from, overview, group, task_managers: task_managers.taskmanagers, jobs, details })
    }
}

async fn details_of(client: &Client, jobs: &[&str]) -> Result<BTreeMap<String, Details>, ClientError> {
    let mut asked = JoinSet::new();
    for job in jobs {
        let client = client.clone();
        let job = (*job).to_owned();
        asked.spawn(async move {
            let all = tokio::try_join!(client.job(&job), client.checkpoints(&job), client.job_metrics(&job, &[RATE]));
            (job, all)
        });
    }
    let mut details = BTreeMap::new();
    for (job, answer) in asked.join_all().await {
        match answer {
            Ok((found, checkpoints, metrics)) => {
                let rate = metrics.into_iter().find_map(|metric| metric.value?.parse().ok());
                let checkpoints = checkpoints.counts;
                details.insert(job, Details { job: found, checkpoints, records_per_second: rate });
            }
            // The job has left the history meanwhile.
            Err(error) if error.is_status(404) => (),
            Err(error) => return Err(error),
        }
    }
    Ok(details)
}
