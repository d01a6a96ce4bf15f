//! The records of a tenant's named jobs: deployments, mirrors, the jobs of tables, and upgrades.
//!
//! Invariant: of two writers that have read the same revision, one is refused.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NamedJobRecords {
    /// The number of changes since the records came into force. `None` until the files of releases up to 0.7 have been
    /// imported; those files decide meanwhile.
    pub changes: Option<u64>,
    pub by_name: BTreeMap<String, Arc<NamedJobRecord>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedJobRecord {
    /// Never 0, which stands for a name without a record.
    pub revision: u64,
    /// Whether a change is under way, which a new leader has to continue.
    pub is_changing: bool,
    /// The declaration, without its earlier versions. This crate does not read it.
    pub json: Bytes,
}

impl NamedJobRecords {
    /// Returns the revision of a name; 0 if it has no record.
    pub fn revision(&self, name: &str) -> u64 {
        self.by_name.get(name).map_or(0, |record| record.revision)
    }
}
