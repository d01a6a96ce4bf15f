//! Checkpoints and savepoints of a job through the REST API, with Flink's paths and fields.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use millrace_client::Client;
use millrace_types::JobStatus;
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use crate::jobs::Jobs;
use crate::process::PATIENCE;
use crate::wait;

/// Maximum attempts to stop a job: a failed task or a new leader aborts the stop.
const STOPS_MAX: usize = 5;

/// Checkpoint statistics of a job.
#[derive(Debug, Clone, Default)]
pub struct Stats {
    pub completed: u64,
    pub in_progress: u64,
    pub failed: u64,
    /// Number of restores from a checkpoint.
    pub restored: u64,
    /// Latest completed checkpoint.
    pub latest: Option<u64>,
    /// Location of its files.
    pub latest_path: Option<String>,
    /// Checkpoint that the job was last restored from.
    pub restored_id: Option<u64>,
}

/// State of a savepoint request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Savepoint {
    InProgress,
    /// Location of the savepoint.
    Complete(String),
    /// Cause of the failure.
    Failed(String),
}

/// Returns the current checkpoint statistics of a job.
pub async fn stats(client: &Client, job: &str) -> Result<Stats> {
    let text = get(client, &format!("/jobs/{job}/checkpoints")).await?;
    let count = |name: &str| text.pointer(&format!("/counts/{name}")).and_then(Value::as_u64).unwrap_or_default();
    let latest = text.pointer("/latest/completed");
    Ok(Stats {
        completed: count("completed"),
        in_progress: count("in_progress"),
        failed: count("failed"),
        restored: count("restored"),
        latest: latest.and_then(|latest| latest["id"].as_u64()),
        latest_path: latest.and_then(|latest| latest["external_path"].as_str()).map(str::to_owned),
        restored_id: text.pointer("/latest/restored/id").and_then(Value::as_u64),
    })
}

/// Triggers a checkpoint and waits until it is complete; returns its number.
pub async fn take(jobs: &Jobs, job: &str) -> Result<u64> {
    let body = json!({ "checkpointType": "CONFIGURED" }).to_string();
    let (status, text) = jobs.client.raw(Method::POST, &format!("/jobs/{job}/checkpoints"), Some(body)).await?;
    ensure!(status == StatusCode::ACCEPTED, "a checkpoint of job {job} is answered by {status}: {text}");
    let answer: Value = serde_json::from_str(&text)?;
    let request = answer["request-id"].as_str().context("no request-id")?;
    let deadline = Instant::now() + PATIENCE;
    loop {
        let answer = get(&jobs.client, &format!("/jobs/{job}/checkpoints/{request}")).await?;
        if answer.pointer("/status/id").and_then(Value::as_str) == Some("COMPLETED") {
            let id = answer.pointer("/operation/checkpointId").and_then(Value::as_u64);
            return id.with_context(|| format!("the checkpoint that was asked for failed: {answer}"));
        }
        ensure!(Instant::now() < deadline, "the checkpoint {request} of job {job} is not complete: {answer}");
        wait::pause(deadline).await;
    }
}

/// Waits until a job's checkpoint statistics satisfy a condition; fails if the job ends before.
pub async fn wait_for(jobs: &Jobs, job: &str, condition: impl Fn(&Stats) -> bool) -> Result<Stats> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        // On a busy machine a group may elect another leader at any time, and answers nothing meanwhile.
        let found = match stats(&jobs.client, job).await {
            Ok(found) if condition(&found) => return Ok(found),
            found => found,
        };
        if let Ok(status) = jobs.client.status(job).await.map(|answer| answer.status) {
            ensure!(
                !status.is_terminal(),
                "job {job} is {status} before its checkpoints were as they should be: {found:?}"
            );
        }
        ensure!(Instant::now() < deadline, "job {job} has these checkpoints after {PATIENCE:?}: {found:?}");
        wait::pause(deadline).await;
    }
}

/// Requests a stop with a savepoint in that folder; returns the request's id.
pub async fn stop(client: &Client, job: &str, folder: &str) -> Result<String> {
    stop_with(client, job, folder, false).await
}

/// Like [`stop`], but ends the sources first.
pub async fn drain(client: &Client, job: &str, folder: &str) -> Result<String> {
    stop_with(client, job, folder, true).await
}

async fn stop_with(client: &Client, job: &str, folder: &str, drain: bool) -> Result<String> {
    let body = json!({ "targetDirectory": folder, "drain": drain }).to_string();
    let (status, text) = client.raw(Method::POST, &format!("/jobs/{job}/stop"), Some(body)).await?;
    ensure!(status == StatusCode::ACCEPTED, "the stop of job {job} is answered by {status}: {text}");
    let answer: Value = serde_json::from_str(&text)?;
    Ok(answer["request-id"].as_str().context("no request-id")?.to_owned())
}

/// Stops a job with a savepoint below that folder, and returns the savepoint's location.
pub async fn stop_at_last(jobs: &Jobs, job: &str, folder: &Path) -> Result<String> {
    stop_until_finished(jobs, job, folder, false).await
}

/// Like [`stop_at_last`], but ends the sources first.
pub async fn drain_at_last(jobs: &Jobs, job: &str, folder: &Path) -> Result<String> {
    stop_until_finished(jobs, job, folder, true).await
}

