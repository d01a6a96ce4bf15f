//! Waits for the additional slots of a new version while the old one still runs, and says what a change waits for.

use std::time::Duration;

use millrace_graph::{JobGraph, required_slots};
use millrace_job_core::declared::{Declaration, Stage, Version};
use millrace_job_core::replacing::Jobs;
use millrace_types::{JobId, Quota};

use crate::error::DispatcherError;
use crate::job::run_settings::RunSettings;
use crate::named_jobs::service::TenantNamedJobs;

impl TenantNamedJobs {
    /// Waits until the cluster keeps enough slots for the version that replaces `job`.
    ///
    /// # Errors
    /// If the version's timeout passes first, or a pause or removal aborts the change.
    pub(super) async fn wait_for_slots(
        &self,
        change: JobId,
        job: JobId,
        to: &Version,
        graph: &JobGraph,
    ) -> Result<(), DispatcherError> {
        let service = &self.service;
        let needed = required_slots(graph);
        let held = service.resources.slots_held_by(&[job].into());
        let scheduler = RunSettings::parse(&to.options)?.scheduler_options(&service.options)?;
        if u64::from(needed) <= held || scheduler.adaptive().is_some() {
            return Ok(());
        }

        let mut slots = format!("slots: the new version needs {needed}, and the running job has {held}");
        if let Some(quota) = self.dispatcher().quotas().quota(Quota::Slots) {
            slots += &format!(". The tenant's quota of slots is {quota}");
        }
        let wait = service.changes.begin_slot_wait(change, slots.clone());

        let why = tokio::select! {
            () = service.resources.wait_for_slots(change, needed) => return Ok(()),
            () = wait.aborted() => "a pause or a removal has ended the wait".to_owned(),
            () = tokio::time::sleep(Duration::from_millis(to.timeout_ms)) => {
                format!("time has run out after {} s", to.timeout_ms / 1_000)
            }
        };
        Err(DispatcherError::Conflict(format!(
            "{why} for {slots}\nLower the parallelism, stop another job, or add TaskManagers."
        )))
    }

    /// Describes the slots that a declaration's change lacks before it can stop the running job.
    pub fn lacking_slots(&self, declaration: &Declaration) -> Option<String> {
        self.service.changes.slot_wait(declaration.change.as_ref()?.id)
    }

    /// Returns what a declaration's change waits for, in words that follow "waiting for".
    pub fn waiting_for(&self, declaration: &Declaration) -> Option<String> {
        let change = declaration.change.as_ref()?;
        if let Some(slots) = self.lacking_slots(declaration) {
            return Some(slots);
        }

        if let Stage::Trying(trial) = &change.stage
            && let Some(waiting) = self.dispatcher().job(trial.job).ok().and_then(|job| job.view.waiting)
            && waiting.slots_have < waiting.slots_needed
        {
            return Some(format!(
                "slots: the new version needs {}, and has {}",
                waiting.slots_needed, waiting.slots_have
            ));
        }

        let step = match &change.stage {
            Stage::Accepted if change.to.is_none() => "the job to stop",
            Stage::Accepted | Stage::Upgrading if change.was_running => {
                "the check of the new version, and the handover"
            }
            Stage::Trying(trial) if self.job(trial.job).is_some_and(|job| job.is_healthy) => {
                "the new version's first checkpoint"
            }
            Stage::Accepted | Stage::Upgrading | Stage::Starting(_) | Stage::Trying(_) => {
                "the new version's tasks to run"
            }
            Stage::Ending { .. } => "the failed version to end",
            Stage::Resuming { .. } => "the job to start again",
        };
        Some(step.to_owned())
    }
}
