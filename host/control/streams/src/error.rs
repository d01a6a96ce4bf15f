//! Why a stream cannot be read or written.

use std::sync::Arc;

use millrace_storage::CheckpointStoreError;

#[derive(Debug, Clone, thiserror::Error)]
pub enum StreamError {
    /// The stream was deleted, or the records have expired.
    #[error("{0}")]
    Gone(String),
    #[error("{0}")]
    Invalid(String),
    /// The tenant's streams have reached this many bytes.
    #[error("the quota stream-bytes of {0} is used up")]
    OverQuota(u64),
    #[error("{0}")]
    Unavailable(String),
    #[error("{0}")]
    Internal(String),
    /// The [`Catalog`](crate::Catalog) has refused a change.
    #[error(transparent)]
    Catalog(Arc<dyn std::error::Error + Send + Sync>),
}

impl From<CheckpointStoreError> for StreamError {
    fn from(error: CheckpointStoreError) -> Self {
        Self::Unavailable(format!("a request to the cluster's storage failed: {error}"))
    }
}
