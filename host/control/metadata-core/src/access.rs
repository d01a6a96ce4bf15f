//! Tenants, and the tokens of their users.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use bytes::Bytes;
use millrace_types::{Grants, Quota, Role, StreamName, TenantId, Timestamp, TokenId};
use serde::{Deserialize, Serialize};

use crate::alert::{Alert, Webhook};
use crate::failures::FailureRecord;
use crate::named_jobs::NamedJobRecords;
use crate::stream::StreamRecord;
use crate::suspensions::Suspensions;
use crate::usage::TenantUsage;

/// All that is recorded about a tenant, apart from its bundles, jobs and tokens.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TenantRecord {
    pub added_at: Timestamp,
    pub is_suspended: bool,
    /// Limits of this tenant, in addition to those of the cluster.
    pub quotas: BTreeMap<Quota, u64>,
    pub grants: Grants,
    pub usage: Arc<TenantUsage>,
    pub secrets: BTreeMap<String, SealedSecret>,
    pub streams: BTreeMap<StreamName, StreamRecord>,
    pub webhook: Option<Webhook>,
    /// The newest last.
    pub alerts: VecDeque<Arc<Alert>>,
    /// Jobs that failed before this time had an alert, which has made room for newer ones.
    pub failures_reported_until: Timestamp,
    #[serde(default, with = "millrace_types::named::only")]
    pub suspensions: Suspensions,
    #[serde(default, with = "millrace_types::named::only")]
    pub catalog: CatalogRecord,
    /// The newest first.
    #[serde(default, with = "millrace_types::named::only")]
    pub failures: Vec<Arc<FailureRecord>>,
    #[serde(default, with = "millrace_types::named::only")]
    pub named_jobs: Arc<NamedJobRecords>,
}

/// A tenant's catalog of SQL. This crate does not read it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CatalogRecord {
    /// The number of its changes.
    pub revision: u64,
    pub json: Bytes,
}

/// An encrypted secret. This crate cannot read it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedSecret {
    pub updated_at: Timestamp,
    pub sealed: Bytes,
}

/// Returns the newest time since which a tenant has been active for `age_ms`; `None` while it is suspended.
pub(crate) fn expired_until(tenant: Option<&TenantRecord>, now: Timestamp, age_ms: u64) -> Option<Timestamp> {
    match tenant {
        Some(tenant) if tenant.is_suspended => None,
        Some(tenant) => tenant.suspensions.active_since(now, age_ms),
        None => now.0.checked_sub(age_ms).map(Timestamp),
    }
}

/// A removed tenant. It is kept as long as it has data or usage.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovedTenant {
    pub name: TenantId,
    pub removed_at: Timestamp,
    /// Whether its data is deleted. Data is found by the tenant's name, so the name is taken until then.
    pub is_purged: bool,
    pub usage: Arc<TenantUsage>,
}

impl RemovedTenant {
    pub(crate) fn mark_purged(&mut self) {
        self.is_purged = true;
        Arc::make_mut(&mut self.usage).forget_names();
    }
}

/// Who has made a token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Creator {
    Token(TokenId),
    /// A subject of the identity provider.
    User(String),
}

impl fmt::Display for Creator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Token(id) => write!(f, "token:{id}"),
            Self::User(subject) => write!(f, "user:{subject}"),
        }
    }
}

impl FromStr for Creator {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let creator = match text.split_once(':') {
            Some(("token", id)) => id.parse().ok().map(Self::Token),
            Some(("user", subject)) => Some(Self::User(subject.to_owned())),
            _ => None,
        };
        creator.ok_or("expected token:ID or user:SUBJECT, as shown in the list of tokens")
    }
}

/// What a token is for.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum TokenScope {
    /// All that its role allows.
    #[default]
    Role,
    /// The same, for a browser that has signed in through the identity provider. It acts as that user.
    Session,
    /// Only appending to this stream.
    Stream(StreamName),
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
    pub scope: TokenScope,
    pub created_by: Option<Creator>,
    /// Its creator, or that one's parent once it is revoked. So revoking a token does not hide what it has made.
    pub parent: Option<Creator>,
}

impl TokenRecord {
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.expires_at.is_some_and(|end| end <= now)
    }
}

/// Whether a leader of release 0.7 or earlier asks for tokens. Stored states and logs have it, and it has no effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) enum TokenRule {
    #[default]
    Undecided,
    Waived,
    Required,
}
