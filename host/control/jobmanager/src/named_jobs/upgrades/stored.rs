//! Stores each upgrade as a declaration, so that any leader completes it and knows its outcome.

use millrace_job_core::Retention;
use millrace_job_core::declared::{
    Change, DEFAULT_TIMEOUT_MS, Declaration, FinishedUpgrade, Run, Stage, TIMEOUT_MS, Upgrade, Version,
};
use millrace_types::{JobId, TriggerId};

use super::{UpgradeRequest, required_parallelism};
use crate::dispatcher::jobs::{JobInfo, RunRequest};
use crate::error::DispatcherError;
use crate::job::declared_name::{DeclaredName, UPGRADES};
use crate::job::operations::{Kind, Outcome};
use crate::job::run_settings::{RECOVERY_PATH, RETENTION, with_overrides};
use crate::job_master::inbox::PendingUpgrade;
use crate::named_jobs::service::TenantNamedJobs;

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
        definition: None,
        deployed_at: submission.env.deployed_at,
    };
    let from = submission.settings.get(RECOVERY_PATH).cloned();
    Run::new(submission.id, version, from)
}

/// Returns the version that an upgrade asks for.
fn version_of(current: &Run, request: &UpgradeRequest, run: RunRequest) -> Version {
    Version {
        bundle: request.bundle.clone(),
        args: run.args,
        env: run.env,
        deployed_at: run.deployed_at,
        parallelism: run.parallelism,
        options: run.options,
        allow_non_restored_state: request.allow_non_restored_state,
        timeout_ms: request.timeout_ms.unwrap_or(DEFAULT_TIMEOUT_MS),
        ..current.version.clone()
    }
}

impl TenantNamedJobs {
    /// Stores an upgrade, and begins to carry it out. Without a reason, it resumes from the job's last checkpoint.
    pub(super) async fn accept_upgrade(
        &self,
        info: &JobInfo,
        request: UpgradeRequest,
        run: RunRequest,
        reason: Option<String>,
    ) -> Result<TriggerId, DispatcherError> {
        let (current, was_running) = (run_of(info), !info.record.status.is_terminal());
        let (name, is_from_checkpoint) = (DeclaredName::of_upgrade(current.job), reason.is_none());
        let mut to = version_of(&current, &request, run);
        if !TIMEOUT_MS.contains(&to.timeout_ms) {
            return Err(DispatcherError::Invalid("the timeout has to be between 1 s and 1 d".to_owned()));
        }
        // The repair may be wrong, too.
        if is_from_checkpoint && self.service.options.checkpoints.retention == Retention::NoExternalized {
            to.options.entry(RETENTION.to_owned()).or_insert_with(|| "DELETE_ON_CANCELLATION".to_owned());
        }
        self.request_of(&name, &to, None)?;
        self.dispatcher()
            .quotas()
            .check_state_beside(info.record.checkpoints.last().map(|newest| newest.folder.as_str()))
            .await?;
        let (revision, earlier) = self.declaration_store().read(&name).await?;
        self.check_not_replaced(current.job).await?;
        let [id, spare] = [rand::random(), rand::random()].map(JobId::from_bytes);
        let state = info.record.checkpoints.last().map(|newest| &newest.folder).or(current.from.as_ref());
        if let Some(state) = state.filter(|_| !was_running) {
            self.check_not_resumed(state, current.job, id).await?;
        }

        let trigger = request.trigger.unwrap_or_else(|| TriggerId::from_bytes(rand::random()));
        let reason = reason.unwrap_or_else(|| "an upgrade from the last checkpoint was requested".to_owned());
        let upgrade = Upgrade { is_from_checkpoint, target: request.target, ..Upgrade::new(trigger, reason) };
        let change = Change {
            id,
            spare,
            to: Some(to),
            was_running,
            removes: false,
            is_one_way: false,
            restarts: false,
            stage: Stage::Accepted,
        };
        self.start_change(&name, revision, &self.next_upgrade(earlier, current, change, upgrade), None).await?;
        Ok(trigger)
    }

    /// Stores an upgrade that keeps its job, and passes it to the JobMaster.
    pub(super) async fn accept_upgrade_in_place(
        &self,
        info: &JobInfo,
        request: &UpgradeRequest,
        run: RunRequest,
        order: PendingUpgrade,
    ) -> Result<TriggerId, DispatcherError> {
        let job = info.view.job;
        let name = DeclaredName::of_upgrade(job);
        let trigger = request.trigger.unwrap_or_else(|| TriggerId::from_bytes(rand::random()));
        let (revision, earlier) = self.declaration_store().read(&name).await?;
        if earlier.upgrade.as_ref().is_some_and(|upgrade| upgrade.trigger == trigger) {
            return Ok(trigger);
        }
        if earlier.change.is_some() {
            self.settle(name);
            let text = format!("another upgrade of job {job} is in progress: try again when it has ended");
            return Err(DispatcherError::Conflict(text));
        }

        // An earlier upgrade may have replaced the code while this one was planned.
        let current = run_of(&self.dispatcher().running(job)?);
        let to = Some(version_of(&current, request, run));
        let id = JobId::from_bytes(rand::random());
        let change = Change {
            id,
            spare: id,
            to,
            was_running: true,
            removes: false,
            is_one_way: false,
            restarts: false,
            stage: Stage::Upgrading,
        };

        let reason = order.restart_because.clone().unwrap_or_default();
        let upgrade = Upgrade { keeps_job: true, ..Upgrade::new(trigger, reason) };
        self.start_change(&name, revision, &self.next_upgrade(earlier, current, change, upgrade), Some(order)).await?;
        Ok(trigger)
    }

