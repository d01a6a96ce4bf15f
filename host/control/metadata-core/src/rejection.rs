//! Reasons to refuse a command.

use millrace_types::{
    BlobKey, BundleId, CheckpointId, JobId, JobStatus, LeaderEpoch, Quota, StreamName, TenantId, TokenId,
};

use crate::command::UploadId;

/// Why a command was refused. A refused command has changed nothing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    #[error("there is no bundle {0}: upload it first")]
    NoSuchBundle(BundleId),
    #[error("there is no job {0}")]
    NoSuchJob(JobId),
    /// The tenant has no such upload, or it belonged to an earlier leader.
    #[error("there is no upload {0}: it has ended or the leader has changed; upload the bundle again")]
    NoSuchUpload(UploadId),
    /// The command refers to a blob that is not part of the upload.
    #[error("the blob {0} is not part of the upload")]
    NotUploaded(BlobKey),
    #[error("the blob {0} belongs to another tenant")]
    ForeignBlob(BlobKey),
    /// The blob is about to be deleted.
    #[error("the blob {0} is being deleted: try again in a moment")]
    BlobBeingDeleted(BlobKey),
    #[error("the catalog was modified concurrently: try again")]
    CatalogChanged,
    #[error("the declaration of {0} has just changed: try again")]
    NamedJobChanged(String),
    #[error("there is already a job {0}")]
    JobExists(JobId),
    #[error("the job {job} has already ended with status {status}")]
    JobEnded { job: JobId, status: JobStatus },
    #[error("the job {job} is {status}: only a job that has ended is archived")]
    JobNotEnded { job: JobId, status: JobStatus },
    #[error("there is no tenant {0}: add it with `millrace tenant add {0}`")]
    NoSuchTenant(TenantId),
    #[error("there is already a tenant {0}")]
    TenantExists(TenantId),
    #[error(
        "the tenant {0} has running jobs or bundles: cancel the jobs and delete the bundles first, or delete all its \
         data with `millrace tenant purge {0}`"
    )]
    TenantInUse(TenantId),
    #[error(
        "data from a removed tenant named {0} still exists, and a new tenant would inherit it: choose another name, \
         or delete that data with `millrace tenant purge {0}`"
    )]
    TenantNotPurged(TenantId),
    #[error("there is no removed tenant {0}: `millrace tenant list` shows the removed tenants")]
    NoSuchRemovedTenant(TenantId),
    #[error("the tenant {0} is suspended: ask a cluster admin to resume it")]
    TenantSuspended(TenantId),
    #[error("there is no secret \"{0}\": `millrace secret list` lists the secrets")]
    NoSuchSecret(String),
    #[error("there is no stream \"{0}\": GET /streams lists the streams")]
    NoSuchStream(StreamName),
    /// The default tenant cannot be removed or suspended, because it owns the tokens of the first admins.
    #[error("the tenant {0} is built in and cannot be removed or suspended")]
    TenantStays(TenantId),
    #[error("there is no token {0}: `millrace token list` lists the tokens")]
    NoSuchToken(TokenId),
    #[error("the quota of {limit} {quota} is used up: reduce your usage, or ask a cluster admin to raise the quota")]
    OverQuota { quota: Quota, limit: u64 },
    /// A newer leader exists.
    #[error("the leader of epoch {} has been replaced by that of epoch {}", stale.0, newest.0)]
    StaleEpoch { stale: LeaderEpoch, newest: LeaderEpoch },
    /// A checkpoint to retain does not exist, or the new checkpoint reuses the id of a different checkpoint.
    #[error("the job {job} has no checkpoint {checkpoint} to retain")]
    NoSuchCheckpoint { job: JobId, checkpoint: CheckpointId },
    #[error("the job {job} has a later checkpoint than {checkpoint}")]
    OlderCheckpoint { job: JobId, checkpoint: CheckpointId },
    #[error("{what}: {actual} bytes, but the limit is {limit}")]
    TooLarge { what: &'static str, actual: u64, limit: u64 },
    #[error("there are already {limit} {what}: {remedy}")]
    TooMany {
        what: &'static str,
        limit: u64,
        /// How to get below the limit.
        remedy: &'static str,
    },
    /// A value that no correct caller sends.
    #[error("{what} is {actual}, but must be from {min} to {max}")]
    OutOfRange { what: &'static str, actual: u64, min: u64, max: u64 },
}

impl Rejection {
    /// Returns whether the command names something that does not exist.
    pub const fn is_not_found(&self) -> bool {
        matches!(
            self,
            Self::NoSuchBundle(_)
                | Self::NoSuchJob(_)
                | Self::NoSuchUpload(_)
                | Self::NoSuchTenant(_)
                | Self::NoSuchToken(_)
                | Self::NoSuchRemovedTenant(_)
                | Self::NoSuchSecret(_)
                | Self::NoSuchStream(_)
        )
    }

    /// Returns whether the same command may succeed a moment later, without intervention.
    pub const fn is_retryable(&self) -> bool {
        matches!(self, Self::BlobBeingDeleted(_) | Self::NamedJobChanged(_))
    }
}

/// Refuses more than `limit` bytes.
pub(crate) fn check_size(what: &'static str, actual: u64, limit: u64) -> Result<(), Rejection> {
    if actual > limit { Err(Rejection::TooLarge { what, actual, limit }) } else { Ok(()) }
}

/// Fails if `actual` exceeds `max`.
pub(crate) fn check_at_most(what: &'static str, actual: usize, max: usize) -> Result<(), Rejection> {
    let actual = actual as u64;
    let max = max as u64;
    if actual > max { Err(Rejection::OutOfRange { what, actual, min: 0, max }) } else { Ok(()) }
}

/// Fails if the count has already reached `limit`.
pub(crate) fn check_count(
    what: &'static str,
    count: usize,
    limit: usize,
    remedy: &'static str,
) -> Result<(), Rejection> {
    if count >= limit { Err(Rejection::TooMany { what, limit: limit as u64, remedy }) } else { Ok(()) }
}
