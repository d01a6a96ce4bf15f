//! The cluster of a story. Its tenant has three jobs: one copies a stream, one counts in a guest, and one needs a grant.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use millrace_tests::access::{ADMIN, Access};
use millrace_tests::jobs::{Run, all_tasks_started};
use millrace_tests::native_bundle::Pipe;
use millrace_tests::processes::Processes;
use millrace_tests::rows::sorted_rows;
use millrace_tests::user::User;
use millrace_tests::{checkpoints, hosted, repository, wait};
use millrace_types::{JobStatus, Quota, stored_bytes};
use reqwest::Method;
use serde_json::{Map, Value, json};

use super::{Harm, Verb};
use crate::hosting::customer_server::CustomerServer;

pub(super) const JOBS: usize = 3;
const COUNTING: usize = 1;
const POSTING: usize = 2;
const SLOTS: u32 = 8;

const OPTIONS: [(&str, &str); 3] = [
    ("execution.checkpointing.interval", "500 ms"),
    ("restart-strategy.exponential-delay.initial-backoff", "300 ms"),
    ("restart-strategy.exponential-delay.max-backoff", "1 s"),
];

struct Job {
    id: String,
    bundle: PathBuf,
    args: Vec<&'static str>,
    parallelism: u32,
}

pub(super) struct Stage {
    cluster: Processes,
    admin: User,
    user: User,
    server: CustomerServer,
    jobs: Vec<Job>,
    acknowledged: Vec<String>,
    is_granted: bool,
}

impl Stage {
    pub(super) async fn set(folder: &Path) -> Result<Self> {
        let root = folder.join("root");
        std::fs::create_dir(&root)?;
        let (roots, storage) = (format!("file.roots={}", root.display()), folder.join("shared"));
        let storage = format!("high-availability.storageDir={}", storage.display());
        let cluster =
            Processes::start_with(Access::hosted(), folder, 1, SLOTS, &["-D", &roots, "-D", &storage]).await?;
        let admin = User::new(&cluster.address(), ADMIN)?;
        let user = User::new(&cluster.address(), &hosted::add_tenant(&admin, "acme").await?)?;
        let server = CustomerServer::start().await?;
        let (url, mut jobs) = (format!("url = \"{}/alerts/rows\"", server.origin), Vec::new());
        let copy = Pipe::new(("stream", "name = \"in\""), ("stream", "name = \"out\""));
        let (copying, posting) = (copy.write(folder)?, Pipe { to: ("webhook", &url), ..copy }.write(&root)?);
        let counts = vec!["--rate", "50", "--output", "files://rows"];
        for (bundle, args) in [(copying, vec![]), (repository::bundle("tally")?, counts), (posting, vec![])] {
            jobs.push(Job { id: String::new(), bundle, args, parallelism: 1 });
        }
        let mut stage = Self { cluster, admin, user, server, jobs, acknowledged: Vec::new(), is_granted: false };
        stage.grant(true).await?;
        for job in 0..JOBS {
            stage.run(job, None).await?;
        }
        stage.relent().await?;
        Ok(stage)
    }

    async fn run(&mut self, job: usize, from: Option<&str>) -> Result<()> {
        let Job { id, bundle, args, parallelism } = &mut self.jobs[job];
        let run =
            Run { args: args.clone(), parallelism: *parallelism, options: OPTIONS.into(), from, ..Run::default() };
        *id = self.user.run(bundle, run).await?;
        Ok(())
    }

    /// Runs a job again from the newest of what it has left.
    async fn resume(&mut self, job: usize) -> Result<()> {
        let mut stored = self.user.savepoints().await?.into_iter();
        let newest = stored.find(|stored| stored.job.as_ref() == Some(&self.jobs[job].id));
        self.run(job, Some(&newest.context("the job has left nothing to go on from")?.id)).await
    }

    async fn grant(&mut self, is_granted: bool) -> Result<()> {
        self.is_granted = is_granted;
        hosted::grant(&self.admin, "acme", json!({ "http": Vec::from_iter(is_granted.then_some(&self.server.origin)) }))
            .await
    }

    async fn set_quotas(&self, limits: impl IntoIterator<Item = (Quota, Option<u64>)>) -> Result<()> {
        let limits: Map<_, _> = limits.into_iter().map(|(quota, limit)| (quota.to_string(), json!(limit))).collect();
        self.admin.json(Method::PATCH, "/tenants/acme/quotas", Value::Object(limits)).await?.ok().map(drop)
    }

    async fn suspend(&self, is: bool) -> Result<()> {
        self.admin.json(Method::PATCH, "/tenants/acme", json!({ "suspended": is })).await?.ok().map(drop)
    }

