//! How the service and the services above it read and write declarations.

use millrace_job_core::declared::{Declaration, Kind};

use super::importing::Import;
use super::store::DeclarationStore;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::named_jobs::service::TenantNamedJobs;

impl TenantNamedJobs {
    pub(super) fn declaration_store(&self) -> DeclarationStore<'_> {
        DeclarationStore::of(&self.service.options, &self.service.records, &self.tenant)
    }

    /// Returns the summaries of the wanted declarations, with what has become of their jobs since they were stored.
    pub(crate) async fn summaries(
        &self,
        is_wanted: impl Fn(&DeclaredName) -> bool,
    ) -> Result<Vec<(DeclaredName, Declaration)>, DispatcherError> {
        let mut found = self.declaration_store().summaries(is_wanted).await?;
        for (name, declaration) in &mut found {
            self.update(name, declaration);
        }
        Ok(found)
    }

    /// Returns the names of the tenant's declarations of one kind.
    pub(crate) async fn names_of(&self, kind: Kind) -> Result<Vec<DeclaredName>, DispatcherError> {
        Ok(self.summaries(|name| name.kind() == kind).await?.into_iter().map(|(name, _)| name).collect())
    }

    /// Returns a whole declaration and its revision, with what has become of its job since it was stored.
    pub(crate) async fn read_declaration(&self, name: &DeclaredName) -> Result<(u64, Declaration), DispatcherError> {
        let (revision, mut declaration) = self.declaration_store().read(name).await?;
        self.update(name, &mut declaration);
        Ok((revision, declaration))
    }

    /// Replaces the revision that was read.
    pub(crate) async fn store_declaration(
        &self,
        name: &DeclaredName,
        read: u64,
        declaration: &Declaration,
    ) -> Result<(), DispatcherError> {
        let writing = self.service.changes.revisions.of(&self.tenant).read_owned().await;
        let outcome = self.declaration_store().write(&self.mandate, name, read, declaration).await;
        drop(writing);

        // Even a failed write may have left a file.
        self.service.records.touch_storage(&self.tenant);
        outcome
    }

    /// Removes the revision that was read, and with it the name.
    pub(crate) async fn remove_declaration(&self, name: &DeclaredName, read: u64) -> Result<(), DispatcherError> {
        self.store_declaration(name, read, &Declaration::default()).await?;
        if let Err(error) = self.delete_unused_revisions(Some(name)).await {
            tracing::warn!(tenant = %self.tenant, %name, %error, "the history of a removed job could not be deleted yet");
        }
        Ok(())
    }

    /// Deletes the files of replaced and removed declarations. Does nothing during a write, which causes another call.
    pub(crate) async fn delete_unused_revisions(&self, only: Option<&DeclaredName>) -> Result<(), DispatcherError> {
        self.declaration_store().delete_unused_files(only, &self.service.changes.revisions.of(&self.tenant)).await
    }

    /// Moves the declarations that releases up to 0.7 have stored into the metadata log.
    pub(super) async fn import_declarations(&self) -> Result<(), DispatcherError> {
        let service = &self.service;
        let _no_writes = service.changes.revisions.of(&self.tenant).write_owned().await;
        // An earlier try may have succeeded after all.
        service.records.barrier().await?;
        if service.records.state().knows_tenant(&self.tenant) && self.declaration_store().in_log().is_none() {
            Import::new(&service.options, service.records.metadata(), &self.mandate, &self.tenant)
                .after_upgrade()
                .await?;
        }
        service.records.touch_storage(&self.tenant);
        Ok(())
    }
}
