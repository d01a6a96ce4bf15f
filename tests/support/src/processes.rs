//! A cluster of several processes: a JobManager, or a group of them, and as many TaskManagers as a test wants.

use std::collections::BTreeSet;
use std::ops::Deref;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::access::Access;
use crate::jobs::Jobs;
use crate::process::{PATIENCE, POLL, Process};
use crate::{repository, wait};
use millrace_test_servers::free_address;
use millrace_types::ExecutionState;

/// JobManagers and TaskManagers; killed when dropped.
pub struct Processes {
    /// The TaskManagers that were started and not yet killed, in the order of their start.
    pub task_managers: Vec<Process>,
    /// The JobManagers; those of a group have the ids 1, 2, ….
    pub job_managers: Vec<JobManager>,
    access: Access,
    jobs: Jobs,
    slots: u32,
    folder: PathBuf,
    arguments: Vec<String>,
    started: usize,
}

/// A JobManager that can be killed and restarted on its data and addresses.
pub struct JobManager {
    process: Process,
    /// Address for clients.
    pub rest: String,
    /// Address for TaskManagers and members; a group may advertise another one.
    pub rpc: String,
    name: String,
    /// Command line arguments that identify the member.
    membership: Vec<String>,
    has_crash_point: bool,
}

impl Deref for JobManager {
    type Target = Process;

    fn deref(&self) -> &Process {
        &self.process
    }
}

impl JobManager {
    fn start(
        folder: &Path,
        name: &str,
        (rest, rpc): (&str, &str),
        membership: &[String],
        further: &[String],
    ) -> Result<Self> {
        let data = folder.join(name);
        let own = ["jobmanager", "--listen", rest, "--rpc", rpc, "--data-dir", &data.to_string_lossy()];
        let own = own.map(str::to_owned);
        let arguments: Vec<String> = own.iter().chain(membership).chain(further).cloned().collect();
        let process = Process::start(folder, name, &arguments)?;
        let rest = process.announced("://")?;
        let rpc = process.announced("TaskManagers at ")?;
        let has_crash_point = further.iter().any(|argument| argument == "--crash-at");
        Ok(Self { process, rest, rpc, name: name.to_owned(), membership: membership.to_vec(), has_crash_point })
    }

    pub fn is_alive(&mut self) -> bool {
        self.process.is_alive()
    }

    /// Kills the process, as a power cut would.
    pub fn kill(&mut self) -> Result<()> {
        self.process.kill()
    }

    /// Asks the process to exit, and waits for it.
    pub fn terminate(&mut self) -> Result<()> {
        self.process.terminate()
    }

    /// Restarts the process with its membership arguments and `further`.
    fn start_again(&mut self, folder: &Path, further: &[String]) -> Result<()> {
        let addresses = (self.rest.clone(), self.rpc.clone());
        let name = self.name.clone();
        *self = Self::start(folder, &name, (&addresses.0, &addresses.1), &self.membership, further)?;
        Ok(())
    }
}

impl Deref for Processes {
    type Target = Jobs;

    fn deref(&self) -> &Jobs {
        &self.jobs
    }
}

impl Processes {
    /// Starts a JobManager and TaskManagers with this many slots each, with their data below `folder` and these
    /// additional arguments for all of them. Waits until all slots are registered.
    pub async fn start(folder: &Path, task_managers: u32, slots: u32, arguments: &[&str]) -> Result<Self> {
        Self::start_with(Access::default(), folder, task_managers, slots, arguments).await
    }

    /// Like [`Self::start`], with the given security settings.
    pub async fn start_with(
        access: Access,
        folder: &Path,
        task_managers: u32,
        slots: u32,
        arguments: &[&str],
    ) -> Result<Self> {
        let arguments = all_arguments(&access, folder, arguments);
        // Another process could take an ephemeral port while the JobManager restarts.
        let rest = free_address()?;
        let rpc = free_address()?;
        let job_manager = JobManager::start(folder, "job-manager", (&rest, &rpc), &[], &arguments)?;
        Self::around(access, folder, vec![job_manager], arguments)?.with_task_managers(task_managers, slots).await
    }

    /// Like [`Self::start`], with a group of this many JobManagers.
    pub async fn start_group(
        folder: &Path,
        job_managers: usize,
        task_managers: u32,
        slots: u32,
        arguments: &[&str],
    ) -> Result<Self> {
        Self::start_group_with(Access::default(), folder, job_managers, task_managers, slots, arguments).await
    }