    /// Waits until each job that may run has completed another checkpoint.
    async fn until_all_go_on(&self) -> Result<()> {
        for (_, Job { id, .. }) in self.jobs.iter().enumerate().filter(|(job, _)| self.is_granted || *job != POSTING) {
            let before =
                wait::until("the leader", async || Ok(checkpoints::stats(&self.user.client, id).await.ok())).await?;
            let goes_on = async || {
                let details = self.user.client.job(id).await?;
                ensure!(!details.state.is_terminal(), "job {id} is {}", details.state);
                let is_further = checkpoints::stats(&self.user.client, id).await?.latest > before.latest;
                Ok((is_further && details.state == JobStatus::Running && all_tasks_started(&details)).then_some(()))
            };
            if let Err(error) = wait::until("the job to go on", goes_on).await {
                return Err(error.context(self.user.failure(id).await?));
            }
        }
        Ok(())
    }

    /// Starts a TaskManager, and drains the oldest one.
    async fn drain_to(&mut self, options: &[&str]) -> Result<()> {
        self.cluster.add_task_manager_with(options)?;
        let id = self.cluster.task_managers[0].announced("TaskManager ")?;
        wait::until("the drain", async || Ok(self.admin.client.drain(&id, true).await.ok())).await?;
        let is_empty = async || {
            let all = self.admin.client.task_managers().await?.taskmanagers;
            Ok(all.iter().any(|known| known.id == id && known.assigned_tasks == 0).then_some(()))
        };
        wait::until("the TaskManager to be empty", is_empty).await?;
        self.cluster.kill_task_manager(0)
    }

    /// Drains the jobs to a TaskManager on which one cannot start. They have to find the one that comes later.
    async fn drain_to_broken(&mut self, option: &str) -> Result<()> {
        let counting = self.jobs[COUNTING].id.clone();
        let failures = async |user: &User| {
            let entries = user.client.exceptions(&counting).await?.exception_history.entries;
            anyhow::Ok(entries.iter().map(|entry| entry.occurrences).sum::<u64>())
        };
        let before = failures(&self.user).await?;
        // The TaskManager may inherit the directory of an earlier one, and would then need no compiler.
        self.drain_to(&["-D", option, "-D", "taskmanager.sandbox.compile.cache-size=0"]).await?;
        wait::until("a start to fail", async || Ok((failures(&self.user).await? > before).then_some(()))).await?;
        self.cluster.add_task_manager()?;
        self.until_all_go_on().await?;
        self.cluster.task_managers.remove(0).terminate()
    }

    pub(super) async fn harm(&mut self, harm: Harm) -> Result<()> {
        match harm {
            Harm::LowerQuotas(bits) => {
                let chosen = Quota::ALL.into_iter().enumerate().filter(|(bit, _)| bits >> bit & 1 == 1);
                // This quota would reject the story's own requests.
                let chosen = chosen.filter(|(_, quota)| *quota != Quota::Requests);
                // There is room for what is stored, and not for the next savepoint.
                let room = self.user.used("savepoint-bytes").await? + 1;
                let limit = |quota| Some(if quota == Quota::SavepointBytes { room } else { 1 });
                self.set_quotas(chosen.map(|(_, quota)| (quota, limit(quota))).collect::<Vec<_>>()).await?;
            }
            Harm::WithdrawGrants => self.grant(false).await?,
            Harm::Suspend => {
                self.suspend(true).await?;
                let have_ended = async || {
                    Ok(self
                        .admin
                        .client
                        .cluster_jobs()
                        .await?
                        .jobs
                        .iter()
                        .all(|it| it.job.state.is_terminal())
                        .then_some(()))
                };
                wait::until("the jobs to end", have_ended).await?;
                self.suspend(false).await?;
                for job in 0..JOBS {
                    self.resume(job).await?;
                }
            }
            Harm::MisconfigureTaskManager => {
                self.drain_to_broken("taskmanager.sandbox.compile.output=1 kb").await?;
            }
            Harm::KillCompiler => {
                let killed = self.cluster.folder().join("killed-compiler");
                std::fs::write(&killed, "#!/bin/sh\nkill -9 $$\n")?;
                std::fs::set_permissions(&killed, PermissionsExt::from_mode(0o755))?;
                self.drain_to_broken(&format!("taskmanager.sandbox.compile.wrapper={}", killed.display())).await?;
            }
        }
        self.until_all_go_on().await
    }

