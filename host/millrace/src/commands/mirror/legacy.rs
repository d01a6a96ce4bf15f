//! `millrace mirror --from … --to …`, the form without a subcommand.
//!
//! It starts a mirror as a plain job, which the leader then adopts, and finds the mirror again by its databases and by
//! the names of its jobs. It therefore also works with clusters of releases 0.4 and 0.5.

mod databases;
mod finding;
mod identity;
mod jobs;
mod patterns;
mod plan;
mod settings;
mod status;
mod stopping;

use std::io::IsTerminal;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use millrace_client::api::{MirroredState, PlanRequest, RunRequest, UploadQuery};
use millrace_client::{Client, ClientError};
use millrace_connector_api::AccessPolicy;
use serde_json::json;

use self::databases::Databases;
use self::finding::Found;
use self::plan::Plan;
use super::changes::outcome;
use super::status::{RESYNC_ADVICE, Status, table_line, warn_about_source};
use super::watching::{Start, Watcher};
use super::{exports, slot, target, verify};
use crate::cli::MirrorFlags;
use crate::commands::uploading::upload;
use crate::commands::{client, print_done};
use crate::progress::Progress;

const COLUMN_ADVICE: &str = "If the mirror has --table, --exclude or --exclude-column, repeat them with --verify. \
                             Otherwise, use --resync TABLE to copy a table again.";

const RECOVERY_PATH: &str = "execution.state-recovery.path";

/// How long a user at a terminal has to abort a start that may copy data which was left out before.
const ABORT_TIME: Duration = Duration::from_secs(10);

/// What this command has done to get a running job.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Launch {
    Created,
    Resumed,
    /// It has replaced a running job, for `--resync`.
    Restarted,
    /// Nothing: it only watches.
    Found,
}

impl Launch {
    /// A mirror that ran before the command keeps running after it.
    fn may_end_job(self) -> bool {
        matches!(self, Self::Created | Self::Resumed)
    }
}

pub(super) async fn run(options: MirrorFlags) -> Result<()> {
    let plan = Plan::new(&options, &identity::name(&options)?)?;
    if options.verify {
        return verify::run(&plan, options.wait.as_deref(), options.cluster.json, COLUMN_ADVICE).await;
    }
    if options.print_sql {
        return print_sql(&options, plan).await;
    }
    if let Some(path) = &options.bundle {
        return exports::write_bundle(&plan, path, options.cluster.json);
    }

    let client = client(&options.cluster)?;
    let progress = Progress::new(options.cluster.json);
    let found = find_settled(&client, &options, &plan, &progress).await?;
    let name = &found.name;
    let mut plan = Plan::new(&options, name)?;
    if options.status {
        let Some(job) = found.running_job() else { bail!(status::not_running(&options, &plan, &found)) };
        return status::print(&client, &plan, &job.id, options.cluster.json).await;
    }

    plan.settings.source.identify(found.databases.source.as_ref());
    plan.settings.target.identify(found.databases.target.as_ref());
    if options.remove {
        return stopping::remove(&client, &options, &plan, &found, &progress).await;
    }
    if options.stop {
        let Some(job) = found.running_job() else { bail!(status::not_running(&options, &plan, &found)) };
        if let Some(declaration) = &job.declaration {
            progress.warn(&format!(
                "Warning: the next `millrace apply` resumes this mirror, unless its file has stopped = true for {declaration}."
            ));
        }
        return stopping::stop(&client, &options, &job.id, &progress).await;
    }

    plan.settings.has_chosen_name |= found.settings().is_some_and(|earlier| earlier.has_chosen_name);
    for earlier in [found.settings(), found.last_settings(&plan)].into_iter().flatten() {
        plan.keep_widened_exclusions(earlier, &options);
    }
    if client.config().await?.flink_revision.starts_with("millrace 0.4.") {
        // Such a cluster cannot check the direction, so this machine does if it can.
        if found.running_job().is_none() && found.databases.source.is_some() && found.databases.target.is_some() {
            millrace_connector_registry::sink(&plan.sink())?.probe(&AccessPolicy::unrestricted()).await?;
        }
        plan.omit_table_states()?;
        progress.warn("Warning: the cluster runs Millrace 0.4, so the mirror has no table states or atomic snapshots.");
    }

    if let Some(source) = &found.databases.source {
        warn_about_source(source, &progress);
    }

    let (job, launch) = launch(&client, &options, &plan, &found, &progress).await?;
    if !options.cluster.json {
        progress.output(&format!("Job {job} mirrors {}. The mirror's name is {name}.", plan.title));
    }
    tokio::select! {
        is_running = attend(&client, &options, &plan, &found, &job, launch, &progress) => if !is_running? {
            progress.done();
            return print_done(&options.cluster, &json!({ "jobid": job, "name": name }), "The mirror has ended.");
        },
        _ = tokio::signal::ctrl_c() => if launch.may_end_job() {
            return stopping::stop(&client, &options, &job, &progress).await;
        },
    }

    if found.can_store_mirrors {
        // The leader adopts a mirror when it is asked about it, so it does that later if this request fails.
        let _adopted = client.mirror(name).await;
    }

    progress.done();
    let sentence = "The mirror keeps running on the cluster. Use --status to see its progress.";
    print_done(&options.cluster, &json!({ "jobid": job, "name": name }), sentence)
}

