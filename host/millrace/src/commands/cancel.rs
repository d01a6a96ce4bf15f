//! `millrace cancel`: requests the cancellation, then waits until the job has ended.

use anyhow::Result;
use millrace_client::Client;
use millrace_client::api::SavepointInfo;
use millrace_types::Timestamp;
use serde_json::json;

use crate::cli::Cancel;
use crate::commands::{POLL, client, data_warnings, print_json, resolve_job};
use crate::progress::{Progress, println_stdout};

pub(crate) async fn run(options: Cancel) -> Result<()> {
    let client = client(&options.cluster)?;
    let job = resolve_job(&client, &options.job).await?;
    if options.keep_checkpoints {
        client.cancel_keeping_checkpoints(&job).await?;
    } else {
        client.cancel(&job).await?;
    }
    let progress = Progress::new(options.cluster.json);
    progress.set_step("waiting for the tasks to stop");
    let status = loop {
        let status = client.status(&job).await?.status;
        if status.is_terminal() {
            break status;
        }
        tokio::time::sleep(POLL).await;
    };
    let kept = kept_checkpoint(&client, &job).await;
    progress.done();
    let kept = kept.unwrap_or_else(|error| {
        eprintln!(
            "warning: cannot check whether the job retained a checkpoint (see `millrace savepoints list`): {error:#}"
        );
        None
    });
    let warnings = data_warnings::report(&client, &job).await;
    if options.cluster.json {
        let mut printed = json!({ "jobid": job, "status": status, "data-warnings": warnings });
        if let Some(kept) = kept {
            printed["kept-checkpoint"] = kept.location.into();
        }
        return print_json(&printed);
    }
    println_stdout(&format!("Job {job} is {status}."));
    if let Some(SavepointInfo { id, location, expires_at, .. }) = kept {
        if let Some(at) = expires_at {
            let until = Timestamp(at).rfc3339();
            println_stdout(&format!(
                "The job's last checkpoint may hold the only copy of some state or rows, so it is kept until {until}."
            ));
        }
        println_stdout(&format!("To resume from the last checkpoint, run `millrace run -s {location} BUNDLE`."));
        println_stdout("If the job is declared in a jobs file, resume it with `millrace apply` instead.");
        println_stdout("If the job refreshes a materialized table, use `ALTER MATERIALIZED TABLE … RESUME`.");
        println_stdout(
            "If the job is a mirror, use `millrace mirror resume`, or `remove` to release its source's WAL.",
        );
        println_stdout(&format!("To delete the checkpoint, run `millrace savepoints remove {id}`."));
    }
    Ok(())
}

async fn kept_checkpoint(client: &Client, job: &str) -> Result<Option<SavepointInfo>> {
    // The files of a discarded one may still be there.
    if client
        .checkpoints(job)
        .await
        .ok()
        .and_then(|all| all.latest.completed)
        .is_some_and(|newest| newest.discarded == Some(true))
    {
        return Ok(None);
    }
    let mut stored = client.savepoints().await?.savepoints.into_iter();
    Ok(stored.find(|stored| stored.is_checkpoint && stored.job.as_deref() == Some(job)))
}
