//! Stores the declaration of a mirror that was started as a plain job, as releases 0.4 to 0.7 could. The job and its
//! state stay as they are.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_graph::JobGraph;
use millrace_job_core::declared::{Declaration, Kind, Run, Version};
use millrace_metadata_core::{JobRecord, MetadataState};
use millrace_rest_api::MirrorDefinition;
use millrace_types::{JobId, TenantId};

use super::derived::{definition_of, is_mirror_bundle, name_in};
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::job::run_settings::RECOVERY_PATH;
use crate::mirrors::plan::{MirrorPlan, Snapshots};
use crate::mirrors::service::TenantMirrors;
use crate::mirrors::stored::{self, Mirror};

/// Returns a tenant's plain jobs that look like mirrors. This needs no request to the storage.
pub(crate) fn unnamed_mirror_jobs<'a>(
    state: &'a MetadataState,
    tenant: &'a TenantId,
) -> impl Iterator<Item = &'a Arc<JobRecord>> {
    state.jobs(tenant).filter(move |job| {
        // A run may rename the job, and a user may delete the bundle.
        let is_mirror = name_in(&job.submission.name).is_some()
            || state.bundle(tenant, &job.submission.bundle).is_some_and(|bundle| is_mirror_bundle(bundle));
        is_mirror && DeclaredName::of_job(&job.submission).is_none()
    })
}

/// Returns the job that stands for a mirror: the one that runs, or else the newest.
fn latest(jobs: &[Arc<JobRecord>]) -> Option<&Arc<JobRecord>> {
    jobs.iter().max_by_key(|job| (!job.status.is_terminal(), job.submission.submitted_at))
}

/// Leaves out the jobs of `millrace apply`.
fn own_jobs(jobs: &[Arc<JobRecord>]) -> impl Iterator<Item = JobId> {
    let is_own =
        |job: &&Arc<JobRecord>| DeclaredName::of_job(&job.submission).is_none_or(|owner| owner.kind() == Kind::Mirror);
    jobs.iter().filter(is_own).map(|job| job.submission.id)
}

fn plan_of(name: &str, job: &JobRecord) -> Option<(MirrorDefinition, MirrorPlan)> {
    let graph: JobGraph = postcard::from_bytes(&job.submission.job_graph).ok()?;
    let nodes = graph.vertices.iter().flat_map(|vertex| &vertex.nodes).map(|(_, node)| node);
    let definition = definition_of(name, nodes, &job.submission.settings)?;
    let plan = MirrorPlan::new(name, &definition, &Snapshots::default()).ok()?;
    Some((definition, plan))
}

impl TenantMirrors {
    /// Adopts all mirrors, again if a plain job has resumed one, and stores the ends of adopted jobs.
    pub(crate) async fn adopt_mirrors(&self) -> Result<(), DispatcherError> {
        for (name, jobs) in self.jobs_by_mirror().await? {
            Box::pin(self.adopt(&name, &jobs)).await?;
        }
        Ok(())
    }

    async fn adopt(&self, name: &DeclaredName, jobs: &[Arc<JobRecord>]) -> Result<(), DispatcherError> {
        let Some(job) = latest(jobs).filter(|job| DeclaredName::of_job(&job.submission).is_none()) else {
            return Ok(());
        };
        let (revision, declaration) = self.named_jobs().read_declaration(name).await?;
        if declaration.change.is_some() {
            return Ok(());
        }

        let is_due = match &declaration.current {
            None => self.is_unremoved(jobs).await?,
            Some(run) if run.end.is_none() => false,
            Some(run) if run.job == job.submission.id => {
                return self.named_jobs().store_declaration(name, revision, &declaration).await;
            }
            // An earlier job may lack exclusions that the mirror has got since.
            Some(run) => !job.status.is_terminal() || run.ended_at.is_some_and(|at| at <= job.submission.submitted_at),
        };
        if is_due && let Some(mut adopted) = self.adopted(name, job, declaration) {
            // A removal finds the savepoints of the earlier jobs by their ids.
            if let Some(entry) = adopted.history.entries.last_mut() {
                let earlier = own_jobs(jobs).filter(|job| !entry.jobs.contains(job));
                entry.jobs = earlier.chain(entry.jobs.iter().copied()).collect();
            }
            self.named_jobs().store_declaration(name, revision, &adopted).await?;
        }
        Ok(())
    }

    /// Refuses a change that would miss another job that runs the mirror.
    pub(super) async fn check_no_second_job(&self, mirror: &Mirror) -> Result<(), DispatcherError> {
        let name = &mirror.name;
        let own = mirror.declaration.current.as_ref().map(|run| run.job);
        let own_plan = mirror.plan()?;

        for job in self.jobs_by_mirror().await?.remove(name).unwrap_or_default() {
            let id = job.submission.id;
            let is_own = own == Some(id) || DeclaredName::of_job(&job.submission).as_ref() == Some(name);
            let shares_slot = || plan_of(&name.name, &job).is_some_and(|(_, plan)| plan.shares_slot_with(&own_plan));
            if !is_own && !job.status.is_terminal() && shares_slot() {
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

    /// Returns a mirror's jobs in the history, including those from before its adoption.
    pub(super) async fn jobs_of_mirror(&self, name: &DeclaredName) -> Result<BTreeSet<JobId>, DispatcherError> {
        Ok(own_jobs(&self.jobs_by_mirror().await?.remove(name).unwrap_or_default()).collect())
    }

    async fn jobs_by_mirror(&self) -> Result<BTreeMap<DeclaredName, Vec<Arc<JobRecord>>>, DispatcherError> {
        let mut by_mirror: BTreeMap<DeclaredName, Vec<Arc<JobRecord>>> = BTreeMap::new();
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
