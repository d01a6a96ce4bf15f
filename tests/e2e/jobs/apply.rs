//! `millrace apply`. The rows of `tally` show whether state was kept, and which release has counted each number.

use std::collections::BTreeSet;
use std::io::{Cursor, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::native_bundle::Pipe;
use millrace_tests::rows::sorted_rows;
use millrace_tests::{checkpoints, repository, wait};
use millrace_types::JobStatus;
use serde_json::Value;
use zip::write::SimpleFileOptions;

const CHECKPOINTS: &str = "options = { execution.checkpointing.interval = \"200 ms\" }";

/// A cluster, and a folder with a file of jobs.
struct Site {
    cluster: Cluster,
    folder: tempfile::TempDir,
}

/// The exit status of an apply, and what it has printed.
#[derive(Debug)]
struct Applied(i32, Value);

impl Applied {
    fn of(child: Child) -> Result<Self> {
        let output = child.wait_with_output()?;
        let printed = serde_json::from_slice(&output.stdout);
        let printed = printed.with_context(|| String::from_utf8_lossy(&output.stderr).into_owned())?;
        Ok(Self(output.status.code().context("killed")?, printed))
    }

    /// Checks that it has succeeded with this action for its first job. Returns that job's id.
    fn did(&self, action: &str) -> Result<String> {
        let job = &self.1["jobs"][0];
        ensure!(self.0 == 0 && job["action"] == action, "not {action}: {self:#?}");
        Ok(job["jobid"].as_str().unwrap_or_default().to_owned())
    }

    fn failed(&self, words: &str) -> Result<()> {
        ensure!(self.0 == 1 && self.1["error"].as_str().is_some_and(|error| error.contains(words)), "{self:#?}");
        Ok(())
    }
}

impl Site {
    fn start(arguments: &[&str]) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        Ok(Self { cluster: Cluster::start(folder.path(), &[&["--slots", "4"], arguments].concat())?, folder })
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn write(&self, owner: &str, jobs: &str) -> Result<()> {
        Ok(std::fs::write(self.path("jobs.toml"), format!("owner = {owner:?}\n{jobs}"))?)
    }

    fn spawn(&self, flags: &[&str]) -> Result<Child> {
        let mut command = Command::new(repository::millrace()?);
        command.args(["apply", "--json", "-m", &self.cluster.address(), "-f"]).arg(self.path("jobs.toml")).args(flags);
        Ok(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?)
    }

    fn apply(&self, jobs: &str) -> Result<Applied> {
        self.write("team", jobs)?;
        Applied::of(self.spawn(&[])?)
    }

    async fn running(&self) -> Result<Vec<String>> {
        let jobs = self.cluster.client.jobs().await?.jobs;
        Ok(jobs.into_iter().filter(|job| !job.state.is_terminal()).map(|job| job.jid).collect())
    }

    /// Waits until a release has committed more rows.
    async fn counts(&self, release: u32) -> Result<()> {
        let end = format!(",{release}");
        let rows =
            || Ok::<_, anyhow::Error>(sorted_rows(&self.path("out"))?.iter().filter(|row| row.ends_with(&end)).count());
        let before = rows().unwrap_or(0);
        wait::until("more rows", async || Ok(rows().is_ok_and(|rows| rows > before).then_some(()))).await
    }

    /// Stops the job, and checks that each number was counted once, with the state of all before it.
    fn is_exact(&self) -> Result<()> {
        self.apply("[jobs]")?.did("stop")?;
        let mut numbers = Vec::new();
        for row in sorted_rows(&self.path("out"))? {
            let fields: Vec<u64> = row.split(',').map(str::parse).collect::<Result<_, _>>()?;
            ensure!(fields[1] == fields[0] / 10 + 1, "{row}: the state was lost");
            numbers.push(fields[0]);
        }
        numbers.sort_unstable();
        ensure!(
            !numbers.is_empty() && numbers.iter().copied().eq(0..numbers.len() as u64),
            "rows are missing or doubled"
        );
        Ok(())
    }
}

fn tally_in(bundle: &Path, release: u32, more: &str) -> String {
    let args = format!("[\"--rate\", \"200\", \"--output\", \"out\", \"--release\", \"{release}\"]");
    format!("[jobs.tally]\nbundle = {bundle:?}\nargs = {args}\n{CHECKPOINTS}\n{more}\n")
}

fn tally(release: u32, more: &str) -> Result<String> {
    Ok(tally_in(&repository::bundle("tally")?, release, more))
}

/// Returns a version that never reaches a checkpoint. It has more subtasks than the cluster has slots. Because it is adaptive,
/// it is started all the same, and then waits for them.
fn too_wide(release: u32) -> Result<String> {
    let patient = "options = { jobmanager.scheduler = 'adaptive', \
        jobmanager.adaptive-scheduler.submission.resource-stabilization-timeout = '10 min', ";
    Ok(tally(release, "parallelism = 9\ntimeout = '2 s'")?.replace("options = { ", patient))
}

/// Packs the files of a bundle again, to other bytes.
fn repack(bundle: &Path, to: &Path) -> Result<()> {
    let mut old = zip::ZipArchive::new(Cursor::new(std::fs::read(bundle)?))?;
    let mut new = zip::ZipWriter::new(std::fs::File::create(to)?);
    for index in (0..old.len()).rev() {
        let mut file = old.by_index(index)?;
        let stored = SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
        new.start_file(String::from_utf8(file.name_raw().to_vec())?, stored)?;
        std::io::copy(&mut file, &mut new)?;
    }
    Ok(new.finish()?.flush()?)
}

#[tokio::test]
async fn a_declared_job_keeps_its_state_through_every_change() -> Result<()> {
    let site = Site::start(&[])?;
    site.write("team", &tally(1, "")?)?;
    ensure!(Applied::of(site.spawn(&["--check"])?)?.0 == 3);
    Applied::of(site.spawn(&["--dry-run"])?)?.did("start")?;
    ensure!(site.cluster.client.bundles().await?.files.is_empty() && site.running().await?.is_empty());

    let at_once = [site.spawn(&[])?, site.spawn(&[])?, site.spawn(&[])?].map(Applied::of);
    ensure!(at_once.iter().all(|applied| applied.as_ref().is_ok_and(|applied| applied.0 == 0)), "{at_once:#?}");
    ensure!(site.cluster.client.jobs().await?.jobs.len() == 1);
    repack(&repository::bundle("tally")?, &site.path("again.mrb"))?;
    let first = site.apply(&tally_in(Path::new("again.mrb"), 1, ""))?.did("keep")?;
    ensure!(Applied::of(site.spawn(&["--check"])?)?.0 == 0);
    site.counts(1).await?;

    ensure!(site.apply(&tally(2, "")?)?.did("upgrade")? == first, "the code is replaced at a barrier");
    site.counts(2).await?;
    site.apply(&tally(4, "")?)?.failed("was not changed")?;
    site.apply(&tally(9, "")?)?.failed("nothing was changed")?;
    ensure!(site.running().await? == [first]);
    let wider = site.apply(&tally(2, "parallelism = 3")?)?.did("rescale")?;
    ensure!(site.cluster.client.job(&wider).await?.vertices[1].parallelism == 3);

    site.apply(&tally(2, "stopped = true")?)?.did("stop")?;
    let resumed = site.apply(&tally(2, "")?)?.did("resume")?;
    site.counts(2).await?;
    site.cluster.client.cancel(&resumed).await?;
    site.cluster.wait_for(&resumed, |job| job.state == JobStatus::Canceled).await?;
    site.apply(&tally(2, "")?)?.did("resume")?;
    site.counts(2).await?;
    site.is_exact()
}

#[tokio::test]
async fn the_next_leader_goes_back_from_a_version_without_a_checkpoint() -> Result<()> {
    let mut site = Site::start(&["-D", "jobstore.expiration-time=3"])?;
    let first = site.apply(&tally(1, "")?)?.did("start")?;
    site.counts(1).await?;
    site.write("team", &too_wide(2)?)?;
    let mut killed = site.spawn(&[])?;
    let is_tried = async || Ok(site.running().await?.iter().any(|job| *job != first).then_some(()));
    wait::until("the new version", is_tried).await?;
    killed.kill()?;
    killed.wait()?;
    site.cluster.kill_and_restart()?;
    site.counts(1).await?;
    let second = site.apply(&tally(1, "")?)?.did("keep")?;
    ensure!(site.running().await? == [second]);
    site.apply(&too_wide(2)?)?.failed("rolling back to the previous version")?;
    site.counts(1).await?;
    site.is_exact()
}

#[tokio::test]
async fn code_that_hangs_after_a_barrier_is_taken_back() -> Result<()> {
    let site = Site::start(&[])?;
    let bundle = repository::bundle("faulty")?;
    // No periodic checkpoints: one of them could complete before the new code has met a record.
    let faulty = |fault: &str, timeout: &str| {
        // The trial may take half of this time, so it ends before the call deadline would expose the code.
        let option = "options.execution.checkpointing.timeout = '16 s'";
        format!("[jobs.f]\nbundle = {bundle:?}\nargs = [{fault:?}]\ntimeout = {timeout:?}\n{option}")
    };
    // The two versions have the same source, or the new one would need a job of its own.
    let first = site.apply(&faulty("full-speed", "1 min"))?.did("start")?;
    site.apply(&faulty("never-returns", "3 s"))?.failed("rolling back to the previous version")?;
    let second = site.apply(&faulty("full-speed", "1 min"))?.did("keep")?;
    site.cluster.wait_running(&second).await?;
    let restored = site.cluster.client.checkpoints(&second).await?.latest.restored.context("it has no state")?;
    ensure!(restored.external_path.is_some_and(|path| path.contains(&first)));
    ensure!(site.cluster.client.jobs().await?.jobs.len() == 2, "the new code ran in the first job");
    Ok(())
}

#[tokio::test]
async fn a_file_touches_only_its_owners_jobs_and_drops_no_state_unasked() -> Result<()> {
    let site = Site::start(&[])?;
    let bundle = Pipe::IDLE.write(site.folder.path())?;
    let idle = |name: &str, more: &str| format!("[jobs.{name}]\nbundle = \"native.mrb\"\n{CHECKPOINTS}\n{more}\n");
    let by_hand =
        site.cluster.run(&bundle, Run { options: vec![("pipeline.name", "manual")], ..Run::default() }).await?;
    site.write("others", &idle("theirs", ""))?;
    let theirs = Applied::of(site.spawn(&[])?)?.did("start")?;
    site.apply(&idle("manual", ""))?.failed("does not belong to this declaration")?;
    site.apply(&idle("theirs", ""))?.failed("does not belong to this declaration")?;
    site.apply(&idle("Ours", ""))?.failed("lower-case letters")?;
    site.apply("[jobs.a]\nbundle = \"native.mrb\"\noptions = { pipeline.nam = \"a\" }")?.failed("did you mean")?;
    site.apply(&idle("ours", ""))?.did("start")?;
    site.apply(&idle("renamed", ""))?.failed("would lose its state")?;
    site.apply("")?.failed("jobs")?;
    let stopped = site.apply("[jobs]")?;
    stopped.did("stop")?;
    ensure!(BTreeSet::from_iter(site.running().await?) == BTreeSet::from([by_hand, theirs]));
    site.apply(&idle("renamed", ""))?.failed("would lose its state")?;
    site.apply(&(idle("ours", "stopped = true") + &idle("renamed", "")))?.failed("would lose its state")?;
    site.apply(&idle("renamed", "start-from = \"no/such\""))?.failed("nothing was changed")?;
    let savepoint = stopped.1["jobs"][0]["state"].as_str().context("no savepoint")?;
    let renamed = site.apply(&idle("renamed", &format!("start-from = {savepoint:?}")))?.did("start")?;
    ensure!(site.cluster.client.checkpoints(&renamed).await?.latest.restored.is_some());

    let bounded = |rows: &str| Pipe { from: ("datagen", rows), ..Pipe::IDLE }.write(site.folder.path());
    bounded("rows = 3")?;
    let anew = site.apply(&idle("renamed", "generation = 1"))?.did("reset")?;
    site.cluster.wait_finished(&anew).await?;
    site.apply(&idle("renamed", "generation = 1"))?.did("keep")?;
    bounded("rows = 4")?;
    site.apply(&idle("renamed", "generation = 1"))?.failed("generation = 2")
}

#[tokio::test]
async fn a_job_that_the_autoscaler_has_rescaled_does_not_differ_and_keeps_its_parallelism() -> Result<()> {
    let site = Site::start(&[])?;
    let declared = |window: &str| {
        let autoscaler = format!("{{ enabled = true, metrics.window = {window:?} }}");
        Ok::<_, anyhow::Error>(
            tally(1, "")?.replace("options = { ", &format!("options = {{ job.autoscaler = {autoscaler}, ")),
        )
    };
    let job = site.apply(&declared("15 min")?)?.did("start")?;
    let vertices = site.cluster.client.job(&job).await?.vertices;
    let bounds = vertices.iter().zip([1, 3]).map(|(vertex, upper)| {
        (vertex.id.clone(), serde_json::json!({ "parallelism": { "lowerBound": 1, "upperBound": upper } }))
    });
    let (path, body) = (format!("/jobs/{job}/resource-requirements"), Value::Object(bounds.collect()).to_string());
    ensure!(site.cluster.client.raw(reqwest::Method::PUT, &path, Some(body)).await?.0.is_success());
    site.cluster.wait_for(&job, |job| job.vertices[1].parallelism == 3).await?;
    site.apply(&declared("15 min")?)?.did("keep")?;
    for window in ["16 min", "17 min"] {
        let job = site.apply(&declared(window)?)?.did("upgrade")?;
        ensure!(site.cluster.client.job(&job).await?.vertices[1].desired_parallelism == Some(3));
    }
    site.counts(1).await?;
    site.is_exact()
}

#[tokio::test]
async fn a_job_is_stopped_only_if_it_can_be_started_again() -> Result<()> {
    let site = Site::start(&[])?;
    let client = &site.cluster.client;
    let idle = |rate: &str, more: &str| {
        Pipe { from: ("datagen", rate), ..Pipe::IDLE }.write(site.folder.path())?;
        site.apply(&format!("[jobs.idle]\nbundle = \"native.mrb\"\n{CHECKPOINTS}\n{more}"))
    };
    client.set_secret("key", "sesame".into()).await?;
    let first = idle("rows-per-second = 10", r#"env = { KEY = "${secret:key}" }"#)?.did("start")?;
    client.remove_secret("key").await?;
    idle("rows-per-second = 11", "")?.failed("a rollback to the running version would fail")?;
    ensure!(site.running().await? == [first]);

    client.set_secret("key", "sesame".into()).await?;
    idle("rows-per-second = 10", "")?.did("upgrade")?;

    // The savepoint of the change itself exceeds the quota.
    let quota = Some(r#"{"savepoint-bytes": 1}"#.to_owned());
    ensure!(client.raw(reqwest::Method::PATCH, "/tenants/default/quotas", quota).await?.0.is_success());
    let second = idle("rows-per-second = 10", "parallelism = 2")?.did("rescale")?;
    idle("rows-per-second = 10", "")?.failed("savepoint-bytes")?;
    ensure!(site.running().await? == [second]);
    Ok(())
}

#[tokio::test]
async fn a_job_resumes_only_from_state_that_is_still_its_newest() -> Result<()> {
    let site = Site::start(&["--file-root", &std::env::temp_dir().to_string_lossy()])?;
    let bundle = Pipe::IDLE.write(site.folder.path())?;
    let idle = |more: &str| site.apply(&format!("[jobs.idle]\nbundle = \"native.mrb\"\n{CHECKPOINTS}\n{more}"));
    let stop = || {
        Ok::<_, anyhow::Error>(site.apply("[jobs]")?.1["jobs"][0]["state"].as_str().context("no savepoint")?.to_owned())
    };
    let nowhere = "options = { execution.checkpointing.savepoint-dir = \"/nowhere\" }";
    site.apply(&format!("[jobs.idle]\nbundle = \"native.mrb\"\n{nowhere}"))?.failed("nothing was changed")?;
    idle("")?.did("start")?;
    let own = stop()?;

    let by_hand = site.cluster.run(&bundle, Run { from: Some(&own), ..Run::default() }).await?;
    site.cluster.wait_running(&by_hand).await?;
    idle("")?.failed("could repeat its output")?;
    let newer = checkpoints::stop_at_last(&site.cluster, &by_hand, &site.path("savepoints")).await?;
    idle("")?.failed("could repeat its output")?;
    idle(&format!("start-from = {newer:?}"))?.failed("set generation = 1")?;
    let job = idle(&format!("start-from = {newer:?}\ngeneration = 1"))?.did("reset")?;

    checkpoints::drain_at_last(&site.cluster, &job, &site.path("savepoints")).await?;
    site.cluster.wait_finished(&job).await?;
    idle("generation = 1")?.failed("--drain")?;
    idle("generation = 2")?.did("reset")?;
    std::fs::remove_dir_all(stop()?)?;
    idle("generation = 2")?.failed("there is no savepoint")
}
