//! Raises the cluster's protocol version once every process can speak a higher one.
//!
//! From then on, processes of the previous release are refused. So the leader waits until all of them have been gone
//! for a while: a TaskManager may only be about to register, and the operator may still want to go back.

use std::sync::Arc;
use std::time::Duration;

use millrace_metadata_core::Command;
use millrace_types::ProtocolVersion;
use tokio::time::{Instant, sleep};

use crate::dispatcher::services::JobServices;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Runs until the cluster speaks the newest version of this release, or the tenure ends.
pub(crate) async fn raise(services: Arc<JobServices>) {
    let metadata = services.records.metadata();
    let delay = Duration::from_millis(services.options.version_delay_ms);
    let mut possible_since: Option<(ProtocolVersion, Instant)> = None;
    let mut reported = Vec::new();
    while metadata.state().version() < metadata.versions().max {
        let mut version = metadata.version();
        if version < metadata.versions().max {
            let (possible, behind) = highest_possible(&services).await;
            if !behind.is_empty() && behind != reported {
                tracing::info!(%version, processes = behind.join(", "), "the cluster keeps its protocol version because older processes are still present");
            }
            reported = behind;
            possible_since.take_if(|(known, _)| *known != possible);
            // A new cluster has no earlier release to go back to.
            let is_new = metadata.state().version() == ProtocolVersion::default();
            if is_new || possible_since.get_or_insert((possible, Instant::now())).1.elapsed() >= delay {
                version = version.max(possible);
            }
        }
        if version > metadata.state().version() {
            match metadata.propose(Command::RaiseVersion { version }).await {
                Ok(_) => tracing::info!(%version, "the cluster speaks this protocol version from now on"),
                Err(error) => tracing::debug!(%error, "the cluster's version could not be recorded"),
            }
        }
        sleep(CHECK_INTERVAL).await;
    }
}

/// Returns the highest version that all processes can speak, and those that cannot speak the leader's newest.
async fn highest_possible(services: &JobServices) -> (ProtocolVersion, Vec<String>) {
    let metadata = services.records.metadata();
    let own = metadata.versions();
    let members = metadata.versions_of_members().await;
    // A member that does not answer may return with any release.
    let oldest = millrace_types::VersionRange { max: own.min, ..own };
    let members = members.into_iter().map(|(id, versions)| (format!("member {id}"), versions.unwrap_or(oldest)));
    let gateways = services.gateways.by_id().into_iter();
    let task_managers = gateways.filter_map(|(id, gateway)| Some((format!("TaskManager {id}"), gateway.versions()?)));
    let behind: Vec<_> = members.chain(task_managers).filter(|(_, versions)| versions.max < own.max).collect();
    let possible = own.highest_common(behind.iter().map(|(_, versions)| *versions));
    (possible, behind.into_iter().map(|(name, _)| name).collect())
}
