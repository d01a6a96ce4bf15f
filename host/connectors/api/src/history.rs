//! The optional part of a source that tells materialized tables whether they can be rebuilt, and when they have caught up.

use async_trait::async_trait;

use crate::saved::Saved;
use crate::{AccessPolicy, ConnectorError};

/// How much of its input's history a source would get if it started now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Replay {
    /// Everything.
    Complete,
    /// Everything from a declared offset or time, which `start` identifies.
    Partial { start: String },
    /// The beginning is missing. Two sources with an equal `start` miss the same records.
    Truncated { reason: String, start: String },
    /// None of it, or an unknown part.
    Unavailable { reason: String },
    /// Whatever its files contain now. An equal `fingerprint` means that they are the same, although others
    /// may have come and gone in a watched directory.
    Files { fingerprint: String, is_watched: bool },
}

#[async_trait]
pub trait SourceHistory: Send + Sync {
    /// Finds out how much of the input's history a new job would get.
    ///
    /// # Errors
    /// If the service cannot be asked.
    async fn replay(&self, policy: &AccessPolicy) -> Result<Replay, ConnectorError>;

    /// Returns the name of each input, as in a message, with an id that a later input of that name does not have.
    ///
    /// # Errors
    /// If the service cannot be asked.
    async fn input_ids(&self, _policy: &AccessPolicy) -> Result<Vec<(String, String)>, ConnectorError> {
        Ok(Vec::new())
    }

    /// Returns where the input ends now.
    ///
    /// # Errors
    /// If the service cannot be asked.
    async fn current_end(&self, policy: &AccessPolicy) -> Result<Vec<u8>, ConnectorError>;

    /// Returns whether a checkpoint covers all records before a [`current_end`](Self::current_end).
    ///
    /// # Errors
    /// If the state is not this source's.
    async fn has_reached(&self, saved: &Saved, end: &[u8], policy: &AccessPolicy) -> Result<bool, ConnectorError>;
}

/// The history of a source that cannot ask its input. It has nothing to catch up with.
pub(crate) struct AssumedHistory {
    is_complete: bool,
}

/// A bounded source is taken to give the same records each time.
pub(crate) const FIXED_HISTORY: AssumedHistory = AssumedHistory { is_complete: true };
pub(crate) const UNKNOWN_HISTORY: AssumedHistory = AssumedHistory { is_complete: false };

#[async_trait]
impl SourceHistory for AssumedHistory {
    async fn replay(&self, _: &AccessPolicy) -> Result<Replay, ConnectorError> {
        if self.is_complete {
            return Ok(Replay::Complete);
        }
        Ok(Replay::Unavailable { reason: "its connector cannot guarantee to deliver earlier records".to_owned() })
    }

    async fn current_end(&self, _: &AccessPolicy) -> Result<Vec<u8>, ConnectorError> {
        Ok(Vec::new())
    }

    async fn has_reached(&self, _: &Saved, _: &[u8], _: &AccessPolicy) -> Result<bool, ConnectorError> {
        Ok(true)
    }
}
