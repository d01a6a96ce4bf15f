//! Tenants that were added, their quotas, and the tokens of their users.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_types::{Digest, Quota, Role, TenantId, Timestamp};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TenantRecord {
    pub added_at: Timestamp,
    /// Limits of this tenant, in addition to those of the cluster.
    pub quotas: BTreeMap<Quota, u64>,
}

/// The rights of a token. Only the token's digest is stored, never the token itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenRecord {
    /// The tenant that the token's holder acts for.
    pub tenant: TenantId,
    pub role: Role,
    /// Chosen by the token's creator.
    pub name: String,
    pub created_at: Timestamp,
    /// `None` if the token never expires.
    pub expires_at: Option<Timestamp>,
}

impl TokenRecord {
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.expires_at.is_some_and(|end| end <= now)
    }
}

/// Whether clients need tokens where the configuration leaves it open. The rule only ever moves towards `Required`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum TokenRule {
    /// No leader has decided yet. Counts as `Required`.
    #[default]
    Undecided,
    /// The cluster is from a release without tokens and has never had one, so its clients have none.
    Waived,
    Required,
}

/// The added tenants and all tokens.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Access {
    pub(crate) tenants: BTreeMap<TenantId, Arc<TenantRecord>>,
    /// Tokens by their SHA-256.
    pub(crate) tokens: BTreeMap<Digest, Arc<TokenRecord>>,
}
