//! Stores the declaration of a mirror that was started as a plain job. The job and its state stay as they are.
//!
//! Invariant: a mirror of `millrace apply` keeps its owner.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_graph::JobGraph;
use millrace_job_core::declared::{Declaration, Kind, Run, Version};
use millrace_metadata_core::JobRecord;
use millrace_rest_api::MirrorDefinition;
use millrace_types::JobId;

use super::definition::definition_of;
use super::history::is_mirror_bundle;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::job::run_settings::RECOVERY_PATH;
use crate::mirrors::plan::{GRAPH_NAME_PREFIX, MirrorPlan, Snapshots};
use crate::mirrors::service::TenantMirrors;
use crate::mirrors::stored::{self, Mirror};

/// Returns `NAME` for `mirror of DATABASE (NAME)`.
fn name_in(graph_name: &str) -> Option<String> {
    let (_, name) = graph_name.strip_prefix(GRAPH_NAME_PREFIX)?.strip_suffix(')')?.rsplit_once(" (")?;
    Some(name.to_owned())
}

/// Returns the job that stands for a mirror: the one that runs, or else the newest.
fn latest(jobs: &[Arc<JobRecord>]) -> Option<&Arc<JobRecord>> {
    jobs.iter().max_by_key(|job| (!job.status.is_terminal(), job.submission.submitted_at))
}

fn plan_of(name: &str, job: &JobRecord) -> Option<(MirrorDefinition, MirrorPlan)> {
    let graph: JobGraph = postcard::from_bytes(&job.submission.job_graph).ok()?;
    let definition = definition_of(name, &graph, &job.submission.settings)?;
    let plan = MirrorPlan::new(name, &definition, &Snapshots::default()).ok()?;
    Some((definition, plan))
}

fn uses_slot_of(job: &JobRecord, mirror: &Mirror) -> Result<bool, DispatcherError> {
    let own = mirror.plan()?;
    Ok(plan_of(&mirror.name.name, job).is_some_and(|(_, plan)| plan.shares_slot_with(&own)))
}

impl TenantMirrors {
    /// Adopts one mirror, or all of them. An adopted mirror is adopted again if a client has resumed it as a plain job.
    pub(in crate::mirrors) async fn adopt_mirrors(&self, only: Option<&str>) -> Result<(), DispatcherError> {
        for (name, jobs) in self.jobs_by_mirror().await? {
            if only.is_some_and(|only| only != name) {
                continue;
            }
            if let Ok(name) = DeclaredName::of_mirror(&name) {
                Box::pin(self.adopt(&name, &jobs)).await?;
            }
        }
        Ok(())
    }

    async fn adopt(&self, name: &DeclaredName, jobs: &[Arc<JobRecord>]) -> Result<(), DispatcherError> {
        let Some(job) = latest(jobs) else { return Ok(()) };
        let owner = DeclaredName::of_job(&job.submission);
        if owner.as_ref() == Some(name) {
            return Ok(());
        }

        let (revision, declaration) = self.named_jobs().read_declaration(name).await?;
        if declaration.change.is_some() {
            return Ok(());
        }

        let has_taken_over = declaration.current.as_ref().is_some_and(|run| {
            // An earlier job may lack exclusions that the mirror has got since.
            let is_later =
                !job.status.is_terminal() || run.ended_at.is_some_and(|at| at <= job.submission.submitted_at);
            run.end.is_some() && run.job != job.submission.id && is_later
        });

        if owner.is_some() {
            // The slot and the state are those of `millrace apply` now, so a removal must not touch them.
            if has_taken_over
                && let Some(mirror) = Mirror::of(name.clone(), declaration)?
                && uses_slot_of(job, &mirror)?
            {
                self.named_jobs().remove_declaration(name).await?;
            }
            return Ok(());
        }

        let is_unknown = declaration.current.is_none() && self.is_unremoved(jobs).await?;
        if (has_taken_over || is_unknown)
            && let Some(adopted) = self.adopted(name, job, declaration)
        {
            self.named_jobs().store_declaration(name, revision, &adopted).await?;
        }
        Ok(())
    }

