//! Prints the state of a mirror for `--status`.

use anyhow::Result;
use millrace_client::Client;
use millrace_connector_api::now_ms;
use millrace_types::{JobStatus, format_bytes};
use serde_json::json;

use super::finding::Found;
use super::plan::Plan;
use crate::cli::MirrorFlags;
use crate::commands::mirror::slot::survey_if_reachable;
use crate::commands::mirror::status::{RESYNC_ADVICE, Status, outage_line, table_line, warn_about_source};
use crate::commands::print_json;
use crate::progress::{Progress, print_lines, println_stdout, span};

/// How long the status of a job that is running again includes its last failure.
const FAILURE_SHOWN_FOR_MS: i64 = 5 * 60_000;

pub(super) async fn print(client: &Client, plan: &Plan, job: &str, is_json: bool) -> Result<()> {
    print_job(client, &plan.name, job, is_json).await?;

    // This comes last, so that a database that is down does not delay the job's state.
    if let Some(source) = survey_if_reachable(plan).await {
        warn_about_source(&source, &Progress::new(true));
    }
    Ok(())
}

async fn print_job(client: &Client, name: &str, job: &str, is_json: bool) -> Result<()> {
    let state = client.status(job).await?.status;
    let mut status = Status::of(client, job).await?;
    if state != JobStatus::Running {
        // The figures of a failed attempt would hide that the mirror is falling behind.
        status.gauges.clear();
    }

    // Between two failures, a job whose target is down is running and has no lag.
    let last_failure = client.exceptions(job).await?.exception_history.entries.into_iter().next();
    let is_recent = |timestamp: i64| now_ms() - timestamp < FAILURE_SHOWN_FOR_MS;
    let recent_failure = last_failure.as_ref().filter(|failure| is_recent(failure.timestamp));
    let unavailable_ms = status.gauge("targetUnavailableMs").filter(|time| *time > 0);

    if is_json {
        // Existing health checks test only this field, and should notice an outage too.
        let failure = recent_failure.map(|failure| failure.stacktrace.clone()).or(unavailable_ms.map(outage_line));
        return print_json(&json!({
            "name": name, "jobid": job, "state": state, "tables": status.tables,
            "lagMs": status.gauge("currentFetchEventTimeLag"), "retainedWalBytes": status.gauge("slotRetainedBytes"),
            "recentFailure": failure, "targetUnavailableMs": unavailable_ms,
            "warnings": status.warnings.iter().map(ToString::to_string).collect::<Vec<_>>(),
        }));
    }

    println_stdout(&format!("Mirror {name} (job {job}) is {state}."));
    if let Some(summary) = status.summary() {
        println_stdout(&summary);
        if let Some(failure) = recent_failure {
            let age = span((now_ms() - failure.timestamp).max(0));
            print_lines(&format!(
                "The job failed {age} ago, so the target may be further behind: {}",
                failure.stacktrace
            ));
        }
        if status.tables.is_empty() {
            println_stdout(
                "The job reports no table states. If release 0.4 started it, stop and resume it on an upgraded cluster.",
            );
        }
    } else {
        println_stdout("The lag and the retained WAL are unknown, because the job is not reading the source database.");
        if let Some(failure) = &last_failure {
            print_lines(&format!("Its last failure: {}", failure.stacktrace));
        }
    }

    if let Some(unavailable_ms) = unavailable_ms {
        println_stdout(&outage_line(unavailable_ms));
    }
    for warning in &status.warnings {
        print_lines(&format!("Warning: {warning}"));
    }
    for table in &status.tables {
        println_stdout(&table_line(table));
    }
    if status.tables_paused() > 0 {
        println_stdout(RESYNC_ADVICE);
    }
    Ok(())
}

/// Describes a mirror that has no running job.
pub(super) fn not_running(options: &MirrorFlags, plan: &Plan, Found { name, job, databases, .. }: &Found) -> String {
    let advice = match job {
        Some(job) if job.declaration.is_some() => "To resume it, apply its jobs file.",
        Some(_) => "To resume it, rerun the command that started it.",
        None => "This cluster has no saved job for it. If it ran on another cluster, pass that address with -m.",
    };
    let detail = match databases.source.as_ref().map(|source| source.slot(plan.slot())) {
        Some(Some(slot)) if slot.is_active => format!(
            "{advice} Its replication slot retains {} of WAL and is in use, perhaps by another \
             cluster.",
            format_bytes(slot.retained_bytes)
        ),
        Some(Some(slot)) => format!(
            "{advice} Its replication slot retains {} of WAL; if you no longer need the mirror, \
             use --remove.",
            format_bytes(slot.retained_bytes)
        ),
        _ if job.is_some() => format!("{advice} Its replication slot may still retain WAL."),
        Some(None) => {
            let others = databases.other_mirrors(name);
            let advice = others.as_deref().unwrap_or("Check --name, --from and --to.");
            return format!("there is no mirror {}\n{advice}", sought(options, plan));
        }
        None => {
            return format!(
                "this cluster has no mirror {}\n\
                 If it ran on another cluster, pass that address with -m. If a host name has changed, pass --name. A \
                 stopped mirror's slot still retains WAL.",
                sought(options, plan)
            );
        }
    };
    format!("the mirror {name} is not running\n{detail}")
}

/// Says how the command has looked for a mirror. A name generated from mistyped URLs would mean nothing to the user.
fn sought(options: &MirrorFlags, plan: &Plan) -> String {
    if options.name.is_some() { format!("named {}", plan.name) } else { format!("from {}", plan.title) }
}
