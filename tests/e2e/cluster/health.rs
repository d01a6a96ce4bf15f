//! Processes that lack the storage or a link: jobs keep away from them, and the cluster says what is wrong.

use std::os::unix::fs::symlink;

use anyhow::Result;
use millrace_client::{Client, ClientOptions};
use millrace_test_http::{Bucket, Server, Trouble, response};
use millrace_test_servers::{S3Server, free_address};
use millrace_tests::cluster::Cluster;
use millrace_tests::process::run_to_end;
use millrace_tests::processes::Processes;
use millrace_tests::query::Query;
use millrace_tests::wait;
use reqwest::StatusCode;

const CHECKPOINTS: [(&str, &str); 2] =
    [("execution.checkpointing.interval", "200 ms"), ("execution.checkpointing.data-inline-threshold", "0 b")];

fn storage_on(s3: &S3Server) -> Vec<String> {
    vec![
        format!("-Dhigh-availability.storageDir={}", s3.prefix("cluster")),
        format!("-Ds3.endpoint={}", s3.endpoint()),
        format!("-Ds3.access-key={}", S3Server::ACCESS_KEY),
        format!("-Ds3.secret-key={}", S3Server::SECRET_KEY),
    ]
}

pub(super) fn standalone_on(bucket: &Bucket, folder: &std::path::Path) -> Result<Cluster> {
    standalone_with(bucket, folder, &[])
}

pub(super) fn standalone_with(bucket: &Bucket, folder: &std::path::Path, further: &[&str]) -> Result<Cluster> {
    let endpoint = format!("-Ds3.endpoint={}", bucket.origin);
    let options = [
        "-Dhigh-availability.storageDir=s3://bucket/cluster",
        &endpoint,
        "-Ds3.access-key=id-of-the-key",
        "-Ds3.secret-key=not-in-any-log",
    ];
    Cluster::start(folder, &[&options, further].concat())
}

async fn wait_for_status(address: &str, text: &str) -> Result<String> {
    let status = async || Ok(Some(run_to_end(&["cluster", "status", "-m", address])?.1).filter(|it| it.contains(text)));
    wait::until(&format!("\"{text}\" in the cluster's status"), status).await
}

#[tokio::test]
async fn a_job_avoids_a_task_manager_that_the_others_cannot_reach() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 2, 1, &["--file-root", "/"]).await?;
    // Its id sorts first, so it would be chosen first.
    let (listen, unused) = (free_address()?, free_address()?);
    cluster.add_task_manager_with(&["--listen", &listen, "--advertise", &unused, "-Dtaskmanager.resource-id=0"])?;
    let address = cluster.address();
    wait_for_status(&address, "It cannot send records to 0-").await?;

    let query = Query::start(&cluster, folder.path(), "wc", 2, &CHECKPOINTS).await?;
    query.wait_for_checkpoints(&cluster, 2).await?;
    query.still_runs(&cluster).await?;

    let metrics =
        reqwest::get(format!("http://{}/metrics", address.trim_start_matches("http://"))).await?.text().await?;
    let has_broken_link =
        |line: &str| line.starts_with("flink_taskmanager_health_brokenLinks{") && line.ends_with(" 1");
    assert!(metrics.lines().any(has_broken_link), "{metrics}");
    assert!(metrics.contains("flink_taskmanager_health_clockSkewMs{"), "{metrics}");
    Ok(())
}

#[tokio::test]
async fn requests_for_a_status_say_that_the_storage_is_down_instead_of_waiting_for_it() -> Result<()> {
    let s3 = S3Server::start()?;
    let folder = tempfile::tempdir()?;
    let options = storage_on(&s3);
    let cluster = Cluster::start(folder.path(), &options.iter().map(String::as_str).collect::<Vec<_>>())?;
    let address = cluster.address();
    let savepoints = format!("http://{}/savepoints", address.trim_start_matches("http://"));

    s3.freeze()?;
    let answer = reqwest::get(&savepoints).await?;
    assert_eq!(answer.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert!(answer.text().await?.contains("the leader cannot use the storage"));
    wait_for_status(&address, "storage FAILS").await?;

    s3.thaw()?;
    assert_eq!(reqwest::get(&savepoints).await?.status(), StatusCode::OK);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_for_a_status_are_answered_while_the_storage_throttles() -> Result<()> {
    let bucket = Bucket::start().await;
    let folder = tempfile::tempdir()?;
    let cluster = standalone_on(&bucket, folder.path())?;
    let address = cluster.address();

    bucket.disturb(|_| Some(Trouble::error(503, "SlowDown")));
    let answer = reqwest::get(format!("http://{}/savepoints", address.trim_start_matches("http://"))).await?;
    assert_eq!(answer.status(), StatusCode::SERVICE_UNAVAILABLE);
    let reason = answer.text().await?;
    assert!(reason.contains("throttl"), "{reason}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_asks_another_member_when_one_never_answers() -> Result<()> {
    let silent = std::net::TcpListener::bind("127.0.0.1:0")?;
    let answering = Server::answering([response("200 OK", r#"{"deployments": []}"#)]).await;
    let addresses = format!("{},{}", silent.local_addr()?, answering.origin);

    // The wait for the first member alone is longer than the time for retries.
    let options = ClientOptions { request_timeout_ms: 3_000, retry_timeout_ms: 1_000, ..ClientOptions::default() };
    let client = Client::new(&addresses, &options)?;
    assert_eq!(client.deployments().await?.deployments, []);
    Ok(())
}

#[tokio::test]
async fn a_member_without_the_mount_of_the_checkpoint_directory_gives_up_the_lead() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start_group(folder.path(), 3, 0, 1, &[]).await?;
    let address = cluster.address();

    // Each member reaches the directory through a link of its own, which stands for its mount.
    let link_of = |member: usize| folder.path().join(format!("mount-{member}"));
    let mount = |member: usize, target: &str| {
        std::fs::create_dir_all(folder.path().join(target))?;
        symlink(folder.path().join(target), folder.path().join("new-link"))?;
        std::fs::rename(folder.path().join("new-link"), link_of(member))
    };
    let restart = |cluster: &mut Processes, member: usize| {
        cluster.job_managers[member].kill()?;
        cluster.start_job_manager(member, &[&format!("-Dexecution.checkpointing.dir={}", link_of(member).display())])
    };
    for member in 0..3 {
        mount(member, "server")?;
        restart(&mut cluster, member)?;
    }

    let unmounted = cluster.leader().await?;
    mount(unmounted, "local")?;
    wait_for_status(&address, &format!("mount-{unmounted}/_cluster does not exist")).await?;
    cluster.leader_after(unmounted).await?;
    assert_eq!(std::fs::read_dir(folder.path().join("local"))?.count(), 0);

    // A start creates the missing folder, which must not pass for the shared one.
    restart(&mut cluster, unmounted)?;
    wait_for_status(&address, &format!("mount-{unmounted}/_cluster has no files of the other members")).await?;

    // A mount covers the local directory, whose path the process has already resolved.
    std::fs::rename(folder.path().join("local"), folder.path().join("covered"))?;
    symlink(folder.path().join("server"), folder.path().join("local"))?;
    let has_recovered = async || {
        let (has_succeeded, status) = run_to_end(&["cluster", "status", "-m", &address])?;
        Ok((has_succeeded && !status.contains("FAILS")).then_some(()))
    };
    wait::until("the member to find its mount", has_recovered).await
}
