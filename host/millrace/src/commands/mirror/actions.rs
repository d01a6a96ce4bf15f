//! The subcommands that change or verify a mirror.

use anyhow::{Context, Result, bail, ensure};
use millrace_client::Client;
use millrace_client::api::{DeploymentStatus, MirrorChange, MirrorInfo, MirrorStart, MirroredState};
use millrace_connector_postgres::selects_table;
use millrace_jobmanager::{MirrorPlan, Snapshots, mirror_name};
use millrace_types::JobStatus;

use super::changes::outcome;
use super::secrets::with_local_advice;
use super::showing::resync_advice;
use super::status::{table_line, warn_about_source};
use super::watching::failure_at_start;
use super::{definition, exports, slot, target, verify};
use crate::cli::{AlterMirror, CreateMirror, NamedMirror};
use crate::commands::{client, print_done};
use crate::progress::Progress;

/// Only the mirror's job knows about renames, so a verification reports them as differences.
const RENAME_ADVICE: &str = "If an excluded table or column was renamed, exclude its new name too with `millrace mirror \
                             alter`. Do not resync such a table, because that would copy it.\n";

pub(super) async fn create(options: &CreateMirror) -> Result<()> {
    let CreateMirror { mirror, from, to, .. } = options;
    let definition = definition::from_flags(from, to, &options.selection, &options.options)?;
    let snapshots = Snapshots { overwrite: options.overwrite, resync: options.resync.clone() };
    let plan = definition::checked_plan(&mirror_name(&mirror.name)?, &definition, &snapshots)?;
    if options.print_sql {
        return exports::print_sql(&plan, mirror.cluster.json).await;
    }
    if let Some(path) = &options.bundle {
        return exports::write_bundle(&plan, path, mirror.cluster.json);
    }

    let client = client(&mirror.cluster)?;
    let progress = Progress::new(mirror.cluster.json);
    progress.set_step("checking the source and the destination");
    if let Some(source) = slot::survey_if_reachable(&plan).await {
        warn_about_source(&source, &progress);
    }

    let start = MirrorStart { overwrite: options.overwrite, start_from: options.start_from.clone() };
    let accepted = client.create_mirror(&plan.name, &definition, &start).await?;

    // Only an accepted mirror gets this advice. With swapped URLs, it would be about the production database.
    target::warn(&plan, &progress).await;
    await_start(&client, mirror, accepted, &progress).await
}

pub(super) async fn resume(mirror: &NamedMirror) -> Result<()> {
    let client = client(&mirror.cluster)?;
    let progress = Progress::new(mirror.cluster.json);
    progress.set_step("checking the source and the destination");

    let accepted = client.resume_mirror(&mirror.name).await?;
    await_start(&client, mirror, accepted, &progress).await
}

pub(super) async fn alter(options: &AlterMirror) -> Result<()> {
    let change = definition::change_from_flags(options)?;
    ensure!(change != MirrorChange::default(), "nothing to change\n`millrace mirror alter --help` lists the settings.");
    request_change(&options.mirror, &change).await
}

pub(super) async fn resync(mirror: &NamedMirror, tables: Vec<String>) -> Result<()> {
    request_change(mirror, &MirrorChange { resync: tables, ..MirrorChange::default() }).await
}

async fn request_change(mirror: &NamedMirror, change: &MirrorChange) -> Result<()> {
    let client = client(&mirror.cluster)?;
    let progress = Progress::new(mirror.cluster.json);
    progress.set_step("checking the source and the destination");
    let earlier = client.mirror(&mirror.name).await?;
    warn_about_unmatched_patterns(&earlier, change, &progress);
    let accepted = client.alter_mirror(&mirror.name, change).await?;

    if change.overwrite {
        warn_about_overwrite(change, &accepted, &progress);
        warn_about_own_publication(&earlier, change, &progress);
    }
    if accepted.change.is_none() && accepted.status != DeploymentStatus::Running {
        progress.done();
        let name = &accepted.name;
        let sentence = format!("The settings of the mirror {name} are stored. It uses them from its next start.");
        return print_done(&mirror.cluster, &accepted, &sentence);
    }
    await_start(&client, mirror, accepted, &progress).await
}

