//! `millrace upgrade` of a running job: at a barrier if the graph keeps its shape, else by savepoint and restart, or
//! not at all. The rows of `tally` show which release read a number and which one counted it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use millrace_client::api::{JobDetails, UPGRADE_BY_RESTART, UpgradeOutcome, UpgradeRequest};
use millrace_tests::checkpoints;
use millrace_tests::expected::committed_rows;
use millrace_tests::process::{PATIENCE, POLL};
use millrace_tests::processes::Processes;
use millrace_tests::rows::sorted_rows;
use millrace_tests::{repository, wait};
use millrace_types::JobStatus;
use serde_json::{Value, json};

/// Numbers per second, until the test is done.
const RATE: u64 = 4_000;

fn command(cluster: &Processes, command: &str, arguments: &[&str]) -> Result<Output> {
    let mut millrace = Command::new(repository::millrace()?);
    Ok(millrace.args([command, "--json", "-m", &cluster.address()]).args(arguments).output()?)
}

pub(crate) fn answer(output: &Output) -> Result<Value> {
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::from_slice(&output.stdout)?)
}

pub(crate) struct Job {
    pub(crate) id: String,
    output: PathBuf,
}

impl Job {
    fn arguments(output: &Path, release: u32) -> Result<Vec<String>> {
        let output = output.to_str().context("a path")?.to_owned();
        let rate = RATE.to_string();
        let release = release.to_string();
        let all = ["--", "--rate", &rate, "--output", &output, "--release", &release];
        Ok(all.map(str::to_owned).to_vec())
    }

    /// Runs release 1 and waits for a checkpoint.
    async fn start(cluster: &Processes, name: &str) -> Result<Self> {
        Self::start_in(cluster, name, &cluster.folder().join("checkpoints").to_string_lossy()).await
    }

    /// Like `start`, with checkpoints in the given folder.
    pub(crate) async fn start_in(cluster: &Processes, name: &str, checkpoints: &str) -> Result<Self> {
        let output = cluster.folder().join(name);
        let directory = format!("execution.checkpointing.dir={checkpoints}");
        let bundle = repository::bundle("tally")?;
        let mut arguments = vec!["-d", "-p", "2", "-D", &directory, "-D", "execution.checkpointing.interval=200 ms"];
        arguments.push(bundle.to_str().context("a path")?);
        let own = Self::arguments(&output, 1)?;
        arguments.extend(own.iter().map(String::as_str));
        let started = answer(&command(cluster, "run", &arguments)?)?;
        let id = started["jobid"].as_str().context("no job")?.to_owned();
        checkpoints::wait_for(cluster, &id, |stats| stats.completed >= 1).await?;
        Ok(Self { id, output })
    }

    pub(crate) fn upgrade(&self, cluster: &Processes, release: u32) -> Result<Output> {
        let bundle = repository::bundle("tally")?;
        let folder = cluster.folder().join("savepoints");
        let own = Self::arguments(&self.output, release)?;
        let mut arguments = vec!["--savepoint-path", folder.to_str().context("a path")?];
        arguments.extend([self.id.as_str(), bundle.to_str().context("a path")?]);
        arguments.extend(own.iter().map(String::as_str));
        command(cluster, "upgrade", &arguments)
    }

    /// Waits until this release has written rows.
    pub(crate) async fn wait_for_rows_of(&self, release: u32) -> Result<()> {
        let end = format!(",{release}");
        wait::until("rows of the release", async || {
            Ok(sorted_rows(&self.output)?.iter().any(|row| row.ends_with(&end)).then_some(()))
        })
        .await
    }

    /// Stops the job. Checks that each number was counted once and in order, by the release that read it, and that
    /// releases only increase. Returns the number of rows of each release.
    pub(crate) async fn stop(&self, cluster: &Processes) -> Result<BTreeMap<u32, u64>> {
        checkpoints::stop_at_last(cluster, &self.id, &cluster.folder().join("last")).await?;
        let mut rows = Vec::new();
        for row in committed_rows(&self.output)? {
            let fields: Vec<u64> = row.split(',').map(str::parse).collect::<Result<_, _>>()?;
            let &[number, count, read_by, counted_by] = fields.as_slice() else { anyhow::bail!("{row}") };
            ensure!(count == number / 10 + 1, "{row}: the state was lost");
            ensure!(read_by == counted_by, "{row}: a record in front of the barrier was processed after it");
            rows.push((number, u32::try_from(read_by)?));
        }
        rows.sort_unstable();
        ensure!(
            rows.iter().map(|(number, _)| *number).eq(0..rows.len() as u64),
            "of {} rows some are missing or doubled",
            rows.len()
        );
        ensure!(rows.is_sorted_by_key(|(_, release)| *release), "the releases are mixed");
        let mut by_release = BTreeMap::new();
        rows.iter().for_each(|(_, release)| *by_release.entry(*release).or_default() += 1);
        Ok(by_release)
    }
}

