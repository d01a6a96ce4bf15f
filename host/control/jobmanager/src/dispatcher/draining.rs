//! Planned work: a TaskManager that drains, and a last JobManager that ends.

use std::time::Duration;

use millrace_job_core::Input;
use millrace_metadata::MemberRole;
use millrace_protocol::ToTaskManager;
use millrace_resource_core::TaskManagerView;
use millrace_types::TaskManagerId;

use super::Dispatcher;
use crate::error::DispatcherError;
use crate::job::views::live_tasks;

/// How long a TaskManager may take to confirm.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);

/// How long an ending process waits for jobs to stop at a barrier, and how often it looks.
const PAUSE_TIMEOUT: Duration = Duration::from_secs(10);
const PAUSE_POLL: Duration = Duration::from_millis(10);

impl Dispatcher {
    /// Stops the jobs at a barrier that would fail if they lost their tasks, unless another member can adopt them. Call
    /// this before the process ends.
    pub async fn pause_jobs(&self) {
        let group = self.services.records.metadata().status();
        if group.members.iter().any(|member| member.id != group.member && member.role == MemberRole::Voter) {
            return;
        }
        let jobs = self.services.registry.running(|_, job| job.repeats_output);
        let paused = async {
            for (_, job) in &jobs {
                job.master.apply(Input::Pause).await;
            }
            while jobs.iter().any(|(_, job)| !live_tasks(&job.view.borrow()).is_empty()) {
                tokio::time::sleep(PAUSE_POLL).await;
            }
        };
        if tokio::time::timeout(PAUSE_TIMEOUT, paused).await.is_err() {
            tracing::warn!(
                "jobs without periodic checkpoints have not stopped at a barrier: they fail unless their tasks survive"
            );
        }
    }

    /// Makes a TaskManager drain, or take tasks again. Returns once it has confirmed; its jobs move afterwards.
    ///
    /// # Errors
    /// If there is no such TaskManager, or it does not confirm in time.
    pub async fn drain(&self, id: &TaskManagerId, drain: bool) -> Result<(), DispatcherError> {
        self.task_manager(id)?;
        let services = &self.services;
        let is_confirmed = |all: &Vec<TaskManagerView>| {
            all.iter().any(|known| known.registration.id == *id && known.is_draining == drain)
        };
        let confirmed = tokio::time::timeout(CONFIRM_TIMEOUT, async {
            let sent = services.gateways.send(id, ToTaskManager::Drain { epoch: services.records.epoch, drain }).await;
            sent.map_err(|error| DispatcherError::Unavailable(error.to_string()))?;
            services.resources.wait_for(is_confirmed).await;
            Ok(())
        });
        confirmed.await.unwrap_or_else(|_| {
            let why = format!("TaskManager {id} has not confirmed: it may be exiting; check its log, and try again");
            Err(DispatcherError::Unavailable(why))
        })
    }
}
