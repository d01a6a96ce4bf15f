//! Stops and removes a mirror.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use millrace_client::Client;
use millrace_client::api::{MirroredState, StopRequest};
use millrace_connector_api::{AccessPolicy, SinkConnector};
use millrace_types::JobStatus;
use serde_json::json;

use super::finding::Found;
use super::jobs;
use super::plan::Plan;
use super::settings::Settings;
use crate::cli::MirrorFlags;
use crate::commands::mirror::changes::outcome;
use crate::commands::mirror::status::{Status, table_line};
use crate::commands::mirror::{slot, target};
use crate::commands::{POLL, print_done};
use crate::progress::Progress;

/// A mirror that has not committed after this time is cancelled.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(120);

const CANCEL_TIMEOUT: Duration = Duration::from_secs(300);

pub(super) async fn cancel(client: &Client, job: &str) -> Result<()> {
    if !client.status(job).await?.status.is_terminal() {
        client.cancel(job).await?;
    }

    let deadline = Instant::now() + CANCEL_TIMEOUT;
    while !client.status(job).await?.status.is_terminal() {
        ensure!(Instant::now() < deadline, "job {job} was cancelled, but has not ended yet\nCheck it with --status.");
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}

/// Stops a job with a savepoint, at which sinks commit everything, or else cancels it. Returns whether it has committed.
pub(super) async fn commit_and_stop(client: &Client, job: &str, progress: &Progress) -> Result<bool> {
    progress.set_step("committing and stopping");
    let request = StopRequest::default();
    let stopped = tokio::time::timeout(COMMIT_TIMEOUT, crate::commands::stop::stop(client, job, &request, true)).await;
    let error = match stopped {
        Ok(Ok((_, JobStatus::Finished))) => return Ok(true),
        Ok(Ok((_, status))) => anyhow!("the job is {status}"),
        Ok(Err(error)) => error,
        Err(_) => anyhow!("it has not finished within {COMMIT_TIMEOUT:?}"),
    };

    progress
        .warn(&format!("Warning: the copy may lack the latest changes, because the final commit failed: {error:#}"));
    cancel(client, job).await?;
    Ok(false)
}

async fn warn_about_incomplete_tables(client: &Client, job: &str, progress: &Progress) -> Result<()> {
    for table in Status::of(client, job).await?.tables.iter().filter(|table| table.state != MirroredState::Streaming) {
        progress.warn(&format!("Warning: this table may be missing or stale in the copy: {}", table_line(table)));
    }
    Ok(())
}

pub(super) async fn stop(client: &Client, options: &MirrorFlags, job: &str, progress: &Progress) -> Result<()> {
    warn_about_incomplete_tables(client, job, progress).await?;
    let is_committed = commit_and_stop(client, job, progress).await?;

    progress.done();
    let stopped = "Mirror stopped. To resume, rerun the command that started it. Its replication slot retains WAL, \
                   which can fill PostgreSQL's disk; use --remove to drop the slot.";
    print_done(&options.cluster, &json!({ "jobid": job, "committed": is_committed }), stopped)
}

pub(super) async fn remove(
    client: &Client,
    options: &MirrorFlags,
    plan: &Plan,
    found: &Found,
    progress: &Progress,
) -> Result<()> {
    let job = found.running_job().map(|job| job.id.as_str());
    if job.is_some() {
        found.check_not_declared("Remove it from the jobs file and apply that. Then rerun this command.")?;
    }

    found.check_slot(options, plan)?;
    ensure!(
        found.settings().is_none_or(|settings| settings.slot == plan.settings.slot),
        "the mirror {} has another replication slot, so nothing was removed\n\
         Repeat the --source options that it was started with.",
        plan.name
    );
    if found.may_be_elsewhere {
        ensure!(
            slot::survey_source(plan).await?.slot(plan.slot()).is_some(),
            "the mirror {} has no replication slot in the database of --from, so nothing was removed\n\
             Pass the URLs that it was started with, or correct --name. If its database is gone, use --stop and \
             `millrace savepoints`.",
            plan.name
        );
    }

    let sink = millrace_connector_registry::sink(&plan.sink())?;
    let mut removed = Vec::new();
    if let Some(job) = job {
        warn_about_incomplete_tables(client, job, progress).await?;
        commit_and_stop(client, job, progress).await?;
        removed.push(format!("the job {job}"));
    }

    let policy = AccessPolicy::unrestricted();
    let dropped = millrace_connector_registry::source(&plan.source())?.server_objects().remove(&policy).await;
    removed.extend(dropped.context("cannot drop the replication slot and the publication")?.descriptions);

    // Releasing the WAL must not depend on the destination.
    let had_tables = release_tables(&*sink, plan, found, progress).await;

    // Without the slot, no job can resume from them.
    let saved = jobs::savepoints(client, &plan.name).await?;
    if job.is_none() && saved.last().is_some_and(|newest| newest.is_checkpoint) {
        progress.warn("Warning: the mirror had ended without a final commit, so the copy may lack its latest changes.");
    }
    for stored in saved {
        client.remove_savepoint(&stored.id).await?;
        removed.push(stored.location);
    }

    let stored = found.stored.as_ref().and_then(|mirror| Settings::of_stored(mirror, None));
    if stored.is_some_and(|stored| !removed.is_empty() || stored.source.address == plan.settings.source.address) {
        // This returns once the leader has recorded the end of the job.
        outcome(client, client.stop_mirror(&plan.name).await?, progress).await?;
        client.remove_mirror(&plan.name, true).await?;
    }

    // Only the ownership is left if the mirror had moved away, or was removed with another --to.
    if removed.is_empty() && had_tables {
        removed.push(format!("the mirror's ownership of its tables in {}", plan.settings.destination_label()));
    }
    if !removed.is_empty() {
        target::warn_about_sequences(plan, progress).await;
    }

    // Without --name, finding nothing is no error, as in release 0.4.
    progress.done();
    ensure!(
        options.name.is_none() || !removed.is_empty(),
        "there is no mirror named {}, so nothing was removed\nCorrect --name, or omit it to find the mirror by its URLs.",
        plan.name
    );
    let sentence = if removed.is_empty() {
        let others = found.databases.other_mirrors(&plan.name);
        let advice = others.as_deref().unwrap_or("Pass its --name, or the --from and --to that it was started with.");
        format!("No mirror found from {}, so nothing was removed. {advice}", plan.title)
    } else {
        format!("Removed {}.", removed.join(", "))
    };
    print_done(&options.cluster, &json!({ "removed": removed }), &sentence)
}

/// Ends the mirror's ownership of the tables in `--to`. Returns whether it has owned any there.
async fn release_tables(sink: &dyn SinkConnector, plan: &Plan, found: &Found, progress: &Progress) -> bool {
    let name = &plan.name;
    let released = match sink.mirror_target() {
        Some(target) => target.release(&AccessPolicy::unrestricted()).await,
        None => Ok(false),
    };
    let had_tables = match released {
        Ok(had_tables) => had_tables,
        Err(error) => {
            progress.warn(&format!(
                "Warning: the target tables may still belong to the mirror {name}: {error}\n\
                 To release them, fix the cause and rerun this command with --name {name}."
            ));
            return false;
        }
    };

    let Some(earlier) = found.settings() else { return had_tables };
    let is_other_server =
        !had_tables && earlier.target.address != plan.settings.target.address && found.may_be_elsewhere;
    if is_other_server || !plan.settings.has_destination_of(earlier) {
        progress.warn(&format!(
            "Warning: the mirror {name} last wrote to {}. To release any tables that it owns there, rerun this command \
             with that --to and --name {name}.",
            earlier.destination_unlike(&plan.settings)
        ));
    }
    had_tables
}
