//! Records on which user code fails, their captures, and the inspection of state. Most tests run `guest-examples/poison`.

mod connectors;
mod languages;
mod model;
mod policies;
mod upgrades;
mod window_model;
mod windows;

use std::path::Path;

use anyhow::Result;
use millrace_client::StateOf;
use millrace_client::api::FailedRecord;
use millrace_tests::cluster::Run;
use millrace_tests::hosted::Hosted;
use millrace_tests::user::User;
use millrace_tests::wait;
use millrace_types::JobStatus;
use serde_json::Value;

const SKIP: (&str, &str) = ("execution.failed-records", "skip");
const CHECKPOINTS: (&str, &str) = ("execution.checkpointing.interval", "100 ms");

fn is_acceptance() -> bool {
    std::env::var_os("MILLRACE_ACCEPTANCE").is_some()
}

/// Starts a cluster whose guests soon reach their limits.
fn cluster() -> Result<Hosted> {
    Hosted::start(&["taskmanager.sandbox.call-deadline=1 s", "taskmanager.sandbox.memory=96 MB"])
}

pub(crate) async fn start(user: &User, bundle: &Path, options: &[(&str, &str)]) -> Result<String> {
    user.run(bundle, Run { options: options.to_vec(), ..Run::default() }).await
}

/// Returns the records of a stream, which may not exist yet.
async fn records(user: &User, stream: &str) -> Result<Vec<String>> {
    let answer = user.get(&format!("/streams/{stream}")).await?;
    if answer.status == 404 { Ok(Vec::new()) } else { answer.lines() }
}

/// Waits until the job has written this line, and returns all that it has written.
async fn output_with(user: &User, job: &str, line: &str) -> Result<Vec<String>> {
    let output = async || {
        anyhow::ensure!(user.client.job(job).await?.state != JobStatus::Failed, "the job has failed");
        Ok(Some(records(user, "out").await?).filter(|lines| lines.iter().any(|it| it == line)))
    };
    match wait::until(line, output).await {
        Err(error) => Err(error.context(user.failure(job).await?)),
        output => output,
    }
}

async fn failed(user: &User, job: &str) -> Result<Vec<FailedRecord>> {
    Ok(user.client.failed_records(job, 0, 1_000).await?.records)
}

async fn exported(user: &User, of: &StateOf, operator: &str) -> Result<Vec<Value>> {
    let mut lines = Vec::new();
    let keep = |line: &str| {
        lines.push(serde_json::from_str(line));
        true
    };
    user.client.export_state(of, operator, keep).await?;
    Ok(lines.into_iter().collect::<Result<_, _>>()?)
}
