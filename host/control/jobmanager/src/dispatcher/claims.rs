//! Refuses a job whose connectors claim what a running job of the same tenant has claimed, or cannot work with its checkpoints.
//!
//! Comparing claims catches a mistake while the user waits. No connector relies on it: jobs of other tenants and other clusters are not
//! compared, nor are two jobs that are submitted at the same moment.

use std::collections::BTreeSet;
use std::time::Duration;

use millrace_connector_registry::sink;
use millrace_graph::{NodeKind, StreamGraph, StreamNode};
use millrace_types::{JobId, JobStatus};

use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;
use crate::job::slot_claim::slot_claim;

/// How long a submission waits for the other job to end. A job that is stopped ends a moment after its savepoint.
const ENDING: Duration = Duration::from_secs(3);

impl TenantDispatcher {
    /// Checks the claims of a job that is being submitted.
    pub(crate) async fn check_claims(&self, job: JobId, graph: &StreamGraph) -> Result<(), DispatcherError> {
        let wanted = claims(graph);
        if wanted.is_empty() {
            return Ok(());
        }
        let state = self.services.records.state();
        // A request that is repeated after its job was recorded gets the same answer again.
        if state.job(&self.tenant, job).is_some() {
            return Ok(());
        }
        let runs = |status: JobStatus| !status.is_terminal() && status != JobStatus::Cancelling;
        let mut held = Vec::new();
        for other in state.jobs(&self.tenant).filter(|other| runs(other.status)) {
            let Ok(graph) = postcard::from_bytes::<StreamGraph>(&other.submission.stream_graph) else { continue };
            held.extend(claims(&graph).intersection(&wanted).next().map(|claim| (other.submission.id, claim.clone())));
        }
        let mut states = self.services.records.watch();
        let deadline = tokio::time::Instant::now() + ENDING;
        for (other, claim) in held {
            while self.services.records.state().job(&self.tenant, other).is_some_and(|other| runs(other.status)) {
                if !matches!(tokio::time::timeout_at(deadline, states.changed()).await, Ok(Some(_))) {
                    return Err(DispatcherError::Conflict(format!(
                        "job {other} already uses {claim}: stop that job first, or configure this job to use a \
                         different one"
                    )));
                }
            }
        }
        Ok(())
    }
}

/// Refuses unaligned checkpoints for a job with a sink that needs aligned ones.
pub(super) fn check_alignment(graph: &StreamGraph, is_unaligned: bool) -> Result<(), DispatcherError> {
    let needs_aligned = |node: &&StreamNode| match &node.kind {
        NodeKind::NativeSink(connector) => sink(connector).is_ok_and(|sink| sink.properties().needs_aligned_barriers),
        _ => false,
    };
    match graph.nodes.iter().find(needs_aligned).filter(|_| is_unaligned) {
        Some(node) => Err(DispatcherError::Invalid(format!(
            "the sink \"{}\" could apply changes out of order: set execution.checkpointing.unaligned.enabled to false",
            node.name
        ))),
        None => Ok(()),
    }
}

fn claims(graph: &StreamGraph) -> BTreeSet<String> {
    let mut claims = BTreeSet::new();
    for node in &graph.nodes {
        match &node.kind {
            NodeKind::NativeSink(connector) => claims.extend(sink(connector).iter().flat_map(|sink| sink.claims())),
            NodeKind::NativeSource(connector) => claims.extend(slot_claim(connector)),
            _ => {}
        }
    }
    claims
}