    /// Like [`Self::start_group`], with the given security settings.
    pub async fn start_group_with(
        access: Access,
        folder: &Path,
        job_managers: usize,
        task_managers: u32,
        slots: u32,
        arguments: &[&str],
    ) -> Result<Self> {
        let addresses = (0..job_managers).map(|_| Ok((free_address()?, free_address()?)));
        let addresses: Vec<(String, String)> = addresses.collect::<Result<_>>()?;
        let reached = addresses.iter().map(|(_, rpc)| rpc.clone()).collect::<Vec<_>>();
        let group = Self::group(access, folder, &addresses, &reached, arguments)?;
        // A majority may elect a leader before the last member starts. That member answers 503 until it learns of the
        // leader.
        for member in &group.job_managers {
            let client = group.access.jobs(&member.rest)?.client;
            wait::until("each JobManager to reach the leader", async || Ok(client.overview().await.ok())).await?;
        }
        group.with_task_managers(task_managers, slots).await
    }

    /// Starts a group without TaskManagers. `addresses` holds each member's REST and RPC address. Members advertise the
    /// addresses in `reached` instead of their RPC addresses.
    pub fn start_group_before(
        folder: &Path,
        addresses: &[(String, String)],
        reached: &[String],
        arguments: &[&str],
    ) -> Result<Self> {
        Self::group(Access::default(), folder, addresses, reached, arguments)
    }

    fn group(
        access: Access,
        folder: &Path,
        addresses: &[(String, String)],
        reached: &[String],
        arguments: &[&str],
    ) -> Result<Self> {
        let arguments = all_arguments(&access, folder, arguments);
        let mut peers = Vec::new();
        for (index, ((rest, _), reached)) in addresses.iter().zip(reached).enumerate() {
            let (_, port) = rest.rsplit_once(':').context("an address")?;
            peers.push(format!("{}={reached}:{port}", index + 1));
        }
        let given = arguments.iter().find(|argument| argument.starts_with("high-availability.storageDir="));
        let shared = || format!("high-availability.storageDir={}", folder.join("shared").display());
        let storage = given.cloned().unwrap_or_else(shared);
        let mut job_managers = Vec::new();
        for (index, (rest, rpc)) in addresses.iter().enumerate() {
            let id = (index + 1).to_string();
            let membership = owned(&["--id", &id, "--peers", &peers.join(","), "-D", &storage]);
            let name = format!("job-manager-{id}");
            job_managers.push(JobManager::start(folder, &name, (rest, rpc), &membership, &arguments)?);
        }
        for (job_manager, reached) in job_managers.iter_mut().zip(reached) {
            reached.clone_into(&mut job_manager.rpc);
        }
        Self::around(access, folder, job_managers, arguments)
    }

    fn around(access: Access, folder: &Path, job_managers: Vec<JobManager>, arguments: Vec<String>) -> Result<Self> {
        let jobs = access.jobs(&addresses_of(&job_managers))?;
        let folder = folder.to_owned();
        Ok(Self { task_managers: Vec::new(), job_managers, access, jobs, slots: 0, folder, arguments, started: 0 })
    }

    /// Makes all further requests for a tenant.
    pub fn act_for(&mut self, tenant: &str) -> Result<()> {
        self.access = self.access.of_tenant(tenant);
        self.jobs = self.access.jobs(&addresses_of(&self.job_managers))?;
        Ok(())
    }

    pub fn access(&self) -> &Access {
        &self.access
    }

    /// Starts this many TaskManagers with this many slots each, and waits until all slots are registered.
    pub async fn with_task_managers(mut self, task_managers: u32, slots: u32) -> Result<Self> {
        self.slots = slots;
        for _ in 0..task_managers {
            self.add_task_manager()?;
        }
        self.jobs.wait_for_slots(task_managers, task_managers * slots).await?;
        Ok(self)
    }

    /// Sends all further requests to these JobManagers, `HOST:PORT` separated by commas.
    pub fn speak_to(&mut self, addresses: &str) -> Result<()> {
        self.jobs = self.access.jobs(addresses)?;
        Ok(())
    }

    /// Starts another TaskManager.
    pub fn add_task_manager(&mut self) -> Result<()> {
        self.add_task_manager_with(&[])
    }

