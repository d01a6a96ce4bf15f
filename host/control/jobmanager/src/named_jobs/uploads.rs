//! Deletes uploads for users, and keeps the code that a named job needs to resume.
//!
//! Such an upload is only hidden. It is deleted after a later change of any name, once no current version has it.

use std::collections::BTreeSet;

use millrace_types::BundleId;

use crate::error::DispatcherError;
use crate::named_jobs::service::TenantNamedJobs;

impl TenantNamedJobs {
    /// Deletes an upload. Jobs that run from it continue, and named jobs can still resume with it.
    pub async fn delete_upload(&self, id: &BundleId) -> Result<(), DispatcherError> {
        if self.current_uploads().await?.contains(id) {
            return self.dispatcher().hide_bundle(id).await;
        }
        self.dispatcher().delete_bundle(id).await
    }

    /// Deletes the hidden uploads that are no longer needed. After an error, the next change tries again.
    pub(super) async fn release_deleted_uploads(&self) {
        let mut hidden = self.dispatcher().bundles();
        hidden.retain(|bundle| bundle.is_hidden);
        if hidden.is_empty() {
            return;
        }

        let Some(_cleaning) = self.service.changes.begin_cleanup(&self.tenant) else { return };
        let releasing = async {
            let needed = self.current_uploads().await?;
            for bundle in hidden.iter().filter(|bundle| !needed.contains(&bundle.id)) {
                self.dispatcher().delete_bundle(&bundle.id).await?;
            }
            Ok::<_, DispatcherError>(())
        };
        if let Err(error) = releasing.await {
            tracing::warn!(tenant = %self.tenant, %error, "the code of a deleted upload could not be released yet");
        }
    }

    /// Returns the uploads of the versions that are current, or are being deployed.
    async fn current_uploads(&self) -> Result<BTreeSet<BundleId>, DispatcherError> {
        let mut uploads = BTreeSet::new();
        for (_, declaration) in self.deployments(None).await? {
            uploads.extend(declaration.current.map(|run| run.version.bundle));
            uploads.extend(declaration.change.and_then(|change| change.to).map(|to| to.bundle));
        }
        Ok(uploads)
    }
}
