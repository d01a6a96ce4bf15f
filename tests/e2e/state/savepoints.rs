//! Savepoints through the command line: a job stops, moves, and resumes at another parallelism.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use millrace_client::api::JobDetails;
use millrace_tests::checkpoints;
use millrace_tests::expected::{Expected, committed_rows};
use millrace_tests::pace::Pace;
use millrace_tests::process::{PATIENCE, POLL};
use millrace_tests::processes::Processes;
use millrace_tests::repository;
use millrace_tests::wait;
use millrace_types::JobStatus;
use serde_json::Value;

/// Events per second of event time: sparse, so that a short run has many windows.
const EVENTS_PER_SECOND: u64 = 2_000;

fn output_of(cluster: &Processes, command: &str, arguments: &[&str]) -> Result<Output> {
    let mut millrace = Command::new(repository::millrace()?);
    Ok(millrace.args([command, "--json", "-m", &cluster.address()]).args(arguments).output()?)
}

/// Returns the machine-readable output of a command.
fn millrace(cluster: &Processes, command: &str, arguments: &[&str]) -> Result<Value> {
    let output = output_of(cluster, command, arguments)?;
    ensure!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// A query with input for as long as the test needs it.
struct Case<'a> {
    query: &'a str,
    pace: Pace,
}

/// Length of a job's input: endless at the case's pace, or up to an end at full speed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Length {
    Endless,
    UpTo(u64),
}

impl<'a> Case<'a> {
    fn begin(query: &'a str, per_second: u64) -> Self {
        Self { query, pace: Pace::begin(per_second) }
    }

    /// Starts the job detached, with these additional options, and returns its id.
    fn run(
        &self,
        cluster: &Processes,
        (parallelism, length): (u32, Length),
        options: &[&str],
        output: &Path,
    ) -> Result<String> {
        let parallelism = parallelism.to_string();
        let bundle = repository::bundle("nexmark")?;
        let mut arguments = vec!["-d", "-p", &parallelism, "-D", "execution.checkpointing.interval=100 ms"];
        arguments.extend(options);
        arguments.extend([bundle.to_str().context("a path")?, "--", "--query", self.query]);
        let (name, number) = match length {
            Length::Endless => ("--rate", self.pace.per_second),
            Length::UpTo(records) => ("--events", records),
        };
        let number = number.to_string();
        let density = EVENTS_PER_SECOND.to_string();
        arguments.extend([name, &number, "--events-per-second", &density]);
        arguments.extend(["--output", output.to_str().context("a path")?]);
        let started = millrace(cluster, "run", &arguments)?;
        Ok(started["jobid"].as_str().context("no job")?.to_owned())
    }
}

/// Stops a job after its first checkpoint, and returns the location of its savepoint.
async fn stop(cluster: &Processes, job: &str) -> Result<String> {
    checkpoints::wait_for(cluster, job, |stats| stats.completed >= 1).await?;
    let folder = cluster.folder().join("savepoints");
    let stopped = millrace(cluster, "stop", &[job, "-p", folder.to_str().context("a path")?])?;
    ensure!(stopped["status"] == "FINISHED", "{stopped}");
    let location = stopped["location"].as_str().context("no location")?;
    Ok(location.trim_start_matches("file:").to_owned())
}

#[tokio::test]
async fn a_job_goes_on_at_another_parallelism_with_nothing_lost_and_nothing_doubled() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Processes::start(folder.path(), 2, 2, &["--file-root", "/"]).await?;
    for (query, per_second) in [("wc", 500), ("q5", 3_000), ("q8", 3_000)] {
        let case = Case::begin(query, per_second);
        let output = folder.path().join(query);
        let job = case.run(&cluster, (4, Length::Endless), &[], &output)?;
        let savepoint = stop(&cluster, &job).await?;
        // One reader has all four splits. If one split runs ahead, the records of the others must not become late.
        let job = case.run(&cluster, (1, Length::Endless), &["-s", &savepoint], &output)?;
        let savepoint = stop(&cluster, &job).await?;
        let records = case.pace.end();
        let job = case.run(&cluster, (3, Length::UpTo(records)), &["-s", &savepoint], &output)?;
        cluster.wait_finished(&job).await?;
        Expected::of(query, records, EVENTS_PER_SECOND)?.compare(committed_rows(&output)?)?;
    }
    Ok(())
}

