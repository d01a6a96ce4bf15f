//! Waits for a change that the cluster has accepted. The cluster completes it even if this command ends.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use millrace_client::Client;
use millrace_client::api::{DeploymentStatus, MirrorInfo};

use crate::progress::Progress;

/// The cluster ends every change at its timeout, so the wait needs no limit of its own.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

const UNKNOWN_OUTCOME: &str = "the outcome is unknown; check it with `millrace mirror describe`";

/// Returns the mirror once the change has ended, with the status `removed` if it is gone. Fails if the change has failed.
pub(super) async fn outcome(client: &Client, accepted: MirrorInfo, progress: &Progress) -> Result<MirrorInfo> {
    let Some(change) = accepted.change.clone() else { return Ok(accepted) };
    let mut shown_failure = None;

    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let mirror = match client.mirror(&accepted.name).await {
            Err(error) if error.is_status(404) => {
                // A proxy, or a cluster without this tenant, also answers 404.
                let remaining = client.mirrors().await.context(UNKNOWN_OUTCOME)?.mirrors;
                ensure!(remaining.iter().all(|mirror| mirror.name != accepted.name), "{error}\n{UNKNOWN_OUTCOME}");

                let status = DeploymentStatus::Removed;
                return Ok(MirrorInfo { status, change: None, savepoint: None, tables: Vec::new(), ..accepted });
            }
            found => found.context(UNKNOWN_OUTCOME)?,
        };

        if mirror.change.as_ref() == Some(&change) {
            if mirror.failure.is_some() && mirror.failure != shown_failure {
                progress
                    .note(&format!("The job has not started yet: {}", mirror.failure.as_deref().unwrap_or_default()));
                shown_failure = mirror.failure;
            }
            continue;
        }

        if mirror.last_change.as_ref() != Some(&change) {
            bail!("another change has followed this one, so {UNKNOWN_OUTCOME}");
        }
        if let Some(error) = mirror.error {
            bail!(error);
        }
        return Ok(mirror);
    }
}
