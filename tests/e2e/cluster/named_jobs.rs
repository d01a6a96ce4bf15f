//! The metadata log decides which named jobs exist, whatever the storage does late or a backup lacks.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_client::Client;
use millrace_client::api::{DeploymentName, DeploymentStatus};
use millrace_test_http::{Bucket, BucketRequest, Trouble};
use millrace_tests::access::Access;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::process::run_to_end;
use millrace_tests::processes::Processes;
use millrace_tests::{repository, wait};

use super::health::{standalone_on, standalone_with};

fn millrace(address: &str, arguments: &[&str]) -> Result<()> {
    let (has_succeeded, output) = run_to_end(&[arguments, &["-m", address]].concat())?;
    ensure!(has_succeeded, "{arguments:?}: {output}");
    Ok(())
}

/// Deploys a job whose code differs with the version.
fn deploy(address: &str, folder: &Path, name: &str, version: u32) -> Result<()> {
    let rate = format!("rows-per-second = {version}");
    let bundle = Pipe::new(("datagen", &rate), ("discard", "")).write(folder)?;
    millrace(address, &["deploy", name, bundle.to_str().context("a path")?])
}

/// Returns whether a request deletes an object with this text in its key, alone or among others.
fn deletes(request: &BucketRequest, text: &str) -> bool {
    request.is("DELETE", text) || request.is("POST", "delete") && String::from_utf8_lossy(&request.body).contains(text)
}

async fn listed(client: &Client) -> Result<Vec<(String, DeploymentStatus, Option<u32>)>> {
    let deployments = client.deployments().await?.deployments.into_iter();
    Ok(deployments.map(|deployment| (deployment.name, deployment.status, deployment.version)).collect())
}

async fn versions(client: &Client, name: &str) -> Result<Vec<u32>> {
    let name = DeploymentName { name: name.to_owned(), owner: None };
    Ok(client.deployment_versions(&name).await?.versions.iter().map(|version| version.version).collect())
}