/// Finds the mirror. While the leader changes it, it may have no job, and this command must not start one.
async fn find_settled(client: &Client, options: &MirrorFlags, plan: &Plan, progress: &Progress) -> Result<Found> {
    let found = finding::find(client, options, plan).await?;
    let Some(changing) = found.stored.as_ref().filter(|mirror| mirror.change.is_some()) else { return Ok(found) };
    if options.status && found.running_job().is_some() {
        return Ok(found);
    }

    progress.set_step("waiting for an earlier change of the mirror");
    if let Err(error) = outcome(client, changing.clone(), progress).await {
        progress.warn(&format!("Warning: an earlier change of the mirror has failed: {error:#}"));
    }

    let found = finding::find(client, options, plan).await?;
    let is_changing = found.stored.as_ref().is_some_and(|mirror| mirror.change.is_some());
    ensure!(!is_changing, "another change of the mirror {} is under way\nTry again when it has ended.", found.name);
    Ok(found)
}

async fn launch(
    client: &Client,
    options: &MirrorFlags,
    plan: &Plan,
    found: &Found,
    progress: &Progress,
) -> Result<(String, Launch)> {
    let Some(job) = found.running_job().map(|job| &job.id) else {
        check_start(options, plan, found, progress).await?;
        return start(client, options, plan, progress).await;
    };

    if !options.resync.is_empty() {
        found.check_not_declared("Write its bundle again with --bundle and --resync, and apply the jobs file.")?;
        ensure!(
            !plan.options.contains_key(RECOVERY_PATH),
            "--resync continues from the running job's position\nOmit -D {RECOVERY_PATH}."
        );
        if let Some(running) = found.settings() {
            plan.settings.check_restart("--resync", running, found.may_be_elsewhere)?;
        }
        return Ok((resync(client, options, plan, found, job, progress).await?, Launch::Restarted));
    }

    if options.overwrite {
        return overwrite(client, options, plan, found, job, progress).await;
    }

    let name = &plan.name;
    ensure!(
        !options.detached,
        "the mirror {name} is already running as job {job}\n\
         Use --status to see its progress, or --resync to copy tables again. To change the mirror, use --stop and \
         then rerun this command. To start another mirror, choose another --name."
    );
    progress.warn("This mirror is already running. It keeps the tables and options that it was started with.");
    Ok((job.clone(), Launch::Found))
}

/// Checks what the cluster cannot: whether the command fits this mirror's earlier job and the other mirrors.
async fn check_start(options: &MirrorFlags, plan: &Plan, found: &Found, progress: &Progress) -> Result<()> {
    // The source refuses a savepoint of another slot.
    let names_savepoint = plan.options.contains_key(RECOVERY_PATH);
    if !names_savepoint {
        found.check_slot(options, plan)?;
    }
    if !names_savepoint && !options.overwrite {
        found.check_not_declared(&format!(
            "Apply the jobs file to resume it. To run it without that file, pass -D {RECOVERY_PATH}=SAVEPOINT."
        ))?;
    }

    let last_settings = found.last_settings(plan);
    if let Some(last) = last_settings {
        plan.settings.check_columns(last, options)?;
    }
    if let Some(earlier) = found.settings() {
        plan.settings.check_destination(earlier, options)?;
        plan.settings.check_columns(earlier, options)?;
        let added_tables = plan.settings.check_tables(earlier, options)?;
        for warning in plan.settings.other_changes(earlier, options).iter().chain(&added_tables) {
            progress.warn(&format!("Warning: {warning}."));
        }
        if added_tables.is_some() {
            allow_abort(" --add-tables skips this wait.", progress).await;
        }
    }

    let has_slot = found.databases.source.as_ref().is_some_and(|source| source.slot(plan.slot()).is_some());
    if (has_slot || names_savepoint) && found.job.is_none() && last_settings.is_none() {
        progress.warn(
            "Warning: the cluster does not know this mirror's earlier options. The mirror will copy every table and \
             column that this command does not exclude.",
        );
        allow_abort("", progress).await;
    }
    if has_slot && found.job.is_none() && !names_savepoint && !options.overwrite {
        progress.warn(&format!(
            "Warning: this mirror has a replication slot, but no saved job in the cluster's history, so it starts a new \
             snapshot. To resume an earlier job, find its savepoint with `millrace savepoints list`, and pass -D \
             {RECOVERY_PATH}=SAVEPOINT."
        ));
    }
    if found.job.is_none()
        && let Some(others) = found.databases.other_mirrors(&plan.name)
    {
        progress.note(&others);
    }
    Ok(())
}