    /// Starts another TaskManager with additional arguments.
    pub fn add_task_manager_with(&mut self, further: &[&str]) -> Result<()> {
        self.started += 1;
        let data = self.folder.join("task-managers");
        let slots = self.slots.to_string();
        let rpc: Vec<&str> = self.job_managers.iter().map(|job_manager| job_manager.rpc.as_str()).collect();
        let rpc = rpc.join(",");
        let data = data.to_string_lossy();
        let own = ["taskmanager", "--jobmanager", &rpc, "--slots", &slots, "--data-dir", &data];
        let own = own.iter().chain(further).map(ToString::to_string);
        let arguments: Vec<String> = own.chain(self.arguments.iter().cloned()).collect();
        let name = format!("taskmanager-{}", self.started);
        let mut process = Process::launch(&self.folder, &name, &repository::millrace()?, &arguments)?;
        // A TaskManager is ready only when it has found a leader, and each new leader may reach its crash point.
        process.wait_until_ready(|| self.restart_job_managers(|dead| dead.has_crash_point).map(drop))?;
        self.task_managers.push(process);
        Ok(())
    }

    /// Kills a TaskManager, as a power cut would.
    pub fn kill_task_manager(&mut self, which: usize) -> Result<()> {
        self.task_managers.remove(which).kill()
    }

    /// Starts a TaskManager for each one that has died by itself. Returns their number.
    pub fn replace_dead_task_managers(&mut self) -> Result<usize> {
        let before = self.task_managers.len();
        self.task_managers.retain_mut(Process::is_alive);
        let dead = before - self.task_managers.len();
        (0..dead).try_for_each(|_| self.add_task_manager())?;
        Ok(dead)
    }

    /// Returns the index of a TaskManager that runs tasks of a job. A new leader may not know them yet.
    pub async fn running(&self, job: &str) -> Result<usize> {
        wait::until("a TaskManager to run tasks of the job", async || self.found_running(job).await).await
    }

    async fn found_running(&self, job: &str) -> Result<Option<usize>> {
        for vertex in &self.jobs.client.job(job).await?.vertices {
            for subtask in self.jobs.client.vertex(job, &vertex.id).await?.subtasks {
                // Losing a finished subtask restarts nothing.
                if subtask.status == ExecutionState::Finished {
                    continue;
                }

                // A TaskManager that was declared lost comes back under a new id, which has its process id too.
                let id = &subtask.taskmanager_id;
                let runs_it = |process: &Process| {
                    process.announcement.contains(id) || id.contains(&format!("-{}-", process.id()))
                };
                if let Some(found) = self.task_managers.iter().position(runs_it) {
                    return Ok(Some(found));
                }
            }
        }
        Ok(None)
    }

    /// Returns the index of the leading JobManager, as soon as a live one leads.
    pub async fn leader(&mut self) -> Result<usize> {
        self.leader_that(|_| true).await
    }

    /// Waits for a leader other than `silent`, and returns its index. Members report a silent leader until it times
    /// out.
    pub async fn leader_after(&mut self, silent: usize) -> Result<usize> {
        self.leader_that(|found| found != silent).await
    }

    /// Waits until all live JobManagers name the same leader. None of them may be suspended.
    pub async fn agree(&mut self) -> Result<()> {
        wait::until("the JobManagers to name one leader", async || {
            let mut named = BTreeSet::new();
            for member in self.job_managers.iter_mut() {
                if member.is_alive() {
                    // During a takeover there may be no answer.
                    named.insert(
                        self.access.jobs(&member.rest)?.client.members().await.ok().and_then(|group| group.leader),
                    );
                }
            }
            Ok((named.len() == 1 && !named.contains(&None)).then_some(()))
        })
        .await
    }

    async fn leader_that(&mut self, is_meant: impl Fn(usize) -> bool) -> Result<usize> {
        let deadline = std::time::Instant::now() + PATIENCE;
        loop {
            // During a takeover there may be no answer.
            let leader = self.jobs.client.members().await.ok().and_then(|group| group.leader);
            let found = leader.and_then(|id| usize::try_from(id).ok()?.checked_sub(1));
            if let Some(found) = found.filter(|found| is_meant(*found))
                && self.job_managers.get_mut(found).is_some_and(JobManager::is_alive)
            {
                return Ok(found);
            }
            anyhow::ensure!(
                std::time::Instant::now() < deadline,
                "nobody leads who is meant: the last that was named is {found:?}"
            );
            tokio::time::sleep(POLL).await;
        }
    }

    /// Kills the only JobManager, or the leader of the group, and starts a new one on the same data and addresses.
    pub async fn restart_job_manager(&mut self) -> Result<()> {
        let which = if self.job_managers.len() == 1 { 0 } else { self.leader().await? };
        self.job_managers[which].kill()?;
        self.start_job_manager(which, &[])
    }

