//! Provides what tests and previews run: the code of an upload or a job, and a job's recent input.
//!
//! Invariant: this stores nothing, and contacts no connector's service.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use millrace_job_core::JobCode;
use millrace_protocol::{Answer, InputSample, Question};
use millrace_sandbox::CompiledComponent;
use millrace_types::{AttemptId, Failure, JobEnvironment, TaskManagerId, Warning};

use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::environment::{builder_environment, secret_arguments_of};
use crate::dispatcher::jobs::{JobInfo, RunRequest};
use crate::error::DispatcherError;
use crate::job::run_settings::RunSettings;
use crate::job::views::live_tasks;
use crate::planning::binding::Binding;
use crate::planning::instance_quotas::InstanceQuotas;
use crate::planning::offers;
use crate::planning::planner::PlanInput;
use crate::planning::uploads::BundleUpload;

/// Maximum size of the recent input of all tasks together.
const SAMPLE_BYTES_MAX: usize = 4 * 1024 * 1024;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Code that is ready to run on the leader.
#[derive(Clone)]
pub(crate) struct LoadedCode {
    pub code: JobCode,
    /// By the component's name.
    pub compiled: BTreeMap<String, CompiledComponent>,
    /// What its upload would warn of.
    pub warnings: Vec<Warning>,
}

impl TenantDispatcher {
    /// Compiles and plans an upload.
    pub(crate) async fn load_upload(
        &self,
        sent: BundleUpload,
        binding: Binding,
        run: RunRequest,
    ) -> Result<LoadedCode, DispatcherError> {
        run.check_size()?;
        let settings = RunSettings::parse(&run.options)?;
        let services = &self.services;
        let upload = Box::pin(self.check_upload(sent, binding)).await?;

        let mut digests = BTreeMap::new();
        let mut compiled = BTreeMap::new();
        for (name, component) in &upload.bundle.components {
            let cached = services.bundles.sandbox().compile(&self.tenant, &component.digest, component.bytes.clone());
            compiled.insert(name.clone(), cached.await.map_err(Failure::from)?);
            digests.insert(name.clone(), component.digest);
        }
        let mut programs = compiled.clone();
        programs.retain(|_, component| component.program().is_some());

        let manifest = &upload.bundle.manifest;
        let policy = services.calls.policy_of(&self.tenant);
        let builder = manifest.builder().and_then(|name| compiled.get(name));
        let input = PlanInput {
            policy: &policy,
            quotas: InstanceQuotas::of(&services.records.state(), &self.tenant, None),
            manifest,
            components: &digests,
            builder,
            env: builder_environment(&run),
            programs: &programs,
        };
        let stated = run.parallelism.or(settings.parallelism()).or(manifest.application.parallelism);
        let default_parallelism = stated.unwrap_or(services.options.default_parallelism);
        let planner = services.planner.clone().offline();
        let plan = Box::pin(planner.plan(input, &run.args, default_parallelism)).await?;
        for name in offers::used(&plan.stream_graph) {
            let Some(component) = compiled.get(name) else { continue };
            Box::pin(planner.check_offers(&plan, (name, component), &run.args, default_parallelism)).await?;
        }

        let mut secret_arguments = BTreeSet::new();
        for node in &plan.stream_graph.nodes {
            if let Some(code) = node.kind.guest_code()
                && code.component.as_ref().is_some_and(|name| programs.contains_key(name))
            {
                secret_arguments.extend(secret_arguments_of(&node.name, code)?);
            }
        }

        let code = JobCode {
            graph: Arc::new(plan.job_graph),
            components: plan.components,
            graph_digest: plan.graph_digest,
            args: run.args,
            env: JobEnvironment { secret_arguments, ..plan.env },
            default_parallelism,
            states: BTreeMap::new(),
        };
        Ok(LoadedCode { code, compiled, warnings: [upload.warnings, plan.warnings].concat() })
    }

    /// Loads the code that a job runs.
    pub(crate) async fn load_job(&self, job: &JobInfo) -> Result<LoadedCode, DispatcherError> {
        let services = &self.services;
        let submission = &job.record.submission;

        let mut compiled = BTreeMap::new();
        for (name, digest) in &job.record.components {
            compiled.insert(name.clone(), services.bundles.compiled(&self.tenant, *digest).await?);
        }

        let manifest = services.bundles.manifest(&self.tenant, &submission.bundle).await?;
        let quotas = InstanceQuotas::of(&services.records.state(), &self.tenant, None);
        let graph = postcard::from_bytes(&submission.job_graph)
            .map_err(|error| DispatcherError::Internal(format!("the stored graph cannot be read: {error}")))?;
        let code = JobCode {
            graph: Arc::new(graph),
            components: services.planner.component_refs(&manifest, &job.record.components, &quotas),
            graph_digest: submission.graph_digest,
            args: submission.args.clone(),
            env: submission.env.clone(),
            default_parallelism: submission.default_parallelism,
            states: BTreeMap::new(),
        };
        Ok(LoadedCode { code, compiled, warnings: Vec::new() })
    }

    /// Returns the records that a job's tasks remember.
    pub(crate) async fn recent_input(&self, job: &JobInfo) -> Result<Vec<InputSample>, DispatcherError> {
        // Sources feed operators of their own vertex, or of the next one.
        let graph = &job.view.graph;
        let mut vertices = BTreeSet::new();
        for (vertex, source, _) in graph.sources() {
            vertices.insert(graph.vertices[vertex].id);
            let exchanges = graph.edges.iter().filter(|edge| edge.source == source);
            vertices.extend(exchanges.map(|edge| graph.vertices[edge.target_vertex].id));
        }

        let mut tasks = live_tasks(&job.view);
        tasks.retain(|(attempt, _)| vertices.contains(&attempt.vertex));
        let bytes_max = (SAMPLE_BYTES_MAX / tasks.len().max(1)) as u32;
        let mut by_task_manager = BTreeMap::<TaskManagerId, Vec<AttemptId>>::new();
        for (attempt, task_manager) in tasks {
            by_task_manager.entry(task_manager).or_default().push(attempt);
        }

        let gateways = self.services.gateways.by_id();
        let mut answers = Vec::new();
        for (id, attempts) in by_task_manager {
            let Some(gateway) = gateways.get(&id) else { continue };
            answers.push(async move {
                match gateway.ask(&Question::RecentInput { attempts, bytes_max }, ANSWER_TIMEOUT).await {
                    Ok(Answer::RecentInput(inputs)) => Ok(inputs),
                    _ => {
                        Err(DispatcherError::Unavailable(format!("TaskManager {id} sent no recent records: try again")))
                    }
                }
            });
        }
        Ok(try_join_all(answers).await?.concat())
    }
}