async fn allow_abort(hint: &str, progress: &Progress) {
    if std::io::stderr().is_terminal() {
        progress.warn(&format!("Press Ctrl-C within {ABORT_TIME:?} to abort.{hint}"));
        tokio::time::sleep(ABORT_TIME).await;
    }
}

/// Replaces a running job, once the cluster has checked the new one. Returns the new job's id.
async fn resync(
    client: &Client,
    options: &MirrorFlags,
    plan: &Plan,
    found: &Found,
    job: &str,
    progress: &Progress,
) -> Result<String> {
    const REFUSED: &str = "the resync was refused, and the mirror is unchanged";

    check_resynced_tables(client, options, job).await?;
    if found.stored.is_some() {
        return restart_on_leader(client, options, plan, REFUSED, progress).await;
    }
    check_on_cluster(client, plan, progress).await.context(REFUSED)?;

    stopping::commit_and_stop(client, job, progress).await?;
    let refusal = match start(client, options, plan, progress).await {
        Ok((job, _)) => return Ok(job),
        Err(error) if matches!(error.downcast_ref(), Some(ClientError::Refused { status: ..500, .. })) => error,
        Err(error) => return Err(error.context("the mirror may now be stopped; check it with --status")),
    };

    // Some checks need the savepoint, so they come after the stop.
    match start(client, options, &plan.without_resync(), progress).await {
        Ok((job, _)) => {
            Err(refusal.context(format!("the resync was refused, and the mirror has resumed as job {job}")))
        }
        Err(_) => Err(refusal.context("the mirror is now stopped; fix the cause and rerun this command")),
    }
}

/// Replaces a running job that has paused tables, because their errors may advise `--overwrite`.
async fn overwrite(
    client: &Client,
    options: &MirrorFlags,
    plan: &Plan,
    found: &Found,
    job: &str,
    progress: &Progress,
) -> Result<(String, Launch)> {
    const REFUSED: &str = "--overwrite was refused, and the mirror is unchanged";

    let has_paused_table = Status::of(client, job).await?.tables_in(MirroredState::Paused).next().is_some();
    let running = match found.settings() {
        Some(running) if has_paused_table => running,
        _ => {
            bail!("the mirror {} is already running as job {job}\nUse --stop, and then rerun this command.", plan.name)
        }
    };

    plan.settings.check_restart("--overwrite", running, found.may_be_elsewhere)?;
    check_start(options, plan, found, progress).await?;
    if found.stored.is_some() {
        return Ok((restart_on_leader(client, options, plan, REFUSED, progress).await?, Launch::Created));
    }
    check_on_cluster(client, plan, progress).await.context(REFUSED)?;

    stopping::commit_and_stop(client, job, progress).await?;
    start(client, options, plan, progress).await.context("the mirror may now be stopped; check it with --status")
}

/// Lets the leader replace the job, so that the mirror keeps running if this command is killed. Returns the new job's id.
async fn restart_on_leader(
    client: &Client,
    options: &MirrorFlags,
    plan: &Plan,
    refused: &'static str,
    progress: &Progress,
) -> Result<String> {
    progress.set_step("checking the source and the destination");
    let accepted = match client.alter_mirror(&plan.name, &plan.restart(options)).await {
        Err(error @ ClientError::Refused { status: ..500, .. }) => return Err(error).context(refused),
        answer => answer?,
    };

    progress.set_step("restarting the mirror");
    outcome(client, accepted, progress).await?.job_id.context("the cluster has not named the mirror's job")
}

async fn check_on_cluster(client: &Client, plan: &Plan, progress: &Progress) -> Result<()> {
    let bundle = upload_bundle(client, plan, progress).await?;
    let request = PlanRequest { flink_configuration: Some(plan.options.clone()), ..PlanRequest::default() };
    progress.set_step("checking the source and the destination");
    client.plan(&bundle, &request).await?;
    Ok(())
}

async fn check_resynced_tables(client: &Client, options: &MirrorFlags, job: &str) -> Result<()> {
    let tables = Status::of(client, job).await?.tables;
    for pattern in options.resync.iter().filter(|pattern| !pattern.contains('*')) {
        let suffix = format!(".{pattern}");
        let is_known = tables.iter().any(|table| table.name == *pattern || table.name.ends_with(&suffix));
        ensure!(is_known || tables.is_empty(), "the mirror has no table {pattern:?}\n--status lists its tables.");
    }
    Ok(())
}

