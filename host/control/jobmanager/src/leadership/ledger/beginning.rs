//! Begins a leader's epoch, on metadata that is as new as the storage.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use millrace_metadata::MetadataHandle;
use millrace_metadata_core::{CatchUp, Command, MetadataState};
use millrace_storage::{BlobStore, StorageError};
use millrace_types::LeaderEpoch;
use tokio::sync::Notify;

use super::catching_up;
use super::contents::Contents;
use super::names::{Kind, Name, era};
use super::progress::LedgerProgress;
use super::writer::Writer;
use crate::error::DispatcherError;
use crate::options::JobManagerOptions;
use crate::storage_writes::StorageWrites;

/// How long a new leader waits for the ledger before it serves clients anyway. Its jobs go on waiting.
const READ_TIMEOUT: Duration = Duration::from_secs(3);

/// Pause before the ledger is read again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Pause before a leader of a replaced group tries again.
const REPLACED_PAUSE: Duration = Duration::from_secs(10);

/// How many epochs are skipped. An epoch reaches the ledger a moment after it has begun, or never if the storage is down.
const SKIPPED_EPOCHS: u64 = 1_000;

/// Raised by a leader that serves already and then finds its metadata outdated. Its tenure has to begin again.
#[derive(Debug, Default)]
pub(crate) struct Outdated {
    /// The epoch that is expected to catch up. If another member begins it, that one compares by itself.
    next_epoch: AtomicU64,
    raised: Notify,
}

