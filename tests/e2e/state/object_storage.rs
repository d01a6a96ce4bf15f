//! Checkpoints, savepoints and bundles in S3, on a real server: only the JobManager's log is on a disk.

use std::path::Path;
use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};
use millrace_storage::{S3Options, StorageAccess, StorageLocation};
use millrace_test_servers::S3Server;
use millrace_tests::checkpoints;
use millrace_tests::expected::{Expected, committed_rows};
use millrace_tests::metrics::{self, RESTORED_LOCAL, RESTORED_REMOTE};
use millrace_tests::pace::Pace;
use millrace_tests::process::{PATIENCE, POLL};
use millrace_tests::processes::Processes;
use millrace_tests::repository;
use serde_json::Value;

use crate::jobs::upgrades::{Job, answer};

/// Events per second of event time: sparse, so that a short run has many windows.
const EVENTS_PER_SECOND: u64 = 2_000;

/// Input of a job.
#[derive(Clone, Copy)]
enum Input<'a> {
    /// This many records per second, without end.
    Endless(u64),
    /// The remaining input after a savepoint, up to an end, at full speed.
    Rest(&'a str, u64),
}

/// Returns the command line arguments with which a process of Millrace reaches the server.
fn reached(server: &S3Server) -> Vec<String> {
    let options = [
        format!("s3.endpoint={}", server.endpoint()),
        format!("s3.access-key={}", S3Server::ACCESS_KEY),
        format!("s3.secret-key={}", S3Server::SECRET_KEY),
        "s3.path.style.access=true".to_owned(),
    ];
    options.into_iter().flat_map(|option| ["-D".to_owned(), option]).collect()
}

/// Returns the command line arguments of a cluster that has all its storage on the server.
pub(crate) fn stored_in(server: &S3Server) -> Vec<String> {
    let options = [("execution.checkpointing.dir", "checkpoints"), ("high-availability.storageDir", "ha")];
    let options = options.map(|(key, prefix)| ["-D".to_owned(), format!("{key}={}", server.prefix(prefix))]);
    [reached(server), options.concat()].concat()
}

struct InS3 {
    server: S3Server,
    cluster: Processes,
}

impl InS3 {
    async fn start(folder: &Path) -> Result<Self> {
        let server = S3Server::start()?;
        let mut options = stored_in(&server);
        options.extend(["-D".to_owned(), format!("file.roots={}", server.prefix("mine"))]);
        // Inlines little state in the checkpoint's metadata, because the test is about state files.
        options.extend(["-D", "execution.checkpointing.data-inline-threshold=100 b"].map(str::to_owned));
        options.extend(["--file-root".to_owned(), folder.display().to_string()]);
        let options: Vec<&str> = options.iter().map(String::as_str).collect();
        let cluster = Processes::start(folder, 2, 2, &options).await?;
        Ok(Self { server, cluster })
    }

    fn command(&self, command: &str, arguments: &[&str]) -> Result<Output> {
        let millrace = repository::millrace()?;
        Ok(Command::new(millrace).args([command, "--json", "-m", &self.cluster.address()]).args(arguments).output()?)
    }

    fn output_of(&self, command: &str, arguments: &[&str]) -> Result<Value> {
        let output = self.command(command, arguments)?;
        ensure!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(serde_json::from_slice(&output.stdout)?)
    }

    fn run(&self, query: &str, input: Input<'_>, parallelism: &str, output: &Path) -> Result<String> {
        let bundle = repository::bundle("nexmark")?;
        let density = EVENTS_PER_SECOND.to_string();
        let mut arguments = vec!["-d", "-D", "execution.checkpointing.interval=1 s"];
        arguments.extend(["-D", "restart-strategy.type=fixed-delay", "-D", "restart-strategy.fixed-delay.delay=10 ms"]);
        arguments.extend(["-D", "restart-strategy.fixed-delay.attempts=3"]);
        arguments.extend(["-D", "execution.state-recovery.from-local=true"]);
        arguments.extend(["-p", parallelism]);
        let (length, number) = match input {
            Input::Endless(per_second) => ("--rate", per_second.to_string()),
            Input::Rest(savepoint, records) => {
                arguments.extend(["-s", savepoint]);
                ("--events", records.to_string())
            }
        };
        arguments.extend([bundle.to_str().context("a path")?, "--", "--query", query, length, &number]);
        arguments.extend(["--events-per-second", &density, "--output", output.to_str().context("a path")?]);
        Ok(self.output_of("run", &arguments)?["jobid"].as_str().context("no job")?.to_owned())
    }

