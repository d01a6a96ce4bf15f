//! What commands tell a script's user on standard error, although they have not failed.

use anyhow::{Context, Result, ensure};
use millrace_tests::cluster::Cluster;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::process::{Process, run_to_end};
use millrace_tests::{repository, wait};

const QUERY: &str = "CREATE TABLE t (n INT) WITH ('connector' = 'datagen', 'number-of-rows' = '1'); SELECT * FROM t";

#[tokio::test]
async fn a_command_says_that_its_job_waits_for_slots() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["--slots", "1"])?;
    let address = cluster.address();
    let bundle = Pipe::IDLE.write(folder.path())?;
    let bundle = bundle.to_str().context("a path")?;
    let script = folder.path().join("query.sql");
    std::fs::write(&script, QUERY)?;
    let script = script.to_str().context("a path")?;

    let (has_succeeded, output) = run_to_end(&["deploy", "first", bundle, "-m", &address])?;
    ensure!(has_succeeded, "{output}");

    let mut commands = Vec::new();
    for words in [&["run", bundle][..], &["deploy", "second", bundle], &["sql", "-f", script]] {
        let arguments: Vec<String> = words.iter().chain(&["-m", &address]).map(ToString::to_string).collect();
        commands.push(Process::launch(folder.path(), words[0], &repository::millrace()?, &arguments)?);
    }

    for command in &commands {
        let has_explained = async || Ok(command.log()?.contains("has not started yet: it needs 1 slot").then_some(()));
        wait::until("the explanation", has_explained).await?;
    }
    Ok(())
}

#[test]
fn a_new_token_comes_with_a_warning_if_the_cluster_ignores_it() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &[])?;

    let (has_succeeded, output) = run_to_end(&["token", "create", "--role", "viewer", "-m", &cluster.address()])?;
    ensure!(has_succeeded && output.contains("ignores tokens"), "{output}");
    Ok(())
}