/// A savepoint refers to no files outside of its folder, and jobs that start from it do not delete it.
#[tokio::test]
async fn a_savepoint_can_be_moved_and_begun_with_more_than_once() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Processes::start(folder.path(), 2, 2, &["--file-root", "/"]).await?;
    let case = Case::begin("wc", 500);
    let before = folder.path().join("before");
    let job = case.run(&cluster, (2, Length::Endless), &[], &before)?;
    let savepoint = PathBuf::from(stop(&cluster, &job).await?);
    let records = case.pace.end();
    let expected = Expected::of(case.query, records, EVENTS_PER_SECOND)?;
    std::fs::remove_dir_all(folder.path().join("checkpoints"))?;
    let moved = folder.path().join("moved");
    std::fs::rename(&savepoint, &moved)?;
    for parallelism in [1, 4] {
        let after = folder.path().join(format!("after-{parallelism}"));
        let from = moved.to_str().context("a path")?;
        let job = case.run(&cluster, (parallelism, Length::UpTo(records)), &["-s", from], &after)?;
        cluster.wait_finished(&job).await?;
        let mut rows = committed_rows(&before)?;
        rows.extend(committed_rows(&after)?);
        expected.compare(rows)?;
    }
    Ok(())
}

/// A savepoint's unpublished rows are kept for a job that starts from the savepoint.
#[tokio::test]
async fn a_savepoints_rows_outlive_a_restart_and_the_end_of_its_job() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 2, 2, &["--file-root", "/"]).await?;
    let case = Case::begin("wc", 500);
    let output = folder.path().join("output");
    let job = case.run(&cluster, (2, Length::Endless), &["-D", "execution.checkpointing.interval=1 h"], &output)?;
    cluster.wait_running(&job).await?;
    checkpoints::take(&cluster, &job).await?;
    let written = |job: &JobDetails| job.vertices.iter().map(|vertex| vertex.metrics.write_records).sum::<u64>();
    let before = written(&cluster.client.job(&job).await?);
    cluster.wait_for(&job, |job| written(job) > before + 100).await?;
    let savepoints = folder.path().join("savepoints");
    let taken = millrace(&cluster, "savepoint", &[&job, savepoints.to_str().context("a path")?])?;
    let savepoint = taken["location"].as_str().context("no location")?.trim_start_matches("file:").to_owned();
    let published = visible(&output)?;

    let began = cluster.attempts(&job).await?;
    let victim = cluster.running(&job).await?;
    cluster.kill_task_manager(victim)?;
    cluster.add_task_manager()?;
    wait::until("all tasks to begin again", async || {
        let now = cluster.attempts(&job).await?;
        Ok((now.len() == began.len() && now.iter().zip(&began).all(|(now, began)| now.0 > began.0)).then_some(()))
    })
    .await?;
    cluster.wait_running(&job).await?;
    millrace(&cluster, "cancel", &[&job])?;
    cluster.wait_for(&job, |details| details.state == JobStatus::Canceled).await?;
    ensure!(visible(&output)? == published, "the job has published more: the savepoint's rows prove nothing");

    let records = case.pace.end();
    let job = case.run(&cluster, (3, Length::UpTo(records)), &["-s", &savepoint], &output)?;
    cluster.wait_finished(&job).await?;
    Expected::of(case.query, records, EVENTS_PER_SECOND)?.compare(committed_rows(&output)?)?;
    Ok(())
}

/// Returns the files that are visible to readers of a folder.
fn visible(folder: &Path) -> Result<BTreeSet<PathBuf>> {
    let paths = std::fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<Result<BTreeSet<_>>>()?;
    let shown = |path: &PathBuf| path.file_name().is_some_and(|name| !name.to_string_lossy().starts_with('.'));
    Ok(paths.into_iter().filter(shown).collect())
}

/// Returns the folders of a job's checkpoints, oldest first.
fn retained(job_folder: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(job_folder)? {
        let path = entry?.path();
        let id = path.file_name().and_then(|name| name.to_str()?.strip_prefix("chk-")?.parse::<u64>().ok());
        found.extend(id.filter(|_| path.join("_metadata").exists()).map(|id| (id, path)));
    }
    found.sort();
    Ok(found.into_iter().map(|(_, path)| path).collect())
}

