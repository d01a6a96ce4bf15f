//! `millrace logs`: the newest lines of the logs of a job's tasks.

use anyhow::Result;
use millrace_client::Client;
use millrace_client::api::DeploymentName;

use crate::cli::Logs;
use crate::commands::deployments::print_log;
use crate::commands::{client, print_json, resolve_job};
use crate::progress::print_lines;

pub(crate) async fn run(options: Logs) -> Result<()> {
    let client = client(&options.cluster)?;
    let job = match resolve_job(&client, &options.job).await {
        Ok(job) => job,
        Err(unknown) => match newest_ended(&client, &options.job).await? {
            Some(job) => job,
            None => {
                // The log of a deployment outlives its jobs.
                let name = DeploymentName { name: options.job, owner: None };
                let found = client.deployment_log(&name).await.map_err(|_| unknown)?;
                return print_log(&found, &options.cluster);
            }
        },
    };

    let log = client.log(&job, options.vertex.as_deref(), options.subtask).await?;
    if options.cluster.json {
        return print_json(&log);
    }
    if log.log.is_empty() {
        eprintln!("The tasks of job {job} have logged nothing.");
    } else {
        print_lines(log.log.trim_end());
    }
    Ok(())
}

/// Returns the id of the last job with a name, unless one with that name still runs.
async fn newest_ended(client: &Client, name: &str) -> Result<Option<String>> {
    let mut jobs = client.jobs().await?.jobs;
    jobs.retain(|job| job.name == name);
    if jobs.iter().any(|job| !job.state.is_terminal()) {
        return Ok(None);
    }
    Ok(jobs.into_iter().max_by_key(|job| job.start_time).map(|job| job.jid))
}
