//! Data that earlier releases left on disk, as `tests/released/make` recorded it. The jobs of a killed cluster resume,
//! code that is built today restores the savepoints, and every row exists exactly once.

mod cluster;
mod deployments;
mod hosted_data;
mod savepoints;

use std::fs;

use anyhow::{Result, ensure};
use millrace_tests::{cases, repository};

use cluster::Upgraded;

/// The commits of the releases, starting with 0.1.
const COMMITS: [&str; 7] = ["23854bc", "96b15036", "f6bced36", "bd153a6f", "e46feb06", "cd998a53", "fe61cee2"];

/// Starts a cluster on the data of release 0.`minor`.
async fn upgrade_from(minor: usize) -> Result<Upgraded> {
    Upgraded::start(&repository::root().join("tests/released").join(COMMITS[minor - 1])).await
}

/// Each release has recorded all that the previous one did, and some more.
async fn opens_stored_data(minor: usize) -> Result<()> {
    let cluster = upgrade_from(minor).await?;
    // The example q7 had other operators in release 0.1.
    let queries: &[&str] = if minor == 1 { &["q5"] } else { &["q5", "q7"] };
    savepoints::restore_rust_examples(&cluster, queries).await?;
    if minor >= 2 {
        hosted_data::has_the_tenant(&cluster).await?;
        savepoints::restore_python_and_javascript(&cluster).await?;
    }
    if minor >= 3 {
        savepoints::restore_sql(&cluster).await?;
        hosted_data::has_the_stream_the_file_and_the_secret(&cluster).await?;
    }
    if minor >= 4 {
        hosted_data::resume_materialized_tables(&cluster).await?;
    }
    if minor >= 5 {
        savepoints::restore_wasi_program(&cluster).await?;
    }
    Ok(())
}

cases!(stored_data_opens, opens_stored_data:
    of_0_1 = 1, of_0_2 = 2, of_0_3 = 3, of_0_4 = 4, of_0_5 = 5, of_0_6 = 6, of_0_7 = 7);

async fn continues_deployments(minor: usize) -> Result<()> {
    let cluster = upgrade_from(minor).await?;
    deployments::continue_source_files(&cluster).await?;
    if minor >= 7 {
        deployments::continue_another_tenants_function(&cluster).await?;
        deployments::continue_bundles(&cluster).await?;
        deployments::continue_declared_job(&cluster).await?;
    }
    Ok(())
}

cases!(deployments_continue, continues_deployments: of_0_6 = 6, of_0_7 = 7);

async fn restores_windows((minor, language): (usize, &str)) -> Result<()> {
    savepoints::restore_windows(&upgrade_from(minor).await?, language).await
}

cases!(windows_timers_and_map_state_restore, restores_windows:
    python_of_0_7 = (7, "python"), javascript_of_0_7 = (7, "js"), go_of_0_7 = (7, "go"), java_of_0_7 = (7, "java"));

#[test]
fn each_release_has_a_test() -> Result<()> {
    for entry in fs::read_dir(repository::root().join("tests/released"))? {
        let folder = entry?.path();
        let is_tested = COMMITS.iter().any(|commit| folder.ends_with(commit));
        ensure!(is_tested || !folder.join("disk.tar.gz").exists(), "{} needs a test", folder.display());
    }
    Ok(())
}
