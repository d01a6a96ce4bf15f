//! The replicated state, and how to read it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_types::{
    BlobKey, BundleId, Digest, Grants, JobId, LeaderEpoch, ProtocolVersion, Quota, TenantId, Timestamp, TokenId,
};
use serde::{Deserialize, Serialize};

use crate::access::expired_until;
use crate::access::{RemovedTenant, TenantRecord, TokenRecord, TokenRule};
use crate::command::UploadId;
use crate::legacy::LegacyState;
use crate::limits::{LEGACY_TENANTS_MAX, TENANTS_MAX};
use crate::record::{BundleRecord, JobRecord};
use crate::shared_map::{SharedMap, SharedSet};
use crate::tokens::Tokens;
use crate::usage::TenantUsage;

/// The replicated state. Clones are cheap: unchanged parts are shared.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetadataState {
    pub(crate) epoch: LeaderEpoch,
    pub(crate) next_id: u64,
    pub(crate) next_upload: u64,
    /// Tenants that own bundles or jobs.
    pub(crate) tenants: SharedMap<TenantId, Arc<TenantState>>,
    /// The fields that record versions 7 to 9 added.
    legacy: LegacyState,
    /// Added in record version 10.
    pub(crate) token_rule: TokenRule,
    /// The added tenants, and the default one once it needs a record. Record version 11 added this field and the rest.
    pub(crate) records: SharedMap<TenantId, Arc<TenantRecord>>,
    pub(crate) tokens: Tokens,
    pub(crate) removed: Arc<Vec<RemovedTenant>>,
    #[serde(default, with = "millrace_types::named::only")]
    pub(crate) version: ProtocolVersion,
    #[serde(default, with = "millrace_types::named::only")]
    pub(crate) revision: u64,
    /// An index of the jobs in `tenants`, which [`Self::migrated`] rebuilds.
    #[serde(skip)]
    pub(crate) owners: SharedSet<(JobId, TenantId)>,
}

