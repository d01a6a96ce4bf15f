//! The keys with which a client of the cluster's storage signs.

use std::sync::Arc;

use async_trait::async_trait;
use millrace_http::s3::{Keys, Role};
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;

#[derive(Debug, Clone)]
pub(super) enum Credentials {
    Fixed(Arc<Keys>),
    Role(Role),
}

impl Credentials {
    pub(super) async fn keys(&self) -> Result<Arc<Keys>, String> {
        match self {
            Self::Fixed(keys) => Ok(Arc::clone(keys)),
            Self::Role(role) => role.keys().await,
        }
    }

    pub(super) fn renew_soon(&self) {
        if let Self::Role(role) = self {
            role.renew_soon();
        }
    }
}

/// Replaces the providers of `object_store`, which fail as soon as a renewal does.
#[async_trait]
impl CredentialProvider for Credentials {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let keys = self.keys().await;
        let keys = keys.map_err(|reason| object_store::Error::Generic { store: "S3", source: reason.into() })?;
        let Keys { id, secret, token } = Keys::clone(&keys);
        Ok(Arc::new(AwsCredential { key_id: id, secret_key: secret, token }))
    }
}
