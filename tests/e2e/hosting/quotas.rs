//! Tenants grow each resource to its quota, and are told which quota it is. Their neighbour notices nothing.

mod stored;
mod tasks;

use std::os::unix::fs::PermissionsExt;

use anyhow::{Result, ensure};
use millrace_tests::hosted::Hosted;
use millrace_tests::jobs::{Run, all_tasks_started};
use millrace_tests::native_bundle::Pipe;
use millrace_tests::process::{COMPILE_WRAPPER, PATIENCE};
use millrace_tests::user::User;
use millrace_tests::{checkpoints, repository, side_by_side, wait};
use serde_json::json;

use stored::{bundles_and_jobs, checkpoint_bytes, file_bytes, savepoint_bytes, stream_bytes, uploads};
use tasks::{instances, log_lines, memory, processor_percent, slots, state_bytes};

const CHECKPOINTS: (&str, &str) = ("execution.checkpointing.interval", "300 ms");

/// A tenant without quotas, whose job writes a stream.
struct Neighbour {
    user: User,
    job: String,
}

impl Neighbour {
    async fn start(hosted: &Hosted) -> Result<Self> {
        let user = hosted.tenant("neighbour").await?;
        let pipe = Pipe { to: ("stream", "name = \"numbers\""), ..Pipe::IDLE };
        let job = user.start(pipe, Run { options: vec![CHECKPOINTS], ..Run::default() }).await?;
        checkpoints::wait_for(&user, &job, |stats| stats.completed > 0).await?;
        Ok(Self { user, job })
    }

    async fn is_unharmed(&self) -> Result<()> {
        let Self { user, job } = self;
        let before = checkpoints::stats(&user.client, job).await?;
        let after = checkpoints::wait_for(user, job, |stats| stats.completed > before.completed).await?;
        ensure!((after.failed, after.restored) == (0, 0), "{after:?}");
        let numbers = user.get("/streams/numbers").await?.lines()?;
        ensure!(numbers.iter().zip(0..).all(|(line, number)| *line == format!("{number}")), "{numbers:?}");
        user.put("/files/large", vec![0; 2 << 20]).await?.ok()?;
        let alerts = user.get("/alerts").await?.ok()?;
        ensure!(alerts["alerts"] == json!([]), "{alerts}");
        Ok(())
    }
}

#[tokio::test]
async fn what_a_tenant_stores_ends_at_its_quota() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let neighbour = Neighbour::start(&hosted).await?;
    side_by_side!(&hosted, bundles_and_jobs, uploads, checkpoint_bytes, savepoint_bytes, file_bytes, stream_bytes)?;
    neighbour.is_unharmed().await
}

#[tokio::test]
async fn what_a_tenants_tasks_take_ends_at_its_quota() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let neighbour = Neighbour::start(&hosted).await?;
    let before = hosted.peak_mib()?;
    side_by_side!(&hosted, slots, instances, memory, state_bytes, processor_percent, log_lines)?;
    let grown = hosted.peak_mib()? - before;
    ensure!(grown < 512, "the process has grown by {grown} MiB");
    neighbour.is_unharmed().await
}

#[tokio::test]
async fn a_job_above_a_lowered_quota_runs_again_or_names_it() -> Result<()> {
    let mut hosted = Hosted::start(&[])?;
    let user = hosted.tenant("acme").await?;
    let job = user.start(Pipe::IDLE, Run { parallelism: 2, options: vec![CHECKPOINTS], ..Run::default() }).await?;
    checkpoints::wait_for(&user, &job, |stats| stats.completed > 0).await?;
    hosted.limit("acme", json!({ "slots": 1 })).await?;
    let user = hosted.kill_and_restart(&user)?;
    let names_it = |text: &String| text.contains("quota") && text.contains("slots");
    user.wait_for(&job, |job| job.waiting_for.as_ref().is_some_and(names_it) || all_tasks_started(job)).await?;
    hosted.limit("acme", json!({ "slots": null })).await?;
    user.wait_running(&job).await.map(drop)
}

#[tokio::test]
async fn an_upload_does_not_wait_for_another_tenants_compiler() -> Result<()> {
    // A compiler that waits until the test lets it go on.
    let folder = tempfile::tempdir()?;
    let [wrapper, waits, open] = ["wrapper", "waits", "open"].map(|name| folder.path().join(name));
    let compiler = repository::root().join("tests/support/compile-once");
    let script = format!(
        "#!/bin/bash\n: >{waits:?}\nwhile [[ -e {waits:?} && ! -e {open:?} ]]; do /bin/sleep 0.05; done\n\
         exec {compiler:?} \"$@\"\n"
    );
    std::fs::write(&wrapper, script)?;
    std::fs::set_permissions(&wrapper, PermissionsExt::from_mode(0o755))?;
    let hosted = Hosted::start_in(&[], vec![(COMPILE_WRAPPER.to_owned(), wrapper.display().to_string())])?;
    let (user, rival) = (hosted.tenant("acme").await?, hosted.tenant("rival").await?);
    let mut slow = tokio::task::JoinSet::new();
    for name in ["faulty", "tally", "wordcount", "nexmark"] {
        let (client, bundle) = (rival.client.clone(), repository::bundle(name)?);
        slow.spawn(async move { client.upload(&bundle).await });
    }
    let all_wait = async || Ok((waits.exists() && rival.used("uploads").await? == 4).then_some(()));
    wait::until("four uploads to wait for the compiler", all_wait).await?;
    tokio::time::timeout(PATIENCE, user.start(Pipe::IDLE, Run::default())).await??;
    assert_eq!(rival.client.bundles().await?.files.len(), 0);
    std::fs::write(open, "")?;
    assert!(slow.join_all().await.iter().all(Result::is_ok));
    Ok(())
}
