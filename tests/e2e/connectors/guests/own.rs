//! Connectors that an application in Python implements, with Redis.

use std::fs;

use anyhow::{Result, bail, ensure};
use millrace_client::api::SavepointTriggerRequest;
use millrace_test_servers::Broker;
use millrace_tests::checkpoints::Savepoint;
use millrace_tests::cluster::Cluster;
use millrace_tests::jobs::Run;
use millrace_tests::processes::Processes;
use millrace_tests::project::Project;
use millrace_tests::{checkpoints, repository, wait};

use super::{add_file, allow, lines, once, refusal, restarting, rows_with};

/// Importing `redis` takes seconds.
const CLUSTER: [&str; 4] = ["--file-root", "/", "-D", "taskmanager.sandbox.call-deadline=60 s"];

fn redis(broker: &Broker, command: &[&str]) -> Result<Vec<String>> {
    let server = ["-h", "127.0.0.1", "-p", &broker.port.to_string(), "--raw"];
    let printed = Broker::client("redis-cli", &[&server, command].concat())?;
    Ok(printed.lines().filter(|line| !line.is_empty()).map(str::to_owned).collect())
}

#[test]
fn the_manual_shows_the_sink_of_the_example() -> Result<()> {
    let example = fs::read_to_string(repository::root().join("guest-examples/redis-sink-py/app.py"))?;
    let class = example.split("\n\n\n").find(|part| part.starts_with("class ")).unwrap();
    assert!(fs::read_to_string(repository::root().join("docs/connect/writing-connectors.md"))?.contains(class));
    assert!(class.lines().count() <= 30);
    Ok(())
}

#[tokio::test]
async fn the_sink_of_the_manual_is_exactly_once_through_kills_and_a_rescale() -> Result<()> {
    let rounds = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 8 } else { 1 };
    let folder = tempfile::tempdir()?;
    let (broker, input) = (Broker::redis(folder.path())?, folder.path().join("in"));
    let mut cluster = Processes::start(folder.path(), 1, 2, &CLUSTER).await?;
    allow(&cluster, &format!("tcp=127.0.0.1:{}", broker.port))?;
    let (bundle, port, path) =
        (repository::bundle("redis-sink-py")?, broker.port.to_string(), input.display().to_string());
    let mut all = Vec::new();
    let mut add_lines = || {
        let more = lines(all.len() as u64..all.len() as u64 + 4_000);
        more.chunks(1_000).try_for_each(|part| add_file(&input, &part[0][..6], part))?;
        all.extend(more);
        anyhow::Ok(all.len())
    };
    // Checkpoints come only when the test takes one, so each kill finds staged lines.
    let run = |parallelism, from| {
        let mut run = Run { args: vec!["--input", &path, "--port", &port], parallelism, from, ..restarting() };
        run.options[0].1 = "1 h";
        run
    };
    let staged = || redis(&broker, &["KEYS", "lines:staged:*"]);
    let has_staged = async || wait::until("staged lines", async || Ok((!staged()?.is_empty()).then_some(()))).await;
    let commit = async |cluster: &Processes, job: &str, count: usize| {
        wait::until("all lines", async || {
            // A checkpoint fails while the job restarts.
            let _ = checkpoints::take(cluster, job).await;
            Ok((redis(&broker, &["LLEN", "lines"])?[0].parse::<usize>()? >= count).then_some(()))
        })
        .await
    };
    let mut count = add_lines()?;
    let job = cluster.run(&bundle, run(2, None)).await?;
    for _ in 0..rounds {
        commit(&cluster, &job, count).await?;
        count = add_lines()?;
        has_staged().await?;
        cluster.kill_task_manager(cluster.running(&job).await?)?;
        cluster.add_task_manager()?;
    }
    commit(&cluster, &job, count).await?;
    // A plain savepoint commits nothing, so its successor has to, and has to abort what the job stages after it.
    add_lines()?;
    has_staged().await?;
    cluster.wait_running(&job).await?;
    let target_directory = Some(folder.path().join("savepoints").display().to_string());
    let request = SavepointTriggerRequest { target_directory, ..SavepointTriggerRequest::default() };
    let request = cluster.client.savepoint(&job, &request).await?.request_id;
    let Savepoint::Complete(savepoint) = checkpoints::ended(&cluster.client, &job, &request).await? else {
        bail!("the savepoint has failed");
    };
    count = add_lines()?;
    wait::until("all lines to be staged", async || {
        let length = |list: &String| anyhow::Ok(redis(&broker, &["LLEN", list])?[0].parse::<usize>()?);
        let lengths = staged()?.iter().chain([&"lines".to_owned()]).map(length).sum::<Result<usize>>()?;
        Ok((lengths >= count).then_some(()))
    })
    .await?;
    cluster.task_managers.iter_mut().try_for_each(|process| process.kill())?;
    cluster.client.cancel(&job).await?;
    cluster.wait_for(&job, |job| job.state.is_terminal()).await?;
    cluster.add_task_manager()?;
    let job = cluster.run(&bundle, run(1, Some(&savepoint))).await?;
    commit(&cluster, &job, count).await?;
    checkpoints::stop_at_last(&cluster, &job, &folder.path().join("end")).await?;

    let mut found = redis(&broker, &["LRANGE", "lines", "0", "-1"])?;
    found.sort_unstable();
    ensure!(found == all, "{} lines instead of {}", found.len(), all.len());
    assert_eq!(staged()?, [""; 0]);
    Ok(())
}