impl Default for MetadataState {
    fn default() -> Self {
        // Ids start at 1, as Flink's checkpoint ids do.
        Self {
            epoch: LeaderEpoch(0),
            next_id: 1,
            next_upload: 1,
            tenants: SharedMap::default(),
            legacy: LegacyState::default(),
            token_rule: TokenRule::Undecided,
            records: SharedMap::default(),
            tokens: Tokens::default(),
            removed: Arc::default(),
            version: ProtocolVersion::default(),
            revision: 0,
            owners: SharedSet::default(),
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
    /// Converts what an older record version has stored, and indexes the jobs. Call this on every state that was decoded.
    #[must_use]
    pub fn migrated(mut self) -> Self {
        std::mem::take(&mut self.legacy).move_into(&mut self.records, &mut self.tokens);
        for (id, tenant) in self.tenants.iter() {
            for job in tenant.jobs.keys() {
                self.owners.insert((*job, id.clone()), ());
            }
        }
        self
    }

    /// Returns the tenants that were added, removed or purged since an earlier state, or whose bundles, jobs or record
    /// may have changed. Usage and tokens do not count. The cost depends on the number of changes, not of tenants.
    pub fn changed_tenants(&self, earlier: &Self) -> BTreeSet<TenantId> {
        let mut changed = self.tenants.differing_keys(&earlier.tenants, Arc::ptr_eq);
        changed.extend(self.records.differing_keys(&earlier.records, is_same_except_usage));

        if !Arc::ptr_eq(&self.removed, &earlier.removed) {
            for tenant in self.unpurged_tenants().symmetric_difference(&earlier.unpurged_tenants()) {
                changed.insert(TenantId::clone(tenant));
            }
        }
        changed
    }

    fn unpurged_tenants(&self) -> BTreeSet<&TenantId> {
        self.removed.iter().filter(|removed| !removed.is_purged).map(|removed| &removed.name).collect()
    }

    /// Returns the names of all tenants, including the default one.
    pub fn all_tenants(&self) -> BTreeSet<TenantId> {
        let mut all: BTreeSet<TenantId> = self.records.keys().chain(self.tenants.keys()).cloned().collect();
        all.insert(TenantId::default_tenant());
        all
    }

    /// Returns the limit that all members of the cluster apply.
    pub(crate) fn tenants_max(&self) -> usize {
        if self.version >= ProtocolVersion::MANY_TENANTS { TENANTS_MAX } else { LEGACY_TENANTS_MAX }
    }

    /// Returns the recorded protocol version of the cluster.
    pub fn version(&self) -> ProtocolVersion {
        self.version
    }

    /// Returns a number that rises whenever a job begins or ends, a tenant is added or suspended, or its bundles or streams
    /// change. It gives away an old copy of the state.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns the newest leader's epoch; 0 if there was no leader yet.
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// Returns whether the cluster has never had a tenant, a bundle or a stream.
    pub fn is_unused(&self) -> bool {
        // Earlier releases did not count revisions.
        self.revision == 0 && self.next_upload == 1 && self.records.values().all(|record| record.streams.is_empty())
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

    /// Returns the cluster's runtimes that a bundle or an unfinished job of any tenant uses.
    pub fn used_runtimes(&self) -> BTreeSet<Digest> {
        let bundles = self.tenants.values().flat_map(|tenant| tenant.bundles.values());
        let of_bundles = bundles.flat_map(|bundle| bundle.runtimes.values());
        let of_jobs = self.unfinished_jobs().flat_map(|(_, job)| job.runtimes.values());
        of_bundles.chain(of_jobs).copied().collect()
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
        self.tokens.get(digest)
    }

    pub fn tokens(&self) -> impl Iterator<Item = (TokenId, &Arc<TokenRecord>)> {
        self.tokens.iter().map(|(digest, token)| (TokenId::from(*digest), token))
    }

    /// Returns a tenant's tokens, including expired ones.
    pub fn tokens_of(&self, tenant: &TenantId) -> impl Iterator<Item = (TokenId, &Arc<TokenRecord>)> {
        let digests = self.tokens.of_tenant(tenant).into_iter();
        digests.filter_map(|digest| Some((TokenId::from(digest), self.tokens.get(&digest)?)))
    }

    /// Returns the tenants that were added. The default tenant is built in, and is included only if it has a record.
    pub fn added_tenants(&self) -> impl Iterator<Item = (&TenantId, &Arc<TenantRecord>)> {
        self.records.iter()
    }

    pub fn tenant(&self, tenant: &TenantId) -> Option<&Arc<TenantRecord>> {
        self.records.get(tenant)
    }

    /// Returns whether all members follow the rules of [`ProtocolVersion::SPARES_JOBS`].
    pub(crate) fn spares_jobs(&self) -> bool {
        self.version >= ProtocolVersion::SPARES_JOBS
    }

    /// Returns whether a tenant exists.
    pub fn knows_tenant(&self, tenant: &TenantId) -> bool {
        *tenant == TenantId::default_tenant() || self.records.contains_key(tenant)
    }

    pub fn is_suspended(&self, tenant: &TenantId) -> bool {
        self.records.get(tenant).is_some_and(|record| record.is_suspended)
    }

    /// Returns the removed tenants that have left data or usage, in the order of their removal.
    pub fn removed_tenants(&self) -> &[RemovedTenant] {
        &self.removed
    }

    /// Returns whether a removed tenant of this name has not been purged.
    pub fn has_leftovers(&self, tenant: &TenantId) -> bool {
        self.removed.iter().any(|removed| removed.name == *tenant && !removed.is_purged)
    }

    pub fn grants(&self, tenant: &TenantId) -> Grants {
        self.records.get(tenant).map_or_else(Grants::default, |record| record.grants.clone())
    }

    /// Returns a tenant's limit; `None` if it has none.
    pub fn quota(&self, tenant: &TenantId, quota: Quota) -> Option<u64> {
        self.records.get(tenant)?.quotas.get(&quota).copied()
    }

    /// Returns the limit that holds for a job's tasks: the highest that its tenant has had since the job was admitted.
    /// Without a job, or for an unknown one, that is the tenant's limit.
    pub fn quota_for(&self, tenant: &TenantId, job: Option<JobId>, quota: Quota) -> Option<u64> {
        let spared = job.and_then(|job| self.job(tenant, job)?.spared.get(&quota));
        spared.map_or(self.quota(tenant, quota), |spared| higher(*spared, self.quota(tenant, quota)))
    }

    /// Returns the newest time whose data has reached an age, if there is one. A suspension stops the tenant's clocks.
    pub fn expired_until(&self, tenant: &TenantId, now: Timestamp, age_ms: u64) -> Option<Timestamp> {
        expired_until(self.records.get(tenant).map(Arc::as_ref), now, age_ms)
    }

    /// Returns the recorded usage of a tenant.
    pub fn usage(&self, tenant: &TenantId) -> Option<&Arc<TenantUsage>> {
        self.records.get(tenant).map(|record| &record.usage)
    }

    /// Returns the tenant that owns a job.
    pub fn owner_of(&self, job: JobId) -> Option<&TenantId> {
        self.owners.paired_with(job).next()
    }
}

fn is_same_except_usage(one: &Arc<TenantRecord>, other: &Arc<TenantRecord>) -> bool {
    Arc::ptr_eq(one, other) || **other == TenantRecord { usage: Arc::clone(&other.usage), ..TenantRecord::clone(one) }
}

/// Returns the higher of two limits; `None` is no limit.
pub(crate) fn higher(one: Option<u64>, other: Option<u64>) -> Option<u64> {
    Some(one?.max(other?))
}