async fn wait_until(what: &str, condition: impl Fn() -> bool) -> Result<()> {
    let deadline = Instant::now() + PATIENCE;
    while !condition() {
        ensure!(Instant::now() < deadline, "after {PATIENCE:?} it is not so that {what}");
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}

/// A job that claims a checkpoint deletes it, but not files that a running job or other checkpoints need.
#[tokio::test]
async fn a_retained_checkpoint_is_left_alone_or_claimed() -> Result<()> {
    // Checkpoints are only taken on request, so that the newest stays the newest.
    const KEEP: [&str; 6] = [
        "-D",
        "execution.checkpointing.externalized-checkpoint-retention=RETAIN_ON_CANCELLATION",
        "-D",
        "execution.checkpointing.num-retained=2",
        "-D",
        "execution.checkpointing.interval=1 h",
    ];
    let folder = tempfile::tempdir()?;
    let cluster = Processes::start(folder.path(), 2, 2, &["--file-root", "/"]).await?;
    let case = Case::begin("wc", 500);
    let output = folder.path().join("output");
    let job = case.run(&cluster, (2, Length::Endless), &KEEP, &output)?;
    wait::until("three checkpoints are complete", async || {
        // The request is refused until all tasks run.
        drop(output_of(&cluster, "checkpoints", &[&job, "--trigger"])?);
        Ok((checkpoints::stats(&cluster.client, &job).await?.completed >= 3).then_some(()))
    })
    .await?;

    let job_folder = folder.path().join("checkpoints").join(&job);
    let in_use = retained(&job_folder)?.pop().context("no checkpoint")?;
    let bundle = repository::bundle("nexmark")?;
    let [in_use, bundle] = [&in_use, &bundle].map(|path| path.to_string_lossy().into_owned());
    let refused = output_of(&cluster, "run", &["-d", "-s", &in_use, "--claim-mode", "CLAIM", &bundle])?;
    let text = String::from_utf8_lossy(&refused.stderr);
    ensure!(!refused.status.success() && text.contains(&job) && text.contains("NO_CLAIM"), "{text}");

    millrace(&cluster, "cancel", &[&job])?;
    cluster.wait_for(&job, |details| details.state == JobStatus::Canceled).await?;
    wait_until("two are retained", || retained(&job_folder).is_ok_and(|kept| kept.len() == 2)).await?;
    let kept = retained(&job_folder)?;
    let [older, newest] = kept.as_slice() else { anyhow::bail!("two are retained, and not {kept:?}") };
    let [older, newest] = [older, newest].map(|path| path.to_string_lossy().into_owned());

    let unclaimed = ["-s", &newest, "--claim-mode", "NO_CLAIM"];
    let reader = case.run(&cluster, (1, Length::Endless), &unclaimed, &folder.path().join("unclaimed"))?;
    checkpoints::wait_for(&cluster, &reader, |stats| stats.completed >= 2).await?;
    millrace(&cluster, "cancel", &[&reader])?;
    ensure!(retained(&job_folder)? == kept, "a job deleted what it had not claimed");

    let claimed = ["-s", &newest, "--claim-mode", "CLAIM"];
    let records = case.pace.end();
    let owner = case.run(&cluster, (2, Length::UpTo(records)), &claimed, &output)?;
    cluster.wait_finished(&owner).await?;
    // Files that a cancelled job had prepared for an incomplete checkpoint remain, as in Flink.
    for entry in std::fs::read_dir(&output)? {
        let path = entry?.path();
        if path.to_string_lossy().contains(&format!("/.part-{job}")) {
            std::fs::remove_file(path)?;
        }
    }
    Expected::of(case.query, records, EVENTS_PER_SECOND)?.compare(committed_rows(&output)?)?;
    wait_until("what was claimed is deleted", || !Path::new(&newest).exists()).await?;
    // The older checkpoint shared files with the claimed one, and must still be usable.
    let last = case.run(&cluster, (1, Length::UpTo(records)), &["-s", &older], &folder.path().join("older"))?;
    cluster.wait_finished(&last).await?;
    Ok(())
}
