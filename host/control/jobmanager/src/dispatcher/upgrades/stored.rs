//! Upgrades that need a new job. Each is stored as a declaration, which is then carried out like one of `millrace apply`.

use std::collections::BTreeSet;

use millrace_job_core::Retention;
use millrace_job_core::declared::{Change, Declaration, Run, Stage, TIMEOUT_MS, Upgrade, Version};
use millrace_types::{Failure, FailureKind, JobId, TriggerId};

use super::{UpgradeRequest, required_parallelism};
use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::jobs::{JobInfo, RunRequest};
use crate::error::DispatcherError;
use crate::job::declaration_store::DeclaredName;
use crate::job::operations::{Kind, Outcome};
use crate::job::run_settings::{RECOVERY_PATH, RETENTION, with_overrides};

/// The default time in which the new job has to complete a checkpoint.
const DEFAULT_TIMEOUT_MS: u64 = 300_000;

/// Returns a job as the run to go back to.
fn run_of(info: &JobInfo) -> Run {
    let submission = &info.record.submission;
    let options = match required_parallelism(info, &info.view.graph) {
        Some(required) => with_overrides(submission.settings.clone(), Some(&required)),
        None => submission.settings.clone(),
    };
    let version = Version {
        bundle: submission.bundle.clone(),
        content: None,
        rebinds: false,
        args: submission.args.clone(),
        env: submission.env.variables.clone(),
        parallelism: Some(submission.default_parallelism),
        options,
        generation: 0,
        start_from: None,
        // It has run with that state.
        allow_non_restored_state: true,
        timeout_ms: DEFAULT_TIMEOUT_MS,
    };
    let from = submission.settings.get(RECOVERY_PATH).cloned();
    Run { job: submission.id, version, from, scaled: Default::default(), end: None }
}

impl TenantDispatcher {
    /// Stores an upgrade, and begins to carry it out. Without a reason, it goes on from the job's last checkpoint.
    pub(super) async fn accept_upgrade(
        &self,
        info: &JobInfo,
        request: UpgradeRequest,
        run: RunRequest,
        reason: Option<String>,
    ) -> Result<TriggerId, DispatcherError> {
        let (current, was_running) = (run_of(info), !info.record.status.is_terminal());
        let (name, is_from_checkpoint) = (DeclaredName::of_upgrade(current.job), reason.is_none());
        let mut to = Version {
            bundle: request.bundle,
            args: run.args,
            env: run.env,
            parallelism: run.parallelism,
            options: run.options,
            allow_non_restored_state: request.allow_non_restored_state,
            timeout_ms: request.timeout_ms.unwrap_or(DEFAULT_TIMEOUT_MS),
            ..current.version.clone()
        };
        if !TIMEOUT_MS.contains(&to.timeout_ms) {
            return Err(DispatcherError::Invalid("the timeout has to be between 1 s and 1 d".to_owned()));
        }
        // The repair may be wrong, too.
        if is_from_checkpoint && self.services.options.checkpoints.retention == Retention::NoExternalized {
            to.options.entry(RETENTION.to_owned()).or_insert_with(|| "DELETE_ON_CANCELLATION".to_owned());
        }
        self.request_of(&name, &to, None)?;
        self.quotas().check_state_beside(info.record.checkpoints.last().map(|newest| newest.folder.as_str())).await?;
        if was_running {
            self.quotas().check_place()?;
        }
        let (revision, earlier) = self.declaration_store().read(&name).await?;
        self.check_not_replaced(current.job).await?;
        let [id, spare] = [rand::random(), rand::random()].map(JobId::from_bytes);
        let state = info.record.checkpoints.last().map(|newest| &newest.folder).or(current.from.as_ref());
        if let Some(state) = state.filter(|_| !was_running) {
            self.check_not_resumed(state, current.job, id).await?;
        }
        let tried = earlier.upgrade.into_iter().flat_map(|upgrade| upgrade.jobs).filter(|job| self.job(*job).is_ok());
        let trigger = request.trigger.unwrap_or_else(|| TriggerId::from_bytes(rand::random()));
        let upgrade = Upgrade {
            trigger,
            jobs: tried.chain([current.job, id, spare]).collect::<BTreeSet<_>>(),
            reason: reason.unwrap_or_else(|| "an upgrade from the last checkpoint was requested".to_owned()),
            is_from_checkpoint,
            target: request.target,
            refusal: None,
        };
        let change = Some(Change { id, spare, to: Some(to), was_running, stage: Stage::Accepted });
        let declaration =
            Declaration { current: Some(current), change, upgrade: Some(upgrade), ..Declaration::default() };
        let written = self.declaration_store().write(&name, revision, &declaration).await;
        // After an error it may be stored all the same.
        self.settle(name);
        written.map(|()| trigger)
    }