#[tokio::test]
async fn code_is_replaced_at_a_barrier_and_recovery_uses_it() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 2, 2, &["--file-root", "/"]).await?;
    let job = Job::start(&cluster, "rows").await?;
    let before = cluster.attempts(&job.id).await?;
    let upgraded = answer(&job.upgrade(&cluster, 2)?)?;
    ensure!((&upgraded["way"], &upgraded["jobid"]) == (&"barrier".into(), &job.id.as_str().into()), "{upgraded}");
    ensure!(cluster.attempts(&job.id).await? == before, "a task was restarted");
    let upgraded_at = upgraded["checkpoint"].as_u64();
    checkpoints::wait_for(&cluster, &job.id, |stats| stats.latest > upgraded_at).await?;
    let victim = cluster.running(&job.id).await?;
    cluster.kill_task_manager(victim)?;
    cluster.add_task_manager()?;
    checkpoints::wait_for(&cluster, &job.id, |stats| stats.restored >= 1).await?;
    cluster.restart_job_manager().await?;
    cluster.wait_running(&job.id).await?;
    job.wait_for_rows_of(2).await?;
    let by_release = job.stop(&cluster).await?;
    ensure!(by_release.keys().eq(&[1, 2]), "{by_release:?}");
    Ok(())
}

#[tokio::test]
async fn another_shape_takes_a_restart_and_another_type_of_state_is_refused() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Processes::start(folder.path(), 2, 2, &["--file-root", "/"]).await?;
    let mut job = Job::start(&cluster, "rows").await?;
    let before = cluster.attempts(&job.id).await?;
    let refused = job.upgrade(&cluster, 4)?;
    let text = String::from_utf8_lossy(&refused.stderr);
    ensure!(!refused.status.success() && text.contains("class") && text.contains("count"), "{text}");
    ensure!(cluster.attempts(&job.id).await? == before, "a task was restarted");
    let replaced = answer(&job.upgrade(&cluster, 3)?)?;
    ensure!(replaced["way"] == "savepoint-and-restart" && replaced["replaces"] == job.id, "{replaced}");
    ensure!(replaced["reason"].as_str().is_some_and(|reason| reason.contains("operators")), "{replaced}");
    job.id = replaced["jobid"].as_str().context("no job")?.to_owned();
    job.wait_for_rows_of(3).await?;
    let by_release = job.stop(&cluster).await?;
    ensure!(by_release.keys().eq(&[1, 3]), "{by_release:?}");
    Ok(())
}

/// Waits for the outcome of an upgrade that was requested through REST.
async fn outcome(cluster: &Processes, job: &str, trigger: &str) -> Result<UpgradeOutcome> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(outcome) = cluster.client.upgrade_status(job, trigger).await?.operation {
            return Ok(outcome);
        }
        ensure!(Instant::now() < deadline, "the upgrade of job {job} has no outcome after {PATIENCE:?}");
        tokio::time::sleep(POLL).await;
    }
}

#[tokio::test]
async fn the_cluster_restarts_a_job_if_it_may_and_whoever_asked_can_go() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Processes::start(folder.path(), 2, 2, &["--file-root", "/"]).await?;
    let mut job = Job::start(&cluster, "rows").await?;
    let old = job.id.clone();
    let before = cluster.attempts(&old).await?;
    let own = Job::arguments(&job.output, 3)?;
    let asked = UpgradeRequest {
        jar_id: cluster.client.upload(&repository::bundle("tally")?).await?,
        program_args_list: own.get(1..).map(<[String]>::to_vec),
        ..UpgradeRequest::default()
    };
    let trigger = cluster.client.upgrade(&old, &asked).await?.request_id;
    let response = outcome(&cluster, &old, &trigger).await?;
    ensure!(response.mode.as_deref() == Some(UPGRADE_BY_RESTART) && response.reason.is_some(), "{response:?}");
    ensure!((&response.job_id, &response.location) == (&None, &None), "{response:?}");
    ensure!(cluster.attempts(&old).await? == before, "a task was restarted");

    let savepoints = folder.path().join("savepoints");
    let target_directory = Some(savepoints.to_string_lossy().into_owned());
    let asked = UpgradeRequest { may_restart: Some(true), target_directory, ..asked };
    let trigger = cluster.client.upgrade(&old, &asked).await?.request_id;
    // The upgrade must proceed although no client asks for its status.
    let deadline = Instant::now() + PATIENCE;
    job.id = loop {
        let jobs = cluster.client.jobs().await?.jobs;
        if let Some(successor) = jobs.iter().find(|job| job.jid != old) {
            break successor.jid.clone();
        }
        ensure!(Instant::now() < deadline, "no job has taken the place of job {old}");
        tokio::time::sleep(POLL).await;
    };
    let response = outcome(&cluster, &old, &trigger).await?;
    ensure!(
        response.mode.as_deref() == Some(UPGRADE_BY_RESTART) && response.job_id.as_ref() == Some(&job.id),
        "{response:?}"
    );
    ensure!(response.location.is_some_and(|location| location.contains("savepoint-")));
    job.wait_for_rows_of(3).await?;
    let by_release = job.stop(&cluster).await?;
    ensure!(by_release.keys().eq(&[1, 3]), "{by_release:?}");
    Ok(())
}

