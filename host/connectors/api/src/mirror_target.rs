//! The optional part of a sink with which a mirror's tables are verified and released.

use async_trait::async_trait;

use crate::change_events::{Description, Source};
use crate::{AccessPolicy, ConnectorError};

/// Takes a row as a JSON object.
pub type EachRow = Box<dyn FnMut(&[u8]) + Send>;

#[async_trait]
pub trait MirrorTarget: Send + Sync {
    /// Reads the described columns of the table to which a source's change events go. A column that it lacks is left out.
    ///
    /// # Errors
    /// If the table cannot be read.
    async fn read_back(
        &self,
        source: &Source<'_>,
        description: &Description,
        policy: &AccessPolicy,
        each: EachRow,
    ) -> Result<(), ConnectorError>;

    /// Returns a sentence for each difference between the described columns and those that [`Self::read_back`] reads.
    ///
    /// # Errors
    /// If the table's columns cannot be read.
    async fn compare_columns(
        &self,
        source: &Source<'_>,
        description: &Description,
        policy: &AccessPolicy,
    ) -> Result<Vec<String>, ConnectorError>;

    /// Gives up the ownership of the target tables, once the sink's job has ended for good. Their rows stay.
    /// Returns whether the sink has owned a table.
    ///
    /// # Errors
    /// If the target cannot be changed.
    async fn release(&self, policy: &AccessPolicy) -> Result<bool, ConnectorError>;
}
