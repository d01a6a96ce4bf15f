//! Copies declarations from their files into the metadata log: those of releases up to 0.7, and those that a restored
//! backup lacks.
//!
//! Invariant: an import can be repeated, and counts as done only after its last declaration.

use std::collections::BTreeMap;

use futures::{StreamExt, TryStreamExt, stream};
use millrace_metadata::MetadataHandle;
use millrace_metadata_core::{Command, TenantChange};
use millrace_types::TenantId;

use super::revisions::RevisionFiles;
use super::store::{READS_AT_ONCE, record_of};
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::mandates::Mandate;
use crate::options::JobManagerOptions;

pub(crate) struct Import<'a> {
    metadata: &'a MetadataHandle,
    mandate: &'a Mandate,
    tenant: &'a TenantId,
    files: RevisionFiles<'a>,
}

impl<'a> Import<'a> {
    pub(crate) fn new(
        options: &'a JobManagerOptions,
        metadata: &'a MetadataHandle,
        mandate: &'a Mandate,
        tenant: &'a TenantId,
    ) -> Self {
        Self { metadata, mandate, tenant, files: RevisionFiles::of(options, tenant) }
    }

    /// Returns the revision of each name's newest file.
    pub(crate) async fn newest_revisions(&self) -> Result<BTreeMap<String, u64>, DispatcherError> {
        let newest = self.files.newest(None).await?;
        Ok(newest.into_iter().map(|(name, revision)| (name.to_string(), revision)).collect())
    }

    /// Imports the newest file of each name. The caller keeps writers away meanwhile.
    ///
    /// # Errors
    /// If a file cannot be read. The files then still decide, so nothing is lost.
    pub(super) async fn after_upgrade(&self) -> Result<(), DispatcherError> {
        self.set_all(self.newest_revisions().await?, Err).await?;
        self.propose(TenantChange::CompleteImport { changes: 0 }).await
    }

    /// Imports the given revisions. A name whose file is unusable keeps the record that it has.
    pub(crate) async fn after_restore(
        &self,
        revisions: BTreeMap<String, u64>,
        changes: u64,
    ) -> Result<(), DispatcherError> {
        let skip = |error: DispatcherError| {
            tracing::error!(tenant = %self.tenant, %error, "a named job is as it was in the backup");
            Ok(())
        };
        self.set_all(revisions, skip).await?;
        self.propose(TenantChange::CompleteImport { changes }).await
    }

    /// Gives each name its revision, and removes all other names. `on_damage` decides about an unusable file.
    async fn set_all(
        &self,
        mut revisions: BTreeMap<String, u64>,
        on_damage: impl Fn(DispatcherError) -> Result<(), DispatcherError>,
    ) -> Result<(), DispatcherError> {
        let known = self.metadata.state().tenant(self.tenant).map(|it| it.named_jobs.clone()).unwrap_or_default();
        for name in known.by_name.keys() {
            revisions.entry(name.clone()).or_insert(0);
        }
        revisions.retain(|name, revision| known.revision(name) != *revision);

        let (known, on_damage) = (&known, &on_damage);
        let steps = stream::iter(revisions).map(|(name, revision)| async move {
            let mut record = None;
            if let Some(parsed) = DeclaredName::parse(&name).filter(|_| revision != 0) {
                let missing = || DispatcherError::Internal(format!("revision {revision} of {name} is missing"));
                record = match self.files.read(&parsed, revision).await.and_then(|found| found.ok_or_else(missing)) {
                    Ok(declaration) => record_of(revision, &declaration)?,
                    Err(error) if error.is_retryable() => return Err(error),
                    Err(damage) => return on_damage(damage),
                };
            }
            self.propose(TenantChange::SetNamedJob { replaces: known.revision(&name), name, record }).await
        });
        steps.buffer_unordered(READS_AT_ONCE).try_collect().await
    }

    async fn propose(&self, change: TenantChange) -> Result<(), DispatcherError> {
        self.mandate.check()?;
        let command = Command::ChangeTenant { tenant: self.tenant.clone(), change: Box::new(change), at: None };
        self.metadata.propose(command).await?;
        Ok(())
    }
}
