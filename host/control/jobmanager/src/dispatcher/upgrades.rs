//! The Dispatcher's upgrades: replace the code of running jobs.
//!
//! Invariant: a refused request leaves the job unchanged.

mod files;
mod stored;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use millrace_graph::{GuestCode, JobGraph, JobVertex, NodeKind};
use millrace_job_core::JobCode;
use millrace_metadata_core::{JobCode as RecordedCode, JobRecord};
use millrace_types::{BundleId, JobId, NodeId, TriggerId, VertexId};

use crate::clock;
use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::dry_run;
use crate::dispatcher::jobs::{JobInfo, RunRequest};
use crate::error::DispatcherError;
use crate::job::declaration_store::DeclaredName;
use crate::job::dropped_inputs::dropped_inputs;
use crate::job::operations::Kind;
use crate::job::run_settings::{RunSettings, with_overrides};
use crate::job_master::inbox::PendingUpgrade;
use crate::planning::instance_quotas::InstanceQuotas;
use crate::planning::planner::Plan;
use crate::planning::programs;
use crate::tables::directory::check_columns_continue;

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

impl TenantDispatcher {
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
        let info = if is_rescue { self.job(job)? } else { self.running(job)? };
        let submission = &info.record.submission;
        let mut options = submission.settings.clone();
        options.extend(request.from_checkpoint.clone().into_iter().flatten());
        let args = match request.args.clone() {
            Some(args) if self.runs_program(&request.bundle).await? => programs::upgraded_args(&submission.args, args),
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
        let mut order = self.order(&info.record, &request.bundle, &run).await?;
        let mut required = info.record.requirements.iter().zip(&order.code.graph.vertices);
        if request.parallelism.is_some() && required.any(|((_, upper), vertex)| *upper != vertex.parallelism) {
            order.restart_because.get_or_insert_with(|| "the job was rescaled to another parallelism".to_owned());
        }
        let allow_non_restored_state = request.allow_non_restored_state;
        if !is_rescue && (order.restart_because.is_none() || !request.may_restart) {
            if self.supports_deployments() {
                return self.accept_upgrade_in_place(&info, &request, run, order).await;
            }
            // A leader of release 0.5 could not read the stored upgrade.
            let input = order.asked(allow_non_restored_state);
            return self.ask(job, Kind::Upgrade, request.trigger, input).await;
        }
        if let Some(name) = DeclaredName::of_job(submission) {
            let remedy = if name.is_named_job() && name.stated_owner().is_none() {
                format!("belongs to a deployment: use `millrace deploy`, or POST /deployments/{}", name.name)
            } else if name.is_mirror() {
                format!("belongs to a mirror: use `millrace mirror alter {}`", name.name)
            } else {
                format!("is declared as {name}: change its file, and run `millrace apply`")
            };
            return Err(DispatcherError::Conflict(format!("this upgrade needs a new job, but job {job} {remedy}")));
        }
        if is_rescue {
            self.check_rescue(&info)?;
            self.check_last_state(job, &order.code, allow_non_restored_state).await?;
        } else {
            self.savepoint_folder(&info, request.target.as_deref()).await?;
        }
        let options = match required_parallelism(&info, &order.code.graph) {
            Some(required) if request.parallelism.is_none() => with_overrides(run.options, Some(&required)),
            _ => run.options,
        };
        let reason = order.restart_because.filter(|_| !is_rescue);
        self.accept_upgrade(&info, request, RunRequest { options, ..run }, reason).await
    }

    /// Plans the new code, and opens its operators in a dry run to learn their states.
    pub(super) async fn order(
        &self,
        record: &JobRecord,
        bundle: &BundleId,
        run: &RunRequest,
    ) -> Result<PendingUpgrade, DispatcherError> {
        let settings = RunSettings::parse(&run.options)?;
        let (plan, parallelism) = self.planned(bundle, run, &settings).await?;
        check_columns_continue(record, &plan.stream_graph)?;
        let env = self.environment_of(&plan).await?;
        let (states, mut unverified) =
            dry_run::declared_states(&self.services.bundles, &self.tenant, &plan, &run.args, &env, parallelism).await?;
        unverified.extend(Box::pin(self.check_kept_files(&record.submission.bundle, bundle, &run.args)).await?);

        let encode = |error: postcard::Error| DispatcherError::Internal(format!("a graph cannot be encoded: {error}"));
        let recorded = RecordedCode {
            bundle: bundle.clone(),
            args: run.args.clone(),
            env: env.clone(),
            default_parallelism: parallelism,
            graph_digest: plan.graph_digest,
            stream_graph: Bytes::from(postcard::to_stdvec(&plan.stream_graph).map_err(encode)?),
            job_graph: Bytes::from(postcard::to_stdvec(&plan.job_graph).map_err(encode)?),
        };
        let old: JobGraph = postcard::from_bytes(&record.submission.job_graph)
            .map_err(|error| DispatcherError::Internal(format!("the stored graph cannot be read: {error}")))?;
        unverified.extend(dropped_inputs(&old, &plan.job_graph));
        let restart_because = match old.with_code_of(&plan.job_graph, false) {
            Err(what) => Some(what),
            Ok(_) => self.other_splits(record, &old, &plan, &recorded).await?,
        };
        let code = JobCode {
            graph: Arc::new(plan.job_graph),
            components: plan.components,
            graph_digest: plan.graph_digest,
            args: run.args.clone(),
            env,
            default_parallelism: parallelism,
            states,
        };
        Ok(PendingUpgrade { recorded, code: Box::new(code), manifest: plan.manifest, restart_because, unverified })
    }

    /// Returns a reason for a restart if a guest source now lists different splits. Running readers keep their old
    /// splits.
    async fn other_splits(
        &self,
        record: &JobRecord,
        old: &JobGraph,
        plan: &Plan,
        recorded: &RecordedCode,
    ) -> Result<Option<String>, DispatcherError> {
        let services = &self.services;
        let submission = &record.submission;
        let guest = |graph: &JobGraph| -> Vec<(usize, NodeId, String, GuestCode)> {
            let sources = graph.sources().filter_map(|(vertex, id, node)| match &node.kind {
                NodeKind::Source(code) => Some((vertex, id, node.uid.clone(), code.clone())),
                _ => None,
            });
            sources.collect()
        };
        let before = guest(old);
        let after = guest(&plan.job_graph);
        if before.is_empty() {
            return Ok(None);
        }
        let manifest = services.bundles.manifest(&self.tenant, &submission.bundle).await?;
        let quotas = InstanceQuotas::of(&services.records.state(), &self.tenant, Some(submission.id));
        let components = services.planner.component_refs(&manifest, &record.components, &quotas);
        let bundles = &services.bundles;
        for ((vertex, node, uid, old_code), (_, _, _, new_code)) in before.into_iter().zip(after) {
            let readers = old.vertices[vertex].parallelism;
            let run = (submission.args.as_slice(), submission.default_parallelism);
            let known = bundles.guest_splits(&self.tenant, &components, run, (node, &old_code), readers).await?;
            let run = (recorded.args.as_slice(), recorded.default_parallelism);
            let listed = bundles.guest_splits(&self.tenant, &plan.components, run, (node, &new_code), readers).await?;
            if listed != known {
                return Ok(Some(format!("the source \"{uid}\" has different splits")));
            }
        }
        Ok(None)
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