    /// Refuses a job whose state another one has or is about to get. Both would write the same output.
    async fn check_not_replaced(&self, job: JobId) -> Result<(), DispatcherError> {
        for (_, Declaration { current, change, upgrade, .. }) in self.declaration_store().upgrades().await? {
            let heir = current.map(|run| run.job).filter(|heir| *heir != job && self.job(*heir).is_ok());
            let why = match (change, heir) {
                _ if upgrade.is_none_or(|upgrade| !upgrade.jobs.contains(&job)) => continue,
                (Some(_), _) => "is part of an upgrade that is under way: try again when that has ended".to_owned(),
                (None, Some(heir)) => format!("was already replaced by job {heir}: upgrade that one"),
                (None, None) => continue,
            };
            return Err(DispatcherError::Conflict(format!("job {job} {why}")));
        }
        Ok(())
    }

    /// Returns the outcome of an upgrade; `None` while it is under way.
    pub async fn upgrade_outcome(&self, job: JobId, trigger: TriggerId) -> Result<Option<Outcome>, DispatcherError> {
        let unknown = match self.outcome(Some(job), trigger, Kind::Upgrade) {
            Err(unknown) => unknown,
            known => return known,
        };
        let name = DeclaredName::of_upgrade(job);
        let (_, Declaration { current, change, concluded, upgrade, unverified }) =
            self.declaration_store().read(&name).await?;
        let (upgrade, run) = upgrade.filter(|upgrade| upgrade.trigger == trigger).zip(current).ok_or(unknown)?;
        if change.is_some() {
            // Does nothing if the change is being carried out.
            self.settle(name);
            return Ok(None);
        }
        let Some(error) = concluded.and_then(|(_, error)| error) else {
            return Ok(Some(Outcome::Replaced {
                reason: upgrade.reason,
                location: run.from.unwrap_or_default(),
                job: run.job,
                unverified,
            }));
        };
        let failure = Box::new(upgrade.refusal.unwrap_or_else(|| Failure::new(FailureKind::Checkpoint, error)));
        let runs = self.job(run.job).is_ok_and(|info| !info.record.status.is_terminal());
        Ok(Some(match runs.then_some(run.job) {
            Some(same) if same == job => Outcome::Failed(failure),
            job => Outcome::TakenBack { failure, job },
        }))
    }

    /// Deletes the declarations of upgrades whose ended jobs the cluster has forgotten.
    pub(in crate::dispatcher) async fn forget_upgrades(&self) -> Result<(), DispatcherError> {
        for (name, Declaration { current, change, upgrade, .. }) in self.declaration_store().upgrades().await? {
            let heir = current.map(|run| run.job).filter(|heir| DeclaredName::of_upgrade(*heir) != name);
            let Some(upgrade) = upgrade.filter(|_| change.is_none()) else { continue };
            if upgrade.jobs.iter().all(|job| Some(*job) == heir || self.job(*job).is_err()) {
                self.declaration_store().remove(&name).await?;
            }
        }
        Ok(())
    }
}