async fn stop_until_finished(jobs: &Jobs, job: &str, folder: &Path, drain: bool) -> Result<String> {
    // The savepoint is found by its folder, so no other job or attempt may share that.
    let folder_of = |number| folder.join(format!("{job}-{number}"));
    let mut outcome = None;
    for number in 0..STOPS_MAX {
        let state = jobs.wait_running(job).await?.state;
        if state == JobStatus::Finished && number > 0 {
            // The last request has succeeded after its answer was lost.
            return savepoint_in(&folder_of(number - 1));
        }
        ensure!(!state.is_terminal(), "job {job} is {state} already: it was to last until it is stopped");
        let folder = folder_of(number);
        outcome = Some(match stop_with(&jobs.client, job, &folder.to_string_lossy(), drain).await {
            Ok(request) => ended(&jobs.client, job, &request).await,
            Err(error) => Err(error),
        });
        // A new leader does not know the request, only how the job ended.
        if jobs.client.status(job).await?.status == JobStatus::Finished {
            return savepoint_in(&folder);
        }
    }
    bail!("job {job} could not be stopped with a savepoint in {STOPS_MAX} attempts: {outcome:?}")
}

/// Returns the location of the only savepoint in a folder.
pub fn savepoint_in(folder: &Path) -> Result<String> {
    for entry in std::fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = entry?.path();
        if path.join("_metadata").exists() {
            return Ok(path.to_string_lossy().into_owned());
        }
    }
    bail!("there is no savepoint in {}", folder.display())
}

/// Returns the state of a savepoint request.
pub async fn outcome(client: &Client, job: &str, request: &str) -> Result<Savepoint> {
    let path = format!("/jobs/{job}/savepoints/{request}");
    let (status, text) = client.raw(Method::GET, &path, None).await?;
    if status == StatusCode::NOT_FOUND {
        return Ok(Savepoint::Failed(format!("the leader knows of no such request: {text}")));
    }
    ensure!(status.is_success(), "{path} is answered by {status}: {text}");
    let answer: Value = serde_json::from_str(&text)?;
    match answer.pointer("/status/id").and_then(Value::as_str) {
        Some("IN_PROGRESS") => Ok(Savepoint::InProgress),
        Some("COMPLETED") => Ok(match answer.pointer("/operation/location").and_then(Value::as_str) {
            Some(location) => Savepoint::Complete(location.to_owned()),
            None => Savepoint::Failed(answer["operation"]["failure-cause"].to_string()),
        }),
        _ => bail!("the savepoint {request} of job {job} is in no state: {answer}"),
    }
}

/// Waits for the outcome of a savepoint request. The outcome stays available after the job has ended.
pub async fn ended(client: &Client, job: &str, request: &str) -> Result<Savepoint> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match outcome(client, job, request).await? {
            Savepoint::InProgress => ensure!(Instant::now() < deadline, "the savepoint {request} has no outcome"),
            outcome => return Ok(outcome),
        }
        wait::pause(deadline).await;
    }
}

/// One entry of a job's checkpoint history.
#[derive(Debug, Clone)]
pub struct Taken {
    /// From the trigger to the last acknowledgement, in milliseconds.
    pub duration_ms: u64,
    /// Bytes written for the checkpoint.
    pub bytes: u64,
    /// Size of the state that the checkpoint refers to, in bytes.
    pub state_bytes: u64,
    /// Longest pause of a subtask for barrier alignment and sealing, in milliseconds.
    pub pause_ms: u64,
}

/// Returns the completed checkpoints among the latest ones, oldest first.
pub async fn taken(client: &Client, job: &str) -> Result<Vec<Taken>> {
    let answer = get(client, &format!("/jobs/{job}/checkpoints")).await?;
    let mut taken = Vec::new();
    for entry in answer["history"].as_array().context("no history")?.iter().rev() {
        let number = |name: &str| entry[name].as_u64().unwrap_or_default();
        if entry["status"] != "COMPLETED" {
            continue;
        }
        taken.push(Taken {
            duration_ms: number("end_to_end_duration"),
            bytes: number("checkpointed_size"),
            state_bytes: number("state_size"),
            pause_ms: pause_ms(client, job, number("id")).await?,
        });
    }
    Ok(taken)
}

/// Returns the state size of the latest completed checkpoint in bytes, or 0 if there is none.
pub async fn latest_state_bytes(client: &Client, job: &str) -> Result<u64> {
    let answer = get(client, &format!("/jobs/{job}/checkpoints")).await?;
    Ok(answer.pointer("/latest/completed/state_size").and_then(Value::as_u64).unwrap_or_default())
}

async fn pause_ms(client: &Client, job: &str, id: u64) -> Result<u64> {
    let details = get(client, &format!("/jobs/{job}/checkpoints/details/{id}")).await?;
    let mut longest = 0;
    for vertex in details["tasks"].as_object().into_iter().flatten().map(|(vertex, _)| vertex) {
        let answer = get(client, &format!("/jobs/{job}/checkpoints/details/{id}/subtasks/{vertex}")).await?;
        for subtask in answer["subtasks"].as_array().into_iter().flatten() {
            let number = |path: &str| subtask.pointer(path).and_then(Value::as_u64).unwrap_or_default();
            longest = longest.max(number("/checkpoint/sync") + number("/alignment/duration"));
        }
    }
    Ok(longest)
}

/// Sends a GET request to the REST API and returns the JSON of the answer.
pub async fn get(client: &Client, path: &str) -> Result<Value> {
    let (status, text) = client.raw(Method::GET, path, None).await?;
    ensure!(status.is_success(), "{path} is answered by {status}: {text}");
    Ok(serde_json::from_str(&text)?)
}
