//! What the ledger's files contain, and how they are read.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use millrace_metadata_core::{BundleRecord, CatalogRecord, JobRecord, MetadataState, NamedJobRecords, StreamRecord};
use millrace_storage::{BlobStore, StorageError};
use millrace_types::{JobId, LeaderEpoch, StreamName, TenantId, Timestamp};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::names::{Kind, Listing, Name, era};

/// Number of files that are written or deleted concurrently.
pub(super) const FILES_AT_ONCE: usize = 32;

/// Number of files that a new leader reads concurrently. It reads one for each tenant and job, while the jobs wait.
const READS_AT_ONCE: usize = 64;

/// A job. It is written with every checkpoint, so its large and constant graphs have a file of their own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct JobEntry {
    pub(super) tenant: TenantId,
    /// Without graphs and details.
    pub(super) record: JobRecord,
    /// The epoch and the hash in the name of the graphs' file.
    pub(super) graphs: Option<(LeaderEpoch, u64)>,
}

impl JobEntry {
    pub(super) fn graphs_name(&self) -> Option<Name> {
        self.graphs.map(|(epoch, hash)| Name { epoch, kind: Kind::Graphs(self.record.submission.id, hash), copy: 0 })
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Graphs {
    pub(super) stream_graph: Bytes,
    pub(super) job_graph: Bytes,
}

/// A tenant with its streams and bundles. It stays until the tenant is purged, since its files do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TenantEntry {
    /// Tells the tenant from an earlier or later one of the same name.
    pub(super) added_at: Timestamp,
    #[serde(default)]
    pub(super) is_suspended: bool,
    pub(super) streams: BTreeMap<StreamName, StreamRecord>,
    #[serde(default)]
    pub(super) bundles: Vec<Arc<BundleRecord>>,
    /// The state's revision when this was written. The default tenant's entry, which always stays, follows each one.
    #[serde(default)]
    pub(super) revision: u64,
    /// It has to fit the jobs, which fill its tables.
    #[serde(default)]
    pub(super) catalog: CatalogRecord,
    /// `None` while the newest file of each name decides.
    #[serde(default)]
    pub(super) named_jobs: Option<NamedJobsEntry>,
}

/// Which revision of each name is current. The revisions have their own files, in the tenant's folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NamedJobsEntry {
    pub(super) changes: u64,
    pub(super) revisions: BTreeMap<String, u64>,
}

impl NamedJobsEntry {
    pub(super) fn of(records: &NamedJobRecords) -> Option<Self> {
        let revisions = records.by_name.iter().map(|(name, record)| (name.clone(), record.revision)).collect();
        Some(Self { changes: records.changes?, revisions })
    }
}

impl TenantEntry {
    fn has_data(&self) -> bool {
        let has_named_jobs = self.named_jobs.as_ref().is_some_and(|named_jobs| !named_jobs.revisions.is_empty());
        !self.streams.is_empty() || self.catalog.revision > 0 || has_named_jobs
    }
}

/// The newest file of each subject. Its contents are `None` if they are unreadable or were not needed.
pub(super) type Newest<K, T> = BTreeMap<K, (Name, Option<T>)>;

/// The ledger of one cluster.
#[derive(Debug, Default)]
pub(super) struct Contents {
    pub(super) listing: Listing,
    pub(super) jobs: Newest<JobId, JobEntry>,
    pub(super) tenants: Newest<TenantId, TenantEntry>,
}

impl Contents {
    /// Reads the ledger of the cluster that has this state. For an unused state, that is the last cluster on this storage.
    pub(super) async fn read(blobs: &BlobStore, state: &MetadataState) -> Result<Self, StorageError> {
        let names: BTreeSet<Name> = blobs.list_ledger().await?.iter().filter_map(|text| Name::parse(text)).collect();
        let newest = names.last().map(|newest| newest.epoch).filter(|_| state.is_unused());
        let listing = Listing::of(newest.map_or(state.epoch(), |newest| newest.max(state.epoch())), names);
        let (mut jobs, mut tenants) = (BTreeMap::new(), BTreeMap::new());
        for name in &listing.names {
            match &name.kind {
                Kind::Job(job) => drop(jobs.insert(*job, (name.clone(), true))),
                Kind::Ended(job) => {
                    let record = state.owner_of(*job).and_then(|tenant| state.job(tenant, *job));
                    jobs.insert(*job, (name.clone(), record.is_none_or(|record| !record.status.is_terminal())));
                }
                Kind::Streams(tenant) => drop(tenants.insert(tenant.clone(), (name.clone(), true))),
                Kind::Begun | Kind::Restored(_) | Kind::Graphs(..) => {}
            }
        }
        let (jobs, tenants) = tokio::try_join!(read_needed(blobs, jobs), read_needed(blobs, tenants))?;
        Ok(Self { listing, jobs, tenants })
    }

    /// Returns whether the cluster had tenants, streams, a catalog, named or unfinished jobs, which its owner may want back.
    pub(super) fn is_in_use(&self) -> bool {
        let has_data = |(tenant, (_, entry)): (&TenantId, &(Name, Option<TenantEntry>))| {
            *tenant != TenantId::default_tenant() || entry.as_ref().is_none_or(TenantEntry::has_data)
        };
        self.tenants.iter().any(has_data) || self.jobs.values().any(|(name, _)| matches!(name.kind, Kind::Job(_)))
    }

