//! Accepts upgrades, which replace the code of a job that is given by its id.
//!
//! Invariant: a refused request leaves the job unchanged.

mod stored;

use std::collections::BTreeMap;

use millrace_graph::{JobGraph, JobVertex};
use millrace_job_core::declared::Kind;
use millrace_types::{BundleId, JobId, TriggerId, VertexId};

use crate::clock;
use crate::dispatcher::jobs::{JobInfo, RunRequest};
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::job::run_settings::with_overrides;
use crate::named_jobs::service::TenantNamedJobs;
use crate::planning::programs;

/// A request for an upgrade.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UpgradeRequest {
    /// The bundle with the new code.
    pub bundle: BundleId,
    /// New arguments of the application; by default those of the running job.
    pub args: Option<Vec<String>>,
    /// Replaces all environment variables; by default the job keeps them.
    pub env: Option<BTreeMap<String, String>>,
    /// New default parallelism of operators; `None`: unchanged.
    pub parallelism: Option<u32>,
    /// Whether a restart may drop the state of operators that the new code does not have.
    pub allow_non_restored_state: bool,
    /// Whether the upgrade may stop the job with a savepoint and start a new job from that savepoint.
    pub may_restart: bool,
    /// Parent folder of that savepoint; by default the run's or the cluster's folder of savepoints.
    pub target: Option<String>,
    /// Set to end the job and go on from its last checkpoint, with these changes of its options.
    pub from_checkpoint: Option<BTreeMap<String, String>>,
    /// The time in which a new job has to complete a checkpoint, in milliseconds.
    pub timeout_ms: Option<u64>,
    /// The trigger id with which the client polls the outcome; random by default.
    pub trigger: Option<TriggerId>,
}

impl TenantNamedJobs {
    /// Requests an upgrade. If the graph keeps its shape, the code changes at a barrier. Otherwise the job restarts
    /// from a savepoint. If the request forbids that restart, this only checks whether the job's state fits the new
    /// code. A repeated request with the same id does nothing.
    pub async fn upgrade(&self, job: JobId, request: UpgradeRequest) -> Result<TriggerId, DispatcherError> {
        if let Some(trigger) = request.trigger
            && self.upgrade_outcome(job, trigger).await.is_ok()
        {
            return Ok(trigger);
        }
        let is_rescue = request.from_checkpoint.is_some();
        let info = if is_rescue { self.dispatcher().job(job)? } else { self.dispatcher().running(job)? };
        let submission = &info.record.submission;
        let mut options = submission.settings.clone();
        options.extend(request.from_checkpoint.clone().into_iter().flatten());
        let args = match request.args.clone() {
            Some(args) if self.dispatcher().runs_program(&request.bundle).await? => {
                programs::upgraded_args(&submission.args, args)
            }
            Some(args) => args,
            None => submission.args.clone(),
        };
        let env = request.env.clone().unwrap_or_else(|| submission.env.variables.clone());
        let has_same_code = request.bundle.digest() == submission.bundle.digest();
        let computes_alike = has_same_code && args == submission.args && env == submission.env.variables;
        let run = RunRequest {
            args,
            env,
            deployed_at: if computes_alike { submission.env.deployed_at } else { Some(clock::now()) },
            parallelism: Some(request.parallelism.unwrap_or(submission.default_parallelism)),
            // A parallelism in this request replaces the earlier per-vertex overrides.
            options: if request.parallelism.is_some() { with_overrides(options, None) } else { options },
            replaces: Some(job),
            ..RunRequest::default()
        };
        let mut order = self.dispatcher().order(&info.record, &request.bundle, &run).await?;
        let mut required = info.record.requirements.iter().zip(&order.code.graph.vertices);
        if request.parallelism.is_some() && required.any(|((_, upper), vertex)| *upper != vertex.parallelism) {
            order.restart_because.get_or_insert_with(|| "the job was rescaled to another parallelism".to_owned());
        }
        if !is_rescue && (order.restart_because.is_none() || !request.may_restart) {
            return self.accept_upgrade_in_place(&info, &request, run, order).await;
        }
        if let Some(name) = DeclaredName::of_job(submission) {
            let remedy = match name.kind() {
                Kind::Deployment => {
                    format!("belongs to a deployment: use `millrace deploy`, or POST /deployments/{}", name.name)
                }
                Kind::Mirror => format!("belongs to a mirror: use `millrace mirror alter {}`", name.name),
                _ => format!("is declared as {name}: change its file, and run `millrace apply`"),
            };
            return Err(DispatcherError::Conflict(format!("this upgrade needs a new job, but job {job} {remedy}")));
        }
        if is_rescue {
            self.check_rescue(&info)?;
            self.dispatcher().check_last_state(job, &order.code, request.allow_non_restored_state).await?;
        } else {
            self.dispatcher().savepoint_folder(&info, request.target.as_deref()).await?;
        }
        let options = match required_parallelism(&info, &order.code.graph) {
            Some(required) if request.parallelism.is_none() => with_overrides(run.options, Some(&required)),
            _ => run.options,
        };
        let reason = order.restart_because.filter(|_| !is_rescue);
        self.accept_upgrade(&info, request, RunRequest { options, ..run }, reason).await
    }
}

/// Maps the per-vertex parallelism that the user required for a running job onto another graph. Two vertices match if
/// they begin with the same operator. `None` if the user has set no requirements since the submission.
fn required_parallelism(job: &JobInfo, graph: &JobGraph) -> Option<BTreeMap<VertexId, u32>> {
    fn head(vertex: &JobVertex) -> Option<&str> {
        vertex.nodes.first().map(|(_, node)| node.uid.as_str())
    }
    let required = &job.record.requirements;
    if required.is_empty() {
        return None;
    }
    let required: BTreeMap<_, _> = job.view.graph.vertices.iter().map(head).zip(required).collect();
    let kept = graph.vertices.iter().filter_map(|vertex| {
        let (_, upper) = required.get(&head(vertex))?;
        Some((vertex.id, (*upper).min(vertex.max_parallelism)))
    });
    Some(kept.collect())
}