async fn wait_until_listed(client: &Client, expected: &[(&str, DeploymentStatus, u32)]) -> Result<()> {
    let expected: Vec<_> =
        expected.iter().map(|(name, status, version)| ((*name).to_owned(), *status, Some(*version))).collect();
    wait::until(&format!("{expected:?}"), async || Ok((listed(client).await? == expected).then_some(()))).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_write_of_a_former_leader_changes_no_deployment() -> Result<()> {
    let bucket = Bucket::start().await;
    let folder = tempfile::tempdir()?;
    let mut cluster = standalone_on(&bucket, folder.path())?;
    deploy(&cluster.address(), folder.path(), "reused", 1)?;

    let mut stalled = ["/removed/", "/reused/"].map(Some);
    bucket.disturb(move |request| {
        let name = stalled.iter_mut().find(|name| name.is_some_and(|name| request.is("PUT", name)))?;
        name.take().map(|_| Trouble::Stall)
    });
    deploy(&cluster.address(), folder.path(), "reused", 2)?;
    deploy(&cluster.address(), folder.path(), "removed", 1)?;

    cluster.kill_and_restart()?;
    for name in ["removed", "reused"] {
        millrace(&cluster.address(), &["deployments", "remove", name])?;
    }
    deploy(&cluster.address(), folder.path(), "reused", 3)?;
    assert_eq!(bucket.apply_stalled(), 2);

    cluster.kill_and_restart()?;
    wait_until_listed(&cluster.client, &[("reused", DeploymentStatus::Running, 1)]).await?;
    let files = || bucket.objects().into_keys().filter(|key| key.contains("/declarations/")).count();
    wait::until("the unused revisions to be deleted", async || Ok((files() == 1).then_some(()))).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_deletion_does_not_hit_code_that_was_uploaded_again() -> Result<()> {
    let bucket = Bucket::start().await;
    let folder = tempfile::tempdir()?;
    let mut cluster = standalone_on(&bucket, folder.path())?;
    let upload = cluster
        .client
        .upload(&Pipe::new(("datagen", "rows-per-second = 1"), ("discard", "")).write(folder.path())?)
        .await?;

    let mut stall = Some(Trouble::Stall);
    bucket.disturb(move |request| stall.take_if(|_| deletes(request, "/bundles/")));
    cluster.client.delete_bundle(&upload).await?;
    deploy(&cluster.address(), folder.path(), "numbers", 1)?;
    millrace(&cluster.address(), &["deployments", "pause", "numbers"])?;
    assert_eq!(bucket.apply_stalled(), 1);

    cluster.kill_and_restart()?;
    millrace(&cluster.address(), &["deployments", "resume", "numbers"])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_lists_deployments_without_reading_their_files() -> Result<()> {
    let bucket = Bucket::start().await;
    let folder = tempfile::tempdir()?;
    let mut cluster = standalone_on(&bucket, folder.path())?;
    for (name, version) in [("first", 1), ("first", 2), ("second", 1)] {
        deploy(&cluster.address(), folder.path(), name, version)?;
    }
    millrace(&cluster.address(), &["deployments", "pause", "first"])?;

    bucket.disturb(|request| request.is("GET", "declarations").then(|| Trouble::error(403, "AccessDenied")));
    cluster.kill_and_restart()?;
    let expected = [("first", DeploymentStatus::Paused, 2), ("second", DeploymentStatus::Running, 1)];
    wait_until_listed(&cluster.client, &expected).await?;

    bucket.disturb(|_| None);
    assert_eq!(versions(&cluster.client, "first").await?, [2, 1]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_waits_until_a_restore_would_find_it() -> Result<()> {
    let bucket = Bucket::start().await;
    let folder = tempfile::tempdir()?;
    let cluster = standalone_on(&bucket, folder.path())?;
    deploy(&cluster.address(), folder.path(), "numbers", 1)?;

    bucket.disturb(|request| request.is("PUT", "_ledger").then(|| Trouble::error(403, "AccessDenied")));
    let address = cluster.address();
    let url = format!("http://{}/deployments/numbers?max-wait=1s", address.trim_start_matches("http://"));
    assert_eq!(reqwest::Client::new().delete(url).send().await?.status(), reqwest::StatusCode::ACCEPTED);
    wait_until_listed(&cluster.client, &[("numbers", DeploymentStatus::Changing, 1)]).await?;

    bucket.disturb(|_| None);
    wait_until_listed(&cluster.client, &[]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_deletion_of_revisions_holds_up_no_other_deployment() -> Result<()> {
    let bucket = Bucket::start().await;
    let folder = tempfile::tempdir()?;
    let cluster = standalone_on(&bucket, folder.path())?;
    deploy(&cluster.address(), folder.path(), "removed", 1)?;

    let deletes_revision = |request: &BucketRequest| deletes(request, "/removed/");
    bucket.disturb(move |request| deletes_revision(request).then_some(Trouble::Stall));
    let address = cluster.address();
    let url = format!("http://{}/deployments/removed?max-wait=1s", address.trim_start_matches("http://"));
    reqwest::Client::new().delete(url).send().await?.error_for_status()?;
    wait::until("the deletion", async || Ok(bucket.requests().iter().any(deletes_revision).then_some(()))).await?;

    deploy(&address, folder.path(), "other", 1)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_import_keeps_histories_and_gives_a_purged_tenants_deployment_to_nobody() -> Result<()> {
    let bucket = Bucket::start().await;
    let folder = tempfile::tempdir()?;
    // On the metadata of release 0.7, the files decide until the protocol version rises.
    let archive = repository::root().join("tests/released/fe61cee2/mirror.tar.gz");
    let unpacked =
        Command::new("tar").current_dir(&folder).arg("-xzf").arg(archive).arg("data/metadata.redb").status()?;
    ensure!(unpacked.success(), "the metadata cannot be unpacked");

    let mut cluster = standalone_with(&bucket, folder.path(), &["-Dcluster.version.raise-delay=1h"])?;
    let address = cluster.address();
    for (name, version) in [("kept", 1), ("kept", 2), ("removed", 1)] {
        deploy(&address, folder.path(), name, version)?;
    }
    millrace(&address, &["deployments", "remove", "removed"])?;
    cluster.client.add_tenant("acme").await?;
    let bundle = Pipe::IDLE.write(folder.path())?;
    millrace(&address, &["deploy", "private", bundle.to_str().context("a path")?, "--tenant", "acme"])?;
    cluster.kill()?;

    const PRIVATE: &str = "/deployments.internal/private/";
    let earlier = bucket.requests().len();
    bucket.disturb_once("GET", PRIVATE, Trouble::Trickle);
    let cluster = standalone_with(&bucket, folder.path(), &["-Dcluster.version.raise-delay=0s"])?;
    let is_reading = || bucket.requests()[earlier..].iter().any(|request| request.is("GET", PRIVATE));
    wait::until("the import to read the file", async || Ok(is_reading().then_some(()))).await?;
    cluster.client.purge_tenant("acme").await?;
    cluster.client.add_tenant("acme").await?;

    // That takes longer than the slow response.
    let revisions = || bucket.objects().into_keys().filter(|key| key.contains("/declarations/")).count();
    wait::until("the replaced revisions to be deleted", async || Ok((revisions() == 1).then_some(()))).await?;
    let acme = Access::default().of_tenant("acme").jobs(cluster.address().trim_start_matches("http://"))?;
    assert_eq!(listed(&acme.client).await?, []);
    wait_until_listed(&cluster.client, &[("kept", DeploymentStatus::Running, 2)]).await?;
    assert_eq!(versions(&cluster.client, "kept").await?, [2, 1]);
    Ok(())
}

#[tokio::test]
async fn a_restored_backup_has_the_newest_deployments_and_not_the_removed_ones() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let options = ["-D", "jobmanager.adoption.timeout=1 s"];
    let mut cluster = Processes::start(folder.path(), 1, 4, &options).await?;
    let [backup, data] = ["backup", "job-manager"].map(|name| folder.path().join(name).display().to_string());
    let address = cluster.address();
    for name in ["changed", "removed"] {
        deploy(&address, folder.path(), name, 1)?;
    }
    millrace(&address, &["cluster", "backup", &backup])?;

    for (name, version) in [("changed", 2), ("changed", 3), ("later", 1)] {
        deploy(&address, folder.path(), name, version)?;
    }
    millrace(&address, &["deployments", "pause", "later"])?;
    millrace(&address, &["deployments", "remove", "removed"])?;

    cluster.job_manager().kill()?;
    let (has_restored, output) = run_to_end(&["cluster", "restore", &backup, "--data-dir", &data])?;
    ensure!(has_restored, "{output}");
    cluster.start_job_manager(0, &[])?;

    let expected = [("changed", DeploymentStatus::Running, 3), ("later", DeploymentStatus::Paused, 1)];
    wait_until_listed(&cluster.client, &expected).await?;
    assert_eq!(versions(&cluster.client, "changed").await?, [3, 2, 1]);
    millrace(&address, &["deployments", "resume", "later"])
}

#[tokio::test]
async fn an_old_copy_of_the_metadata_is_noticed_by_a_removed_name_alone() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 1, 1, &[]).await?;
    let file = folder.path().join("job-manager/metadata.redb");
    let copy = folder.path().join("copy");
    let address = cluster.address();
    // An upload from before its deployment is not deleted with it.
    cluster
        .client
        .upload(&Pipe::new(("datagen", "rows-per-second = 1"), ("discard", "")).write(folder.path())?)
        .await?;
    deploy(&address, folder.path(), "numbers", 1)?;
    millrace(&address, &["deployments", "pause", "numbers"])?;

    cluster.job_manager().freeze()?;
    std::fs::copy(&file, &copy)?;
    cluster.job_manager().thaw()?;
    millrace(&address, &["deployments", "remove", "numbers"])?;

    cluster.job_manager().kill()?;
    std::fs::copy(&copy, &file)?;
    cluster.start_job_manager(0, &[])?;
    assert_eq!(listed(&cluster.client).await?, []);
    Ok(())
}

#[tokio::test]
async fn a_deployment_whose_history_is_lost_can_still_be_changed() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Processes::start(folder.path(), 1, 2, &[]).await?;
    for version in [1, 2] {
        deploy(&cluster.address(), folder.path(), "numbers", version)?;
    }

    std::fs::remove_dir_all(folder.path().join("job-manager/_tenants/default/declarations"))?;
    deploy(&cluster.address(), folder.path(), "numbers", 3)?;
    assert_eq!(versions(&cluster.client, "numbers").await?, [3, 2]);
    Ok(())
}
