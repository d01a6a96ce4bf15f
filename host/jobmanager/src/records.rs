//! Writes the leader's decisions to the metadata log, and carries out the resulting cleanup.
//!
//! Invariant: before [`Records::write`] returns, it forgets expired jobs and deletes unused blobs. If a deletion fails,
//! the next leader retries it.

use std::sync::Arc;

use millrace_metadata::{MetadataError, MetadataHandle, StateWatch};
use millrace_metadata_core::{Applied, Command, JobRetention, MetadataState, Response};
use millrace_storage::BlobStore;
use millrace_types::{BlobKey, LeaderEpoch};

use crate::clock;
use crate::job::registry::JobRegistry;

/// Gives one leader access to the metadata log; cheap to clone.
#[derive(Clone)]
pub(crate) struct Records {
    pub(crate) epoch: LeaderEpoch,
    metadata: MetadataHandle,
    blobs: BlobStore,
    jobs: JobRegistry,
    retention: JobRetention,
}

impl Records {
    /// Creates the records of an epoch. Writes are refused once a later leader has begun.
    pub(crate) fn new(
        epoch: LeaderEpoch,
        metadata: &MetadataHandle,
        blobs: BlobStore,
        jobs: JobRegistry,
        retention: JobRetention,
    ) -> Self {
        Self { epoch, metadata: metadata.in_epoch(epoch), blobs, jobs, retention }
    }

    pub(crate) fn metadata(&self) -> &MetadataHandle {
        &self.metadata
    }

    pub(crate) fn state(&self) -> Arc<MetadataState> {
        self.metadata.state()
    }

    pub(crate) fn watch(&self) -> StateWatch {
        self.metadata.watch()
    }

    /// Returns the state after all decisions before this call, including those with an unknown outcome.
    pub(crate) async fn barrier(&self) -> Result<Arc<MetadataState>, MetadataError> {
        self.metadata.barrier().await
    }

    /// Writes a decision, and carries out its consequences.
    pub(crate) async fn write(&self, command: Command) -> Result<Response, MetadataError> {
        let Applied { response, condemned, expired, .. } = self.metadata.propose(command).await?;
        for (_, job) in expired {
            self.jobs.forget(job);
        }
        self.delete_blobs(condemned).await;
        Ok(response)
    }

    /// Deletes ended jobs beyond the retention.
    pub(crate) async fn expire_jobs(&self) {
        if let Err(error) = self.write(Command::ExpireJobs { now: clock::now(), retention: self.retention }).await {
            tracing::warn!(%error, "old jobs could not be expired");
        }
    }

    /// Deletes the blobs that an earlier leader marked for deletion but may not have deleted.
    pub(crate) async fn delete_condemned(&self) {
        let condemned: Vec<_> = self.state().condemned().cloned().collect();
        self.delete_blobs(condemned).await;
    }

    async fn delete_blobs(&self, condemned: Vec<BlobKey>) {
        let mut deleted = Vec::new();
        for key in condemned {
            match self.blobs.delete(&key).await {
                Ok(()) => deleted.push(key),
                Err(error) => tracing::warn!(blob = %key, %error, "a blob could not be deleted"),
            }
        }
        if deleted.is_empty() {
            return;
        }
        if let Err(error) = self.metadata.propose(Command::BlobsDeleted { blobs: deleted }).await {
            tracing::warn!(%error, "deleted blobs could not be marked as deleted");
        }
    }
}