#[tokio::test]
async fn a_source_discovers_splits_learns_of_checkpoints_and_needs_its_grants() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (broker, output) = (Broker::redis(folder.path())?, folder.path().join("out"));
    let project = Project::new(folder.path(), "python", "lists")?;
    fs::write(project.folder.join("app.py"), include_str!("lists.py"))?;
    let bundle = project.build()?;
    redis(&broker, &["RPUSH", "in:a", "a1", "a2", "a3"])?;
    redis(&broker, &["RPUSH", "in:held", "1", "2", "3", "4", "5", "6", "7"])?;
    redis(&broker, &["CONFIG", "SET", "requirepass", "open-sesame"])?;
    let redis = |command: &[&str]| redis(&broker, &[&["--no-auth-warning", "-a", "open-sesame"], command].concat());
    let secrets = ["LISTED", "OTHER"].map(|name| (format!("MILLRACE_SECRET_{name}"), "open-sesame".to_owned()));
    let mut cluster = Cluster::start_in(folder.path(), &["--file-root", "/"], secrets.into())?;
    let (port, path) = (broker.port.to_string(), output.display().to_string());
    let args = |secret| vec!["--port", &port, "--output", &path, "--secret", secret];

    // A standalone cluster lets the host's connectors reach any broker, but not an application's own code.
    let refused = refusal(&cluster, &bundle, Run { args: args("listed"), ..once() }).await;
    assert!(refused.contains(&format!("millrace tenant allow TENANT tcp=127.0.0.1:{port}")), "{refused}");
    allow(&cluster, &format!("tcp=127.0.0.1:{port}"))?;
    let refused = refusal(&cluster, &bundle, Run { args: args("other"), ..once() }).await;
    assert!(refused.contains("does not list the secret"), "{refused}");

    let job = cluster.run(&bundle, Run { args: args("listed"), ..restarting() }).await?;
    let all = ["a1", "a2", "a3", "a4", "b1"].map(str::to_owned);
    rows_with(&output, &all[..3]).await?;
    cluster.kill()?;
    redis(&["RPUSH", "in:a", "a4"])?;
    redis(&["RPUSH", "in:b", "b1"])?;
    cluster.kill_and_restart()?;
    assert_eq!(rows_with(&output, &all).await?, all);
    let acknowledged = async || Ok((redis(&["HMGET", "acknowledged", "in:a", "in:b"])? == ["4", "1"]).then_some(()));
    wait::until("the notice of a checkpoint", acknowledged).await?;
    wait::until("the backlog", async || {
        let (_, metrics) = cluster.client.raw(reqwest::Method::GET, "/metrics", None).await?;
        let is_backlog = |line: &str| line.contains("pendingRecords{") && line.contains(&job) && line.ends_with(" 7");
        Ok(metrics.lines().any(is_backlog).then_some(()))
    })
    .await
}
