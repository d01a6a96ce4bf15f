//! Reads and writes a tenant's declarations (`docs/decisions/069-declared-jobs.md`).
//!
//! The metadata log has each declaration without its earlier versions, and names the file that has all of it
//! (`revisions.rs`). Until a tenant's declarations have been imported (`importing.rs`), the newest file decides instead,
//! as it does for a leader of release 0.7.
//!
//! Invariants:
//! - A file is written before the log names it, and deleted only after the log and the ledger have ceased to. So a write
//!   or deletion that arrives late changes nothing.
//! - Of two writers that have read the same revision, one fails.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use millrace_job_core::declared::{Declaration, Stage};
use millrace_metadata_core::{MetadataState, NamedJobRecord, NamedJobRecords, TenantChange};
use millrace_types::TenantId;
use tokio::sync::RwLock;

use super::revisions::{RevisionFiles, from_json, to_json};
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::mandates::Mandate;
use crate::options::JobManagerOptions;
use crate::records::Records;

/// Number of files that are read concurrently.
pub(super) const READS_AT_ONCE: usize = 16;

/// Number of tries to read a declaration whose file is replaced meanwhile.
const READ_TRIES_MAX: u32 = 3;

pub(crate) struct DeclarationStore<'a> {
    records: &'a Records,
    tenant: &'a TenantId,
    files: RevisionFiles<'a>,
}

/// Returns a tenant's records, unless its files still decide.
pub(super) fn records_in_force(state: &MetadataState, tenant: &TenantId) -> Option<Arc<NamedJobRecords>> {
    let records = &state.tenant(tenant)?.named_jobs;
    records.changes.is_some().then(|| Arc::clone(records))
}

/// Returns what the log keeps of a declaration; `None` for an empty one.
pub(super) fn record_of(
    revision: u64,
    declaration: &Declaration,
) -> Result<Option<Arc<NamedJobRecord>>, DispatcherError> {
    if declaration.is_empty() {
        return Ok(None);
    }
    let json = to_json(&declaration.summary())?.into();
    Ok(Some(Arc::new(NamedJobRecord { revision, is_changing: declaration.change.is_some(), json })))
}

impl<'a> DeclarationStore<'a> {
    pub(super) fn of(options: &'a JobManagerOptions, records: &'a Records, tenant: &'a TenantId) -> Self {
        Self { records, tenant, files: RevisionFiles::of(options, tenant) }
    }

    pub(super) fn in_log(&self) -> Option<Arc<NamedJobRecords>> {
        records_in_force(&self.records.state(), self.tenant)
    }

    /// Returns the [summaries](Declaration::summary) of the wanted declarations, ordered by owner and name.
    pub(super) async fn summaries(
        &self,
        is_wanted: impl Fn(&DeclaredName) -> bool,
    ) -> Result<Vec<(DeclaredName, Declaration)>, DispatcherError> {
        let mut names: Vec<DeclaredName> = match self.in_log() {
            Some(records) => records.by_name.keys().filter_map(|name| DeclaredName::parse(name)).collect(),
            None => self.files.newest(None).await?.into_keys().collect(),
        };
        names.retain(is_wanted);
        names.sort();

        let reads = stream::iter(names).map(|name| async move { self.summary(&name).await.map(|found| (name, found)) });
        let mut found: Vec<_> = reads.buffered(READS_AT_ONCE).try_collect().await?;
        found.retain(|(_, declaration)| !declaration.is_empty());
        Ok(found)
    }

    /// Returns the [summary](Declaration::summary) of a declaration, which is empty if the name has none.
    pub(super) async fn summary(&self, name: &DeclaredName) -> Result<Declaration, DispatcherError> {
        match self.in_log() {
            Some(records) => Ok(summary_in(&records, name)?.1),
            None => Ok(self.read(name).await?.1.summary()),
        }
    }

    /// Returns a whole declaration, and its revision. Revision 0 is the empty one.
    pub(super) async fn read(&self, name: &DeclaredName) -> Result<(u64, Declaration), DispatcherError> {
        for _ in 0..READ_TRIES_MAX {
            let found = match self.in_log() {
                Some(records) => self.read_from_log(&records, name).await?,
                None => self.read_newest_file(name).await?,
            };
            if let Some(found) = found {
                return Ok(found);
            }
        }
        Err(DispatcherError::Unavailable(format!("the declaration of {name} has just changed: try again")))
    }

