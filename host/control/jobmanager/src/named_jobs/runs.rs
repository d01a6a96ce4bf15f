//! The jobs of a declaration: how they are submitted, and what has become of them.

use std::collections::BTreeMap;

use millrace_graph::{JobGraph, JobVertex};
use millrace_job_core::declared::{Declaration, Kind, Run, Version};
use millrace_job_core::replacing::{JobFacts, Jobs};
use millrace_metadata_core::JobSubmission;
use millrace_types::{ExecutionState, JobId, JobStatus, Quota, TriggerId};

use crate::checkpoints::checkpoint_folders::restore_folder;
use crate::clock;
use crate::dispatcher::jobs::{JobInfo, RunRequest};
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::job::interface::Interface;
use crate::job::operations;
use crate::job::run_settings::{RECOVERY_PATH, RunSettings, begin_with, declared_options, with_overrides};
use crate::job::views::root_failure;
use crate::named_jobs::service::TenantNamedJobs;

fn head(vertex: &JobVertex) -> Option<&String> {
    vertex.nodes.first().map(|(_, node)| &node.uid)
}

impl Jobs for TenantNamedJobs {
    fn job(&self, job: JobId) -> Option<JobFacts> {
        let JobInfo { record, view } = self.dispatcher().job(job).ok()?;
        let mut tasks = view.vertices.iter().flat_map(|vertex| &vertex.subtasks);
        let required = view.graph.vertices.iter().zip(&record.requirements);
        let waiting = || {
            let waiting = view.waiting.as_ref()?;
            let dispatcher = self.dispatcher();
            match dispatcher.quotas().waits_for_quota(&view).or_else(|| dispatcher.waits_for_task_managers(&view)) {
                Some(obstacle) => Some(format!("it {waiting}; {obstacle}")),
                None => Some(format!("it {waiting}")),
            }
        };
        let checkpoint = || Some(view.checkpoints.latest_failed.as_ref()?.failure.as_deref()?.to_owned());
        let interface = Interface::of(&record.submission);
        Some(JobFacts {
            status: record.status,
            ended_at: record.ended_at(),
            bundle: record.submission.bundle.clone(),
            args: record.submission.args.clone(),
            env: record.submission.env.variables.clone(),
            is_healthy: view.status == JobStatus::Running
                && tasks.all(|task| matches!(task.state, ExecutionState::Running | ExecutionState::Finished)),
            is_periodic: view.checkpoints.options.interval_ms.is_some(),
            is_checkpointing: view.checkpoints.counts.in_progress > 0,
            progressed_at: view.checkpoints.progressed_at,
            restarts: view.restarts,
            newest: record.checkpoints.last().map(|newest| (newest.kind, newest.folder.clone())),
            scaled: required.filter_map(|(vertex, (_, upper))| Some((head(vertex)?.clone(), *upper))).collect(),
            trouble: root_failure(&view)
                .map(|failure| interface.adapt(&failure).to_string())
                .or_else(waiting)
                .or_else(checkpoint),
            remedies: root_failure(&view).map(|failure| failure.remedy_codes).unwrap_or_default(),
        })
    }

    fn has_requested_upgrade(&self, job: JobId, trigger: TriggerId) -> bool {
        self.dispatcher().outcome(Some(job), trigger, operations::Kind::Upgrade).is_ok()
    }
}

impl TenantNamedJobs {
    /// Notes what has become of a declaration's job.
    pub(crate) fn update(&self, name: &DeclaredName, declaration: &mut Declaration) {
        // Rewriting a finished upgrade could collide with the next one.
        if name.kind() == Kind::Upgrade && declaration.change.is_none() {
            return;
        }

        let Some(run) = &mut declaration.current else { return };
        // Somebody may have upgraded the job by hand. During a change, the run keeps the version to go back to.
        if let (None, None, Ok(job)) = (&declaration.change, &run.end, self.dispatcher().job(run.job)) {
            let submission = &job.record.submission;
            if submission.bundle != run.version.bundle {
                (run.version.bundle, run.version.content) = (submission.bundle.clone(), None);
            }
            run.version.args.clone_from(&submission.args);
            run.version.env.clone_from(&submission.env.variables);
            if name.rules().keeps_deployment_time && submission.env.deployed_at.is_some() {
                run.version.deployed_at = submission.env.deployed_at;
            }
        }
        run.note_end(self);

        if declaration.change.is_none() && name.rules().keeps_history {
            declaration.history.adopt(run.job, &run.version, clock::now());
        }
    }

