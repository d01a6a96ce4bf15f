//! Finds out which states an application declares. A dry run opens its operators once, before any task runs them.
//!
//! Invariant: a dry run has no effect. Its output and timers are dropped, it has no state, and the instance is discarded.

use std::sync::Arc;

use millrace_connector_registry::environment::without_secrets;
use millrace_graph::JobVertex;
use millrace_protocol::{DeclaredStates, StateDeclaration};
use millrace_sandbox::{CompiledComponent, GuestEnvironment, GuestError, OpenSpec, Purpose, Sandbox, StateDescriptor};
use millrace_types::{Failure, FailureKind, JobEnvironment, NodeId, TenantId};

use crate::in_memory::host::MemoryHost;
use crate::in_memory::memory::RunMemory;
use crate::in_memory::specs::{operators_of, single_subtask};
use crate::planning::bundle_store::BundleStore;
use crate::planning::planner::Plan;
use crate::query_threads::run_guests;

/// Maximum size of an application's state declarations, in bytes: they are sent to its tasks.
const DECLARED_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Maximum size of the output and timers of operators while they open.
const WRITTEN_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Returns the states that an application declares, by operator uid. A dry run has no secrets, so it also returns a
/// warning if operators may have failed to open for that reason. Their tasks check the states when they switch.
pub(crate) async fn declared_states(
    bundles: &BundleStore,
    tenant: &TenantId,
    plan: &Plan,
    args: &[String],
    env: &JobEnvironment,
    parallelism: u32,
) -> Result<(DeclaredStates, Vec<String>), Failure> {
    let environment = without_secrets(env);
    let lacks_variables = environment.variables != env.variables;

    let mut unverified = Vec::new();
    let mut declared = DeclaredStates::new();
    let mut bytes = 0;
    for vertex in &plan.job_graph.vertices {
        for segment in &vertex.segments {
            let Some(name) = &segment.component else { continue };
            let Some(component) = plan.components.get(name) else { continue };
            let compiled = bundles.compiled(tenant, component.digest).await?;
            let spec = OpenSpec {
                args: args.to_vec(),
                default_parallelism: parallelism,
                graph_digest: component.has_builder.then_some(plan.graph_digest),
                parallelism: vertex.parallelism,
                ..single_subtask(operators_of(vertex, segment), vertex.max_parallelism, component.limits.clone())
            };

            let opening = open(bundles.sandbox().clone(), compiled, spec, Arc::clone(&environment));
            let states = match run_guests(opening).await? {
                Ok(states) => states,
                Err(error) if lacks_variables => {
                    unverified.push(format!("\"{}\" does not open without secrets: {}", vertex.name, error.message));
                    continue;
                }
                Err(error) => return Err(error.into()),
            };
            for state in states {
                bytes += state.name.len() + state.fingerprint.len();
                let Some(uid) = uid_of(vertex, state.node) else { continue };
                declared.entry(uid.to_owned()).or_default().push(StateDeclaration {
                    name: state.name,
                    fingerprint: state.fingerprint,
                    kind: state.kind,
                    expires: state.expires,
                });
            }
        }
    }
    if bytes > DECLARED_BYTES_MAX {
        let message = format!("the names and types of its states take {bytes} bytes, limit {DECLARED_BYTES_MAX}");
        return Err(Failure::new(FailureKind::InvalidApplication, message));
    }
    Ok((declared, unverified))
}

/// Opens operators and returns their states. The outer error means that the leader had no memory for them.
async fn open(
    sandbox: Sandbox,
    component: CompiledComponent,
    spec: OpenSpec,
    environment: Arc<GuestEnvironment>,
) -> Result<Result<Vec<StateDescriptor>, GuestError>, Failure> {
    let opening = || async {
        let mut host = MemoryHost::new(spec.max_parallelism, RunMemory::with_limit(WRITTEN_BYTES_MAX));
        host.environment = Arc::clone(&environment);
        Ok(sandbox.open(&component, spec.clone(), host).await?.states().to_vec())
    };
    Ok(sandbox.memory_budget().run(component.tenant(), Purpose::Deployment, opening).await?)
}

fn uid_of(vertex: &JobVertex, node: NodeId) -> Option<&str> {
    vertex.nodes.iter().find(|(id, _)| *id == node).map(|(_, node)| node.uid.as_str())
}
