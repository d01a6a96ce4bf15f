//! What an operator does to the cluster of a round, by the commands of the docs: drains, lost disks and backups.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};

use super::Job;
use crate::access::ADMIN;
use crate::chaos::limits::{STEP_TIME_MAX, eventually};
use crate::process::run_to_end;

/// Lets the members of a restored group join without further commands.
const FOLLOW_PEERS: [&str; 2] = ["-D", "high-availability.raft.follow-peers=true"];

impl Job {
    /// Empties a TaskManager with `millrace cluster drain`, and then kills it.
    pub(super) async fn drain(&mut self, victim: usize) -> Result<()> {
        let process = self.cluster.task_managers[victim].id();
        let first_id = self.cluster.task_managers[victim].announced("TaskManager ")?;
        // A TaskManager that was declared lost comes back under an id with another ending.
        let (name, _) = first_id.rsplit_once('-').context("the id of a TaskManager")?;
        let position = |job: &Self| job.cluster.task_managers.iter().position(|other| other.id() == process);
        self.cluster.add_task_manager()?;
        let emptied = eventually("the TaskManager to be empty", STEP_TIME_MAX, async || {
            if position(self).is_none() {
                return Ok(Some(()));
            }
            self.command(&["drain", name, "--timeout", "15s"]).await.map(Some)
        });
        emptied.await?;
        // If it has died at a crash point, its replacement is one too many.
        self.cluster.kill_task_manager(position(self).unwrap_or(victim))
    }

    /// Kills a member, deletes its data, and starts it with the same command line.
    pub(super) async fn wipe(&mut self, leader: bool) -> Result<()> {
        // A group survives the loss of one disk at a time.
        self.until_all_members_are_ready().await?;
        let which = (self.cluster.leader().await? + usize::from(!leader)) % self.cluster.job_managers.len();
        self.cluster.job_managers[which].kill()?;
        std::fs::remove_dir_all(self.data_of(which))?;
        self.cluster.start_job_manager(which, &[])
    }

    pub(super) async fn back_up(&mut self) -> Result<()> {
        let backup = self.backup();
        eventually("a backup", STEP_TIME_MAX, async || self.command(&["backup", &backup]).await.map(Some)).await
    }

    /// Kills all members, deletes their data, and restores the backup. The TaskManagers keep running.
    pub(super) async fn restore(&mut self) -> Result<()> {
        let members = 0..self.cluster.job_managers.len();
        members.clone().try_for_each(|which| self.cluster.job_managers[which].kill())?;
        members.clone().try_for_each(|which| std::fs::remove_dir_all(self.data_of(which)))?;
        let data = self.data_of(0);
        let (restored, said) =
            run_to_end(&["cluster", "restore", &self.backup(), "--data-dir", &data.to_string_lossy()])?;
        ensure!(restored, "{said}");
        members.into_iter().try_for_each(|which| self.cluster.start_job_manager(which, &FOLLOW_PEERS))?;
        self.until_all_members_are_ready().await
    }

    fn backup(&self) -> String {
        self.cluster.folder().join("backup").to_string_lossy().into_owned()
    }

    fn data_of(&self, member: usize) -> PathBuf {
        self.cluster.folder().join(format!("job-manager-{}", member + 1))
    }

    /// Returns the URLs of the members' REST APIs.
    fn urls(&self) -> Vec<String> {
        let scheme = if self.plan.secured { "https" } else { "http" };
        self.cluster.job_managers.iter().map(|member| format!("{scheme}://{}", member.rest)).collect()
    }

    async fn until_all_members_are_ready(&mut self) -> Result<()> {
        let authority =
            self.cluster.access().options().certificate_authority.as_ref().map(std::fs::read).transpose()?;
        let authority = authority.map(|pem| reqwest::Certificate::from_pem(&pem)).transpose()?;
        let http = reqwest::Client::builder().tls_certs_only(authority).no_proxy().timeout(STEP_TIME_MAX).build()?;
        eventually("all members to be ready", STEP_TIME_MAX, async || {
            self.relieve()?;
            for url in self.urls() {
                let answer = http.get(format!("{url}/ready")).send().await?;
                ensure!(answer.status().is_success(), "{url} is not ready: {}", answer.text().await?);
            }
            Ok(Some(()))
        })
        .await
    }

    /// Runs `millrace cluster` as the admin. Temporary faults end meanwhile, since the command may wait for that.
    async fn command(&mut self, arguments: &[&str]) -> Result<()> {
        let mut all: Vec<String> = ["cluster"].iter().chain(arguments).map(ToString::to_string).collect();
        all.extend(["-m".to_owned(), self.urls().join(",")]);
        if let Some(authority) = &self.cluster.access().options().certificate_authority {
            all.extend(["--token", ADMIN, "--certificate-authority", &authority.to_string_lossy()].map(str::to_owned));
        }
        let running = tokio::task::spawn_blocking(move || run_to_end(&Vec::from_iter(all.iter().map(String::as_str))));
        eventually("the command to end", STEP_TIME_MAX, async || {
            self.relieve()?;
            Ok(running.is_finished().then_some(()))
        })
        .await?;
        let (succeeded, said) = running.await??;
        ensure!(succeeded, "{said}");
        Ok(())
    }
}
