//! A name's log, failures and usage outlive its jobs, its TaskManager and the leader, and go with its tenant.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use millrace_client::api::{ClusterFailures, DailyUsage, DeploymentLog};
use millrace_test_servers::S3Server;
use millrace_tests::access::{ADMIN, Access};
use millrace_tests::answer::Answer;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::processes::Processes;
use millrace_tests::user::User;
use millrace_tests::{hosted, wait};
use reqwest::Method;
use reqwest::multipart::{Form, Part};
use serde_json::json;

use crate::state::object_storage::stored_in;

const LOGS: &str = "/deployments/echo/logs";

#[tokio::test]
async fn a_name_keeps_its_log_failures_and_usage_until_its_tenant_is_purged() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let storage = format!("high-availability.storageDir={}", folder.path().join("shared").display());
    let stored_logs = folder.path().join("shared/_tenants/acme/logs");
    let mut cluster = Processes::start_with(Access::hosted(), folder.path(), 1, 1, &["-D", &storage]).await?;
    let admin = User::new(&cluster.address(), ADMIN)?;
    let user = User::new(&cluster.address(), &hosted::add_tenant(&admin, "acme").await?)?;

    deploy_echo(&user, folder.path()).await?;
    echo(&user, "first-record").await?;
    let first_job = user.unfinished().await?.pop().context("a job")?;
    suspend_and_resume(&admin).await?;
    wait::until("the first job's usage", async || Ok(billed_records(&user).await?.filter(|count| *count > 0))).await?;

    // The leader dies before its next write, so the TaskManager has to send this line again.
    echo(&user, "second-record").await?;
    restart_leader(&mut cluster, &admin).await?;
    wait::until("the stored log", async || Ok(is_stored(&stored_logs, "second-record").then_some(()))).await?;

    cluster.kill_task_manager(0)?;
    let failure = wait::until("the failure", async || Ok(logs(&user).await?.failures.pop())).await?;
    restart_leader(&mut cluster, &admin).await?;

    let kept = logs(&user).await?;
    let printed: Vec<_> = kept.log.split_whitespace().filter(|word| word.ends_with("-record")).collect();
    ensure!(printed == ["first-record", "second-record"], "{kept:?}");
    ensure!(kept.failures.iter().any(|kept| kept.message == failure.message), "{kept:?}");
    ensure!(billed_records(&user).await? > Some(0));

    let of_job = user.client.log(&first_job, None, Some(0)).await?.log;
    ensure!(of_job.contains("first-record") && !of_job.contains("second-record"), "{of_job}");
    ensure!(user.client.log(&first_job, None, Some(1)).await?.log.is_empty());

    let all: ClusterFailures = admin.get("/cluster/failures?limit=1").await?.parsed()?;
    ensure!(matches!(&all.failures[..], [only] if only.tenant == "acme" && only.job_name == "echo"), "{all:?}");
    admin.get(LOGS).await?.refused(404, "echo")?;

    admin.delete("/tenants/acme?purge=true").await?.ok()?;
    ensure!(!stored_logs.exists());
    ensure!(admin.get("/cluster/failures").await?.ok()? == json!({ "failures": [] }));
    ensure!(billed_records(&admin).await?.is_none());
    Ok(())
}

#[tokio::test]
async fn the_log_of_a_running_name_is_served_during_a_storage_outage() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let server = S3Server::start()?;
    let storage = stored_in(&server);
    let arguments: Vec<_> = storage.iter().map(String::as_str).collect();
    let cluster = Processes::start_with(Access::hosted(), folder.path(), 1, 1, &arguments).await?;
    let admin = User::new(&cluster.address(), ADMIN)?;
    let user = User::new(&cluster.address(), &hosted::add_tenant(&admin, "acme").await?)?;

    deploy_echo(&user, folder.path()).await?;
    echo(&user, "first-record").await?;

    server.freeze()?;
    let during_outage = logs(&user).await;
    server.thaw()?;
    let log = during_outage?.log;
    ensure!(log.contains("first-record") && log.contains("older lines may be missing"), "{log}");
    Ok(())
}

async fn deploy_echo(user: &User, folder: &Path) -> Result<()> {
    let bundle = Pipe::new(("stream", "name = \"in\""), ("print", "")).write(folder)?;
    let form = Form::new().part("code", Part::bytes(std::fs::read(bundle)?).file_name("echo.mrb"));
    Answer::to(user.request(Method::POST, "/deployments/echo").multipart(form)).await?.ok().map(drop)
}

async fn echo(user: &User, record: &'static str) -> Result<()> {
    user.append("in", record).await?;
    wait::until(record, async || Ok(logs(user).await?.log.contains(record).then_some(()))).await
}

async fn logs(user: &User) -> Result<DeploymentLog> {
    user.get(LOGS).await?.parsed()
}

async fn suspend_and_resume(admin: &User) -> Result<()> {
    admin.json(Method::PATCH, "/tenants/acme", json!({ "suspended": true })).await?.ok()?;
    let has_stopped = async || Ok((admin.get("/tenants/acme").await?.ok()?["jobs"] == 0).then_some(()));
    wait::until("the job to stop", has_stopped).await?;

    let answer = admin.json(Method::PATCH, "/tenants/acme", json!({ "suspended": false, "resume-jobs": true })).await?;
    ensure!(answer.ok()? == json!({ "resumed": ["echo"] }), "{answer}");
    Ok(())
}

async fn restart_leader(cluster: &mut Processes, admin: &User) -> Result<()> {
    cluster.restart_job_manager().await?;
    wait::until("the leader", async || Ok(admin.get("/tenants").await.ok().filter(Answer::is_success))).await.map(drop)
}

/// Returns the most records that were billed to the name on one day.
async fn billed_records(user: &User) -> Result<Option<u64>> {
    let usage: DailyUsage = user.get("/tenants/acme/usage/days").await?.parsed()?;
    let rows = usage.days.iter().flat_map(|day| &day.names).filter(|row| row.name == "echo");
    Ok(rows.map(|row| row.used.records).max())
}

fn is_stored(folder: &Path, text: &str) -> bool {
    let Ok(files) = folder.read_dir() else { return false };
    files.flatten().any(|file| String::from_utf8_lossy(&std::fs::read(file.path()).unwrap_or_default()).contains(text))
}