/// The cluster accepts these: an exclusion may be meant for future tables, and a resync for one that is about to appear.
fn warn_about_unmatched_patterns(mirror: &MirrorInfo, change: &MirrorChange, progress: &Progress) {
    let is_unmatched = |pattern: &&String| {
        let matches = |name: &str| {
            let (schema, table) = name.split_once('.').unwrap_or_default();
            selects_table(std::slice::from_ref(*pattern), &[], schema, table)
        };
        !mirror.tables.is_empty() && !mirror.tables.iter().any(|table| matches(&table.name))
    };

    for pattern in change.exclude.iter().filter(is_unmatched) {
        progress.warn(&format!("Warning: the exclusion {pattern:?} matches none of the mirror's current tables."));
    }
    for pattern in change.resync.iter().filter(is_unmatched) {
        progress.warn(&format!(
            "Warning: {pattern:?} matches none of the mirror's current tables. A resync does not copy excluded tables; \
             add them with `millrace mirror alter`."
        ));
    }
}

fn warn_about_overwrite(change: &MirrorChange, mirror: &MirrorInfo, progress: &Progress) {
    if mirror.definition.as_ref().is_some_and(|definition| definition.to.starts_with("kafka:")) {
        progress.warn(target::EARLIER_RECORDS);
    }
    if change.from.is_some() {
        progress.warn("Warning: if the earlier --from was another server, drop the mirror's replication slot there.");
    }
    if change.to.is_some() {
        progress.warn(
            "Warning: an earlier target keeps its rows. Another mirror needs --overwrite --sink take-over=true to \
             replace its tables.",
        );
    }
}

/// A mirror that reads the user's publication drops none at its removal.
fn warn_about_own_publication(earlier: &MirrorInfo, change: &MirrorChange, progress: &Progress) {
    let Some(plan) = definition::stored_plan(earlier) else { return };
    let Some(publication) = change.source.get("publication").and_then(|name| name.as_str()) else { return };

    let own = plan.slot();
    if plan.source["publication"].is_null() && publication != own {
        progress.warn(&format!(
            "Warning: the mirror no longer uses its own publication. Run `DROP PUBLICATION IF EXISTS \"{own}\"` in the \
             source database."
        ));
    }
}

/// Waits for a change that starts a job, and then until that job has written to the target or has failed.
async fn await_start(client: &Client, mirror: &NamedMirror, accepted: MirrorInfo, progress: &Progress) -> Result<()> {
    let name = accepted.name.clone();
    let has_new_job = accepted.change.is_some();
    progress.set_step("starting the mirror, which continues if you press Ctrl-C");

    let started = match outcome(client, accepted, progress).await {
        Ok(started) => started,
        Err(error) => bail!("{error:#}{}", advice_after_failure(client, &name).await),
    };
    ensure!(started.status != DeploymentStatus::Removed, "the mirror {name} was removed meanwhile");
    let job = started.job_id.context("the cluster has not named the mirror's job")?;

    if has_new_job && let Some(failure) = failure_at_start(client, &job, progress).await? {
        bail!(
            "{failure}\nThe mirror keeps restarting, and its replication slot retains WAL. Fix the cause, or pass flags \
             such as --overwrite to `millrace mirror alter {name}`. To start over, run `millrace mirror remove {name}`."
        );
    }

    let running = client.mirror(&name).await?;
    progress.done();
    for table in running.tables.iter().filter(|table| !table.detail.is_empty()) {
        progress.warn(&table_line(table));
    }
    if running.tables.iter().any(|table| table.state == MirroredState::Paused) {
        progress.warn(&resync_advice(&name));
    }

    let sentence =
        format!("The mirror {name} runs as job {job}. `millrace mirror describe {name}` shows its progress.");
    print_done(&mirror.cluster, &running, &sentence)
}

async fn advice_after_failure(client: &Client, name: &str) -> String {
    match client.mirror(name).await.map(|mirror| mirror.status) {
        Ok(DeploymentStatus::Failed | DeploymentStatus::Stopped) => format!(
            "\nThe mirror is stopped, and its replication slot may retain WAL. Fix the cause and run `millrace mirror \
             resume {name}`, or change it with `millrace mirror alter {name}`, or run `millrace mirror remove {name}`."
        ),
        _ => String::new(),
    }
}

