//! `millrace mirror`: runs a job of one source and one sink, and finds it again by its name.

mod plan;
mod verify;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use millrace_client::Client;
use millrace_client::api::RunRequest;
use millrace_connector_api::AccessPolicy;
use serde_json::json;

use self::plan::Plan;
use crate::cli::Mirror;
use crate::commands::failures::Failures;
use crate::commands::{POLL, client, print_done, run as running, upload};
use crate::config::parse_definitions;
use crate::progress::{Progress, grouped, job_line, plural, println_stdout, span};

const INTERVAL: &str = "execution.checkpointing.interval";

/// Pause between two looks at the job.
const LOOK: Duration = Duration::from_millis(500);

pub(crate) async fn run(options: Mirror) -> Result<()> {
    let plan = Plan::new(&options)?;
    if options.verify {
        return verify::run(&options, &plan).await;
    }
    if let Some(path) = &options.bundle {
        return write_bundle(&options, &plan, path);
    }
    let client = client(&options.cluster)?;
    let jobs = client.jobs().await?.jobs;
    let known = jobs.into_iter().find(|job| job.name == plan.name && !job.state.is_terminal()).map(|job| job.jid);
    if options.remove {
        return remove(&client, &options, &plan, known).await;
    }
    let progress = Progress::new(options.cluster.json);
    let is_own = known.is_none();
    let job = match known {
        Some(job) if options.overwrite || options.detached => bail!(
            "this mirror is already running as job {job}\n\
             Without -d and --overwrite, this command shows its progress and failures. To change the mirror, run \
             `millrace cancel --keep-checkpoints {job}`, then rerun this command."
        ),
        Some(job) => {
            progress.warn("This mirror is already running. It keeps the tables and options that it was started with.");
            job
        }
        None => start(&client, &options, &plan, &progress).await?,
    };
    if !options.cluster.json {
        progress.output(&format!("Job {job} mirrors {}.", plan.title));
    }
    tokio::select! {
        followed = follow(&client, &job, &progress, options.detached) => followed?,
        _ = tokio::signal::ctrl_c() => if is_own {
            progress.set_step("stopping");
            client.cancel(&job).await?;
            await_end(&client, &job).await?;
            progress.done();
            let stopped = "Mirror stopped. Rerun this command to resume. Its replication slot retains WAL, which can \
                           fill PostgreSQL's disk; use --remove to drop the slot.";
            return print_done(&options.cluster, &json!({ "jobid": job }), stopped);
        },
    }
    progress.done();
    print_done(
        &options.cluster,
        &json!({ "jobid": job }),
        "The mirror keeps running on the cluster. Rerun this command without -d to see its progress.",
    )
}

fn job_options(options: &Mirror, plan: &Plan) -> Result<BTreeMap<String, String>> {
    let mut all = BTreeMap::from([(INTERVAL.to_owned(), plan.checkpoint_interval.to_owned())]);
    all.extend(parse_definitions(&options.define)?);
    Ok(all)
}

fn write_bundle(options: &Mirror, plan: &Plan, path: &Path) -> Result<()> {
    std::fs::write(path, plan.bundle()?).with_context(|| format!("cannot write {}", path.display()))?;
    let job = json!({ "jobs": { "mirror": { "bundle": path, "options": job_options(options, plan)? } } });
    if options.cluster.json {
        return super::print_json(&job);
    }
    toml::to_string(&job)?.lines().for_each(println_stdout);
    Ok(())
}

/// Starts the job, from the newest checkpoint or savepoint that an earlier one has left.
async fn start(client: &Client, options: &Mirror, plan: &Plan, progress: &Progress) -> Result<String> {
    let folder = tempfile::tempdir()?;
    let path = folder.path().join("mirror.mrb");
    std::fs::write(&path, plan.bundle()?)?;
    let bundle = upload(client, &path, progress).await?;
    let mut configuration = job_options(options, plan)?;
    let stored = client.savepoints().await?.savepoints.into_iter();
    let earlier = stored.filter(|stored| stored.job_name.as_ref() == Some(&plan.name)).max_by_key(|it| it.created_at);
    if let Some(earlier) = earlier.filter(|_| !options.overwrite) {
        progress.warn(&format!("Resuming from {}.", earlier.location));
        configuration.entry("execution.state-recovery.path".to_owned()).or_insert(earlier.location);
    }
    // A job that is cancelled, or fails for good, must not take its position with it.
    let retention = "execution.checkpointing.externalized-checkpoint-retention";
    configuration.insert(retention.to_owned(), "RETAIN_ON_CANCELLATION".to_owned());
    progress.set_step("checking the source and the destination");
    let started =
        client.run(&bundle, &RunRequest { flink_configuration: Some(configuration), ..RunRequest::default() }).await?;
    started.warnings.iter().for_each(|warning| progress.warn(&format!("Warning: {warning}.")));
    Ok(started.jobid)
}