    /// Refuses a change that would miss a plain job, which a client has started at the same moment as the mirror's own.
    pub(in crate::mirrors) async fn check_no_second_job(&self, mirror: &Mirror) -> Result<(), DispatcherError> {
        let name = &mirror.name;
        let own = mirror.declaration.current.as_ref().map(|run| run.job);

        for job in self.jobs_by_mirror().await?.remove(&name.name).unwrap_or_default() {
            let id = job.submission.id;
            let is_own = own == Some(id) || DeclaredName::of_job(&job.submission).as_ref() == Some(name);
            if !is_own && !job.status.is_terminal() && uses_slot_of(&job, mirror)? {
                return Err(DispatcherError::Conflict(format!(
                    "a second job runs the mirror {}: end it with `millrace cancel {id}`, and try again",
                    name.name
                )));
            }
        }
        Ok(())
    }

    /// Returns `None` if the job has only the name of a mirror.
    fn adopted(&self, name: &DeclaredName, job: &JobRecord, mut declaration: Declaration) -> Option<Declaration> {
        let submission = &job.submission;
        let (definition, plan) = plan_of(&name.name, job)?;

        let version = Version {
            args: submission.args.clone(),
            generation: declaration.current.as_ref().map_or(0, |run| run.version.generation),
            ..stored::version(submission.bundle.clone(), &plan, &definition, &Snapshots::default()).ok()?
        };
        declaration.current = Some(Run::new(submission.id, version, submission.settings.get(RECOVERY_PATH).cloned()));
        declaration.concluded = None;
        declaration.history.is_paused = false;
        self.named_jobs().update(name, &mut declaration);
        Some(declaration)
    }

    /// Removing a mirror deletes its savepoints and checkpoints, but leaves its jobs in the history.
    async fn is_unremoved(&self, jobs: &[Arc<JobRecord>]) -> Result<bool, DispatcherError> {
        if jobs.iter().any(|job| !job.status.is_terminal()) {
            return Ok(true);
        }

        let saved: BTreeSet<JobId> =
            self.dispatcher().savepoints().await?.iter().filter_map(|savepoint| savepoint.job).collect();
        Ok(jobs.iter().any(|job| saved.contains(&job.submission.id)))
    }

    /// Refuses a name whose replication slot belongs to a job of `millrace apply`.
    pub(in crate::mirrors) async fn check_mirror_is_not_applied(
        &self,
        name: &DeclaredName,
    ) -> Result<(), DispatcherError> {
        let jobs = self.jobs_by_mirror().await?.remove(&name.name).unwrap_or_default();
        let owner = latest(&jobs).and_then(|job| DeclaredName::of_job(&job.submission));

        if let Some(owner) = owner.filter(|owner| owner != name)
            && self.is_unremoved(&jobs).await?
        {
            return Err(DispatcherError::Conflict(format!(
                "`millrace apply` manages the mirror {} as {owner}: change it through its jobs file",
                name.name
            )));
        }
        Ok(())
    }

    /// Returns a mirror's jobs in the history, including those from before its adoption.
    pub(in crate::mirrors) async fn jobs_of_mirror(&self, name: &str) -> Result<BTreeSet<JobId>, DispatcherError> {
        let jobs = self.jobs_by_mirror().await?.remove(name).unwrap_or_default();
        let is_own = |job: &&Arc<JobRecord>| {
            DeclaredName::of_job(&job.submission).is_none_or(|owner| owner.kind() == Kind::Mirror)
        };
        Ok(jobs.iter().filter(is_own).map(|job| job.submission.id).collect())
    }

    async fn jobs_by_mirror(&self) -> Result<BTreeMap<String, Vec<Arc<JobRecord>>>, DispatcherError> {
        let mut by_mirror: BTreeMap<String, Vec<Arc<JobRecord>>> = BTreeMap::new();
        for job in self.dispatcher().job_records() {
            let submission = &job.submission;
            let mut name = name_in(&submission.name);

            // `millrace apply` and `pipeline.name` rename the job, but not the graph in its bundle.
            if name.is_none()
                && self.dispatcher().bundle(&submission.bundle).is_ok_and(|bundle| is_mirror_bundle(&bundle))
            {
                let graph = self.dispatcher().manifest(&submission.bundle).await?.graph;
                name = graph.and_then(|graph| name_in(&graph.name?));
            }
            if let Some(name) = name {
                by_mirror.entry(name).or_default().push(job);
            }
        }
        Ok(by_mirror)
    }
}
