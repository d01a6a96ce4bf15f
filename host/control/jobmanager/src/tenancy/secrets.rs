//! The secrets that a tenant stores. Nothing here returns a value.

use std::sync::Arc;

use millrace_connector_api::SecretName;
use millrace_metadata_core::{SealedSecret, TenantChange};
use millrace_types::Timestamp;

use crate::clock;
use crate::error::DispatcherError;
use crate::mandates::Mandate;
use crate::options::JobManagerOptions;
use crate::records::Records;
use crate::scoped::Scoped;
use crate::tenancy::calls::Calls;

/// Encrypts and stores the tenants' secrets.
pub struct Secrets {
    pub(crate) options: Arc<JobManagerOptions>,
    pub(crate) records: Records,
    pub(crate) calls: Calls,
}

/// One tenant's secrets.
pub type TenantSecrets = Scoped<Secrets>;

impl TenantSecrets {
    /// Returns whether the cluster has a key for secrets.
    pub fn stores_secrets(&self) -> bool {
        self.service.options.secret_keys.count() > 0
    }

    /// Returns the name of each secret, and when it was set.
    pub fn secrets(&self) -> Vec<(String, Timestamp)> {
        let state = self.service.records.state();
        let secrets = state.tenant(&self.tenant).into_iter().flat_map(|record| &record.secrets);
        secrets.map(|(name, secret)| (name.clone(), secret.updated_at)).collect()
    }

    pub async fn set_secret(&self, name: &str, value: &[u8]) -> Result<(), DispatcherError> {
        let checked = SecretName::new(name).map_err(DispatcherError::Invalid)?;
        if self.service.calls.policy_of(&self.tenant).secrets.is_provided(&checked).await {
            let text = format!("the cluster's operator provides a secret \"{name}\" already: choose another name");
            return Err(DispatcherError::Conflict(text));
        }
        let sealed = self.service.options.secret_keys.seal(&self.tenant, name, value).ok_or_else(|| {
            let text = "this cluster has no key to encrypt secrets: ask its operator to set security.secrets.key";
            DispatcherError::Conflict(text.to_owned())
        })?;
        let secret = SealedSecret { updated_at: clock::now(), sealed };
        self.service
            .records
            .change_tenant(&self.mandate, &self.tenant, TenantChange::SetSecret { name: name.to_owned(), secret })
            .await
    }

    pub async fn remove_secret(&self, name: &str) -> Result<(), DispatcherError> {
        SecretName::new(name).map_err(DispatcherError::Invalid)?;
        self.service
            .records
            .change_tenant(&self.mandate, &self.tenant, TenantChange::RemoveSecret { name: name.to_owned() })
            .await
    }
}

impl Secrets {
    /// Encrypts the secrets that have an older key with the current one.
    pub(crate) async fn reseal_secrets(&self) -> Result<(), DispatcherError> {
        let keys = &self.options.secret_keys;
        let mut unreadable = 0;
        for (tenant, record) in self.records.tenants() {
            for (name, secret) in &record.secrets {
                let Some(unsealed) = keys.unseal(&tenant, name, &secret.sealed) else {
                    unreadable += 1;
                    continue;
                };
                if let Some(sealed) = keys.seal(&tenant, name, &unsealed.value).filter(|_| !unsealed.is_current) {
                    let change =
                        TenantChange::ResealSecret { name: name.clone(), before: secret.sealed.clone(), sealed };
                    self.records.change_tenant(&Mandate::CLUSTER, &tenant, change).await?;
                }
            }
        }
        if unreadable > 0 {
            tracing::error!(
                secrets = unreadable,
                "no key decrypts these secrets: set them again, or add the earlier key to security.secrets.key. If no \
                 key was configured, the earlier key is in the file standalone-secrets.key in the earlier data \
                 directory"
            );
        } else if keys.count() > 1 {
            tracing::info!(
                "all secrets are now encrypted with the first key of security.secrets.key, so the other keys can be \
                 removed"
            );
        }
        Ok(())
    }
}