    /// Kills all JobManagers, one after the other, and replaces them with new ones that have additional arguments.
    pub fn replace_job_managers_with(&mut self, further: &[&str]) -> Result<()> {
        (0..self.job_managers.len()).try_for_each(|which| {
            self.job_managers[which].kill()?;
            self.start_job_manager(which, further)
        })
    }

    /// Starts a JobManager for each one that has died by itself. Returns their number.
    pub fn replace_dead_job_managers(&mut self) -> Result<usize> {
        self.restart_job_managers(|_| true)
    }

    fn restart_job_managers(&mut self, is_wanted: impl Fn(&JobManager) -> bool) -> Result<usize> {
        let mut dead = 0;
        for which in 0..self.job_managers.len() {
            if !self.job_managers[which].is_alive() && is_wanted(&self.job_managers[which]) {
                dead += 1;
                self.start_job_manager(which, &[])?;
            }
        }
        Ok(dead)
    }

    /// Starts a killed JobManager with additional arguments, which override the cluster's options.
    pub fn start_job_manager(&mut self, which: usize, further: &[&str]) -> Result<()> {
        let arguments = [self.arguments.clone(), owned(further)].concat();
        self.job_managers[which].start_again(&self.folder, &arguments)
    }

    /// Starts another JobManager, which waits to be added to the group, and returns its index.
    pub fn add_job_manager(&mut self, id: u64) -> Result<usize> {
        let storage = format!("high-availability.storageDir={}", self.folder.join("shared").display());
        let membership = owned(&["--id", &id.to_string(), "--join", "-D", &storage]);
        let rest = free_address()?;
        let rpc = free_address()?;
        let name = format!("job-manager-{id}");
        let added = JobManager::start(&self.folder, &name, (&rest, &rpc), &membership, &self.arguments)?;
        self.job_managers.push(added);
        self.jobs = self.access.jobs(&addresses_of(&self.job_managers))?;
        Ok(self.job_managers.len() - 1)
    }

    /// Starts a JobManager as a StatefulSet does, in place of a stopped one or as the next one. `replicas` holds the REST
    /// and RPC address of each.
    pub fn start_replica(&mut self, which: usize, replicas: &[(String, String)]) -> Result<()> {
        let mut peers = Vec::new();
        for (id, (rest, rpc)) in (1..).zip(replicas) {
            peers.push(format!("{id}={rpc}:{}", rest.rsplit_once(':').context("an address")?.1));
        }
        let id = (which + 1).to_string();
        let storage = format!("high-availability.storageDir={}", self.folder.join("shared").display());
        let follows = "high-availability.raft.follow-peers=true";
        let membership = owned(&["--id", &id, "--peers", &peers.join(","), "-D", &storage, "-D", follows]);
        let (rest, rpc) = &replicas[which];
        let name = format!("job-manager-{id}");
        let started = JobManager::start(&self.folder, &name, (rest, rpc), &membership, &self.arguments)?;
        self.job_managers.splice(which..self.job_managers.len().min(which + 1), [started]);
        self.speak_to(&addresses_of(&self.job_managers))
    }

    /// Returns the only JobManager, or the first one.
    pub fn job_manager(&mut self) -> &mut JobManager {
        &mut self.job_managers[0]
    }

    /// Returns the address at which TaskManagers connect to the first JobManager.
    pub fn rpc_address(&self) -> &str {
        &self.job_managers[0].rpc
    }

    /// Returns the folder of the processes' data.
    pub fn folder(&self) -> &Path {
        &self.folder
    }
}

fn addresses_of(job_managers: &[JobManager]) -> String {
    let addresses: Vec<&str> = job_managers.iter().map(|job_manager| job_manager.rest.as_str()).collect();
    addresses.join(",")
}

/// Returns the arguments of all processes, with a shared checkpoint folder unless one is given.
fn all_arguments(access: &Access, folder: &Path, arguments: &[&str]) -> Vec<String> {
    let mut arguments = [owned(arguments), access.process_arguments()].concat();
    if !arguments.iter().any(|argument| argument.starts_with("execution.checkpointing.dir=")) {
        let shared = format!("execution.checkpointing.dir={}", folder.join("checkpoints").display());
        arguments.extend(["-D".to_owned(), shared]);
    }
    arguments
}

fn owned(arguments: &[&str]) -> Vec<String> {
    arguments.iter().map(ToString::to_string).collect()
}