/// Waits until a new job has started, and then shows it unless it is detached. Returns whether the job still runs.
async fn attend(
    client: &Client,
    options: &MirrorFlags,
    plan: &Plan,
    found: &Found,
    job: &str,
    launch: Launch,
    progress: &Progress,
) -> Result<bool> {
    let mut watcher = Watcher::new(client, job, progress);
    if launch == Launch::Found {
        return watcher.follow(plan).await.map(|()| false);
    }

    // Only an accepted mirror gets this advice. With swapped URLs, it would be about the production database.
    if launch != Launch::Restarted {
        target::warn(plan, progress).await;
    }

    match watcher.await_start().await? {
        Start::Ended => Ok(false),
        Start::Failed(failure) if launch.may_end_job() => {
            stopping::cancel(client, job).await?;

            // An older slot may be needed by a savepoint that this cluster does not know.
            let is_slot_new = found.databases.source.as_ref().is_some_and(|source| source.slot(plan.slot()).is_none());
            let is_slot_unused =
                launch == Launch::Created && is_slot_new && jobs::savepoints(client, &plan.name).await?.is_empty();
            if is_slot_unused && slot::release(plan).await.is_ok() {
                bail!(
                    "{failure}\n\
                     The job was cancelled, and retains no WAL. Fix the cause and rerun this command, or rerun it with \
                     --remove to drop the mirror's publication."
                );
            }
            bail!(
                "{failure}\n\
                 The job was cancelled. Fix the cause and rerun this command, or rerun it with --remove to drop the \
                 replication slot, which retains WAL."
            )
        }
        Start::Failed(failure) => bail!("{failure}\nJob {job} is restarting and will resume once the cause is fixed."),
        Start::Accepted(status) if options.detached || launch == Launch::Restarted => {
            for table in status.tables_in(MirroredState::Streaming).filter(|table| !table.detail.is_empty()) {
                progress.warn(&table_line(table));
            }

            let paused: Vec<String> = status.tables_in(MirroredState::Paused).map(table_line).collect();
            if !paused.is_empty() {
                let report = format!(
                    "{}\nThe mirror keeps running, and keeps its replication slot. {RESYNC_ADVICE} If you do not want \
                     this mirror, use --name {} --remove.",
                    paused.join("\n"),
                    plan.name
                );
                ensure!(launch != Launch::Created, report);
                progress.warn(&report);
            }
            Ok(true)
        }
        Start::Accepted(_) => watcher.follow(plan).await.map(|()| false),
    }
}

async fn print_sql(options: &MirrorFlags, mut plan: Plan) -> Result<()> {
    // The script has to extend the publication of an existing mirror, whatever its name is.
    if options.name.is_none()
        && let Some(name) = Databases::ask(&plan).await.mirror_between()
    {
        plan = Plan::new(options, name)?;
    }
    exports::print_sql(&plan, options.cluster.json).await
}

async fn upload_bundle(client: &Client, plan: &Plan, progress: &Progress) -> Result<String> {
    let folder = tempfile::tempdir()?;
    let path = folder.path().join("mirror.mrb");
    std::fs::write(&path, plan.bundle()?)?;
    Ok(upload(client, &path, &[], &UploadQuery::default(), progress).await?.id)
}

/// Starts the job, from the newest checkpoint or savepoint that an earlier one has left.
async fn start(client: &Client, options: &MirrorFlags, plan: &Plan, progress: &Progress) -> Result<(String, Launch)> {
    let bundle = upload_bundle(client, plan, progress).await?;
    let mut configuration = plan.options.clone();
    if !options.overwrite
        && let Some(earlier) = jobs::savepoints(client, &plan.name).await?.pop()
    {
        configuration.entry(RECOVERY_PATH.to_owned()).or_insert(earlier.location);
    }

    let launch = if let Some(location) = configuration.get(RECOVERY_PATH) {
        progress.warn(&format!("Resuming from {location}."));
        Launch::Resumed
    } else {
        ensure!(
            options.resync.is_empty(),
            "the mirror {} has no checkpoint to resume from\nCheck its --name, or use --overwrite to copy all tables.",
            plan.name
        );
        Launch::Created
    };

    // A job that is cancelled, or fails for good, must not take its position with it.
    let retention = "execution.checkpointing.externalized-checkpoint-retention";
    configuration.insert(retention.to_owned(), "RETAIN_ON_CANCELLATION".to_owned());
    progress.set_step("checking the source and the destination");
    let request = RunRequest {
        flink_configuration: Some(configuration),
        program_args_list: Some(plan.settings.arguments()?),
        ..RunRequest::default()
    };
    let started = client.run(&bundle, &request).await?;
    started.warnings.iter().for_each(|warning| progress.warn(&format!("Warning: {warning}.")));
    Ok((started.jobid, launch))
}
