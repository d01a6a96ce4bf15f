//! `millrace run`: uploads a bundle, starts it and follows the job until it ends.

mod program;
mod temporary;

use std::time::Duration;

use anyhow::{Context, Result, bail};
use millrace_client::api::{JobDetails, RunRequest, RunResponse, UploadQuery};
use millrace_client::{Client, ClientOptions};
use millrace_types::JobStatus;
use serde_json::json;

use crate::cli::Run;
use crate::commands::failures::Failures;
use crate::commands::staging::Staging;
use crate::commands::uploading::upload;
use crate::commands::{client, data_warnings, print_json, slow_start};
use crate::config::parse_definitions;
use crate::paths::absolute_arguments;
use crate::programs::{absolute_endpoints, with_own_arguments};
use crate::progress::{Progress, job_line, println_stdout, span};

/// How long the server waits for results before it answers. This is also the update interval of the progress line.
const RESULTS_WAIT_MS: u64 = 200;

pub(crate) async fn run(options: Run) -> Result<()> {
    program::check_options(&options)?;

    let args = if options.program.from.is_some() { options.program.options() } else { options.args.clone() };
    let mut staging = Staging::new(&options.upload, &options.download, &args)?;
    let outcome = Box::pin(run_staged(&options, &mut staging)).await;
    if let Some(folder) = staging.left() {
        eprintln!("The job's files remain in {folder}. Delete them with `millrace files rm -r {folder}`.");
    }
    outcome
}

async fn run_staged(options: &Run, staging: &mut Staging) -> Result<()> {
    let own_cluster = temporary::start_if_needed(options).await?;
    let client = match &own_cluster {
        Some(own) => Client::new(&own.address, &ClientOptions::default())?,
        None => client(&options.cluster)?,
    };
    let folder = std::env::current_dir().context("cannot determine the current directory")?;
    let progress = Progress::new(options.cluster.json);
    let query = UploadQuery { rebind: options.rebind, job: None };
    let bundle = upload(&client, &options.bundle, &options.program.attach, &query, &progress).await?;
    let mut configuration = parse_definitions(&options.define)?;
    if let Some(name) = &options.name {
        configuration.insert("pipeline.name".to_owned(), name.clone());
    }
    configuration.extend(options.state.options(&folder));
    let args = if options.program.from.is_some() {
        program::limit_restarts(options, own_cluster.is_some(), &mut configuration);
        with_own_arguments(absolute_endpoints(&staging.arguments(&options.program.options()), &folder), &options.args)
    } else {
        absolute_arguments(&staging.arguments(&options.args), &folder)
    };
    let request = RunRequest {
        program_args_list: Some(args),
        env: options.variables.to_map(),
        parallelism: options.parallelism.map(i64::from),
        flink_configuration: Some(configuration),
        ..RunRequest::default()
    };
    staging.upload(&client, &progress).await?;
    progress.set_step("starting");
    let RunResponse { jobid: job, warnings, .. } = client.run(&bundle.id, &request).await?;

    // A program's printed records may be piped to another command.
    let prints_records = options.program.from.is_some() && options.program.to.is_none();
    if prints_records {
        progress.warnings(&warnings);
    } else if !options.cluster.json {
        warnings.iter().for_each(|warning| progress.output(&format!("Warning: {warning}.")));
    }
    let warnings = [bundle.warnings, warnings].concat();

    if options.detached {
        progress.done();
        if options.cluster.json {
            return print_json(&json!({ "jobid": job, "warnings": warnings }));
        }
        println_stdout(&format!("Job {job} has been submitted. `millrace list` shows its status."));
        return Ok(());
    }
    let is_quiet = options.cluster.json || prints_records;
    if !is_quiet {
        progress.output(&format!("Job {job} has been submitted."));
    } else if !options.cluster.json && own_cluster.is_none() {
        progress.note(&format!("Job {job} has been submitted. Ctrl-C leaves it running; `millrace cancel` ends it."));
    }
    let mut rows = Vec::new();
    let mut output = |row: String| if options.cluster.json { rows.push(row) } else { progress.record(&row) };
    let following = follow(&client, &job, &progress, &mut output);
    let details = match own_cluster {
        Some(_) => temporary::supervise(&client, &job, following).await?,
        None => following.await?,
    };
    let is_finished = details.state == JobStatus::Finished;
    let fetched = if is_finished { staging.conclude(&client, &job, &progress).await } else { Ok(()) };
    progress.done();
    let data_warnings = data_warnings::report(&client, &job).await;
    if options.cluster.json {
        print_json(&json!({
            "jobid": job,
            "status": details.state,
            "duration": details.duration,
            "rows": rows,
            "warnings": warnings,
            "data-warnings": data_warnings,
        }))?;
    }
    report(&client, &details, is_quiet).await?;
    fetched
}

/// Follows a job until it ends. Prints collected rows as they arrive, and warns of failures that the job recovers from.
pub(super) async fn follow(
    client: &Client,
    job: &str,
    progress: &Progress,
    output: &mut impl FnMut(String),
) -> Result<JobDetails> {
    let obstacle = async || slow_start::obstacle_of_job(client, job).await;
    slow_start::explain(poll_until_end(client, job, progress, output), obstacle, |line| progress.note(line)).await
}

async fn poll_until_end(
    client: &Client,
    job: &str,
    progress: &Progress,
    output: &mut impl FnMut(String),
) -> Result<JobDetails> {
    let mut next = 0;
    let mut failures = Failures::default();
    let mut has_explained_wait = false;
    let mut dropped_rows = data_warnings::Watch::new();
    loop {
        let history = failures.ask(client, job).await?;
        let details = client.job(job).await?;
        for failure in history.map(|history| failures.new_failures(history, details.state)).unwrap_or_default() {
            progress.warn(&format!("The job failed and is restarting: {failure}"));
        }

        // Without a terminal there is no progress line to show a stuck watermark.
        let is_running = details.state == JobStatus::Running;
        if is_running
            && !has_explained_wait
            && let Some(waiting) = &details.waiting_for
        {
            progress.note(&format!("Waiting: {waiting}."));
            has_explained_wait = true;
        }

        if is_running {
            dropped_rows.new_lines(client, job).await.iter().for_each(|line| progress.warn(line));
        }

        progress.set_step(job_line(&details));
        let results = client.results(job, next, RESULTS_WAIT_MS).await?;
        next = results.next;
        results.rows.into_iter().for_each(&mut *output);
        if details.state.is_terminal() && results.end {
            return Ok(details);
        }
        if details.state.is_terminal() {
            // The remaining rows are available without waiting.
            continue;
        }
        if results.end {
            // No sink collects rows any more, but the job has not ended yet.
            tokio::time::sleep(Duration::from_millis(RESULTS_WAIT_MS / 4)).await;
        }
    }
}

pub(super) async fn report(client: &Client, details: &JobDetails, is_quiet: bool) -> Result<()> {
    match details.state {
        JobStatus::Finished => {
            if !is_quiet {
                println_stdout(&format!("Job {} finished in {}.", details.jid, span(details.duration)));
            }
            Ok(())
        }
        JobStatus::Failed => {
            let history = client.exceptions(&details.jid).await?.exception_history;
            let cause = history.entries.first().map_or("no cause was recorded", |entry| entry.stacktrace.as_str());
            bail!("job {} failed: {cause}", details.jid)
        }
        other => bail!("job {} is {other}", details.jid),
    }
}
