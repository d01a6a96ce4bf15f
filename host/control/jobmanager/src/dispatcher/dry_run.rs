//! Finds out which states an application declares. A dry run opens its operators once, before any task runs them.
//!
//! Invariant: a dry run has no effect. Its output and timers are dropped, it has no state, and the instance is discarded.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_registry::environment::without_secrets;
use millrace_graph::{JobVertex, Segment};
use millrace_protocol::{DeclaredStates, StateDeclaration};
use millrace_sandbox::{GuestEnvironment, HostError, LogLevel, LogSource, OpenSpec, OperatorHost, OperatorSpec};
use millrace_types::{
    BATCH_BYTES, Failure, FailureKind, JobEnvironment, MIN_EVENT_TIME, NodeId, RECORD_BYTES_MAX, STATE_CACHE_BYTES,
    TenantId, TimerClock,
};

use crate::clock;
use crate::planning::bundle_store::BundleStore;
use crate::planning::planner::Plan;

/// Maximum size of an application's state declarations, in bytes: they are sent to its tasks.
const DECLARED_BYTES_MAX: usize = 4 * 1024 * 1024;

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
                operators: operators(vertex, segment),
                subtask: 0,
                parallelism: vertex.parallelism,
                max_parallelism: vertex.max_parallelism,
                batch_bytes: BATCH_BYTES,
                record_bytes_max: RECORD_BYTES_MAX,
                state_cache_bytes: STATE_CACHE_BYTES,
                limits: component.limits.clone(),
            };
            let host = Box::new(DryRunHost { environment: Arc::clone(&environment) });
            let opened = match bundles.sandbox().open(&compiled, spec, host).await {
                Ok(opened) => opened,
                Err(error) if lacks_variables => {
                    unverified.push(format!("\"{}\" does not open without secrets: {}", vertex.name, error.message));
                    continue;
                }
                Err(error) => return Err(error.into()),
            };
            for state in opened.states() {
                bytes += state.name.len() + state.fingerprint.len();
                let Some(uid) = uid_of(vertex, state.node) else { continue };
                declared.entry(uid.to_owned()).or_default().push(StateDeclaration {
                    name: state.name.clone(),
                    fingerprint: state.fingerprint.clone(),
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

fn uid_of(vertex: &JobVertex, node: NodeId) -> Option<&str> {
    vertex.nodes.iter().find(|(id, _)| *id == node).map(|(_, node)| node.uid.as_str())
}

fn operators(vertex: &JobVertex, segment: &Segment) -> Vec<OperatorSpec> {
    let nodes = vertex.nodes.iter().filter(|(id, _)| segment.nodes.contains(id));
    let specs = nodes.filter_map(|(id, node)| {
        let uid = node.uid.clone();
        let name = node.name.clone();
        let code = node.kind.guest_code()?.clone();
        Some(OperatorSpec { node: *id, uid, name, code, watermark: MIN_EVENT_TIME })
    });
    specs.collect()
}

/// The host of an instance that processes nothing.
struct DryRunHost {
    environment: Arc<GuestEnvironment>,
}

fn no_state() -> HostError {
    HostError::Contract("the operators access state before declaring it".to_owned())
}

#[async_trait]
impl OperatorHost for DryRunHost {
    fn environment(&self) -> Arc<GuestEnvironment> {
        Arc::clone(&self.environment)
    }

    async fn emit(&mut self, _: NodeId, _: u32, _: Bytes) -> Result<(), HostError> {
        Ok(())
    }

    fn emit_watermark(&mut self, _: NodeId, _: i64) -> Result<(), HostError> {
        Ok(())
    }

    async fn get(&mut self, _: u32, _: Bytes) -> Result<Vec<u8>, HostError> {
        Err(no_state())
    }

    async fn scan(&mut self, _: u32, _: &[u8], _: Option<&[u8]>, _: u32) -> Result<Vec<u8>, HostError> {
        Err(no_state())
    }

    async fn put(&mut self, _: u32, _: Bytes) -> Result<(), HostError> {
        Err(no_state())
    }

    async fn set_timers(&mut self, _: NodeId, _: TimerClock, _: Bytes) -> Result<(), HostError> {
        Ok(())
    }

    fn now_ms(&mut self) -> i64 {
        i64::try_from(clock::now().0).unwrap_or(i64::MAX)
    }

    fn log(&mut self, _: LogLevel, line: &str, _: LogSource) {
        tracing::debug!(line, "log output of an operator during a dry run");
    }
}
