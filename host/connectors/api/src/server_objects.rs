//! The optional part of a source that finds and removes what its jobs leave on a server.

use async_trait::async_trait;

use crate::saved::Saved;
use crate::{AccessPolicy, ConnectorError};

/// Something on a server that holds the position of one reader, such as a replication slot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerObject {
    /// Names it in messages.
    pub description: String,
    /// Set if the source has made up the name: the option and value with which [`ServerObjects::remove`] finds it.
    pub generated_name: Option<(&'static str, String)>,
}

/// Whether another job has the object that a source's options name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Occupancy {
    /// It does not exist, or an administrator has created it in advance.
    Free,
    InUse,
    OfStoppedJob,
}

#[async_trait]
pub trait ServerObjects: Send + Sync {
    /// Returns what a job with this source and state keeps on the server after it has ended.
    fn kept(&self, saved: &Saved) -> Option<ServerObject>;

    /// Finds out whether a new job would take its object from another job, perhaps of another tenant or cluster.
    ///
    /// # Errors
    /// If the service cannot be asked.
    async fn occupancy(&self, _policy: &AccessPolicy) -> Result<Occupancy, ConnectorError> {
        Ok(Occupancy::Free)
    }

    /// Returns whether the object has moved past this state, so that it probably belongs to another job by now.
    ///
    /// # Errors
    /// If the service cannot be asked.
    async fn is_taken_over(&self, _saved: &Saved, _policy: &AccessPolicy) -> Result<bool, ConnectorError> {
        Ok(false)
    }

    /// Describes an idle object on the server that the options name, but that the source replaces with one of its own.
    ///
    /// # Errors
    /// If the service cannot be asked.
    async fn unused(&self, _policy: &AccessPolicy) -> Result<Option<String>, ConnectorError> {
        Ok(None)
    }

    /// Removes what the options name on the server, and what only this source's checkpoints need. Returns whether
    /// that included the reader's position.
    ///
    /// # Errors
    /// If something is in use, or cannot be removed.
    async fn remove(&self, policy: &AccessPolicy) -> Result<bool, ConnectorError>;
}

pub(crate) struct NoServerObjects;

#[async_trait]
impl ServerObjects for NoServerObjects {
    fn kept(&self, _: &Saved) -> Option<ServerObject> {
        None
    }

    async fn remove(&self, _: &AccessPolicy) -> Result<bool, ConnectorError> {
        Ok(false)
    }
}
