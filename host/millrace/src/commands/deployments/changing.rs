//! Requests a change to a named job, and reports its outcome.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use millrace_client::api::{DeploymentChange, DeploymentName, DeploymentStatus, VersionOutcome};
use millrace_client::{Client, ClientError};

use super::form;
use super::showing::{api_name, print_field};
use crate::cli::{Deploy, NamedJob};
use crate::commands::{client, print_json, slow_start};
use crate::progress::{Progress, println_stdout};

/// Interval between queries for a change that has outlasted its request. The cluster ends every change at its timeout.
const POLL: Duration = Duration::from_secs(2);

const UNKNOWN_OUTCOME: &str = "the outcome is unknown; check it with `millrace deployments describe`";

pub(crate) async fn deploy(options: Deploy) -> Result<()> {
    let form = form::of_deployment(&options)?;
    let job = &options.version.job;

    if options.detached {
        let accepted = client(&job.cluster)?.deploy(&job.name(), &form, false).await?;
        return report(job, &accepted);
    }
    change(job, "deploying", async |client, name| client.deploy(name, &form, true).await).await
}

/// Sends a request, and waits until its change has succeeded or failed.
pub(super) async fn change(
    job: &NamedJob,
    activity: &str,
    send: impl AsyncFnOnce(&Client, &DeploymentName) -> Result<DeploymentChange, ClientError>,
) -> Result<()> {
    let client = client(&job.cluster)?;
    let name = job.name();
    let progress = Progress::new(job.cluster.json);
    progress.set_step(format!("{activity} {}", name.name));

    let outcome = async {
        let mut change = send(&client, &name).await?;
        while change.status == DeploymentStatus::Changing {
            tokio::time::sleep(POLL).await;
            refresh(&client, &name, &mut change).await?;
        }
        anyhow::Ok(change)
    };
    let obstacle = async || {
        let info = client.deployment(&name).await.ok()?;
        info.failure.filter(|_| info.status == DeploymentStatus::Changing)
    };
    let change = slow_start::explain(outcome, obstacle, |line| progress.note(line)).await?;

    progress.done();
    report(job, &change)
}

/// Updates a change that was under way. Fails if the change has failed.
async fn refresh(client: &Client, name: &DeploymentName, change: &mut DeploymentChange) -> Result<()> {
    let info = match client.deployment(name).await {
        Err(error) if error.is_status(404) && change.action == "stop" => {
            change.status = DeploymentStatus::Removed;
            change.waiting_for = None;
            return Ok(());
        }
        found => found.context(UNKNOWN_OUTCOME)?,
    };
    if info.status == DeploymentStatus::Changing {
        return Ok(());
    }

    // The job's last error may already belong to a later change, so prefer the version's own outcome.
    if let Some(number) = change.version
        && change.url.contains("/versions/")
    {
        let version = client.deployment_version(name, number).await.context(UNKNOWN_OUTCOME)?;
        if version.outcome != VersionOutcome::Succeeded {
            bail!("version {number} was not deployed: {}", version.error.unwrap_or_default());
        }
        change.unverified = version.unverified;
        change.warnings.extend(version.warnings);
    } else if let Some(error) = info.error {
        bail!(error);
    }

    change.status = info.status;
    change.waiting_for = None;
    change.job_id = info.job_id;
    change.savepoint = info.savepoint;
    Ok(())
}

fn report(job: &NamedJob, change: &DeploymentChange) -> Result<()> {
    if job.cluster.json {
        return print_json(change);
    }

    let version = change.version.map(|number| format!(", version {number}")).unwrap_or_default();
    let is_unchanged = change.action == "keep" && change.status != DeploymentStatus::Removed;
    let unchanged = if is_unchanged { " (unchanged)" } else { "" };
    println_stdout(&format!("{}: {}{version}{unchanged}", change.name, api_name(&change.status)));
    print_field("waiting for", change.waiting_for.as_ref());
    print_field("changed", &change.differences);
    print_field("unverified", &change.unverified);
    print_field("state", change.savepoint.as_ref());

    Progress::new(true).warnings(&change.warnings);
    Ok(())
}
