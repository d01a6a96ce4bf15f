//! The errors of the Dispatcher and of the other services.

use millrace_metadata::MetadataError;
use millrace_metadata_core::Rejection;
use millrace_sandbox::MemoryError;
use millrace_storage::{ArchiveError, CheckpointStoreError, StorageError};
use millrace_streams::StreamError;
use millrace_types::{Failure, FailureKind, Quota};

/// Why a service refused or failed a request. REST maps each variant to a status and an error code.
#[derive(Debug, Clone, thiserror::Error)]
pub enum DispatcherError {
    /// The resource does not exist, or belongs to another tenant.
    #[error("{0}")]
    NotFound(String),
    /// The resource has existed, and is lost or has expired.
    #[error("{0}")]
    Gone(String),
    /// The request is wrong; the text says how to correct it.
    #[error("{0}")]
    Invalid(String),
    /// The upload is no valid bundle.
    #[error("{code}: {text}")]
    Bundle { code: &'static str, text: String },
    /// The application is faulty.
    #[error("{0}")]
    Application(Box<Failure>),
    /// The principal lacks the permission.
    #[error("{0}")]
    Forbidden(String),
    /// The tenant has reached a quota.
    #[error("{0}")]
    OverQuota(String),
    /// The request conflicts with the current state.
    #[error("{0}")]
    Conflict(String),
    /// The request cannot be served now; a retry may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// This JobManager is not the leader. The request had no effect.
    #[error("{0}")]
    NotLeading(String),
    /// A fault of the cluster, such as a full disk.
    #[error("{0}")]
    Internal(String),
}

impl DispatcherError {
    /// Returns whether a step may succeed if it is repeated.
    pub(crate) fn is_retryable(&self) -> bool {
        matches!(self, Self::Unavailable(_) | Self::NotLeading(_))
    }

    /// Returns the error for a quota that is in the way. `remedy` says how the tenant can make room.
    pub(crate) fn over_quota(quota: Quota, limit: u64, remedy: &str) -> Self {
        Self::OverQuota(format!(
            "{}: {remedy}, or ask an admin of the cluster to raise the quota",
            quota.reached(limit)
        ))
    }
}

impl From<CheckpointStoreError> for DispatcherError {
    fn from(error: CheckpointStoreError) -> Self {
        Self::Unavailable(format!("the cluster's storage has failed: {error}"))
    }
}

impl From<StreamError> for DispatcherError {
    fn from(error: StreamError) -> Self {
        match error {
            StreamError::Gone(text) => Self::Gone(text),
            StreamError::Invalid(text) => Self::Invalid(text),
            StreamError::OverQuota(limit) => {
                Self::over_quota(Quota::StreamBytes, limit, "shorten a stream's retention, delete a stream")
            }
            StreamError::Unavailable(text) => Self::Unavailable(text),
            StreamError::Internal(text) => Self::Internal(text),
            StreamError::Catalog(own) => own.downcast_ref().cloned().unwrap_or_else(|| Self::Internal(own.to_string())),
        }
    }
}

impl From<ArchiveError> for DispatcherError {
    fn from(error: ArchiveError) -> Self {
        match error {
            ArchiveError::Invalid(_) => Self::Invalid(error.to_string()),
            ArchiveError::Scratch(_) => Self::Unavailable(error.to_string()),
            ArchiveError::Store(error) => error.into(),
        }
    }
}

impl From<Failure> for DispatcherError {
    fn from(failure: Failure) -> Self {
        match failure.kind {
            FailureKind::Internal => Self::Internal(failure.to_string()),
            FailureKind::Quota => Self::OverQuota(failure.to_string()),
            FailureKind::Storage => Self::Unavailable(failure.to_string()),
            _ => Self::Application(Box::new(failure)),
        }
    }
}

impl From<MemoryError> for DispatcherError {
    fn from(error: MemoryError) -> Self {
        Failure::from(error).into()
    }
}

impl From<MetadataError> for DispatcherError {
    fn from(error: MetadataError) -> Self {
        match error {
            error if error.is_fenced() => Self::NotLeading(error.to_string()),
            MetadataError::NotLeader { .. } => Self::NotLeading(error.to_string()),
            MetadataError::OutcomeUnknown(_) | MetadataError::Closed => Self::Unavailable(error.to_string()),
            MetadataError::Unauthorized => Self::Forbidden(error.to_string()),
            MetadataError::Membership(_) => Self::Conflict(error.to_string()),
            MetadataError::Rejected(rejection @ Rejection::OverQuota { .. }) => Self::OverQuota(rejection.to_string()),
            MetadataError::Rejected(rejection @ Rejection::TenantSuspended(_)) => {
                Self::Forbidden(rejection.to_string())
            }
            MetadataError::Rejected(rejection) if rejection.is_not_found() => Self::NotFound(rejection.to_string()),
            MetadataError::Rejected(rejection) if rejection.is_retryable() => Self::Unavailable(rejection.to_string()),
            MetadataError::Rejected(rejection) => Self::Conflict(rejection.to_string()),
            other => Self::Internal(other.to_string()),
        }
    }
}

impl From<StorageError> for DispatcherError {
    fn from(error: StorageError) -> Self {
        use StorageError::{Closed, Delete, List, Read, Write};
        match error {
            Closed | Delete { .. } | List { .. } | Read { .. } | Write { .. } => Self::Unavailable(error.to_string()),
            _ => Self::Internal(error.to_string()),
        }
    }
}

/// Converts the error of a lost blocking task: it panicked, or the runtime is shutting down.
pub(crate) fn lost_task(error: &tokio::task::JoinError) -> DispatcherError {
    DispatcherError::Internal(format!("a background task of the JobManager was aborted: {error}"))
}

/// Runs file IO on a blocking thread.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, DispatcherError> + Send + 'static,
) -> Result<T, DispatcherError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| lost_task(&error))?
}
