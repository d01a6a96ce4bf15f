//! Reads and shows the state of a mirror. Nothing here changes its job.

use std::collections::BTreeMap;

use anyhow::Result;
use millrace_client::Client;
use millrace_client::api::{MirroredState, MirroredTable};
use millrace_connector_api::now_ms;
use millrace_connector_postgres::Survey;
use millrace_types::{JobStatus, format_bytes};
use serde_json::json;

use super::databases::ask_source;
use super::finding::Found;
use super::plan::Plan;
use crate::cli::Mirror;
use crate::commands::print_json;
use crate::progress::{Progress, grouped, plural, print_lines, println_stdout, span};

/// How long the status of a job that is running again includes its last failure.
const FAILURE_SHOWN_FOR_MS: i64 = 5 * 60_000;

pub(super) const RESYNC_ADVICE: &str =
    "To resume a paused table, fix the cause and rerun this command with --resync TABLE.";

pub(super) struct Status {
    /// Empty while the job is not running, and for a job that release 0.4 started.
    pub tables: Vec<MirroredTable>,
    gauges: BTreeMap<String, u64>,
}

impl Status {
    pub async fn of(client: &Client, job: &str) -> Result<Self> {
        let reported = client.accumulators(job).await?;
        let gauges = reported.user_task_accumulators.into_iter();
        let gauges = gauges.filter_map(|gauge| Some((gauge.name, gauge.value.parse().ok()?))).collect();
        Ok(Self { tables: reported.mirrored_tables, gauges })
    }

    pub fn gauge(&self, name: &str) -> Option<u64> {
        self.gauges.get(name).copied()
    }

    pub fn tables_in(&self, state: MirroredState) -> impl Iterator<Item = &MirroredTable> {
        self.tables.iter().filter(move |table| table.state == state)
    }

    /// Returns the number of tables whose snapshots readers cannot see yet, if the source has reported.
    pub fn tables_to_copy(&self) -> Option<u64> {
        Some(self.gauge("tablesToCopy")?.max(self.tables_in(MirroredState::Snapshotting).count() as u64))
    }

    pub fn tables_paused(&self) -> u64 {
        self.gauge("tablesLeftOut").unwrap_or(0).max(self.tables_in(MirroredState::Paused).count() as u64)
    }

    /// Returns the progress, the lag and the retained WAL in one line, if the source has reported.
    pub fn summary(&self) -> Option<String> {
        let mut parts = Vec::new();
        let to_copy = self.tables_to_copy()?;
        if to_copy > 0 {
            let copied = self.gauge("snapshotRows")?;
            let rows = grouped(self.gauge("snapshotRowsEstimate")?.max(copied));
            let tables = plural(to_copy, "table", "tables");
            parts.push(format!("copying: {} of about {rows} rows, {tables} to go", grouped(copied)));
        }
        if self.tables_paused() > 0 {
            parts.push(plural(self.tables_paused(), "table paused", "tables paused"));
        }

        parts.push(format!("{} behind the database", span(self.gauge("currentFetchEventTimeLag")?.cast_signed())));
        parts.push(format!("{} of WAL retained", format_bytes(self.gauge("slotRetainedBytes")?)));
        Some(parts.join(" · "))
    }
}

pub(super) fn table_line(MirroredTable { name, state, detail }: &MirroredTable) -> String {
    let state = match state {
        MirroredState::Snapshotting => "snapshotting",
        MirroredState::Streaming => "streaming",
        MirroredState::Paused => "paused",
    };
    if detail.is_empty() { format!("{name}: {state}") } else { format!("{name}: {state}: {detail}") }
}

pub(super) fn warn_about_source(source: &Survey, progress: &Progress) {
    if let Some(warning) = &source.standby_warning {
        progress.warn(&format!("Warning: {warning}."));
    }
}

pub(super) async fn print(client: &Client, plan: &Plan, job: &str, is_json: bool) -> Result<()> {
    print_job(client, &plan.name, job, is_json).await?;

    // This comes last, so that a database that is down does not delay the job's state.
    if let Some(source) = ask_source(plan).await {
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

    if is_json {
        return print_json(&json!({
            "name": name, "jobid": job, "state": state, "tables": status.tables,
            "lagMs": status.gauge("currentFetchEventTimeLag"), "retainedWalBytes": status.gauge("slotRetainedBytes"),
            "recentFailure": recent_failure.map(|failure| &failure.stacktrace),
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

    for table in &status.tables {
        println_stdout(&table_line(table));
    }
    if status.tables_paused() > 0 {
        println_stdout(RESYNC_ADVICE);
    }
    Ok(())
}

/// Describes a mirror that has no running job.
pub(super) fn not_running(options: &Mirror, plan: &Plan, Found { name, job, databases, .. }: &Found) -> String {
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
fn sought(options: &Mirror, plan: &Plan) -> String {
    if options.name.is_some() { format!("named {}", plan.name) } else { format!("from {}", plan.title) }
}