    /// Returns the declaration of a job's next upgrade, which remembers the earlier ones.
    fn next_upgrade(&self, earlier: Declaration, current: Run, change: Change, mut upgrade: Upgrade) -> Declaration {
        upgrade.earlier = earlier.finished_upgrades();
        let tried = earlier
            .upgrade
            .into_iter()
            .flat_map(|upgrade| upgrade.jobs)
            .filter(|job| self.dispatcher().job(*job).is_ok());
        upgrade.jobs = tried.chain([current.job, change.id, change.spare]).collect();

        Declaration { current: Some(current), change: Some(change), upgrade: Some(upgrade), ..Declaration::default() }
    }

    /// Passes a declaration's upgrade to the JobMaster. Only the first call of a leader has an effect.
    pub(in crate::named_jobs) async fn send_upgrade(
        &self,
        declaration: &Declaration,
        order: PendingUpgrade,
    ) -> Result<(), DispatcherError> {
        if let Declaration { current: Some(run), change: Some(change), upgrade: Some(upgrade), .. } = declaration {
            let may_drop_state = change.to.as_ref().is_some_and(|to| to.allow_non_restored_state);
            self.dispatcher().ask(run.job, Kind::Upgrade, Some(upgrade.trigger), order.asked(may_drop_state)).await?;
        }
        Ok(())
    }

    /// Notes the JobMaster's answer to an upgrade that keeps its job. A new leader first repeats the request.
    pub(in crate::named_jobs) async fn upgrade_in_place(
        &self,
        name: &DeclaredName,
        job: JobId,
        to: &Version,
        declaration: &mut Declaration,
    ) -> Result<(), DispatcherError> {
        let incomplete = || DispatcherError::Internal(format!("the declaration {name} has no upgrade"));
        let mut upgrade = declaration.upgrade.clone().ok_or_else(incomplete)?;
        let record = self.dispatcher().job(job)?.record;

        if self.dispatcher().outcome(Some(job), upgrade.trigger, Kind::Upgrade).is_err() {
            let mut order =
                self.dispatcher().order(&record, &to.bundle, &self.request_of(name, to, Some(job))?).await?;
            if !upgrade.reason.is_empty() {
                order.restart_because = Some(upgrade.reason.clone());
            }
            self.send_upgrade(declaration, order).await?;
        }

        declaration.unverified = match self.dispatcher().ended(job, upgrade.trigger, Kind::Upgrade).await? {
            Outcome::Upgraded { checkpoint, unverified } => {
                upgrade.checkpoint = checkpoint;
                unverified
            }
            Outcome::RestartNeeded { reason, unverified } => {
                upgrade.reason = reason;
                unverified
            }
            other => return Err(DispatcherError::Internal(format!("an upgrade has ended with {other:?}"))),
        };
        declaration.upgrade = Some(upgrade);

        // A named job gets the new code as a version in its history.
        if let Some(named) = DeclaredName::of_job(&record.submission) {
            self.settle(named);
        }
        Ok(())
    }

    async fn upgrades(&self) -> Result<Vec<(DeclaredName, Declaration)>, DispatcherError> {
        self.declaration_store().summaries(|name| name.owner() == UPGRADES).await
    }

    /// Refuses a job whose state another one has or is about to get. Both would write the same output.
    async fn check_not_replaced(&self, job: JobId) -> Result<(), DispatcherError> {
        for (_, Declaration { current, change, upgrade, .. }) in self.upgrades().await? {
            let heir = current.map(|run| run.job).filter(|heir| *heir != job && self.dispatcher().job(*heir).is_ok());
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
        let in_memory = self.dispatcher().outcome(Some(job), trigger, Kind::Upgrade);
        if matches!(in_memory, Ok(None)) {
            return in_memory;
        }

        // Until an outcome is stored, the next leader might come to another one.
        let declaration = self.current_declaration(&DeclaredName::of_upgrade(job)).await?;
        if let Some(finished) = declaration.finished_upgrades().into_iter().find(|upgrade| upgrade.trigger == trigger) {
            return Ok(Some(self.outcome_of(job, finished)));
        }
        if declaration.upgrade.is_some_and(|upgrade| upgrade.trigger == trigger) {
            return Ok(None);
        }
        in_memory
    }

    fn outcome_of(&self, upgraded: JobId, finished: FinishedUpgrade) -> Outcome {
        let FinishedUpgrade { reason, keeps_job, checkpoint, job, from, unverified, failure, .. } = finished;
        let runs = self.dispatcher().job(job).is_ok_and(|info| !info.record.status.is_terminal());

        match failure.map(Box::new) {
            None if !keeps_job => Outcome::Replaced { reason, location: from.unwrap_or_default(), job, unverified },
            None if reason.is_empty() => Outcome::Upgraded { checkpoint, unverified },
            None => Outcome::RestartNeeded { reason, unverified },
            Some(failure) if keeps_job || (runs && job == upgraded) => Outcome::Failed(failure),
            Some(failure) => Outcome::TakenBack { failure, job: runs.then_some(job) },
        }
    }

    /// Deletes the declarations of upgrades whose ended jobs the cluster has forgotten.
    pub(crate) async fn forget_upgrades(&self) -> Result<(), DispatcherError> {
        for (name, _) in self.upgrades().await? {
            let (revision, Declaration { current, change, upgrade, .. }) = self.declaration_store().read(&name).await?;
            let heir = current.map(|run| run.job).filter(|heir| DeclaredName::of_upgrade(*heir) != name);
            let Some(upgrade) = upgrade.filter(|_| change.is_none()) else { continue };
            if upgrade.jobs.iter().all(|job| Some(*job) == heir || self.dispatcher().job(*job).is_err()) {
                self.remove_declaration(&name, revision).await?;
            }
        }
        Ok(())
    }
}
