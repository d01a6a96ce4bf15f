//! Processes for which the same path means different folders, as on different machines.

use std::path::Path;

use anyhow::{Context, Result};
use millrace_client::api::JobDetails;
use millrace_tests::checkpoints::{self, Savepoint};
use millrace_tests::jobs::{Jobs, Run};
use millrace_tests::process::Process;
use millrace_tests::{repository, wait};
use millrace_types::JobStatus;

/// A path relative to the folder in which each process was started.
const FOLDER: &str = "execution.checkpointing.dir=/proc/self/cwd/checkpoints";
const SAVEPOINTS: &str = "execution.checkpointing.savepoint-dir=/proc/self/cwd/savepoints";

/// Starts a process in its own folder.
async fn start(folder: &Path, name: &str, arguments: &[&str]) -> Result<Process> {
    let own = folder.join(name);
    std::fs::create_dir(&own)?;
    let millrace = repository::millrace()?;
    let own = ["-C", own.to_str().context("a path")?, millrace.to_str().context("a path")?, name];
    let arguments = own.iter().chain(arguments).chain(&["--data-dir", "data", "--file-root", "/"]);
    let arguments: Vec<String> = arguments.map(ToString::to_string).collect();
    let mut process = Process::launch(folder, name, Path::new("env"), &arguments)?;
    let up = async || Ok(process.output()?.split_once('\n').map(|(line, _)| line.to_owned()));
    process.announcement = wait::until("a process that is up", up).await?;
    Ok(process)
}

/// Starts a JobManager without TaskManagers.
async fn job_manager(folder: &Path) -> Result<(Process, Jobs)> {
    let process = start(
        folder,
        "jobmanager",
        &["--listen", "127.0.0.1:0", "--rpc", "127.0.0.1:0", "-D", FOLDER, "-D", SAVEPOINTS],
    )
    .await?;
    let jobs = Jobs::at(&process.announced("http://")?)?;
    Ok((process, jobs))
}

async fn task_manager(folder: &Path, job_manager: &Process) -> Result<Process> {
    let address = job_manager.announced("TaskManagers at ")?;
    start(folder, "taskmanager", &["--jobmanager", &address, "--slots", "2"]).await
}

const COUNT: [&str; 6] = ["--query", "wc", "--events", "100000", "--rate", "500"];

#[tokio::test]
async fn a_job_is_refused_whose_checkpoints_would_stay_on_another_machine() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (job_manager, jobs) = job_manager(folder.path()).await?;
    let _task_manager = task_manager(folder.path(), &job_manager).await?;
    jobs.wait_for_slots(1, 2).await?;
    let output = folder.path().join("output").display().to_string();
    let args = [&COUNT[..], &["--output", &output]].concat();
    let run = |options: &[(&'static str, &'static str)]| Run {
        args: args.clone(),
        options: options.to_vec(),
        ..Run::default()
    };
    let bundle = repository::bundle("nexmark")?;
    let refused = jobs.run(&bundle, run(&[("execution.checkpointing.interval", "1 s")])).await;
    let text = format!("{:#}", refused.err().context("it was not refused")?);
    assert!(text.contains("does not see") && text.contains("execution.checkpointing.dir"), "{text}");
    let left = std::fs::read_dir(folder.path().join("jobmanager/checkpoints"))?.count();
    assert_eq!(left, 0, "nothing is left behind");
    jobs.run(&bundle, run(&[])).await?;
    Ok(())
}

/// Lets the TaskManager see one of the JobManager's folders.
fn mount(folder: &Path, name: &str) -> Result<()> {
    Ok(std::os::unix::fs::symlink(folder.join("jobmanager").join(name), folder.join("taskmanager").join(name))?)
}

async fn count(jobs: &Jobs, folder: &Path) -> Result<String> {
    let output = folder.join("output").display().to_string();
    let options =
        vec![("execution.checkpointing.interval", "100 ms"), ("execution.checkpointing.data-inline-threshold", "0 b")];
    let run = Run { args: [&COUNT[..], &["--output", &output]].concat(), options, ..Run::default() };
    jobs.run(&repository::bundle("nexmark")?, run).await
}

async fn storage_problem(jobs: &Jobs) -> Result<Option<String>> {
    let list = jobs.client.task_managers().await?;
    Ok(list.taskmanagers.into_iter().find_map(|info| info.health?.problems.pop()))
}

#[tokio::test]
async fn a_job_waits_for_a_task_manager_to_get_its_mount_and_both_say_so() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (job_manager, jobs) = job_manager(folder.path()).await?;
    let job = count(&jobs, folder.path()).await?;
    let _task_manager = task_manager(folder.path(), &job_manager).await?;

    let explains =
        |details: &JobDetails| details.waiting_for.as_ref().is_some_and(|why| why.contains("does not exist"));
    jobs.wait_for(&job, explains).await?;

    // The empty mount point is a directory too.
    let mount_point = folder.path().join("taskmanager/checkpoints");
    std::fs::create_dir(&mount_point)?;
    let is_other =
        async || Ok(storage_problem(&jobs).await?.filter(|problem| problem.contains("is not the directory")));
    wait::until("the TaskManager's problem", is_other).await?;
    assert_eq!(jobs.client.job(&job).await?.state, JobStatus::Created);

    std::fs::remove_dir(&mount_point)?;
    mount(folder.path(), "checkpoints")?;
    let stats = checkpoints::wait_for(&jobs, &job, |stats| stats.completed >= 3).await?;
    assert_eq!((stats.failed, storage_problem(&jobs).await?), (0, None));
    Ok(())
}

#[tokio::test]
async fn a_job_keeps_its_checkpoint_while_only_its_task_manager_misses_the_files() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (job_manager, jobs) = job_manager(folder.path()).await?;
    let _task_manager = task_manager(folder.path(), &job_manager).await?;
    mount(folder.path(), "checkpoints")?;
    let job = count(&jobs, folder.path()).await?;
    jobs.wait_for(&job, |details| details.vertices.iter().any(|vertex| vertex.metrics.read_records > 0)).await?;
    let before = checkpoints::stats(&jobs.client, &job).await?;
    checkpoints::wait_for(&jobs, &job, |stats| stats.completed >= before.completed + 2).await?;

    let request = checkpoints::stop(&jobs.client, &job, "").await?;
    let outcome = checkpoints::ended(&jobs.client, &job, &request).await?;
    assert!(matches!(&outcome, Savepoint::Failed(why) if why.contains("cannot find it there")), "{outcome:?}");

    // The mount vanishes, and a failure of the sink makes the job restore its state.
    let mount_point = folder.path().join("taskmanager/checkpoints");
    let (output, hidden) = (folder.path().join("output"), folder.path().join("hidden"));
    std::fs::remove_file(&mount_point)?;
    std::fs::rename(&output, &hidden)?;
    let exceptions =
        async || anyhow::Ok(checkpoints::get(&jobs.client, &format!("/jobs/{job}/exceptions")).await?.to_string());
    let is_named = async || Ok(exceptions().await?.contains("is missing (on TaskManager ").then_some(()));
    wait::until("a failure that names the machine", is_named).await?;

    for path in [&mount_point, &output] {
        let _ = std::fs::remove_dir_all(path);
    }
    std::fs::rename(&hidden, &output)?;
    mount(folder.path(), "checkpoints")?;
    let before = checkpoints::stats(&jobs.client, &job).await?;
    checkpoints::wait_for(&jobs, &job, |stats| stats.completed > before.completed).await?;
    assert!(!exceptions().await?.contains("fall"), "{}", exceptions().await?);
    Ok(())
}
