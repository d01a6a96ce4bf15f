//! The quotas of what a tenant's tasks take. Each check has a tenant of its own.

use anyhow::{Result, ensure};
use millrace_tests::hosted::Hosted;
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::user::User;
use millrace_tests::{repository, wait};
use serde_json::json;

const MIB: u64 = 1 << 20;

fn faulty(fault: &str) -> Run<'_> {
    Run { args: vec![fault], ..Run::default() }
}

/// Checks that a job of the example `faulty` fails for a quota, and names it.
async fn fails_for(user: &User, run: Run<'_>, quota: &str) -> Result<()> {
    let asked = format!("{:?} with {:?}", run.args, run.options);
    let failure = match user.run(&repository::bundle("faulty")?, run).await {
        Ok(job) => user.wait_failed(&job).await?,
        Err(refusal) => refusal.to_string(),
    };
    ensure!(failure.to_lowercase().contains("quota") && failure.contains(quota), "{asked}: {failure}");
    Ok(())
}

async fn until_logged(user: &User, job: &str, words: &str) -> Result<()> {
    let look = async || Ok(user.client.log(job, None, None).await?.log.contains(words).then_some(()));
    wait::until(&format!("\"{words}\" in the job's log"), look).await
}

pub(crate) async fn slots(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("slots", json!({ "slots": 1 })).await?;
    let first = user.start(Pipe::IDLE, Run::default()).await?;
    user.wait_running(&first).await?;
    let second = user.start(Pipe::IDLE, Run::default()).await?;
    let names_it = |text: &String| text.contains("quota") && text.contains("slots");
    user.wait_for(&second, |job| job.waiting_for.as_ref().is_some_and(names_it)).await?;
    ensure!(user.used("slots").await? == 1);
    ensure!(user.alert("quota.reached", "slots").await?.jid.as_ref() == Some(&second));
    user.cancel(&first).await?;
    user.wait_running(&second).await?;
    user.cancel(&second).await
}

pub(crate) async fn instances(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("instances", json!({ "instances": 1 })).await?;
    fails_for(&user, Run { parallelism: 2, ..faulty("waits") }, "instances").await?;
    hosted.limit("instances", json!({ "instance-memory": 32 * MIB })).await?;
    fails_for(&user, faulty("ten-gib"), "instance-memory").await
}

/// These jobs take no checkpoints.
pub(crate) async fn memory(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("memory", json!({ "memory": 48 * MIB })).await?;
    for fault in ["floods-the-state", "floods-the-timers", "ten-gib"] {
        fails_for(&user, faulty(fault), "memory").await?;
    }
    user.alert("quota.reached", "memory").await?;
    // The failed jobs have given everything back.
    user.wait_finished(&user.run(&repository::bundle("faulty")?, faulty("none")).await?).await.map(drop)
}

pub(crate) async fn state_bytes(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("state", json!({ "state-bytes": 2 * MIB })).await?;
    for backend in ["hashmap", "disk"] {
        for fault in ["floods-the-state", "floods-the-timers"] {
            let options = vec![("state.backend.type", backend)];
            fails_for(&user, Run { options, ..faulty(fault) }, "state-bytes").await?;
        }
    }
    Ok(())
}

/// The job has no guest: all its processor time is the host's.
pub(crate) async fn processor_percent(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("processor", json!({ "processor-percent": 2 })).await?;
    let job = user.start(Pipe { from: ("datagen", "kind = \"random\""), ..Pipe::IDLE }, Run::default()).await?;
    until_logged(&user, &job, "processor-percent").await?;
    let used = wait::until("five seconds of the job's usage", async || {
        let used = user.client.usage("processor").await?.jobs.first().map(|job| job.used);
        Ok(used.filter(|used| used.slot_seconds >= 5.0 && used.host_processor_seconds > 0.0))
    });
    let used = used.await?;
    ensure!(used.host_processor_seconds < 0.15 * used.slot_seconds, "{used:?}");
    user.cancel(&job).await
}

pub(crate) async fn log_lines(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("log", json!({ "log-lines": 3 })).await?;
    let job = user.run(&repository::bundle("faulty")?, faulty("floods-the-log")).await?;
    until_logged(&user, &job, "the 3 lines per second").await?;
    // The job may have finished.
    let _ = user.cancel(&job).await;
    Ok(())
}