    /// The cluster may refuse what the tenant asks for. Its jobs have to go on either way.
    pub(super) async fn act(&mut self, verb: Verb) -> Result<()> {
        match verb {
            Verb::Upgrade(job) => self.upgrade(job).await?,
            Verb::Savepoint(job) => drop(self.user.savepoint(&self.jobs[job].id).await),
            Verb::CancelAndResume(job) => {
                self.user.client.cancel_keeping_checkpoints(&self.jobs[job].id).await?;
                self.lift_limits().await?;
                self.resume(job).await?;
            }
            Verb::RestartLeaderAndDrain => {
                self.cluster.job_manager().terminate()?;
                self.cluster.start_job_manager(0, &[])?;
                self.until_all_go_on().await?;
                self.drain_to(&[]).await?;
            }
            Verb::KillTaskManager => {
                self.cluster.kill_task_manager(0)?;
                self.cluster.add_task_manager()?;
            }
        }
        self.until_all_go_on().await
    }

    async fn upgrade(&mut self, job: usize) -> Result<()> {
        let others: Vec<_> = self.jobs.iter().map(|job| job.id.clone()).collect();
        let Job { id, bundle, parallelism, .. } = &mut self.jobs[job];
        let wanted = 3 - *parallelism;
        let (is_done, said) =
            self.user.command(&["upgrade", "-p", &wanted.to_string(), id, &bundle.to_string_lossy()]).await?;
        let running = self.user.unfinished().await?;
        ensure!(running.len() == JOBS, "{} jobs run after this: {said}", running.len());
        if let Some(successor) = running.into_iter().find(|job| !others.contains(job)) {
            ensure!(said.contains(&successor), "job {successor} runs, and is not named: {said}");
            *id = successor;
        }
        *parallelism = if is_done { wanted } else { *parallelism };
        Ok(())
    }

    async fn lift_limits(&mut self) -> Result<()> {
        self.set_quotas(Quota::ALL.map(|quota| (quota, None))).await?;
        self.grant(true).await
    }

    /// Ends all harms, and waits until new records have come out.
    pub(super) async fn relent(&mut self) -> Result<()> {
        self.lift_limits().await?;
        let record = format!("record-{}", self.acknowledged.len());
        self.user.append("in", record.clone()).await?;
        self.acknowledged.push(record);
        self.until_all_go_on().await?;
        let has_all = |lines: &Vec<String>| lines.len() >= self.acknowledged.len();
        let copied =
            wait::until("the records", async || Ok(self.user.get("/streams/out").await?.lines().ok().filter(has_all)))
                .await?;
        ensure!(copied == self.acknowledged, "{copied:?}");
        Ok(())
    }

    pub(super) async fn finish(&self) -> Result<()> {
        for job in &self.jobs {
            self.user.stop(&job.id).await?;
        }
        let posted: String = self.server.deliveries().iter().map(|delivery| format!("{delivery:?}")).collect();
        ensure!(self.acknowledged.iter().all(|record| posted.contains(record)), "{posted}");
        let mut numbers = Vec::new();
        for row in sorted_rows(&self.cluster.folder().join("root/acme/rows"))? {
            let fields: Vec<u64> = row.split(',').map(str::parse).collect::<Result<_, _>>()?;
            ensure!(fields[1] == fields[0] / 10 + 1, "{row}: the state was lost");
            numbers.push(fields[0]);
        }
        numbers.sort_unstable();
        ensure!(numbers.iter().copied().eq(0..numbers.len().max(1) as u64), "numbers are missing or doubled");
        self.is_metered().await
    }

    async fn is_metered(&self) -> Result<()> {
        let folder = self.cluster.folder();
        let mut sizes = (0, 0);
        // The checkpoints of the jobs that have just stopped are still being deleted.
        let agree = wait::until("the meters to agree with the disk", async || {
            sizes = (on_disk(&folder.join("root/acme"), true), 0);
            sizes.0 += ["shared/_tenants/acme", "checkpoints/acme"]
                .map(|own| on_disk(&folder.join(own), false))
                .iter()
                .sum::<u64>();
            for quota in ["file-bytes", "savepoint-bytes", "stream-bytes"] {
                sizes.1 += self.user.used(quota).await?;
            }
            Ok((sizes.0 == sizes.1).then_some(()))
        });
        agree.await.with_context(|| format!("on disk and metered: {sizes:?}"))
    }
}

/// Adds up a folder in whole blocks. It leaves out logs, and the cluster's notes on streams, upgrades and ended jobs.
fn on_disk(folder: &Path, counts_folders: bool) -> u64 {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let size = |entry: std::fs::DirEntry| match entry.metadata() {
        _ if ["created", "kept", "logs", "upgrades.internal"].contains(&&*entry.file_name().to_string_lossy()) => 0,
        Ok(found) if found.is_dir() => {
            u64::from(counts_folders) * stored_bytes(0) + on_disk(&entry.path(), counts_folders)
        }
        found => found.map_or(0, |found| stored_bytes(found.len())),
    };
    entries.map(size).sum()
}
