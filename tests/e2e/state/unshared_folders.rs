//! Processes for which the same path means different folders, as on different machines.

use std::path::Path;

use anyhow::{Context, Result};
use millrace_tests::checkpoints;
use millrace_tests::jobs::{Jobs, Run};
use millrace_tests::process::Process;
use millrace_tests::{repository, wait};

/// A path relative to the folder in which each process was started.
const FOLDER: &str = "execution.checkpointing.dir=/proc/self/cwd/checkpoints";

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
    let process =
        start(folder, "jobmanager", &["--listen", "127.0.0.1:0", "--rpc", "127.0.0.1:0", "-D", FOLDER]).await?;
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

#[tokio::test]
async fn checkpoints_that_the_jobmanager_does_not_find_do_not_count() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (job_manager, jobs) = job_manager(folder.path()).await?;
    let output = folder.path().join("output").display().to_string();
    let options = vec![
        ("execution.checkpointing.interval", "100 ms"),
        ("execution.checkpointing.data-inline-threshold", "0 b"),
        ("execution.checkpointing.tolerable-failed-checkpoints", "1000000"),
    ];
    let run = Run { args: [&COUNT[..], &["--output", &output]].concat(), options, ..Run::default() };
    // There is no TaskManager yet that could check the folder.
    let job = jobs.run(&repository::bundle("nexmark")?, run).await?;
    let _task_manager = task_manager(folder.path(), &job_manager).await?;
    // Before the first row there is no state, and a checkpoint without files may complete.
    let first = checkpoints::wait_for(&jobs, &job, |stats| stats.failed >= 1).await?;
    let later = checkpoints::wait_for(&jobs, &job, |stats| stats.failed >= first.failed + 3).await?;
    assert_eq!(later.completed, first.completed, "a checkpoint with files that are not there counts");
    let response = checkpoints::get(&jobs.client, &format!("/jobs/{job}/checkpoints")).await?.to_string();
    assert!(
        response.contains("cannot find it there") && response.contains("execution.checkpointing.dir"),
        "{response}"
    );
    Ok(())
}
