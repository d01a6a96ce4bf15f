//! `millrace tenant usage`: all amounts of each month, under the names that invoices use, and a table of the jobs.

use anyhow::Result;
use millrace_client::api::{DailyUsage, UsedAmounts};

use crate::cli::ClusterArgs;
use crate::commands::{client, print_json};
use crate::progress::{ago, grouped, println_stdout};
use crate::text;

/// Width of the name column.
const NAME_CHARS: usize = 26;

/// Headings of the amounts that a job has.
const JOB_COLUMNS: [&str; 8] =
    ["CPU s", "HOST CPU s", "SLOT s", "MEMORY GiB h", "LIVE GiB h", "STATE GiB h", "RECORDS", "BYTES"];

pub(super) async fn run(name: Option<String>, by_day: bool, cluster: &ClusterArgs) -> Result<()> {
    let client = client(cluster)?;
    let name = match name {
        Some(name) => name,
        None => client.session().await?.tenant,
    };
    if by_day {
        return print_days(&client.daily_usage(&name).await?, cluster);
    }

    let usage = client.usage(&name).await?;
    if cluster.json {
        return print_json(&usage);
    }
    if let Some(at) = usage.removed_at {
        println_stdout(&format!("The tenant {name} was removed {}.", ago(at)));
    }
    if usage.months.is_empty() {
        println_stdout(&format!("No usage has been recorded for {name} yet."));
    }
    for month in &usage.months {
        println_stdout(&month.month);
        for (amount, value) in amounts(&month.used) {
            println_stdout(&format!("  {amount:<25} {value:>17}"));
        }
    }
    if !usage.jobs.is_empty() {
        println_stdout("");
        println_stdout(&row("JOB", &JOB_COLUMNS.map(str::to_owned)));
    }
    for job in &usage.jobs {
        print_job(&job.name, &job.used);
    }
    Ok(())
}

fn print_days(usage: &DailyUsage, cluster: &ClusterArgs) -> Result<()> {
    if cluster.json {
        return print_json(usage);
    }

    println_stdout(&row("DAY AND NAME", &JOB_COLUMNS.map(str::to_owned)));
    for day in &usage.days {
        print_job(&day.day, &day.used);
        for named in &day.names {
            let name = if named.name.is_empty() { "(other)" } else { &named.name };
            print_job(&format!("  {name}"), &named.used);
        }
    }
    Ok(())
}

fn print_job(name: &str, used: &UsedAmounts) {
    // The first amounts are those that a job has.
    println_stdout(&row(name, &amounts(used).map(|(_, value)| value)[..JOB_COLUMNS.len()]));
}

fn amounts(used: &UsedAmounts) -> [(&'static str, String); 14] {
    let (seconds, hours) = (|value: f64| format!("{value:.3}"), |value: f64| format!("{value:.6}"));
    [
        ("processor-seconds", seconds(used.processor_seconds)),
        ("host-processor-seconds", seconds(used.host_processor_seconds)),
        ("slot-seconds", seconds(used.slot_seconds)),
        ("memory-gib-hours", hours(used.memory_gib_hours)),
        ("live-state-gib-hours", hours(used.live_state_gib_hours)),
        ("state-gib-hours", hours(used.state_gib_hours)),
        ("records", grouped(used.records)),
        ("bytes", grouped(used.bytes)),
        ("file-gib-hours", hours(used.file_gib_hours)),
        ("savepoint-gib-hours", hours(used.savepoint_gib_hours)),
        ("stream-gib-hours", hours(used.stream_gib_hours)),
        ("compile-seconds", seconds(used.compile_seconds)),
        ("compile-processor-seconds", seconds(used.compile_processor_seconds)),
        ("storage-writes", grouped(used.storage_writes)),
    ]
}

fn row(name: &str, cells: &[String]) -> String {
    let name: String = text::one_line(name).chars().take(NAME_CHARS).collect();
    cells.iter().fold(format!("{name:<NAME_CHARS$}"), |row, cell| format!("{row} {cell:>13}"))
}
