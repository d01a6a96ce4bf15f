//! The replicated state, and how to read it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_types::{BlobKey, BrokerAddress, BundleId, Digest, Grants, JobId, LeaderEpoch, Quota, TenantId, TokenId};
use serde::{Deserialize, Serialize};

use crate::access::{Access, TenantRecord, TokenRecord, TokenRule};
use crate::command::UploadId;
use crate::record::{BundleRecord, JobRecord};
use crate::usage::TenantUsage;

/// The replicated state. Clones are cheap: unchanged parts are shared.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetadataState {
    pub(crate) epoch: LeaderEpoch,
    pub(crate) next_id: u64,
    pub(crate) next_upload: u64,
    /// Tenants that own bundles or jobs.
    pub(crate) tenants: BTreeMap<TenantId, Arc<TenantState>>,
    /// Added in record version 7. Empty when read from an older state.
    pub(crate) access: Access,
    /// Added in record version 8.
    pub(crate) usage: BTreeMap<TenantId, Arc<TenantUsage>>,
    /// The HTTP origins and environment variables that tenants' code may access. The last field in record version 8.
    pub(crate) grants: BTreeMap<TenantId, Arc<Grants>>,
    /// The Kafka brokers that tenants' connectors may reach. Added in record version 9.
    pub(crate) brokers: BTreeMap<TenantId, Arc<BTreeSet<BrokerAddress>>>,
    /// Added in record version 10. The last field.
    pub(crate) token_rule: TokenRule,
}

impl Default for MetadataState {
    fn default() -> Self {
        // Ids start at 1, as Flink's checkpoint ids do.
        Self {
            epoch: LeaderEpoch(0),
            next_id: 1,
            next_upload: 1,
            tenants: BTreeMap::new(),
            access: Access::default(),
            usage: BTreeMap::new(),
            grants: BTreeMap::new(),
            brokers: BTreeMap::new(),
            token_rule: TokenRule::Undecided,
        }
    }
}

/// The bundles, jobs and blobs of a tenant.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct TenantState {
    pub(crate) bundles: BTreeMap<BundleId, Arc<BundleRecord>>,
    pub(crate) jobs: BTreeMap<JobId, Arc<JobRecord>>,
    pub(crate) uploads: BTreeMap<UploadId, BTreeSet<BlobKey>>,
    /// Blobs that nothing needs and whose deletion is not confirmed yet.
    pub(crate) condemned: BTreeSet<BlobKey>,
    /// Ended jobs, in the order in which they ended. The order comes from the log, since clocks are unreliable.
    pub(crate) history: BTreeMap<u64, JobId>,
    pub(crate) next_ended: u64,
    pub(crate) unfinished_bytes: u64,
    pub(crate) history_bytes: u64,
}

impl TenantState {
    pub(crate) fn is_empty(&self) -> bool {
        self.bundles.is_empty() && self.jobs.is_empty() && self.uploads.is_empty() && self.condemned.is_empty()
    }

    pub(crate) fn unfinished_count(&self) -> usize {
        self.jobs.len() - self.history.len()
    }
}

impl MetadataState {
    /// Returns the newest leader's epoch; 0 if there was no leader yet.
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// Returns the tenants that own bundles or jobs.
    pub fn tenants(&self) -> impl Iterator<Item = &TenantId> {
        self.tenants.keys()
    }

    pub fn bundle(&self, tenant: &TenantId, id: &BundleId) -> Option<&Arc<BundleRecord>> {
        self.tenants.get(tenant)?.bundles.get(id)
    }

    /// Returns all of a tenant's bundles, ordered by id.
    pub fn bundles(&self, tenant: &TenantId) -> impl Iterator<Item = &Arc<BundleRecord>> {
        self.tenants.get(tenant).into_iter().flat_map(|tenant| tenant.bundles.values())
    }

    pub fn job(&self, tenant: &TenantId, id: JobId) -> Option<&Arc<JobRecord>> {
        self.tenants.get(tenant)?.jobs.get(&id)
    }

    /// Returns a tenant's jobs by id, including ended ones.
    pub fn jobs(&self, tenant: &TenantId) -> impl Iterator<Item = &Arc<JobRecord>> {
        self.tenants.get(tenant).into_iter().flat_map(|tenant| tenant.jobs.values())
    }

    /// Returns all jobs that have not ended, which a new leader resumes.
    pub fn unfinished_jobs(&self) -> impl Iterator<Item = (&TenantId, &Arc<JobRecord>)> {
        let jobs = self.tenants.iter().flat_map(|(id, tenant)| tenant.jobs.values().map(move |job| (id, job)));
        jobs.filter(|(_, job)| !job.status.is_terminal())
    }

    /// Returns the blobs that are marked for deletion and not yet confirmed as deleted.
    pub fn condemned(&self) -> impl Iterator<Item = &BlobKey> {
        self.tenants.values().flat_map(|tenant| &tenant.condemned)
    }

    pub fn is_condemned(&self, blob: &BlobKey) -> bool {
        self.tenants.get(&blob.tenant).is_some_and(|tenant| tenant.condemned.contains(blob))
    }

    /// Returns the record of the token with this SHA-256, even if the token has expired.
    pub fn token(&self, digest: &Digest) -> Option<&Arc<TokenRecord>> {
        self.access.tokens.get(digest)
    }

    pub fn tokens(&self) -> impl Iterator<Item = (TokenId, &Arc<TokenRecord>)> {
        self.access.tokens.iter().map(|(digest, token)| (TokenId::from(*digest), token))
    }

    pub fn token_rule(&self) -> TokenRule {
        self.token_rule
    }

    /// Returns the tenants that were added. The default tenant is built in, and is included only if it has quotas.
    pub fn added_tenants(&self) -> impl Iterator<Item = (&TenantId, &Arc<TenantRecord>)> {
        self.access.tenants.iter()
    }

    /// Returns whether a tenant exists.
    pub fn knows_tenant(&self, tenant: &TenantId) -> bool {
        *tenant == TenantId::default_tenant() || self.access.tenants.contains_key(tenant)
    }

    /// Returns the HTTP origins and environment variables that a tenant's code may access.
    pub fn grants(&self, tenant: &TenantId) -> Grants {
        self.grants.get(tenant).map_or_else(Grants::default, |grants| Grants::clone(grants))
    }

    /// Returns the Kafka brokers that a tenant's connectors may reach.
    pub fn brokers(&self, tenant: &TenantId) -> impl Iterator<Item = &BrokerAddress> {
        self.brokers.get(tenant).into_iter().flat_map(|brokers| brokers.iter())
    }

    /// Returns a tenant's limit; `None` if it has none.
    pub fn quota(&self, tenant: &TenantId, quota: Quota) -> Option<u64> {
        self.access.tenants.get(tenant)?.quotas.get(&quota).copied()
    }

    /// Returns the recorded usage of a tenant.
    pub fn usage(&self, tenant: &TenantId) -> Option<&Arc<TenantUsage>> {
        self.usage.get(tenant)
    }

    /// Returns the tenant that owns a job.
    pub fn owner_of(&self, job: JobId) -> Option<&TenantId> {
        self.tenants.iter().find(|(_, tenant)| tenant.jobs.contains_key(&job)).map(|(id, _)| id)
    }
}
