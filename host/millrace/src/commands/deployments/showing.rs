//! Prints named jobs, their versions and their logs.

use anyhow::Result;
use millrace_client::api::DeploymentVersion;
use serde::Serialize;
use serde_json::json;

use crate::cli::{ClusterArgs, NamedJob};
use crate::commands::{client, print_json};
use crate::progress::{ago, print_lines, println_stdout};

/// Returns a status or an outcome as the REST API spells it.
pub(crate) fn api_name(value: &impl Serialize) -> String {
    json!(value).as_str().unwrap_or_default().to_owned()
}

pub(super) async fn list(cluster: &ClusterArgs) -> Result<()> {
    let found = client(cluster)?.deployments().await?;
    if cluster.json {
        return print_json(&found);
    }
    if found.deployments.is_empty() {
        println_stdout("No named jobs. Create one with `millrace deploy NAME FILE`.");
        return Ok(());
    }

    print_row(["NAME", "STATUS", "VERSION", "JOB", "OWNER"]);
    for info in &found.deployments {
        let version = info.version.map(|number| number.to_string()).unwrap_or_default();
        let job = info.job_id.as_deref().unwrap_or_default();
        print_row([&info.name, &api_name(&info.status), &version, job, info.owner.as_deref().unwrap_or_default()]);
    }
    Ok(())
}

fn print_row([name, status, version, job, owner]: [&str; 5]) {
    println_stdout(format!("{name:<24} {status:<11} {version:<8} {job:<33} {owner}").trim_end());
}

pub(super) async fn describe(job: &NamedJob) -> Result<()> {
    let client = client(&job.cluster)?;
    let info = client.deployment(&job.name()).await?;
    let versions = client.deployment_versions(&job.name()).await?.versions;
    if job.cluster.json {
        return print_json(&json!({ "deployment": info, "versions": versions }));
    }

    println_stdout(&format!("{}: {}", info.name, api_name(&info.status)));
    print_field("job", info.job_id);
    print_field("state", info.savepoint);
    print_field("failure", info.failure);
    print_field("last change", info.error);
    for warning in info.warnings {
        print_field("warning", Some(warning));
    }
    versions.into_iter().for_each(print_version);
    Ok(())
}

fn print_version(version: DeploymentVersion) {
    let current = if version.current { " (current)" } else { "" };
    let deleted = if version.jar_deleted { " (deleted)" } else { "" };
    println_stdout("");
    println_stdout(&format!("Version {}{current}: {}", version.version, api_name(&version.outcome)));

    print_field("deployed", version.deployed_at.map(ago));
    print_field("by", version.deployed_by);
    print_field("rollback to", version.rollback_to.map(|number| format!("version {number}")));
    print_field("upload", [format!("{}{deleted}", version.jar_id)]);
    print_field("arguments", [version.args.join(" ")]);
    print_field("parallelism", version.parallelism.map(|parallelism| parallelism.to_string()));
    print_field("variable", version.env.iter().map(|(name, value)| format!("{name}={value}")));
    print_field("option", version.options.iter().map(|(name, value)| format!("{name}={value}")));
    print_field("unverified", version.unverified);
    print_field("error", version.error);
}

/// Prints each value beside the label, and nothing for an empty one.
pub(super) fn print_field(label: &str, values: impl IntoIterator<Item = impl AsRef<str>>) {
    for value in values {
        for (index, line) in value.as_ref().lines().enumerate() {
            let label = if index == 0 { label } else { "" };
            println_stdout(&format!("  {label:<12} {line}"));
        }
    }
}

pub(super) async fn logs(job: &NamedJob) -> Result<()> {
    let found = client(&job.cluster)?.deployment_log(&job.name()).await?;
    if job.cluster.json {
        return print_json(&found);
    }

    if found.log.is_empty() {
        eprintln!("The job has logged nothing.");
    } else {
        print_lines(found.log.trim_end());
    }
    for failure in found.failures.iter().rev() {
        print_lines(&format!("Failed {}: {}: {}", ago(failure.timestamp), failure.code, failure.message));
    }
    Ok(())
}
