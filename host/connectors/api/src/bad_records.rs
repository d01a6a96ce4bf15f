//! The records that a connector cannot read or write, in a job that skips failed records.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use millrace_types::NodeId;

use crate::ConnectorError;

/// A record that a connector has left out.
#[derive(Debug)]
pub struct BadRecord {
    pub node: NodeId,
    pub bytes: Vec<u8>,
    /// Where a source has read it.
    pub origin: Option<String>,
    pub error: ConnectorError,
}

/// Where a connector puts such records. Its task takes them after each call, so a batch or a poll bounds their size.
/// The default takes none.
#[derive(Debug, Clone, Default)]
pub struct BadRecords(Option<(NodeId, Arc<Mutex<Vec<BadRecord>>>)>);

impl BadRecords {
    pub fn of(node: NodeId) -> Self {
        Self(Some((node, Arc::default())))
    }

    pub const fn are_skipped(&self) -> bool {
        self.0.is_some()
    }

    fn list(&self) -> Option<(NodeId, MutexGuard<'_, Vec<BadRecord>>)> {
        self.0.as_ref().map(|(node, list)| (*node, list.lock().unwrap_or_else(PoisonError::into_inner)))
    }

    /// Sets a record aside. The connector must be as if it had never got it.
    ///
    /// # Errors
    /// The record's own, unless the job skips it.
    pub fn add(&self, record: &[u8], origin: Option<String>, error: ConnectorError) -> Result<(), ConnectorError> {
        let Some((node, mut list)) = self.list() else { return Err(error) };
        list.push(BadRecord { node, bytes: record.to_vec(), origin, error });
        Ok(())
    }

    pub fn take(&self) -> Vec<BadRecord> {
        self.list().map(|(_, mut list)| std::mem::take(&mut *list)).unwrap_or_default()
    }
}