    /// Returns a revision that the state had reached when the ledger was written.
    pub(super) fn revision(&self) -> u64 {
        self.tenants.values().filter_map(|(_, entry)| Some(entry.as_ref()?.revision)).max().unwrap_or_default()
    }

    /// Returns the named jobs of the state's tenants, where the ledger has newer ones. `None`: their files decide.
    pub(super) fn newer_named_jobs(&self, state: &MetadataState) -> Vec<(&TenantId, Option<&NamedJobsEntry>)> {
        let mut newer = Vec::new();
        for (tenant, (name, entry)) in &self.tenants {
            let Some(stored) = entry.as_ref().map(|entry| entry.named_jobs.as_ref()) else { continue };
            let own = state.tenant(tenant).and_then(|record| record.named_jobs.changes);
            // A restore with release 0.7 starts the count again, so counts compare only within an era.
            let is_newer = match era(name.epoch).cmp(&era(state.epoch())) {
                Ordering::Less => false,
                Ordering::Equal => stored.map(|stored| stored.changes) > own,
                Ordering::Greater => stored.is_some() || own.is_some(),
            };
            if is_newer && state.knows_tenant(tenant) && !self.has_namesake(state, tenant) {
                newer.push((tenant, stored));
            }
        }
        newer
    }

    /// Returns whether the ledger's tenant of this name is another one than the state's: the name was used again.
    pub(super) fn has_namesake(&self, state: &MetadataState, tenant: &TenantId) -> bool {
        let stored = self.tenants.get(tenant).and_then(|(_, entry)| entry.as_ref());
        stored.zip(state.tenant(tenant)).is_some_and(|(stored, own)| stored.added_at != own.added_at)
    }
}

async fn read_needed<K: Ord, T: DeserializeOwned>(
    blobs: &BlobStore,
    files: BTreeMap<K, (Name, bool)>,
) -> Result<Newest<K, T>, StorageError> {
    let mut reads = Vec::new();
    for (key, (name, is_needed)) in files {
        reads.push(async move {
            let contents = if is_needed { read(blobs, &name).await? } else { None };
            Ok((key, (name, contents)))
        });
    }
    stream::iter(reads).buffer_unordered(READS_AT_ONCE).try_collect().await
}

/// Reads one file; `None` if it is missing or unreadable. That must not stop a leader whose own log is intact.
pub(super) async fn read<T: DeserializeOwned>(blobs: &BlobStore, name: &Name) -> Result<Option<T>, StorageError> {
    let Some(bytes) = blobs.read_ledger(&name.to_string()).await? else { return Ok(None) };
    let read = millrace_metadata::unseal(&bytes);
    Ok(read
        .inspect_err(|error| tracing::warn!(%name, error, "a recovery record in shared storage cannot be read"))
        .ok())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_metadata_core::{CatchUp, Command, TenantChange};

    use super::*;

    const ERA: u64 = 1_000_000_000;

    /// Takes the epoch and the count of changes of the state, and then those of the ledger.
    fn is_ledger_newer((own_epoch, own): (u64, Option<u64>), (epoch, stored): (u64, Option<u64>)) -> bool {
        let tenant = TenantId::default_tenant();
        let mut state = MetadataState::default();
        let _ = state.apply(Command::CatchUp(CatchUp::Epoch(LeaderEpoch(own_epoch)))).unwrap();
        if let Some(changes) = own {
            let change = Box::new(TenantChange::CompleteImport { changes });
            let _ = state.apply(Command::ChangeTenant { tenant: tenant.clone(), change, at: None }).unwrap();
        }

        let name = Name { epoch: LeaderEpoch(epoch), kind: Kind::Streams(tenant.clone()), copy: 0 };
        let entry = TenantEntry {
            added_at: Timestamp::default(),
            is_suspended: false,
            streams: BTreeMap::new(),
            bundles: Vec::new(),
            revision: 0,
            catalog: CatalogRecord::default(),
            named_jobs: stored.map(|changes| NamedJobsEntry { changes, revisions: BTreeMap::new() }),
        };
        let ledger = Contents { tenants: [(tenant, (name, Some(entry)))].into(), ..Contents::default() };
        !ledger.newer_named_jobs(&state).is_empty()
    }

    #[test]
    fn named_jobs_are_newer_by_their_era_and_then_by_their_count() {
        assert!(is_ledger_newer((5, Some(3)), (4, Some(4))));
        assert!(is_ledger_newer((5, None), (4, Some(0))));
        assert!(!is_ledger_newer((5, Some(3)), (4, Some(3))));

        // Release 0.7 has restored a backup, and the cluster is upgraded again.
        assert!(!is_ledger_newer((ERA + 2, None), (4, Some(9))));
        // A backup from before that is restored.
        assert!(is_ledger_newer((5, Some(9)), (ERA + 2, Some(1))));
        assert!(is_ledger_newer((5, Some(9)), (ERA + 2, None)));
    }
}