    /// Returns the names of all files below a prefix.
    async fn names(&self, prefix: &str) -> Result<Vec<String>> {
        let options = S3Options {
            endpoint: Some(self.server.endpoint()),
            access_key: Some(S3Server::ACCESS_KEY.to_owned()),
            secret_key: Some(S3Server::SECRET_KEY.to_owned()),
            path_style: true,
            ..S3Options::default()
        };
        let access = StorageAccess::new(options, std::env::temp_dir());
        let store = access.open(&StorageLocation::parse(&self.server.prefix(prefix))?)?;
        Ok(store.list(None).await?.into_iter().map(|file| file.path).collect())
    }

    /// Checks that no log and no output contains the key.
    fn keeps_its_secret(&self, folder: &Path) -> Result<()> {
        for entry in std::fs::read_dir(folder)? {
            let path = entry?.path();
            if path.extension().is_some_and(|extension| extension == "log" || extension == "out") {
                let text = std::fs::read_to_string(&path)?;
                ensure!(!text.contains(S3Server::SECRET_KEY), "{} has the key", path.display());
            }
        }
        let mut command = Command::new(repository::millrace()?);
        let shown = command.arg("config").args(reached(&self.server)).output()?;
        let text = String::from_utf8(shown.stdout)?;
        ensure!(text.contains("s3.secret-key = \"******\"") && text.contains("s3.endpoint = \"http://"), "{text}");
        ensure!(!text.contains(S3Server::SECRET_KEY) && !text.contains(S3Server::ACCESS_KEY), "{text}");
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_whose_state_is_in_s3_survives_deaths_and_leaves_nothing() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut s3 = InS3::start(folder.path()).await?;
    let pace = Pace::begin(3_000);
    let output = folder.path().join("rows");
    let job = s3.run("q5", Input::Endless(pace.per_second), "4", &output)?;
    checkpoints::wait_for(&s3.cluster, &job, |stats| stats.completed >= 2).await?;
    let path = checkpoints::stats(&s3.cluster.client, &job).await?.latest_path.context("no path")?;
    ensure!(path.starts_with(&s3.server.prefix(&format!("checkpoints/{job}/chk-"))), "{path}");
    ensure!(s3.names(&format!("checkpoints/{job}/shared")).await?.len() >= 4);
    let victim = s3.cluster.running(&job).await?;
    s3.cluster.kill_task_manager(victim)?;
    s3.cluster.add_task_manager()?;
    // The TaskManager that had the state restores its copies; the other one reads from S3.
    metrics::wait_for(&s3.cluster, 2, |all| {
        let restored = |name: &str| all.iter().any(|metrics| metrics.get(name).is_some_and(|bytes| *bytes > 0));
        restored(RESTORED_LOCAL) && restored(RESTORED_REMOTE)
    })
    .await?;
    let restored = checkpoints::wait_for(&s3.cluster, &job, |stats| stats.restored > 0).await?;
    let next = checkpoints::wait_for(&s3.cluster, &job, |stats| stats.latest > restored.latest).await?;
    s3.cluster.restart_job_manager().await?;
    s3.cluster.wait_running(&job).await?;
    checkpoints::wait_for(&s3.cluster, &job, |stats| stats.latest > next.latest).await?;
    let stopped = s3.output_of("stop", &[&job, "-p", &s3.server.prefix("mine/savepoints")])?;
    let savepoint = stopped["location"].as_str().context("no location")?;
    let records = pace.end();
    let job = s3.run("q5", Input::Rest(savepoint, records), "4", &output)?;
    s3.cluster.wait_finished(&job).await?;
    Expected::of("q5", records, EVENTS_PER_SECOND)?.compare(committed_rows(&output)?)?;
    // A finished job keeps no checkpoint; its files are deleted shortly after its end.
    let give_up = std::time::Instant::now() + PATIENCE;
    while !s3.names("checkpoints").await?.is_empty() {
        ensure!(std::time::Instant::now() < give_up, "{:?} are left", s3.names("checkpoints").await?);
        tokio::time::sleep(POLL).await;
    }
    ensure!(s3.names("ha/blob").await?.len() >= 2, "the bundle is not there");
    ensure!(
        !folder.path().join("job-manager/blobs").exists() && !folder.path().join("job-manager/checkpoints").exists()
    );
    s3.keeps_its_secret(folder.path())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_savepoint_in_s3_is_begun_with_and_disposed_of() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut s3 = InS3::start(folder.path()).await?;
    let pace = Pace::begin(500);
    let output = folder.path().join("rows");
    let job = s3.run("wc", Input::Endless(pace.per_second), "2", &output)?;
    checkpoints::wait_for(&s3.cluster, &job, |stats| stats.completed >= 1).await?;

    let outside = s3.command("savepoint", &[&job, &s3.server.prefix("elsewhere")])?;
    let refusal = String::from_utf8_lossy(&outside.stderr).into_owned();
    ensure!(!outside.status.success() && refusal.contains("file.roots"), "{refusal}");

    let target = s3.server.prefix("mine/savepoints");
    let stopped = s3.output_of("stop", &[&job, "-p", &target])?;
    let savepoint = stopped["location"].as_str().context("no location")?.to_owned();
    ensure!(stopped["status"] == "FINISHED" && savepoint.starts_with(&format!("{target}/savepoint-")), "{stopped}");
    // The bundle and the job's settings are read from S3 again.
    s3.cluster.restart_job_manager().await?;
    s3.cluster.wait_for_slots(2, 4).await?;
    let records = pace.end();
    let job = s3.run("wc", Input::Rest(&savepoint, records), "4", &output)?;
    s3.cluster.wait_finished(&job).await?;
    Expected::of("wc", records, EVENTS_PER_SECOND)?.compare(committed_rows(&output)?)?;

    ensure!(!s3.names("mine/savepoints").await?.is_empty());
    s3.output_of("savepoint", &["--dispose", &savepoint])?;
    ensure!(s3.names("mine/savepoints").await?.is_empty());
    let gone = s3.command("run", &["-s", &savepoint, repository::bundle("nexmark")?.to_str().context("a path")?])?;
    ensure!(!gone.status.success() && String::from_utf8_lossy(&gone.stderr).contains(&savepoint));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn code_is_replaced_at_a_barrier_whose_checkpoint_is_in_s3() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut s3 = InS3::start(folder.path()).await?;
    let job = Job::start_in(&s3.cluster, "rows", &s3.server.prefix("mine/checkpoints")).await?;
    let upgraded = answer(&job.upgrade(&s3.cluster, 2)?)?;
    ensure!(upgraded["way"] == "barrier", "{upgraded}");
    // Every restore from now on uses the upgrade's checkpoint or a later one, with the new code.
    let victim = s3.cluster.running(&job.id).await?;
    s3.cluster.kill_task_manager(victim)?;
    s3.cluster.add_task_manager()?;
    checkpoints::wait_for(&s3.cluster, &job.id, |stats| stats.restored >= 1).await?;
    job.wait_for_rows_of(2).await?;
    let by_release = job.stop(&s3.cluster).await?;
    ensure!(by_release.keys().eq(&[1, 2]), "{by_release:?}");
    Ok(())
}