    /// Returns the request that runs a version without state. Checks its options.
    pub(crate) fn request_of(
        &self,
        name: &DeclaredName,
        version: &Version,
        replaces: Option<JobId>,
    ) -> Result<RunRequest, DispatcherError> {
        let mut options = version.options.clone();
        if name.kind() != Kind::Upgrade {
            // A mirror's job has the name of its graph, which also names the database.
            let job_name = if name.kind() == Kind::Mirror { None } else { Some(name.name.as_str()) };
            options = declared_options(options, job_name, name.to_string())?;
        }
        let request = RunRequest {
            args: version.args.clone(),
            env: version.env.clone(),
            deployed_at: version.deployed_at,
            parallelism: version.parallelism,
            options,
            replaces,
            ..RunRequest::default()
        };
        request.check_size()?;
        RunSettings::parse(&request.options)?.job_options(&self.service.options)?;
        Ok(request)
    }

    /// Returns the graph of a run; `None` if its job is forgotten, and its version can no longer be planned.
    pub(super) async fn graph_of(&self, name: &DeclaredName, run: &Run) -> Result<Option<JobGraph>, DispatcherError> {
        if let Ok(job) = self.dispatcher().job(run.job) {
            return postcard::from_bytes::<JobGraph>(&job.record.submission.job_graph)
                .map(Some)
                .map_err(|error| DispatcherError::Internal(format!("the stored graph cannot be read: {error}")));
        }

        // The job of a paused name may have left the history.
        match self.dispatcher().plan(&run.version.bundle, &self.request_of(name, &run.version, None)?).await {
            Ok(plan) => Ok(Some(plan.job_graph)),
            Err(error) if error.is_retryable() => Err(error),
            Err(_) => Ok(None),
        }
    }

    /// Refuses the state of an ended job if its owner has since started another job than `heir` from it.
    pub(super) async fn check_not_resumed(&self, from: &str, ended: JobId, heir: JobId) -> Result<(), DispatcherError> {
        let options = &self.service.options;
        let ended_at = self.dispatcher().job(ended).ok().and_then(|ended| ended.record.ended_at());
        let Ok(state) = restore_folder(options, &self.tenant, from).await else { return Ok(()) };
        for other in self.dispatcher().job_records() {
            let JobSubmission { id, settings, submitted_at, .. } = &other.submission;
            // A cancel deletes a job's checkpoints, and not what they have committed.
            let may_have_written = other.status != JobStatus::Failed || !other.checkpoints.is_empty();
            let is_rival = may_have_written && ![ended, heir].contains(id) && Some(*submitted_at) >= ended_at;
            if let Some(path) = settings.get(RECOVERY_PATH).filter(|_| is_rival)
                && let Ok(began) = restore_folder(options, &self.tenant, path).await
                && began.location == state.location
            {
                return Err(DispatcherError::Conflict(format!(
                    "job {id} has already resumed from {from}, and another job would repeat its output: upgrade that \
                     one instead of starting a second job from this state"
                )));
            }
        }
        Ok(())
    }

    /// Submits the job of a run, unless the cluster has it.
    pub(super) async fn submit(
        &self,
        name: &DeclaredName,
        run: &Run,
        replaces: Option<JobId>,
    ) -> Result<(), DispatcherError> {
        let service = &self.service;
        if self
            .dispatcher()
            .job(run.job)
            .is_ok_and(|job| job.record.status.is_terminal() || self.dispatcher().has_job_master(run.job))
        {
            return Ok(());
        }
        let Run { job, version, from, scaled, .. } = run;
        let is_upgrade = name.kind() == Kind::Upgrade;
        if is_upgrade && let Some((from, replaced)) = from.as_ref().zip(replaces) {
            self.check_not_resumed(from, replaced, *job).await?;
        }
        let mut request = RunRequest { job: Some(*job), ..self.request_of(name, version, replaces)? };
        let scheduler = RunSettings::parse(&request.options)?.scheduler_options(&service.options)?;
        if scheduler.autoscaler().is_some() && !scaled.is_empty() && !is_upgrade {
            let graph = self.dispatcher().plan(&version.bundle, &request).await?.job_graph;
            let quota = [Quota::Parallelism, Quota::Slots]
                .into_iter()
                .filter_map(|quota| self.dispatcher().quotas().quota(quota))
                .min();
            let most = quota.and_then(|quota| u32::try_from(quota).ok()).unwrap_or(u32::MAX);
            let kept = |vertex: &JobVertex| {
                let is_single = vertex.nodes.iter().any(|(_, node)| node.parallelism == Some(1));
                let scaled = head(vertex).and_then(|uid| scaled.get(uid)).filter(|_| !is_single);
                (vertex.id, scaled.map_or(vertex.parallelism, |scaled| vertex.max_parallelism.min(most).min(*scaled)))
            };
            let overrides: BTreeMap<_, _> = graph.vertices.iter().map(kept).collect();
            request.options = with_overrides(request.options, Some(&overrides));
        }
        if let Some(from) = from {
            request.options = begin_with(request.options, from, version.allow_non_restored_state);
        }
        // The quotas of storage were checked before the change. Its own savepoint must not keep the job from running.
        self.dispatcher().run_admitted(&version.bundle, request).await.map(drop)
    }
}
