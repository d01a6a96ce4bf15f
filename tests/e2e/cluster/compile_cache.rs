//! With default options, compiled code survives a restart.

use anyhow::{Result, ensure};
use millrace_tests::cluster::Cluster;
use millrace_tests::process::{COMPILE_WRAPPER, PREPARE_RUNTIMES};
use millrace_tests::{repository, wait};

use crate::cli::commands::succeeds;

#[tokio::test]
async fn a_restarted_cluster_needs_no_compiler_for_sql_or_for_a_known_bundle() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let prepares = (PREPARE_RUNTIMES.to_owned(), "true".to_owned());
    let bundle = repository::bundle("wordcount")?;

    let mut first = Cluster::start_in(directory.path(), &[], vec![prepares.clone()])?;
    first.client.upload(&bundle).await?;
    let is_prepared = async || Ok(first.log()?.contains("the built-in runtimes are ready").then_some(()));
    wait::until("the background compilation", is_prepared).await?;
    first.kill()?;

    let broken_compiler = (COMPILE_WRAPPER.to_owned(), "/bin/false".to_owned());
    let restarted = Cluster::start_in(directory.path(), &[], vec![prepares, broken_compiler])?;
    std::fs::write(directory.path().join("query.sql"), "SELECT 1234 * 5678")?;
    let answer = succeeds(directory.path(), &["sql", "-m", &restarted.address(), "-f", "query.sql"])?;
    ensure!(answer.contains("7006652"), "{answer}");

    std::fs::write(directory.path().join("in.txt"), "one two two\n")?;
    let run =
        ["run", "-m", &restarted.address(), &bundle.to_string_lossy(), "--", "--input", "in.txt", "--output", "out"];
    succeeds(directory.path(), &run)?;

    let unknown = restarted.client.upload(&repository::bundle("tally")?).await;
    ensure!(unknown.is_err(), "a new bundle should need the compiler");
    Ok(())
}
