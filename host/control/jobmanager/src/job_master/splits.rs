//! Lists the splits of a job's sources at its start, and again while it runs if a source may grow.

use std::time::Duration;

use bytes::Bytes;
use millrace_connector_api::{AccessPolicy, Listing};
use millrace_graph::NodeKind;
use millrace_job_core::{Input, JobSpec, SplitListing};
use millrace_types::{Failure, FailureKind, NodeId};

use super::inbox::MasterInbox;
use crate::checkpoints::source_starts::SourceStarts;
use crate::planning::bundle_store::BundleStore;

/// Minimum time between two requests to a source for new splits.
const DISCOVERY_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// Notifies a JobMaster whenever it should ask a growing source for new splits, until the job ends.
pub(super) fn schedule_discovery(spec: &JobSpec, inbox: &MasterInbox) {
    for (_, node, source) in spec.graph.sources() {
        let NodeKind::NativeSource(connector) = &source.kind else { continue };
        // A source with invalid options fails when its splits are listed.
        let interval =
            millrace_connector_registry::source(connector).ok().and_then(|source| source.discovery_interval());
        let Some(interval) = interval else { continue };
        let inbox = inbox.clone();
        tokio::spawn(async move {
            loop {
                tokio::select! {
                    () = tokio::time::sleep(interval.max(DISCOVERY_INTERVAL_MIN)) => {}
                    () = inbox.closed() => return,
                }
                inbox.send(Input::DiscoveryDue { node }).await;
            }
        });
    }
}

/// Asks native connectors and guests for the splits of their sources.
pub(crate) struct SplitLister {
    pub(crate) bundles: BundleStore,
    pub(crate) policy: AccessPolicy,
}

impl SplitLister {
    /// Returns the splits of a source, or those that are new since the listing that returned `seen`.
    pub(super) async fn list(
        &self,
        spec: &JobSpec,
        starts: &SourceStarts,
        node: NodeId,
        parallelism: u32,
        seen: Option<Bytes>,
        unfinished: Vec<(Bytes, Bytes)>,
    ) -> Result<SplitListing, Failure> {
        let found = spec.graph.sources().find(|(_, id, _)| *id == node).map(|(_, _, node)| node);
        if let Some(decided) = found.filter(|_| seen.is_none()).and_then(|source| starts.listing(&source.uid)) {
            return Ok(decided);
        }
        match found.map(|source| (&source.name, &source.kind)) {
            Some((name, NodeKind::NativeSource(connector))) => {
                let policy = self.policy.of_tenant(&spec.tenant, &spec.settings.tenant, None);
                let listed = match millrace_connector_registry::source_with_code(connector, &self.bundles.code_of(spec))
                    .await
                {
                    Ok(source) => source.splits_after_restore(seen.as_deref(), unfinished, parallelism, &policy).await,
                    Err(error) => Err(error),
                };
                let listed = listed.map_err(|error| policy.secrets.used.hide_in(error.into()));
                if let (Err(error), Some(_)) = (&listed, &seen) {
                    tracing::warn!(job = %spec.job, source = %name, %error, "input discovery failed; retrying");
                }
                let Listing { splits, seen } = listed.map_err(|failure| failure.in_operator(name))?;
                Ok(SplitListing { splits, seen: seen.map(Bytes::from) })
            }
            Some((name, NodeKind::Source(code))) => {
                let run = (spec.args.as_slice(), spec.default_parallelism);
                let listed =
                    self.bundles.guest_splits(&spec.tenant, &spec.components, run, (node, code), parallelism).await;
                listed.map(SplitListing::from).map_err(|error| error.in_operator(name))
            }
            _ => Err(internal(format!("node {node} of job {} is not a source", spec.job))),
        }
    }
}

fn internal(message: impl Into<String>) -> Failure {
    Failure::new(FailureKind::Internal, message)
}