pub(super) async fn stop(mirror: &NamedMirror) -> Result<()> {
    let client = client(&mirror.cluster)?;
    let progress = Progress::new(mirror.cluster.json);
    let stopped = commit_and_stop(&client, &mirror.name, &progress).await?;

    progress.done();
    let name = &stopped.name;
    let sentence = format!(
        "The mirror {name} is stopped. A replication slot retains WAL, which can fill PostgreSQL's disk, so resume or \
         remove the mirror soon."
    );
    print_done(&mirror.cluster, &stopped, &sentence)
}

async fn commit_and_stop(client: &Client, name: &str, progress: &Progress) -> Result<MirrorInfo> {
    progress.set_step("committing and stopping");
    warn_about_incomplete_tables(&client.mirror(name).await?, progress);

    let stopped = outcome(client, client.stop_mirror(name).await?, progress).await?;
    warn_about_final_commit(&stopped, progress);
    Ok(stopped)
}

fn warn_about_incomplete_tables(mirror: &MirrorInfo, progress: &Progress) {
    for table in mirror.tables.iter().filter(|table| table.state != MirroredState::Streaming) {
        progress.warn(&format!("Warning: this table may be missing or stale in the copy: {}", table_line(table)));
    }
}

fn warn_about_final_commit(mirror: &MirrorInfo, progress: &Progress) {
    match mirror.job_status {
        Some(JobStatus::Finished) => {}
        Some(JobStatus::Failed | JobStatus::Canceled) => {
            progress
                .warn("Warning: the mirror has ended without a final commit, so the copy may lack its latest changes.");
        }
        _ => progress.warn("Warning: it is unknown whether the mirror has committed its latest changes."),
    }
}

pub(super) async fn remove(mirror: &NamedMirror, forget: bool) -> Result<()> {
    let client = client(&mirror.cluster)?;
    let progress = Progress::new(mirror.cluster.json);

    let stored = client.mirror(&mirror.name).await?;
    let name = &stored.name;

    if forget && stored.applied_as.is_none() {
        // A user who may only stop the mirror must not do so by a removal that is then refused.
        ensure!(stored.definition.is_some(), "removing a mirror requires the developer role");
        commit_and_stop(&client, name, &progress).await?;
    } else {
        warn_about_incomplete_tables(&stored, &progress);
    }

    progress.set_step("removing the mirror");
    let removed = outcome(&client, client.remove_mirror(name, forget).await?, &progress).await?;
    if !forget {
        warn_about_final_commit(&removed, &progress);
    }

    let plan = definition::stored_plan(&stored);
    if !forget && let Some(plan) = &plan {
        target::warn_about_sequences(plan, &progress).await;
    }

    progress.done();
    progress.warnings(&removed.warnings);
    let sentence = if forget {
        let cleanup = plan.as_ref().map(MirrorPlan::cleanup_sql).unwrap_or_default();
        format!(
            "The cluster has forgotten the mirror {name}. Its slot retains WAL if the source still exists. Unless \
             another cluster has taken the mirror over, run `{cleanup}` in the source database."
        )
    } else if !removed.warnings.is_empty() {
        format!("Removed the mirror {name}. The target keeps its rows.")
    } else {
        format!("Removed the mirror {name} and its replication slot. The target keeps its rows.")
    };
    print_done(&mirror.cluster, &removed, &sentence)
}

pub(super) async fn verify(mirror: &NamedMirror, wait: Option<&str>) -> Result<()> {
    let stored = client(&mirror.cluster)?.mirror(&mirror.name).await?;
    let plan = definition::stored_plan(&stored).context("verifying a mirror requires the developer role")?;

    warn_about_incomplete_tables(&stored, &Progress::new(mirror.cluster.json));

    let mut advice = format!("Use `millrace mirror resync {} TABLE` to copy a table again.", plan.name);
    if stored.definition.as_ref().is_some_and(|it| !it.exclude.is_empty() || !it.exclude_columns.is_empty()) {
        advice.insert_str(0, RENAME_ADVICE);
    }
    let verified = verify::run(&plan, wait, mirror.cluster.json, &advice).await;
    verified.map_err(|error| with_local_advice(error, &[&plan.source, &plan.sink]))
}
