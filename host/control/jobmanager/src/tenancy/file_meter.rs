//! Holds a tenant's files, failed records and declarations to the quota `file-bytes`.
//!
//! Writers reserve room for each chunk. The use is the last measurement plus all reservations since, which is never
//! too low by more than the chunks under way. Deletions show in the next measurement, which precedes any refusal.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use millrace_types::{JobId, Quota, TenantId, stored_bytes};
use tokio::time::Instant;

use super::{folders, walk};
use crate::error::{DispatcherError, blocking};
use crate::job::declared_name::UPGRADES;
use crate::options::JobManagerOptions;
use crate::records::Records;

/// For how long reservations build on a measurement. The operator may add files, too.
const MEASUREMENT_VALID_FOR: Duration = Duration::from_secs(60);

/// The beginning of the name of a file that is being uploaded. The leader's epoch follows.
pub(crate) const UPLOAD_PREFIX: &str = ".millrace-upload-";

/// The last measurement plus the reservations since, and the time of that measurement.
type Estimate = Option<(u64, Instant)>;

/// Counts the files of all tenants; cheap to clone.
#[derive(Clone)]
pub(crate) struct FileMeter {
    options: Arc<JobManagerOptions>,
    records: Records,
    estimates: Arc<Mutex<BTreeMap<TenantId, Arc<tokio::sync::Mutex<Estimate>>>>>,
}

impl FileMeter {
    pub(crate) fn new(options: Arc<JobManagerOptions>, records: Records) -> Self {
        Self { options, records, estimates: Arc::default() }
    }

    /// Takes the tenant's turn, so that it has one measurement under way at most.
    async fn turn(&self, tenant: &TenantId) -> tokio::sync::OwnedMutexGuard<Estimate> {
        let estimate =
            self.estimates.lock().unwrap_or_else(PoisonError::into_inner).entry(tenant.clone()).or_default().clone();
        estimate.lock_owned().await
    }

    /// Has the tenant's files measured soon for its bill.
    pub(crate) fn note_change(&self, tenant: &TenantId) {
        self.records.touch_storage(tenant);
    }

    pub(crate) fn forget(&self, tenant: &TenantId) {
        self.estimates.lock().unwrap_or_else(PoisonError::into_inner).remove(tenant);
    }

    /// Returns what the tenant's files count against its quota.
    pub(crate) async fn measure(&self, tenant: &TenantId) -> Result<u64, DispatcherError> {
        let _turn = self.turn(tenant).await;
        self.add_up(tenant).await
    }

    /// Checks that `wanted` bytes fit into the quota, and counts `taken` of them as used.
    pub(crate) async fn reserve(&self, tenant: &TenantId, wanted: u64, taken: u64) -> Result<(), DispatcherError> {
        self.reserve_for(tenant, None, wanted, taken).await
    }

    /// Counts bytes that the tenant can do without, unless they would take more than half of its quota. Returns whether it has.
    pub(crate) async fn reserve_spare(&self, tenant: &TenantId, bytes: u64) -> Result<bool, DispatcherError> {
        let Some(limit) = self.records.state().quota(tenant, Quota::FileBytes) else { return Ok(true) };
        let mut estimate = self.turn(tenant).await;
        let (used, at) = match estimate.filter(|(_, at)| at.elapsed() < MEASUREMENT_VALID_FOR) {
            Some(known) => known,
            None => (self.add_up(tenant).await?, Instant::now()),
        };
        let fits = used.saturating_add(bytes) <= limit / 2;
        *estimate = Some((if fits { used + bytes } else { used }, at));
        Ok(fits)
    }

    /// As [`Self::reserve`], within the quota that holds for a job.
    pub(crate) async fn reserve_for(
        &self,
        tenant: &TenantId,
        job: Option<JobId>,
        wanted: u64,
        taken: u64,
    ) -> Result<(), DispatcherError> {
        let Some(limit) = self.records.state().quota_for(tenant, job, Quota::FileBytes) else { return Ok(()) };
        let mut estimate = self.turn(tenant).await;
        let fits = |used: u64| used.saturating_add(wanted) <= limit;
        let (used, at) = match estimate.filter(|(used, at)| fits(*used) && at.elapsed() < MEASUREMENT_VALID_FOR) {
            Some(known) => known,
            None => (self.add_up(tenant).await?, Instant::now()),
        };
        if !fits(used) {
            *estimate = None;
            let remedy = "delete files with `millrace files rm` (failed records count, too, until their jobs expire)";
            return Err(DispatcherError::over_quota(Quota::FileBytes, limit, remedy));
        }
        *estimate = Some((used + taken, at));
        Ok(())
    }

    /// Fails if the files exceed the quota. Measures them, since savepoints are written without reservations.
    pub(crate) async fn check(&self, tenant: &TenantId) -> Result<(), DispatcherError> {
        *self.turn(tenant).await = None;
        self.reserve(tenant, 0, 0).await
    }

    async fn add_up(&self, tenant: &TenantId) -> Result<u64, DispatcherError> {
        let mut bytes = 0u64;
        for folder in [folders::failed_records(&self.options, tenant), folders::declarations(&self.options, tenant)] {
            let Some(store) = folders::open(&self.options.storage, &folder).await? else { continue };
            // Like its savepoint, the record of an upgrade must not keep the job from running.
            let objects = store.objects(None).await?.into_iter().filter(|object| !object.path.starts_with(UPGRADES));
            bytes += objects.map(|object| stored_bytes(object.bytes)).sum::<u64>();
        }
        let (options, tenant, epoch) = (self.options.clone(), tenant.clone(), self.records.epoch.0);
        blocking(move || {
            let roots = folders::roots_with_own(&options, &tenant).of_tenant(&tenant);
            for folder in folders::file_folders(&options, &tenant) {
                let walked = walk::walk(&roots, &folder, |path, metadata| {
                    let upload = path.file_name().and_then(|name| name.to_str()?.strip_prefix(UPLOAD_PREFIX));
                    let begun_in = upload.and_then(|name| name.split_once('-')?.0.parse::<u64>().ok());
                    let is_abandoned = begun_in.is_some_and(|begun_in| begun_in < epoch);
                    if !(is_abandoned && std::fs::remove_file(path).is_ok()) {
                        bytes = bytes.saturating_add(stored_bytes(if metadata.is_dir() { 0 } else { metadata.len() }));
                    }
                    Ok(true)
                });
                walked.map_err(|error| {
                    DispatcherError::Unavailable(format!("cannot list {}: {error}", folder.display()))
                })?;
            }
            Ok(bytes)
        })
        .await
    }
}
