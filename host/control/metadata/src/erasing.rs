//! Erases removed tenants from this member's file. Their variables and the texts of their failures, which may quote
//! records, would otherwise stay in the log, in the last snapshot, and in pages that redb has freed.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;

use crate::machine::Snapshots;
use crate::options::MetadataOptions;
use crate::types::{LogId, Raft};

/// The pause between two attempts. Many removals in a row share one copy of the file.
const ATTEMPT_INTERVAL: Duration = Duration::from_secs(10);

/// How often a request to Raft is repeated. It ignores one for a snapshot while it is building another.
const REQUEST_INTERVAL: Duration = Duration::from_millis(200);

/// Runs until Raft has stopped.
pub(crate) async fn run(
    raft: Raft,
    snapshots: Arc<Snapshots>,
    mut removals: watch::Receiver<Option<LogId>>,
    options: MetadataOptions,
) {
    let mut erased_until = None;
    loop {
        let Ok(Some(removal)) = removals.wait_for(|until| *until > erased_until).await.map(|until| *until) else {
            return;
        };
        if drop_log_until(&raft, removal).await.is_none() {
            return;
        }

        match snapshots.rewrite_file(&options).await {
            Ok(()) => erased_until = Some(removal),
            Err(error) => tracing::warn!(
                path = %options.path.display(), %error,
                "the metadata still has data of removed tenants, because it cannot be rewritten; this will be retried"
            ),
        }
        sleep(ATTEMPT_INTERVAL).await;
    }
}

/// Replaces the log up to an entry with a snapshot. Returns `None` if Raft has stopped.
async fn drop_log_until(raft: &Raft, entry: LogId) -> Option<()> {
    loop {
        let (snapshot, purged) = {
            let metrics = raft.data_metrics();
            let metrics = metrics.borrow();
            (metrics.snapshot, metrics.purged)
        };

        if purged >= Some(entry) {
            return Some(());
        }
        if snapshot >= Some(entry) {
            raft.trigger().purge_log(entry.index).await.ok()?;
        } else {
            raft.trigger().snapshot().await.ok()?;
        }
        sleep(REQUEST_INTERVAL).await;
    }
}
