//! `millrace cluster drain`: moves the tasks off TaskManagers.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, bail};
use millrace_client::Client;
use millrace_client::api::TaskManagerInfo;
use millrace_types::JobStatus;
use serde_json::json;
use tokio::time::Instant;

use crate::cli::Drain;
use crate::commands::{POLL, client, print_done};
use crate::progress::plural;

/// How long a TaskManager may be missing from the list. A new leader lists it only when it has registered again.
const ABSENCE_MAX: Duration = Duration::from_secs(5);

pub(crate) async fn run(options: Drain) -> Result<()> {
    let client = client(&options.cluster)?;
    let known = client.task_managers().await?.taskmanagers;
    let ids = options.task_managers.iter().map(|name| resolve(&known, name)).collect::<Result<Vec<_>>>()?;
    let mut moving = jobs_on(&client, &ids).await?;
    // All of them first, so that no job moves from one to another.
    for id in &ids {
        client.drain(id, !options.undo).await?;
    }
    let waits = !options.undo && options.timeout > 0;
    if waits {
        let deadline = Instant::now() + Duration::from_millis(options.timeout);
        moving.extend(jobs_on(&client, &ids).await?);
        for id in &ids {
            wait_until_empty(&client, id, deadline).await?;
        }
        wait_until_running(&client, moving, deadline).await?;
    }
    let state = match (options.undo, waits) {
        (true, _) => "accepts tasks again",
        (false, true) => "is empty and can be stopped",
        (false, false) => "is draining",
    };
    let sentences: Vec<_> = ids.iter().map(|id| format!("TaskManager {id} {state}.")).collect();
    let value = json!({ "taskmanagers": ids, "draining": !options.undo, "empty": waits });
    print_done(&options.cluster, &value, &sentences.join("\n"))
}

/// Returns the id of the only TaskManager with this id, `taskmanager.resource-id`, or beginning of an id.
fn resolve(known: &[TaskManagerInfo], name: &str) -> Result<String> {
    let ids = || known.iter().map(|known| known.id.as_str());
    let is_named = |id: &&str| *id == name || id.rsplit_once('-').is_some_and(|(process, _)| process == name);
    let mut found: Vec<_> = ids().filter(is_named).collect();
    if found.is_empty() && !name.is_empty() {
        found = ids().filter(|id| id.starts_with(name)).collect();
    }
    match found[..] {
        [id] => Ok(id.to_owned()),
        [] if known.is_empty() => bail!("there is no TaskManager \"{name}\": none is registered"),
        [] => bail!("there is no TaskManager \"{name}\": name one of {}", ids().collect::<Vec<_>>().join(", ")),
        _ => bail!("more than one TaskManager id starts with \"{name}\": specify one or more of {}", found.join(", ")),
    }
}

/// Returns the jobs of all tenants that have tasks on these TaskManagers.
async fn jobs_on(client: &Client, ids: &[String]) -> Result<BTreeSet<String>> {
    let all = client.cluster_jobs().await?.jobs.into_iter();
    Ok(all
        .filter(|listed| listed.task_managers.iter().any(|id| ids.contains(id)))
        .map(|listed| listed.job.jid)
        .collect())
}

/// Waits until each job has run with all its tasks, or has ended without a failure.
async fn wait_until_running(client: &Client, mut moving: BTreeSet<String>, deadline: Instant) -> Result<()> {
    loop {
        let mut waiting = client.cluster_jobs().await?.jobs;
        waiting.retain(|listed| {
            let (state, tasks) = (listed.job.state, listed.job.tasks);
            let runs = state == JobStatus::Running && tasks.running + tasks.finished == tasks.total;
            moving.contains(&listed.job.jid) && !runs && !matches!(state, JobStatus::Finished | JobStatus::Canceled)
        });
        let is_late = Instant::now() >= deadline;
        if let Some(listed) = waiting.iter().find(|listed| is_late || listed.job.state == JobStatus::Failed) {
            let (job, tenant, state) = (&listed.job.jid, &listed.tenant, listed.job.state);
            let (running, total) = (listed.job.tasks.running, listed.job.tasks.total);
            bail!(
                "the TaskManagers are empty, but job {job} of tenant {tenant} has not resumed elsewhere: it is \
                 {state}, with {running} of {total} tasks running\n\
                 Check the job's exceptions, or run `millrace cluster drain --undo` to let it use its old slots."
            );
        }
        moving = waiting.into_iter().map(|listed| listed.job.jid).collect();
        if moving.is_empty() {
            return Ok(());
        }
        tokio::time::sleep(POLL).await;
    }
}

async fn wait_until_empty(client: &Client, id: &str, deadline: Instant) -> Result<()> {
    let mut seen_at = Instant::now();
    loop {
        let all = client.task_managers().await?.taskmanagers;
        match all.iter().find(|known| known.id == id) {
            Some(found) if !found.draining => {
                bail!("TaskManager {id} is no longer draining: another client cancelled the drain")
            }
            // Slots, not tasks: a new leader knows the slots of a job before it has adopted the tasks.
            Some(_)
                if client
                    .task_manager(id)
                    .await
                    .is_ok_and(|found| found.used_slots == 0 && found.allocated_slots.is_empty()) =>
            {
                return Ok(());
            }
            Some(found) if Instant::now() >= deadline => {
                let tasks = plural(u64::from(found.assigned_tasks), "task", "tasks");
                let free = plural(all.iter().map(|known| u64::from(known.free_slots)).sum(), "free slot", "free slots");
                bail!(
                    "TaskManager {id} still has {tasks} and continues to drain\n\
                     A job moves once other slots are available (the cluster has {free}) and a checkpoint succeeds. \
                     See `millrace checkpoints JOB`."
                );
            }
            Some(_) => seen_at = Instant::now(),
            None if seen_at.elapsed() >= ABSENCE_MAX => {
                bail!(
                    "TaskManager {id} left the cluster before the drain was confirmed\n\
                     Check whether its jobs have restarted."
                )
            }
            None => {}
        }
        tokio::time::sleep(POLL).await;
    }
}
