//! The forms that record versions 7 to 10 gave to tenants, tokens, usage and grants. Logs and snapshots still have them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_types::{Digest, Grant, Grants, JobId, Quota, Role, TenantId, Timestamp, Usage, host_and_port};
use serde::{Deserialize, Serialize};

use crate::access::{TenantRecord, TokenRecord, TokenScope};
use crate::shared_map::SharedMap;
use crate::tokens::Tokens;
use crate::usage::TenantUsage;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenV7 {
    pub tenant: TenantId,
    pub role: Role,
    pub name: String,
    pub created_at: Timestamp,
    pub expires_at: Option<Timestamp>,
}

impl From<TokenV7> for TokenRecord {
    fn from(TokenV7 { tenant, role, name, created_at, expires_at }: TokenV7) -> Self {
        Self { tenant, role, name, created_at, expires_at, scope: TokenScope::Role, created_by: None, parent: None }
    }
}

/// The first five amounts of [`Usage`].
pub type UsageV8 = [u64; 5];

pub(crate) fn usage(amounts: UsageV8) -> Usage {
    amounts.to_vec().into()
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantsV8 {
    /// Whether it is HTTPS, the host, the port, and whether it may be private.
    pub http: BTreeSet<(bool, String, u16, bool)>,
    pub env: BTreeSet<String>,
}

impl GrantsV8 {
    /// Replaces the origins and the variables.
    pub(crate) fn replace_in(self, grants: &mut Grants) {
        grants.endpoints.retain(|grant| !grant.is_http());
        grants.endpoints.extend(self.http.into_iter().map(|(is_encrypted, host, port, is_private)| {
            let scheme = if is_encrypted { "https" } else { "http" }.to_owned();
            Grant { scheme, host, port, is_private }
        }));
        grants.env = self.env;
    }
}

/// Replaces the Kafka brokers, each `HOST:PORT`.
pub(crate) fn replace_brokers(brokers: &BTreeSet<String>, grants: &mut Grants) {
    grants.endpoints.retain(Grant::is_http);
    // A host was not validated. One with `*` matched nothing, and must not become a wildcard.
    let valid = brokers.iter().filter(|broker| !broker.contains('*') && host_and_port(broker).is_some());
    grants.endpoints.extend(valid.filter_map(|broker| format!("kafka://{broker}").parse().ok()));
}

/// Usage by month and by job.
type TenantUsageV8 = (BTreeMap<u32, UsageV8>, BTreeMap<JobId, UsageV8>);

/// The fields of a state that version 11 has replaced. Empty, except between reading and migrating an older state.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct LegacyState {
    /// When each was added, and its quotas.
    tenants: BTreeMap<TenantId, (Timestamp, BTreeMap<Quota, u64>)>,
    tokens: BTreeMap<Digest, TokenV7>,
    usage: BTreeMap<TenantId, TenantUsageV8>,
    grants: BTreeMap<TenantId, GrantsV8>,
    brokers: BTreeMap<TenantId, BTreeSet<String>>,
}

impl LegacyState {
    pub(crate) fn move_into(self, records: &mut SharedMap<TenantId, Arc<TenantRecord>>, tokens: &mut Tokens) {
        for (tenant, (added_at, quotas)) in self.tenants {
            records.insert(tenant, Arc::new(TenantRecord { added_at, quotas, ..TenantRecord::default() }));
        }
        for (digest, token) in self.tokens {
            tokens.insert(digest, Arc::new(token.into()));
        }
        for (tenant, (months, jobs)) in self.usage {
            let months = months.into_iter().map(|(month, used)| (month, usage(used))).collect();
            let jobs = jobs.into_iter().map(|(job, used)| (job, usage(used))).collect();
            Arc::make_mut(records.get_or_default(&tenant)).usage =
                Arc::new(TenantUsage { months, jobs, days: BTreeMap::new() });
        }
        for (tenant, grants) in self.grants {
            grants.replace_in(&mut Arc::make_mut(records.get_or_default(&tenant)).grants);
        }
        for (tenant, brokers) in self.brokers {
            replace_brokers(&brokers, &mut Arc::make_mut(records.get_or_default(&tenant)).grants);
        }
    }
}
