//! A cluster in one process: its arguments, its output, and its restart.

use anyhow::Result;
use millrace_client::api::BundleUploaded;
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::repository;
use reqwest::multipart::{Form, Part};

#[tokio::test]
async fn a_bundle_may_be_uploaded_without_a_name_and_is_there_after_a_restart() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(folder.path(), &["--slots", "1"])?;
    let part = Part::bytes(std::fs::read(repository::bundle("faulty")?)?).file_name("");
    let upload = reqwest::Client::new().post(format!("{}/jars/upload", cluster.client.base_url()));
    let answer = upload.multipart(Form::new().part("jarfile", part)).send().await?.error_for_status()?;
    let uploaded: BundleUploaded = answer.json().await?;

    cluster.kill_and_restart()?;

    let bundles = cluster.client.bundles().await?.files;
    assert_eq!((bundles.len(), bundles[0].name.as_str()), (1, "bundle"));
    assert!(uploaded.filename.ends_with(&bundles[0].id), "{uploaded:?}");
    let run = Run { args: vec!["unbounded"], ..Run::default() };
    let job = cluster.client.run(&bundles[0].id, &run.request()).await?.jobid;
    cluster.wait_running(&job).await?;
    Ok(())
}

#[test]
fn more_slots_than_a_task_manager_may_have_are_refused_at_once() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let refused = Cluster::start(folder.path(), &["--slots", "1100"]).err().unwrap().to_string();
    assert!(refused.contains("is 1100") && refused.contains("at most 1024 slots"), "{refused}");
    Ok(())
}

#[tokio::test]
async fn no_address_is_told_that_nobody_listens_at() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &[])?;
    let members = cluster.client.members().await?.members;
    assert_eq!((members.len(), members[0].rpc.as_str()), (1, ""));
    Ok(())
}