    /// Returns `None` if the declaration has changed meanwhile.
    async fn read_from_log(
        &self,
        records: &NamedJobRecords,
        name: &DeclaredName,
    ) -> Result<Option<(u64, Declaration)>, DispatcherError> {
        let (revision, mut summary) = summary_in(records, name)?;
        if !summary.history.is_partial {
            return Ok(Some((revision, summary)));
        }

        let problem = match self.files.read(name, revision).await {
            Ok(Some(whole)) => return Ok(Some((revision, whole))),
            Err(error) if error.is_retryable() => return Err(error),
            Err(damage) => damage.to_string(),
            Ok(None) => "its file is missing".to_owned(),
        };
        if self.in_log().is_none_or(|now| now.revision(&name.to_string()) != revision) {
            return Ok(None);
        }

        // The job can still be paused, fixed and removed.
        tracing::error!(tenant = %self.tenant, %name, problem, "the earlier versions of a named job are lost");
        summary.history.is_partial = false;
        Ok(Some((revision, summary)))
    }

    async fn read_newest_file(&self, name: &DeclaredName) -> Result<Option<(u64, Declaration)>, DispatcherError> {
        let found = match self.files.newest(Some(name)).await?.remove(name) {
            Some(revision) => self.files.read(name, revision).await?.map(|declaration| (revision, declaration)),
            None => Some(Default::default()),
        };
        // After an import, the newest file may be one that the log has refused.
        if self.in_log().is_some() { Ok(None) } else { Ok(found) }
    }

    /// Replaces the revision that was read. An empty declaration removes the name. The caller shares the tenant's lock
    /// of revisions meanwhile.
    ///
    /// # Errors
    /// [`DispatcherError::Unavailable`] if another writer came first, or the storage fails.
    pub(super) async fn write(
        &self,
        mandate: &Mandate,
        name: &DeclaredName,
        read: u64,
        next: &Declaration,
    ) -> Result<(), DispatcherError> {
        debug_assert!(!next.history.is_partial, "a summary would drop the earlier versions");
        // Old metadata may lack a newer revision.
        self.records.wait_until_current().await?;
        mandate.check()?;
        if self.in_log().is_none() {
            return self.files.write(name, read + 1, next).await;
        }

        // A failed write may have left a file, so each try takes a number of its own.
        let revision = read + 1 + u64::from(rand::random::<u32>());
        let record = record_of(revision, next)?;
        if record.is_some() {
            self.files.write(name, revision, next).await?;
        }
        let change = TenantChange::SetNamedJob { name: name.to_string(), replaces: read, record };
        self.records.change_tenant(mandate, self.tenant, change).await?;

        // What a client is told should survive a restore. The other stages reach the ledger ahead of their jobs.
        if next.change.as_ref().is_none_or(|change| change.stage == Stage::Accepted) {
            self.records.ledger.flush().await;
        }
        Ok(())
    }

    /// Deletes the files of one name, or of all, that the log does not name. Does nothing while a writer shares the
    /// lock, since one of them may be its file.
    pub(super) async fn delete_unused_files(
        &self,
        only: Option<&DeclaredName>,
        revisions: &RwLock<()>,
    ) -> Result<(), DispatcherError> {
        let Some(records) = self.in_log() else { return Ok(()) };
        let mut unused = self.files.list(only).await?;
        unused.retain(|(name, revision)| records.revision(&name.to_string()) != *revision);
        if unused.is_empty() || revisions.try_write().is_err() {
            return Ok(());
        }

        // A write whose outcome is unknown may still name one of them, and so may the ledger.
        let settled = self.records.metadata().barrier().await?;
        self.records.ledger.confirm().await?;
        let Some(records) = records_in_force(&settled, self.tenant) else { return Ok(()) };
        unused.retain(|(name, revision)| records.revision(&name.to_string()) != *revision);
        self.files.delete(&unused).await
    }
}

fn summary_in(records: &NamedJobRecords, name: &DeclaredName) -> Result<(u64, Declaration), DispatcherError> {
    match records.by_name.get(&name.to_string()) {
        Some(record) => Ok((record.revision, from_json(name, record.revision, &record.json)?)),
        None => Ok(Default::default()),
    }
}
