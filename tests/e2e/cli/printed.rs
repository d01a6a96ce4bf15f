//! Output of commands on the terminal: a repeated failure of a running job is shown once, and foreign text cannot
//! control the terminal.

use std::process::{Command, Output};

use anyhow::{Result, ensure};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::process::Process;
use millrace_tests::repository;
use millrace_tests::wait::until;

/// Runs a command on the cluster, whose address is in the environment.
fn on(cluster: &Cluster, arguments: &[&str]) -> Result<Output> {
    let mut command = Command::new(repository::millrace()?);
    Ok(command.env("MILLRACE_JOBMANAGER", cluster.address()).args(arguments).output()?)
}

#[tokio::test]
async fn run_says_once_why_a_job_fails_again_and_again() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["--slots", "1"])?;
    let address = cluster.address();
    let options = ["restart-strategy.type=fixed-delay", "restart-strategy.fixed-delay.attempts=1000000"];
    let delay = "restart-strategy.fixed-delay.delay=10ms";
    let bundle = repository::bundle("faulty")?.to_string_lossy().into_owned();
    let [first, second] = options;
    // Otherwise only the later failures would name the record.
    let careful = "execution.failed-records.careful-time=always";
    let arguments =
        ["run", "-m", &address, "-D", first, "-D", second, "-D", delay, "-D", careful, &bundle, "--", "panic-at-1000"];
    let mut run = Process::launch(folder.path(), "run", &repository::millrace()?, &arguments.map(str::to_owned))?;
    let expected = "failed and is restarting: ";
    until("the failure to be told", async || Ok(run.log()?.contains(expected).then_some(()))).await?;
    let job = cluster.client.jobs().await?.jobs.remove(0).jid;
    let attempt = cluster.attempts(&job).await?[0].0;
    until("more failures", async || Ok((cluster.attempts(&job).await?[0].0 > attempt + 2).then_some(()))).await?;
    cluster.client.cancel(&job).await?;
    ensure!(!run.wait()?, "a job that was cancelled has not done what it was to do");
    let log = run.log()?;
    ensure!(log.contains("panicked at record 1000") && log.matches(expected).count() == 1, "{log}");
    Ok(())
}

#[tokio::test]
async fn a_name_is_one_line_and_nothing_that_a_terminal_obeys() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["--slots", "1"])?;
    let options = vec![("pipeline.name", "a\u{1b}[31mb\nc\u{9b}2J")];
    let run = Run { args: vec!["unbounded"], options, ..Run::default() };
    let job = cluster.run(&repository::bundle("faulty")?, run).await?;
    cluster.wait_running(&job).await?;
    let list = String::from_utf8(on(&cluster, &["list"])?.stdout)?;
    ensure!(list.lines().count() == 1 && list.trim_end().ends_with("a\\u{1b}[31mb\\nc\\u{9b}2J"), "{list:?}");
    for arguments in [&["list", "--json"][..], &["top", "--once"], &["top", "--json"], &["checkpoints", &job]] {
        let output = on(&cluster, arguments)?;
        let text = String::from_utf8(output.stdout)?;
        ensure!(output.status.success() && !text.is_empty(), "{arguments:?}: {:?}", output.stderr);
        ensure!(!text.contains(|c: char| c.is_control() && c != '\n'), "{arguments:?}: {text:?}");
    }
    Ok(())
}
