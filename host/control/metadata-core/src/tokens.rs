//! The tokens of all tenants, indexed so that no command has to scan them.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_types::{Digest, TenantId, Timestamp, TokenId};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::access::{Creator, TokenRecord};
use crate::shared_map::{SharedMap, SharedSet};

/// Encoded as a map from the SHA-256 of each token to its record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Tokens {
    by_digest: SharedMap<Digest, Arc<TokenRecord>>,
    by_tenant: SharedSet<(TenantId, Digest)>,
    by_parent: SharedSet<(TokenId, Digest)>,
    by_expiry: SharedSet<(Timestamp, Digest)>,
}

impl Tokens {
    pub(crate) fn is_empty(&self) -> bool {
        self.by_digest.len() == 0
    }

    pub(crate) fn get(&self, digest: &Digest) -> Option<&Arc<TokenRecord>> {
        self.by_digest.get(digest)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Digest, &Arc<TokenRecord>)> {
        self.by_digest.iter()
    }

    /// An id is a prefix of the digest, so both sort alike.
    pub(crate) fn with_id(&self, id: TokenId) -> impl Iterator<Item = (&Digest, &Arc<TokenRecord>)> {
        let tokens = self.by_digest.iter_skipping(|digest| TokenId::from(*digest) < id);
        tokens.take_while(move |(digest, _)| TokenId::from(**digest) == id)
    }

    pub(crate) fn of_tenant(&self, tenant: &TenantId) -> Vec<Digest> {
        self.by_tenant.paired_with(tenant.clone()).copied().collect()
    }

    pub(crate) fn children_of(&self, parent: TokenId) -> Vec<Digest> {
        self.by_parent.paired_with(parent).copied().collect()
    }

    pub(crate) fn insert(&mut self, digest: Digest, token: Arc<TokenRecord>) {
        self.remove(digest);

        self.by_tenant.insert((token.tenant.clone(), digest), ());
        if let Some(Creator::Token(parent)) = token.parent {
            self.by_parent.insert((parent, digest), ());
        }
        if let Some(expires_at) = token.expires_at {
            self.by_expiry.insert((expires_at, digest), ());
        }
        self.by_digest.insert(digest, token);
    }

    pub(crate) fn remove(&mut self, digest: Digest) -> Option<Arc<TokenRecord>> {
        let token = self.by_digest.remove(&digest)?;

        self.by_tenant.remove(&(token.tenant.clone(), digest));
        if let Some(Creator::Token(parent)) = token.parent {
            self.by_parent.remove(&(parent, digest));
        }
        if let Some(expires_at) = token.expires_at {
            self.by_expiry.remove(&(expires_at, digest));
        }
        Some(token)
    }

    pub(crate) fn remove_expired(&mut self, now: Timestamp) {
        let expired: Vec<_> = self.by_expiry.keys().copied().take_while(|(expires_at, _)| *expires_at <= now).collect();
        for (_, digest) in expired {
            self.remove(digest);
        }
    }
}

impl Serialize for Tokens {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.by_digest.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Tokens {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut tokens = Self::default();
        for (digest, token) in BTreeMap::<Digest, Arc<TokenRecord>>::deserialize(deserializer)? {
            tokens.insert(digest, token);
        }
        Ok(tokens)
    }
}
