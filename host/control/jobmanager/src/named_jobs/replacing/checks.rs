//! The checks before a job is ended for another one. The new code is planned, opened in a dry run, and compared with
//! the job's state.

use millrace_connector_registry::source;
use millrace_inspect::StateType;
use millrace_job_core::JobCode;
use millrace_job_core::declared::{NO_TRIAL, Version};
use millrace_job_core::replacing::Handover;
use millrace_types::{JobId, JobStatus};

use crate::dispatcher::jobs::JobInfo;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::job::operations::{Kind, Outcome};
use crate::job::run_settings::RunSettings;
use crate::job::views::last_state;
use crate::named_jobs::service::TenantNamedJobs;

/// Reports each operator with untyped state as unverified. A trial needs samples from running tasks.
fn untried(code: &JobCode) -> Vec<String> {
    let mut unverified = Vec::new();
    for (uid, states) in &code.states {
        if states.iter().any(|state| StateType::of_json(&state.name, &state.fingerprint).is_some()) {
            unverified.push(format!("operator \"{uid}\": an upgrade from a checkpoint has no trial"));
        }
    }
    unverified
}

impl TenantNamedJobs {
    /// Checks that a version can resume from a job's state. At a barrier, this also replaces the code. Returns
    /// what is unverified.
    pub(super) async fn check_handover(
        &self,
        name: &DeclaredName,
        change: JobId,
        job: JobId,
        to: &Version,
        handover: Handover,
    ) -> Result<Vec<String>, DispatcherError> {
        let record = self.dispatcher().job(job)?.record;
        let mut request = self.request_of(name, to, Some(job))?;
        if handover == Handover::Barrier {
            // The job's own options also have the parallelism that it has inherited.
            request.options.clone_from(&record.submission.settings);
        }
        let mut order = self.dispatcher().order(&record, &to.bundle, &request).await?;
        if handover != Handover::Barrier || order.restart_because.is_some() {
            self.wait_for_slots(change, job, to, &order.code.graph).await?;
        }

        if handover == Handover::Checkpoint {
            self.dispatcher().check_last_state(job, &order.code, to.allow_non_restored_state).await?;

            let mut unverified = untried(&order.code);
            let old = &record.submission;
            let has_new_code = old.bundle != to.bundle || old.args != to.args || old.env.variables != to.env;
            if has_new_code && unverified.is_empty() {
                unverified.push(NO_TRIAL.to_owned());
            }
            return Ok([unverified, order.unverified].concat());
        }
        if handover == Handover::Savepoint || order.restart_because.is_some() {
            order.restart_because.get_or_insert_with(|| "its options change".to_owned());
            // The job may have no checkpoint yet, or an old one without some state that the new graph would drop.
            self.dispatcher().ended(job, self.dispatcher().checkpoint(job, None).await?, Kind::Checkpoint).await?;
            self.dispatcher().check_sources(job, &order.code).await?;
        }
        let asked = self.dispatcher().ask(job, Kind::Upgrade, None, order.asked(to.allow_non_restored_state)).await?;
        match self.dispatcher().ended(job, asked, Kind::Upgrade).await? {
            Outcome::Upgraded { unverified, .. } | Outcome::RestartNeeded { unverified, .. } => Ok(unverified),
            _ => Ok(Vec::new()),
        }
    }

    /// Checks that going on from a job's last checkpoint loses and repeats nothing.
    pub(in crate::named_jobs) fn check_rescue(&self, info: &JobInfo) -> Result<(), DispatcherError> {
        let (record, job) = (&info.record, info.view.job);
        let refuse = |why: &str| Err(DispatcherError::Conflict(format!("job {job} {why}")));
        let checkpoints = RunSettings::parse(&record.submission.settings)?.checkpoint_options(&self.service.options)?;
        if checkpoints.interval_ms.is_none() {
            return refuse("takes no checkpoints: cancel it, and run the new bundle");
        }
        match record.status {
            // Release 0.3 deleted the checkpoints of most failed jobs.
            JobStatus::Failed if record.checkpoints.is_empty() && info.view.checkpoints.counts.completed > 0 => {
                return refuse("has failed and kept no checkpoint: start a job with `millrace run`");
            }
            JobStatus::Finished | JobStatus::Cancelling | JobStatus::Canceled => {
                return refuse(&format!("is {}", record.status));
            }
            _ => {}
        }
        let mut sources = info.view.graph.sources().filter_map(|(.., node)| source(node.kind.native_connector()?).ok());
        if last_state(record).is_none() && sources.any(|source| source.lists_once()) {
            return refuse(
                "has no checkpoint yet, and a new job might begin elsewhere in its input: cancel it, and run the new \
                 bundle from the position that you want",
            );
        }
        Ok(())
    }
}
