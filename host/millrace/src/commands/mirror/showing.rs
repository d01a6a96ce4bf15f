//! Prints the cluster's mirrors.

use std::collections::BTreeMap;

use anyhow::Result;
use millrace_client::api::{DeploymentStatus, MirrorDefinition, MirrorInfo, MirroredState};
use millrace_types::format_bytes;
use serde_json::Value;

use super::status::{Status, outage_line, table_line, warn_about_source};
use super::{definition, slot};
use crate::cli::{ClusterArgs, NamedMirror};
use crate::commands::deployments::api_name;
use crate::commands::{client, print_json};
use crate::progress::{Progress, print_lines, println_stdout, span};

pub(super) fn resync_advice(name: &str) -> String {
    format!("To resume a paused table, fix the cause and run `millrace mirror resync {name} TABLE`.")
}

pub(super) async fn list(cluster: &ClusterArgs) -> Result<()> {
    let found = client(cluster)?.mirrors().await?;
    if cluster.json {
        return print_json(&found);
    }
    if found.mirrors.is_empty() {
        println_stdout("No mirrors. Create one with `millrace mirror create NAME --from URL --to URL`.");
        return Ok(());
    }

    print_row(["NAME", "STATUS", "TABLES", "LAG", "DATABASES"]);
    for mirror in &found.mirrors {
        let lag = match mirror.target_unavailable_ms {
            Some(_) => "no target".to_owned(),
            None => mirror.lag_ms.map(|lag| span(lag.cast_signed())).unwrap_or_default(),
        };
        let title = definition::stored_plan(mirror).map(|plan| plan.title).unwrap_or_default();
        print_row([&mirror.name, &api_name(&mirror.status), &table_counts(mirror), &lag, &title]);
    }
    Ok(())
}

fn print_row([name, status, tables, lag, title]: [&str; 5]) {
    println_stdout(format!("{name:<24} {status:<11} {tables:<14} {lag:<10} {title}").trim_end());
}

fn table_counts(mirror: &MirrorInfo) -> String {
    let paused = mirror.tables.iter().filter(|table| table.state == MirroredState::Paused).count();
    match (mirror.tables.len(), paused) {
        (0, _) => String::new(),
        (all, 0) => all.to_string(),
        (all, paused) => format!("{all}, {paused} paused"),
    }
}

pub(super) async fn status(options: &NamedMirror) -> Result<()> {
    let client = client(&options.cluster)?;
    let mirror = client.mirror(&options.name).await?;
    if options.cluster.json {
        return print_json(&mirror);
    }

    let name = &mirror.name;
    let job = mirror.job_id.as_ref().map(|job| format!(" (job {job})")).unwrap_or_default();
    println_stdout(&format!("The mirror {name}{job} is {}.", api_name(&mirror.status)));
    if let Some(job) = &mirror.applied_as {
        println_stdout(&format!("`millrace apply` manages it as {job}."));
    }
    if let Some(definition) = &mirror.definition {
        print_definition(definition);
    }
    if let Some(job) = &mirror.job_id
        && mirror.lag_ms.is_some()
        && let Some(summary) = Status::of(&client, job).await?.summary()
    {
        println_stdout(&summary);
    }
    print_problems(&mirror);

    for table in &mirror.tables {
        println_stdout(&table_line(table));
    }
    if mirror.tables.iter().any(|table| table.state == MirroredState::Paused) {
        println_stdout(&resync_advice(name));
    }

    // This comes last, so that a database that is down does not delay the rest.
    print_source(&mirror).await;
    Ok(())
}

fn print_definition(definition: &MirrorDefinition) {
    let print = |label: &str, values: &[String]| {
        if !values.is_empty() {
            println_stdout(&format!("  {label:<17}{}", values.join(" ")));
        }
    };
    let pairs = |options: &BTreeMap<String, Value>| -> Vec<String> {
        let shown = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        options.iter().map(|(key, value)| format!("{key}={}", shown(value))).collect()
    };
    let job_options: Vec<String> = definition.options.iter().map(|(key, value)| format!("{key}={value}")).collect();

    print("from", std::slice::from_ref(&definition.from));
    print("to", std::slice::from_ref(&definition.to));
    print("tables", &definition.tables);
    print("excluded tables", &definition.exclude);
    print("excluded columns", &definition.exclude_columns);
    print("source options", &pairs(&definition.source));
    print("sink options", &pairs(&definition.sink));
    print("job options", &job_options);
}

fn print_problems(mirror: &MirrorInfo) {
    if mirror.status == DeploymentStatus::Running && mirror.tables.is_empty() {
        println_stdout(
            "It reports no tables yet. A new replication slot waits until the source's open transactions end.",
        );
    }
    if let Some(unavailable_ms) = mirror.target_unavailable_ms {
        println_stdout(&outage_line(unavailable_ms));
    }
    if let Some(error) = &mirror.error {
        print_lines(&format!("Its last change has failed: {error}"));
    }
    if let Some(failure) = &mirror.failure
        && !mirror.error.as_ref().is_some_and(|error| error.contains(failure))
    {
        print_lines(&format!("Its last failure: {failure}"));
    }
    for warning in &mirror.warnings {
        print_lines(&format!("Warning: {warning}"));
    }
}

/// Asks the source from this machine, which may be unable to reach it.
async fn print_source(mirror: &MirrorInfo) {
    let plan = definition::stored_plan(mirror);
    let mut source = None;
    if let Some(plan) = &plan {
        source = slot::survey_if_reachable(plan).await;
    }
    if let Some(source) = &source {
        warn_about_source(source, &Progress::new(true));
    }

    if !matches!(mirror.status, DeploymentStatus::Stopped | DeploymentStatus::Failed) {
        return;
    }

    let name = &mirror.name;
    let mut restart = format!("resume {name}");
    let retained = match source.as_ref().zip(plan.as_ref()).map(|(source, plan)| source.slot(plan.slot())) {
        Some(Some(slot)) => format!("Its replication slot retains {} of WAL.", format_bytes(slot.retained_bytes)),
        Some(None) => {
            if mirror.savepoint.is_some() {
                restart = format!("resync {name} '*'");
            }
            "It has no replication slot.".to_owned()
        }
        None => "Its replication slot may retain WAL.".to_owned(),
    };
    let restart = if mirror.applied_as.is_some() { "apply".to_owned() } else { format!("mirror {restart}") };
    println_stdout(&format!("{retained} Use `millrace {restart}` or `millrace mirror remove {name}`."));
}