/// Requested parallelisms of a vertex carry over to the new vertex that starts with the same operator.
#[tokio::test]
async fn a_job_that_was_rescaled_keeps_its_parallelism_through_an_upgrade_by_restart() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster =
        Processes::start(folder.path(), 2, 2, &["--file-root", "/", "-D", "jobmanager.scheduler=adaptive"]).await?;
    let mut job = Job::start(&cluster, "rows").await?;
    let parallelism =
        |details: &JobDetails| details.vertices.iter().map(|vertex| vertex.parallelism).collect::<Vec<_>>();
    let details = cluster.client.job(&job.id).await?;
    ensure!(parallelism(&details) == [1, 2], "{details:?}");
    let bounds = json!({ "parallelism": { "lowerBound": 1, "upperBound": 1 } });
    let wanted: BTreeMap<_, _> = details.vertices.iter().map(|vertex| (&vertex.id, &bounds)).collect();
    let path = format!("http://{}/jobs/{}/resource-requirements", cluster.address(), job.id);
    reqwest::Client::new().put(path).json(&wanted).send().await?.error_for_status()?;
    let narrow = |details: &JobDetails| details.state == JobStatus::Running && parallelism(details) == [1, 1];
    cluster.wait_for(&job.id, narrow).await?;
    cluster.wait_running(&job.id).await?;
    // The parallelism that the job was submitted with is a change now, so a barrier will not do.
    let jar_id = cluster.client.upload(&repository::bundle("tally")?).await?;
    let request = serde_json::from_value(json!({ "jarId": jar_id, "parallelism": 2 }))?;
    let trigger = cluster.client.upgrade(&job.id, &request).await?.request_id;
    let outcome = async || Ok(cluster.client.upgrade_status(&job.id, &trigger).await?.operation);
    let outcome = millrace_tests::wait::until("the answer", outcome).await?;
    ensure!(outcome.reason.as_ref().is_some_and(|reason| reason.contains("rescaled")), "{outcome:?}");
    let replaced = answer(&job.upgrade(&cluster, 3)?)?;
    ensure!(replaced["way"] == "savepoint-and-restart", "{replaced}");
    job.id = replaced["jobid"].as_str().context("no job")?.to_owned();
    let details = cluster.wait_running(&job.id).await?;
    ensure!(parallelism(&details) == [1, 1], "{details:?}");
    job.wait_for_rows_of(3).await?;
    ensure!(job.stop(&cluster).await?.keys().eq(&[1, 3]));
    Ok(())
}

/// Whenever the TaskManager dies, the checkpoint's pointer decides which release continues. No number is lost, counted
/// twice, or processed by two releases.
#[tokio::test]
async fn a_task_manager_that_dies_amid_the_upgrade_costs_nothing() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 2, 2, &["--file-root", "/"]).await?;
    let job = Job::start(&cluster, "rows").await?;
    let victim = cluster.running(&job.id).await?;
    let address = cluster.address();
    std::thread::scope(|scope| {
        let upgrading = scope.spawn(|| {
            let own = Job::arguments(&job.output, 2)?;
            let bundle = repository::bundle("tally")?;
            let mut millrace = Command::new(repository::millrace()?);
            millrace.args(["upgrade", "--json", "-m", &address, &job.id]).arg(bundle).args(own);
            anyhow::Ok(millrace.output()?)
        });
        cluster.kill_task_manager(victim)?;
        cluster.add_task_manager()?;
        upgrading.join().map_err(|_| anyhow::anyhow!("the upgrade's thread panicked"))?
    })?;
    let by_release = job.stop(&cluster).await?;
    ensure!(by_release.keys().all(|release| [1, 2].contains(release)), "{by_release:?}");
    Ok(())
}