impl Outdated {
    pub(crate) async fn raised(&self) {
        self.raised.notified().await;
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Current,
    /// The metadata is an old copy.
    Behind,
    /// The cluster is new, and the ledger is an earlier cluster's.
    Foreign,
    /// A restore has made another group of this cluster.
    Replaced,
}

fn verdict(state: &MetadataState, ledger: &Contents) -> Verdict {
    let is_behind = catching_up::is_behind(state, ledger);
    if state.is_unused() && (is_behind || !ledger.jobs.is_empty()) {
        Verdict::Foreign
    } else if ledger.listing.newest_epoch().is_some_and(|newest| era(newest) > era(state.epoch())) {
        Verdict::Replaced
    } else if is_behind {
        Verdict::Behind
    } else {
        Verdict::Current
    }
}

/// Begins an epoch, catches up with the ledger if need be, and starts writing it.
pub(crate) async fn begin_epoch(
    options: &JobManagerOptions,
    metadata: &MetadataHandle,
    blobs: &BlobStore,
    outdated: &Arc<Outdated>,
    writes: &StorageWrites,
) -> Result<(LeaderEpoch, LedgerProgress), DispatcherError> {
    let mut epoch = metadata.begin_epoch().await?;
    let own = metadata.in_epoch(epoch);
    let progress = LedgerProgress::default();
    let marker = options.restore_marker.as_ref().filter(|marker| marker.exists());
    let state = own.state();
    let is_outdated = outdated.next_epoch.load(Ordering::Acquire) == epoch.0;
    let mut reading = read(blobs.clone(), Arc::clone(&state));
    let mut ledger = if marker.is_some() || is_outdated {
        reading.await?
    } else {
        let outcome = tokio::time::timeout(READ_TIMEOUT, &mut reading).await;
        let has_failed = matches!(outcome, Ok(Err(_)));
        let Ok(Ok(ledger)) = outcome else {
            // A large ledger is only slow, and its read continues.
            if has_failed {
                reading = read(blobs.clone(), Arc::clone(&state));
            }
            let outdated = Arc::clone(outdated);
            tokio::spawn(compare_later(reading, state, own, blobs.clone(), progress.clone(), outdated, writes.clone()));
            return Ok((epoch, progress));
        };
        ledger
    };
    let skip_to = match verdict(&state, &ledger) {
        _ if marker.is_some() => Some(restore(options, &own, blobs, &ledger).await?),
        Verdict::Current if !is_outdated => None,
        Verdict::Current | Verdict::Behind => {
            tracing::warn!("the metadata is older than the storage: jobs resume from their newest checkpoints");
            catching_up::run(options, &own, blobs, &ledger).await?;
            let newest = ledger.listing.newest_epoch().map_or(epoch, |newest| newest.max(epoch));
            Some(LeaderEpoch(newest.0.saturating_add(SKIPPED_EPOCHS)))
        }
        Verdict::Foreign if ledger.is_in_use() && !options.may_start_anew => {
            let text = "this cluster is empty, but its storage has the jobs, streams or tenants of an earlier \
                 cluster, so it rejects requests. To recover them, stop the cluster and run `millrace cluster \
                 restore`. To abandon them, start it once with -D high-availability.start-anew=true, or use another \
                 high-availability.storageDir";
            tracing::error!("{text}");
            progress.set_foreign(text);
            return Ok((epoch, progress));
        }
        Verdict::Foreign => {
            tracing::warn!("this new cluster uses the storage of an earlier one, and does not resume its jobs");
            Some(std::mem::take(&mut ledger).listing.next_era())
        }
        Verdict::Replaced => {
            let text = "this metadata is from before a `millrace cluster restore` or `recover`. If the restored group \
                 is running, empty this member's data directory, so that it can join. Otherwise run `millrace \
                 cluster recover` on it";
            tracing::error!("{text}");
            tokio::time::sleep(REPLACED_PAUSE).await;
            return Err(DispatcherError::Conflict(text.to_owned()));
        }
    };
    if let Some(skip_to) = skip_to {
        own.propose(Command::CatchUp(CatchUp::Epoch(skip_to))).await?;
        epoch = metadata.in_epoch(skip_to).begin_epoch().await?;
    }
    if let Some(marker) = marker {
        let failed = |error| DispatcherError::Internal(format!("cannot remove {}: {error}", marker.display()));
        tokio::fs::remove_file(marker).await.map_err(failed)?;
    }
    progress.set_compared();
    tokio::spawn(Writer::new(epoch, blobs.clone(), ledger, writes.clone()).run(metadata.clone(), progress.clone()));
    // The last leader may have died between a checkpoint's pointer and the ledger.
    progress.flush().await;
    Ok((epoch, progress))
}

/// Catches up after an explicit restore, and returns the start of the new era. What is left of the old group finds that
/// era in the ledger, and does not lead.
async fn restore(
    options: &JobManagerOptions,
    own: &MetadataHandle,
    blobs: &BlobStore,
    ledger: &Contents,
) -> Result<LeaderEpoch, DispatcherError> {
    tracing::warn!("the metadata was restored: jobs resume from their newest checkpoints");
    let state = own.state();
    if ledger.listing.names.is_empty() && state.unfinished_jobs().next().is_some() {
        tracing::warn!(
            "the storage has no recovery records of this cluster: jobs resume from the checkpoints in the backup"
        );
    }
    let epoch = ledger.listing.next_era();
    let name = Name { epoch, kind: Kind::Restored(ledger.listing.founded), copy: 0 };
    blobs.write_ledger(&name.to_string(), Bytes::new()).await?;
    catching_up::run(options, own, blobs, ledger).await?;
    Ok(epoch)
}

type Reading = BoxFuture<'static, Result<Contents, StorageError>>;

fn read(blobs: BlobStore, state: Arc<MetadataState>) -> Reading {
    Box::pin(async move { Contents::read(&blobs, &state).await })
}

async fn compare_later(
    mut reading: Reading,
    at_start: Arc<MetadataState>,
    metadata: MetadataHandle,
    blobs: BlobStore,
    progress: LedgerProgress,
    outdated: Arc<Outdated>,
    writes: StorageWrites,
) {
    let ledger = loop {
        match reading.await {
            Ok(ledger) => break ledger,
            Err(error) => progress.fail(error.to_string()),
        }
        tokio::time::sleep(RETRY_PAUSE).await;
        reading = read(blobs.clone(), Arc::clone(&at_start));
    };
    // This leader's own revisions would hide the missing ones.
    if verdict(&at_start, &ledger) == Verdict::Current {
        progress.set_compared();
        Writer::new(at_start.epoch(), blobs, ledger, writes).run(metadata, progress).await;
    } else {
        outdated.next_epoch.store(at_start.epoch().0.saturating_add(1), Ordering::Release);
        outdated.raised.notify_one();
    }
}
