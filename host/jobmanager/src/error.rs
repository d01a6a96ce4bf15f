//! The Dispatcher's errors.

use millrace_metadata::MetadataError;
use millrace_metadata_core::Rejection;
use millrace_types::{Failure, FailureKind};

/// Why the Dispatcher refused or failed a request. REST maps each variant to a status code.
#[derive(Debug, thiserror::Error)]
pub enum DispatcherError {
    /// The resource does not exist, or belongs to another tenant.
    #[error("{0}")]
    NotFound(String),
    /// The request is wrong; the text says how to correct it.
    #[error("{0}")]
    Invalid(String),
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

impl From<Failure> for DispatcherError {
    fn from(failure: Failure) -> Self {
        match failure.kind {
            FailureKind::Internal => Self::Internal(failure.to_string()),
            FailureKind::Storage => Self::Unavailable(failure.to_string()),
            _ => Self::Application(Box::new(failure)),
        }
    }
}

impl From<MetadataError> for DispatcherError {
    fn from(error: MetadataError) -> Self {
        match error {
            error if error.is_fenced() => Self::NotLeading(error.to_string()),
            MetadataError::NotLeader { .. } => Self::NotLeading(error.to_string()),
            MetadataError::OutcomeUnknown(_) | MetadataError::Closed => Self::Unavailable(error.to_string()),
            MetadataError::Membership(_) => Self::Conflict(error.to_string()),
            MetadataError::Rejected(rejection @ Rejection::OverQuota { .. }) => Self::OverQuota(rejection.to_string()),
            MetadataError::Rejected(rejection) if rejection.is_not_found() => Self::NotFound(rejection.to_string()),
            MetadataError::Rejected(rejection) if rejection.is_retryable() => Self::Unavailable(rejection.to_string()),
            MetadataError::Rejected(rejection) => Self::Conflict(rejection.to_string()),
            other => Self::Internal(other.to_string()),
        }
    }
}

impl From<millrace_storage::StorageError> for DispatcherError {
    fn from(error: millrace_storage::StorageError) -> Self {
        Self::Internal(error.to_string())
    }
}

/// Converts the error of a lost blocking task: it panicked, or the runtime is shutting down.
pub(crate) fn lost_task(error: &tokio::task::JoinError) -> DispatcherError {
    DispatcherError::Internal(format!("a background task of the JobManager was aborted: {error}"))
}