/// Shows the copy's progress and then the lag. With `until_running`, returns when both sides have accepted the tables.
async fn follow(client: &Client, job: &str, progress: &Progress, until_running: bool) -> Result<()> {
    let mut failures = Failures::default();
    let mut was_copying = true;
    let mut left_out = 0;
    // The number of checkpoints when the source was first seen to have described its tables.
    let mut described_at = None;
    // The same for the end of the copy. Its rows show with the next checkpoint.
    let mut copied_at = None;
    loop {
        let history = failures.ask(client, job).await?;
        let details = client.job(job).await?;
        if details.state.is_terminal() {
            return running::report(client, &details, false).await;
        }
        let checkpoints = client.checkpoints(job).await?.counts.completed;
        let is_accepted = described_at.is_some_and(|earlier| checkpoints > earlier);
        for failure in history.map(|history| failures.new_failures(history, details.state)).unwrap_or_default() {
            if checkpoints == 0 {
                client.cancel(job).await?;
                await_end(client, job).await?;
                bail!(
                    "{failure}\n\
                     The job was cancelled. Fix the cause and rerun this command, or rerun it with --remove to drop \
                     the replication slot, which retains WAL."
                );
            }
            if until_running {
                bail!("{failure}\nJob {job} is restarting and will resume once the cause is fixed.");
            }
            progress.warn(&format!("The job failed and is restarting: {failure}"));
        }
        let gauges = client.accumulators(job).await?.user_task_accumulators;
        let gauge = |name: &str| gauges.iter().find(|it| it.name == name).and_then(|it| it.value.parse::<u64>().ok());
        let count = |name| gauge(name).unwrap_or(0);
        let copied = count("snapshotRows");
        let estimate = count("snapshotRowsEstimate");
        if copied > 0 || gauge("tablesToCopy") == Some(0) {
            described_at.get_or_insert(checkpoints);
        }
        match gauge("tablesToCopy") {
            None => progress.set_step(job_line(&details)),
            Some(_) if until_running && is_accepted => return Ok(()),
            Some(0) => {
                let is_committed = checkpoints > *copied_at.get_or_insert(checkpoints);
                if is_committed && std::mem::take(&mut was_copying) && !until_running {
                    progress.warn("All tables are copied. Now streaming changes.");
                }
                progress
                    .set_step(format!("{} behind the database", span(count("currentFetchEventTimeLag").cast_signed())));
            }
            Some(tables) => {
                was_copying = true;
                copied_at = None;
                let rows = grouped(estimate.max(copied));
                let tables = plural(tables, "table", "tables");
                progress.set_step(format!("copying: {} of about {rows} rows, {tables} to go", grouped(copied)));
            }
        }
        if std::mem::replace(&mut left_out, count("tablesLeftOut")) < left_out {
            let tables = plural(left_out, "table is", "tables are");
            progress.warn(&format!(
                "{tables} not being mirrored. `millrace logs {job}` prints the SQL that you must run first."
            ));
        }
        tokio::time::sleep(LOOK).await;
    }
}

async fn await_end(client: &Client, job: &str) -> Result<()> {
    while !client.status(job).await?.status.is_terminal() {
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}

async fn remove(client: &Client, options: &Mirror, plan: &Plan, job: Option<String>) -> Result<()> {
    let mut removed = Vec::new();
    if let Some(job) = job {
        client.cancel(&job).await?;
        await_end(client, &job).await?;
        removed.push(format!("the job {job}"));
    }
    let dropped = millrace_connector_registry::source(&plan.source())?.remove(&AccessPolicy::unrestricted()).await;
    removed.extend(dropped.context(
        "cannot drop the replication slot (if `millrace apply` manages this mirror, remove it from the jobs file \
         first)",
    )?);
    // Without the slot, nothing can go on from them.
    for stored in client.savepoints().await?.savepoints.iter().filter(|it| it.job_name.as_ref() == Some(&plan.name)) {
        client.remove_savepoint(&stored.id).await?;
        removed.push(stored.location.clone());
    }
    let sentence = match removed.is_empty() {
        true => "No mirror found. Use exactly the --from and --to that the mirror was started with.".to_owned(),
        false => format!("Removed {}.", removed.join(", ")),
    };
    print_done(&options.cluster, &json!({ "removed": removed }), &sentence)
}
