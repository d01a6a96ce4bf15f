//! Prints named jobs, their versions and their logs.

use anyhow::Result;
use millrace_client::Client;
use millrace_client::api::{DeploymentInfo, DeploymentLog, DeploymentVersion, TenantDeployment};
use serde::Serialize;
use serde_json::json;

use crate::cli::{ClusterArgs, NamedJob};
use crate::commands::{client, print_json};
use crate::progress::{ago, print_lines, println_stdout};

/// Number of a version's attached files that are named. Installed packages have thousands.
const FILES_SHOWN_MAX: usize = 10;

/// Returns a status or an outcome as the REST API spells it.
pub(crate) fn api_name(value: &impl Serialize) -> String {
    json!(value).as_str().unwrap_or_default().to_owned()
}

pub(super) async fn list(cluster: &ClusterArgs, all_tenants: bool, only_unhealthy: bool) -> Result<()> {
    let client = client(cluster)?;
    let is_shown = |info: &DeploymentInfo| !only_unhealthy || info.is_unhealthy();

    let mut rows = Vec::new();
    if all_tenants {
        let mut found = of_all_tenants(&client).await?;
        found.retain(|it| is_shown(&it.deployment));
        if cluster.json {
            return print_json(&json!({ "deployments": found }));
        }
        rows.extend(found.into_iter().map(|it| (format!("{}/{}", it.tenant, it.deployment.name), it.deployment)));
    } else {
        let mut found = client.deployments().await?;
        found.deployments.retain(is_shown);
        if cluster.json {
            return print_json(&found);
        }
        rows.extend(found.deployments.into_iter().map(|info| (info.name.clone(), info)));
    }

    if rows.is_empty() {
        let hint = "No named jobs. Create one with `millrace deploy NAME FILE`.";
        println_stdout(if only_unhealthy { "No named job is unhealthy." } else { hint });
        return Ok(());
    }

    print_row(["NAME", "STATUS", "VERSION", "JOB", "OWNER"]);
    for (name, info) in &rows {
        let version = info.version.map(|number| number.to_string()).unwrap_or_default();
        let job = info.job_id.as_deref().unwrap_or_default();
        print_row([name, &status_of(info), &version, job, info.owner.as_deref().unwrap_or_default()]);
        print_field("warning", &info.warnings);
    }
    Ok(())
}

async fn of_all_tenants(client: &Client) -> Result<Vec<TenantDeployment>> {
    let mut found = Vec::new();
    let mut next = Some(String::new());
    while let Some(after) = next {
        let page = client.all_deployments(&after).await?;
        found.extend(page.deployments);
        next = page.next;
    }
    Ok(found)
}

fn status_of(info: &DeploymentInfo) -> String {
    if info.resting { "resting".to_owned() } else { api_name(&info.status) }
}

fn print_row([name, status, version, job, owner]: [&str; 5]) {
    println_stdout(format!("{name:<24} {status:<11} {version:<8} {job:<33} {owner}").trim_end());
}

pub(super) async fn describe(job: &NamedJob) -> Result<()> {
    let client = client(&job.cluster)?;
    let info = client.deployment(&job.name()).await?;
    let mut versions = client.deployment_versions(&job.name()).await?.versions;
    if let Some(current) = versions.iter_mut().find(|version| version.current) {
        *current = client.deployment_version(&job.name(), current.version).await?;
    }
    if job.cluster.json {
        return print_json(&json!({ "deployment": info, "versions": versions }));
    }

    println_stdout(&format!("{}: {}", info.name, status_of(&info)));
    print_field("job", info.job_id);
    print_field("state", info.savepoint);
    print_field("failure", info.failure);
    print_field("last change", info.error);
    print_field("waiting for", info.waiting_for);
    print_field("warning", info.warnings);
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
    print_field("files", version.files.as_deref().map(first_files));
    print_field("arguments", [version.args.join(" ")]);
    print_field("parallelism", version.parallelism.map(|parallelism| parallelism.to_string()));
    print_field("variable", version.env.iter().map(|(name, value)| format!("{name}={value}")));
    print_field("option", version.options.iter().map(|(name, value)| format!("{name}={value}")));
    print_field("unverified", version.unverified);
    print_field("error", version.error);
}

fn first_files(paths: &[String]) -> String {
    let shown = paths[..paths.len().min(FILES_SHOWN_MAX)].join(", ");
    if paths.len() > FILES_SHOWN_MAX { format!("{shown}, …") } else { shown }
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
    print_log(&client(&job.cluster)?.deployment_log(&job.name()).await?, &job.cluster)
}

pub(crate) fn print_log(found: &DeploymentLog, cluster: &ClusterArgs) -> Result<()> {
    if cluster.json {
        return print_json(found);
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
