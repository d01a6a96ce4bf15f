//! `millrace upgrade`: replaces the bundle of a job and keeps its state. If the graph keeps its shape, the cluster
//! swaps the code at a barrier. Otherwise it takes a savepoint and restarts the job. The cluster completes the upgrade
//! even if this command is interrupted.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use millrace_client::api::{UPGRADE_BY_RESTART, UPGRADED_AT_A_BARRIER, UpgradeOutcome, UpgradeRequest, UploadQuery};
use millrace_client::{Client, ClientError};
use serde_json::json;
use tokio::time::Instant;

use crate::cli::Upgrade;
use crate::commands::uploading::upload;
use crate::commands::{POLL, absolute_folder, client, outcome, print_json, resolve_job};
use crate::config::parse_definitions;
use crate::paths::absolute_arguments;
use crate::programs::{absolute_endpoints, runs_program, with_own_arguments};
use crate::progress::{Progress, println_stdout};

/// How long the command waits for a cluster that has ceased to answer.
const LEADER_WAIT: Duration = Duration::from_secs(60);

pub(crate) async fn run(options: Upgrade) -> Result<()> {
    let client = client(&options.cluster)?;
    let json = options.cluster.json;
    let job = resolve_job(&client, &options.job).await?;
    let progress = Progress::new(json);
    let query = UploadQuery { rebind: options.rebind, job: Some(job.clone()) };
    let bundle = upload(&client, &options.bundle, &options.program.attach, &query, &progress).await?.id;
    let request = request_of(bundle, &options)?;
    warn_of_removed_variables(&client, &job, &request, &progress).await?;
    progress.set_step("validating the new code and waiting for it to start");
    let outcome = ask(&client, &job, &request).await;
    progress.done();
    let outcome = outcome?;
    warn_of_unverified_state(&outcome);
    match (outcome.mode.as_deref(), &outcome.failure_cause) {
        (Some(UPGRADED_AT_A_BARRIER), _) => upgraded(&job, &outcome, json),
        (Some(UPGRADE_BY_RESTART), _) => replaced(&job, &outcome, &options),
        (_, Some(cause)) => {
            let has_failed = !options.from_checkpoint
                && outcome.job_id.is_none()
                && client.exceptions(&job).await.is_ok_and(|it| !it.exception_history.entries.is_empty());
            let hint = if has_failed {
                "\nIf the job keeps failing, add --from-checkpoint."
            } else if options.program.key.is_some() {
                "\nIf only the key's field was renamed, pass the operator's old uid with --uid."
            } else {
                ""
            };
            if let Some(successor) = outcome.job_id.as_ref().filter(|_| json) {
                print_json(&json!({ "jobid": successor, "replaces": job, "error": cause.stack_trace }))?;
            }
            let names = names_of_uids(&client, &job, &cause.stack_trace).await;
            bail!("job {job} was not upgraded: {}{names}{hint}", cause.stack_trace)
        }
        (mode, None) => bail!("the cluster returned no result for the upgrade of job {job}: {mode:?}"),
    }
}

/// A user who changes one variable may expect the others to stay.
async fn warn_of_removed_variables(
    client: &Client,
    job: &str,
    request: &UpgradeRequest,
    progress: &Progress,
) -> Result<()> {
    let Some(new) = request.env.as_ref().filter(|new| !new.is_empty()) else { return Ok(()) };

    let old = client.job_config(job).await?.env;
    let removed: Vec<_> = old.into_keys().filter(|name| !new.contains_key(name)).collect();
    if !removed.is_empty() {
        progress
            .warn(&format!("Warning: --env replaces all variables, so this upgrade removes {}.", removed.join(", ")));
    }
    Ok(())
}

/// Returns a line with the name of each operator whose uid is in a message. Those of SQL are digests, which say little.
async fn names_of_uids(client: &Client, job: &str, message: &str) -> String {
    let vertices = client.job(job).await.map(|details| details.plan.nodes).unwrap_or_default();
    let operators = vertices.iter().flat_map(|vertex| &vertex.millrace.operators);
    let is_mentioned = |uid: &str| message.split([' ', ',', '"', '\n']).any(|word| word == uid);
    let mentioned = operators.filter(|operator| operator.uid != operator.name && is_mentioned(&operator.uid));
    mentioned.map(|operator| format!("\n{} is {}", operator.uid, operator.name)).collect()
}

/// Requests the upgrade and waits for its result.
pub(super) async fn ask(client: &Client, job: &str, request: &UpgradeRequest) -> Result<UpgradeOutcome> {
    let unknown = || {
        format!(
            "the result of the upgrade is unknown. The cluster will either complete it or roll it back: run `millrace \
             list -a` to see whether job {job} or its replacement is running"
        )
    };
    let trigger = match client.upgrade(job, request).await {
        Err(refusal) if !is_retryable(&refusal) => {
            return Err(refusal).context("the new bundle was rejected, and the job is unchanged");
        }
        answer => answer.with_context(unknown)?.request_id,
    };
    // The next leader knows an upgrade that has stopped the job.
    let status = async || {
        let deadline = Instant::now() + LEADER_WAIT;
        loop {
            match client.upgrade_status(job, &trigger).await {
                Err(error) if is_retryable(&error) && Instant::now() < deadline => tokio::time::sleep(POLL).await,
                answer => return answer,
            }
        }
    };
    outcome(status).await.with_context(unknown)
}

pub(super) fn warn_of_unverified_state(outcome: &UpgradeOutcome) {
    for why in &outcome.unverified {
        eprintln!("warning: unverified state: {why}");
    }
}

fn is_retryable(error: &ClientError) -> bool {
    !matches!(error, ClientError::Refused { status, .. } if *status < 500)
}

fn upgraded(job: &str, outcome: &UpgradeOutcome, json: bool) -> Result<()> {
    let checkpoint = outcome.checkpoint_id;
    if json {
        return print_json(&json!({
            "jobid": job, "way": UPGRADED_AT_A_BARRIER, "checkpoint": checkpoint, "unverified": outcome.unverified
        }));
    }

    // A new leader may not know the checkpoint.
    let since = checkpoint.map(|checkpoint| format!(" after checkpoint {checkpoint}")).unwrap_or_default();
    if !outcome.unverified.is_empty() {
        println_stdout(&format!("Job {job} runs the new code{since}. The code was replaced"));
        println_stdout(
            "at a barrier, without a restart. The code or its state is unverified: check the job's results.",
        );
        return Ok(());
    }
    println_stdout(&format!("Job {job} runs the new code{since}: its topology is unchanged and its"));
    println_stdout("state is compatible, so the code was replaced at a barrier, without a restart.");
    Ok(())
}

fn replaced(job: &str, outcome: &UpgradeOutcome, options: &Upgrade) -> Result<()> {
    let UpgradeOutcome { job_id: Some(successor), location: Some(location), reason, .. } = outcome else {
        bail!("the cluster did not report which job replaces job {job}: see `millrace list`");
    };
    let reason = reason.as_deref().unwrap_or_default();
    if options.cluster.json {
        return print_json(&json!({
            "jobid": successor, "replaces": job, "location": location, "way": UPGRADE_BY_RESTART, "reason": reason,
            "unverified": outcome.unverified
        }));
    }
    if options.from_checkpoint {
        let from = if location.is_empty() { "the beginning, since there is no checkpoint" } else { location };
        println_stdout(&format!("Job {job} has ended, and job {successor} runs the new code from {from}."));
        return Ok(());
    }
    println_stdout(&format!("The code could not be replaced at a checkpoint barrier: {reason}."));
    println_stdout(&format!("Job {job} was stopped with the savepoint {location},"));
    println_stdout(&format!("and job {successor} resumes from it with the new code (by savepoint and restart)."));
    Ok(())
}

/// Returns the job's new arguments, or `None` to keep the current ones.
fn new_arguments(options: &Upgrade) -> Result<Option<Vec<String>>> {
    let directory = std::env::current_dir().context("cannot determine the current directory")?;
    let program_options = options.program.options();
    if program_options.is_empty() && options.args.is_empty() {
        return Ok(None);
    }
    if program_options.is_empty() && !runs_program(&options.bundle) {
        return Ok(Some(absolute_arguments(&options.args, &directory)));
    }

    ensure!(
        program_options.is_empty() || (options.program.from.is_some() && options.program.to.is_some()),
        "new program options replace all of the job's arguments: repeat the others too, including --from and --to"
    );
    Ok(Some(with_own_arguments(absolute_endpoints(&program_options, &directory), &options.args)))
}

/// Builds the request. Unspecified options keep the values of the running job.
fn request_of(bundle: String, options: &Upgrade) -> Result<UpgradeRequest> {
    let variables = options.variables.to_map();
    let replaces_variables = options.clear_env || !variables.is_empty();

    Ok(UpgradeRequest {
        jar_id: bundle,
        program_args_list: new_arguments(options)?,
        env: replaces_variables.then_some(variables),
        parallelism: options.parallelism.map(i64::from),
        allow_non_restored_state: options.allow_non_restored_state.then_some(true),
        may_restart: Some(true),
        target_directory: absolute_folder(options.savepoint_path.as_deref())?,
        from_checkpoint: options.from_checkpoint.then_some(true),
        flink_configuration: Some(parse_definitions(&options.define)?).filter(|given| !given.is_empty()),
        timeout_ms: options.timeout,
        trigger_id: None,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_client::ClientOptions;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    /// Returns the command's error if the cluster, or a proxy before it, sends these bytes and closes the connection.
    async fn error_after(answer: &'static str) -> String {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let options = ClientOptions { retry_timeout_ms: 0, ..ClientOptions::default() };
        let client = Client::new(&listener.local_addr().unwrap().to_string(), &options).unwrap();
        tokio::spawn(async move {
            while let Ok((mut connection, _)) = listener.accept().await {
                let _ = connection.read(&mut [0; 4096]).await;
                let _ = connection.write_all(answer.as_bytes()).await;
            }
        });
        ask(&client, "1", &UpgradeRequest::default()).await.unwrap_err().to_string()
    }

    #[tokio::test]
    async fn only_a_refusal_says_that_the_job_is_unchanged() {
        for answer in ["", "HTTP/1.1 504 Gateway Timeout\r\ncontent-length: 0\r\n\r\n"] {
            assert!(error_after(answer).await.starts_with("the result of the upgrade is unknown"), "{answer}");
        }
        assert!(error_after("HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n").await.ends_with("is unchanged"));
    }
}
