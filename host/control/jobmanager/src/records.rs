//! Writes the leader's decisions to the metadata log, and carries out the resulting cleanup.
//!
//! Invariants:
//! - Before [`Records::write`] returns, it forgets expired jobs and deletes unused blobs. If a deletion fails, the next
//!   upload of the blob or the next leader retries it.
//! - A decision that lets output be committed or files be deleted is also in the ledger by then (`leadership/ledger.rs`).
//! - Nothing is written without a valid mandate (`mandates.rs`).
//! - No upload begins while this leader deletes blobs of its tenant, so a slow deletion cannot hit the new bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use millrace_metadata::{MetadataError, MetadataHandle, StateWatch};
use millrace_metadata_core::{
    Applied, Command, JobRetention, MetadataState, Rejection, Response, TenantChange, TenantRecord,
};
use millrace_storage::BlobStore;
use millrace_types::{BlobKey, JobId, LeaderEpoch, TenantId};
use tokio::sync::{OwnedMutexGuard, RwLock};
use tokio::time::Instant;

use crate::clock;
use crate::error::DispatcherError;
use crate::job::registry::JobRegistry;
use crate::leadership::ledger::progress::LedgerProgress;
use crate::mandates::{Mandate, Mandates};
use crate::storage_writes::StorageWrites;
use crate::tables::directory::Directory;

/// How often an upload tries to begin while its blobs are marked for deletion.
const UPLOAD_ATTEMPTS_MAX: u32 = 4;

/// The least time between two expiries that cover the jobs of all tenants.
const FULL_EXPIRY_INTERVAL: Duration = Duration::from_secs(60);

/// Gives one leader access to the metadata log; cheap to clone.
#[derive(Clone)]
pub(crate) struct Records {
    pub(crate) epoch: LeaderEpoch,
    pub(crate) ledger: LedgerProgress,
    pub(crate) mandates: Mandates,
    pub(crate) writes: StorageWrites,
    pub(crate) tables: Directory,
    metadata: MetadataHandle,
    blobs: BlobStore,
    jobs: JobRegistry,
    retention: JobRetention,
    /// Shared while jobs expire, and exclusive while a job with tables ends.
    expiry: Arc<RwLock<()>>,
    /// The jobs that do not expire, because a conversion needs them (`leadership/migrations.rs`).
    spared: Arc<Mutex<BTreeMap<TenantId, BTreeSet<JobId>>>>,
    /// The locks of the tenants whose blobs are being deleted, or whose uploads begin.
    turns: Arc<Mutex<BTreeMap<TenantId, Arc<tokio::sync::Mutex<()>>>>>,
    /// When the jobs of all tenants were last checked for expiry.
    fully_expired_at: Arc<Mutex<Option<Instant>>>,
    /// The tenants whose storage has changed since housekeeping last asked.
    touched: Arc<Mutex<BTreeSet<TenantId>>>,
}

impl Records {
    /// Creates the records of an epoch. Writes are refused once a later leader has begun.
    pub(crate) fn new(
        epoch: LeaderEpoch,
        metadata: &MetadataHandle,
        blobs: BlobStore,
        jobs: JobRegistry,
        retention: JobRetention,
        ledger: LedgerProgress,
        writes: StorageWrites,
    ) -> Self {
        Self {
            epoch,
            ledger,
            mandates: Mandates::new(writes.clone()),
            writes,
            metadata: metadata.in_epoch(epoch),
            blobs,
            jobs,
            retention,
            tables: Directory::default(),
            expiry: Arc::default(),
            spared: Arc::default(),
            turns: Arc::default(),
            fully_expired_at: Arc::default(),
            touched: Arc::default(),
        }
    }

    pub(crate) fn metadata(&self) -> &MetadataHandle {
        &self.metadata
    }

    pub(crate) fn state(&self) -> Arc<MetadataState> {
        self.metadata.state()
    }

    /// Returns all tenants.
    pub(crate) fn tenants(&self) -> BTreeMap<TenantId, Arc<TenantRecord>> {
        let state = self.state();
        let added = state.added_tenants().map(|(id, record)| (id.clone(), Arc::clone(record)));
        std::iter::once((TenantId::default_tenant(), Arc::default())).chain(added).collect()
    }

    /// Has a tenant's storage cleaned and measured soon. Call this after a write or deletion that changes no job's record.
    pub(crate) fn touch_storage(&self, tenant: &TenantId) {
        self.touched.lock().unwrap_or_else(PoisonError::into_inner).insert(tenant.clone());
    }

    pub(crate) fn take_touched(&self) -> BTreeSet<TenantId> {
        std::mem::take(&mut *self.touched.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn watch(&self) -> StateWatch {
        self.metadata.watch()
    }

    /// Returns the state after all decisions before this call, including those with an unknown outcome.
    pub(crate) async fn barrier(&self) -> Result<Arc<MetadataState>, MetadataError> {
        let state = self.metadata.barrier().await?;
        self.ledger.flush().await;
        Ok(state)
    }

    /// Writes a decision, and carries out its consequences.
    pub(crate) async fn write(&self, mandate: &Mandate, command: Command) -> Result<Response, MetadataError> {
        mandate.check()?;

        let moves_on = match &command {
            Command::SetCheckpoints { .. } | Command::CompleteUpgrade { .. } => true,
            Command::ChangeTenant { change, .. } => {
                matches!(
                    **change,
                    TenantChange::TrimStream { .. } | TenantChange::RemoveStream { .. } | TenantChange::SetCatalog(_)
                )
            }
            _ => false,
        };
        let Applied { response, condemned, expired, changed } = self.metadata.propose(command).await?;
        if (moves_on && changed) || !condemned.is_empty() {
            self.ledger.flush().await;
        }
        for (_, job) in expired {
            self.jobs.forget(job);
        }
        self.delete_blobs(condemned).await;
        Ok(response)
    }

    pub(crate) async fn change_tenant(
        &self,
        mandate: &Mandate,
        tenant: &TenantId,
        change: TenantChange,
    ) -> Result<(), DispatcherError> {
        self.ledger.check_not_foreign()?;
        let (tenant, change) = (tenant.clone(), Box::new(change));
        self.write(mandate, Command::ChangeTenant { tenant, change, at: Some(clock::now()) }).await?;
        Ok(())
    }

    /// Waits until the metadata is known to be no old copy, and no new cluster on a used storage. A tenant, bundle, stream or
    /// job that was added before could be lost when the leader catches up.
    pub(crate) async fn wait_until_current(&self) -> Result<(), DispatcherError> {
        Ok(self.ledger.compared().await?)
    }

    /// Writes the last status of a job.
    pub(crate) async fn end_job(&self, command: Command, has_tables: bool) -> Result<Response, MetadataError> {
        let _no_expiry = if has_tables { Some(self.expiry.write().await) } else { None };
        self.write(&Mandate::CLUSTER, command).await
    }

    /// Sets which of a tenant's jobs do not expire.
    pub(crate) fn spare_jobs(&self, tenant: &TenantId, jobs: BTreeSet<JobId>) {
        self.spared.lock().unwrap_or_else(PoisonError::into_inner).insert(tenant.clone(), jobs);
    }

    /// Deletes ended jobs beyond the retention, except those whose tables a catalog has yet to note, and the spared
    /// ones. Covers one tenant, and occasionally all of them.
    pub(crate) async fn expire_jobs(&self, tenant: &TenantId) {
        let _expiring = self.expiry.read().await;
        let state = self.state();
        let covers_all = self.begin_full_expiry();
        let covered: Vec<&TenantId> = if covers_all { state.tenants().collect() } else { vec![tenant] };

        let mut needed = BTreeSet::new();
        for tenant in covered {
            needed.extend(self.tables.needed_jobs(&state, tenant));
            needed.extend(self.spared.lock().unwrap_or_else(PoisonError::into_inner).get(tenant).into_iter().flatten());
        }

        let tenant = if covers_all { None } else { Some(tenant.clone()) };
        let command = Command::ExpireJobs { now: clock::now(), retention: self.retention, needed, tenant };
        if let Err(error) = self.write(&Mandate::CLUSTER, command).await {
            tracing::warn!(%error, "old jobs could not be expired");
        }
    }

    /// Returns whether an expiry for all tenants is due, and if so restarts its interval.
    fn begin_full_expiry(&self) -> bool {
        let interval = FULL_EXPIRY_INTERVAL.min(Duration::from_millis(self.retention.expiration_ms));
        let mut last = self.fully_expired_at.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = last.is_none_or(|last| last.elapsed() >= interval);
        if is_due {
            *last = Some(Instant::now());
        }
        is_due
    }

    /// Deletes the blobs that an earlier leader marked for deletion but may not have deleted.
    pub(crate) async fn delete_condemned(&self) {
        let condemned: Vec<_> = self.state().condemned().cloned().collect();
        self.delete_blobs(condemned).await;
    }

    /// Begins an upload. First completes the deletion of those of its blobs that are marked for it.
    pub(crate) async fn begin_upload(
        &self,
        mandate: &Mandate,
        tenant: &TenantId,
        blobs: Vec<BlobKey>,
    ) -> Result<Response, MetadataError> {
        let _turn = self.turn_of(tenant).await;
        let mut attempts = 1;
        loop {
            self.delete_in_turn(&blobs).await;
            mandate.check()?;
            match self.metadata.propose(Command::BeginUpload { tenant: tenant.clone(), blobs: blobs.clone() }).await {
                // A job may have ended, or the bundle may have been removed, just now.
                Err(MetadataError::Rejected(Rejection::BlobBeingDeleted(_))) if attempts < UPLOAD_ATTEMPTS_MAX => {}
                begun => return begun.map(|applied| applied.response),
            }
            attempts += 1;
        }
    }

    /// Waits until nothing else deletes a tenant's blobs or begins an upload of it.
    async fn turn_of(&self, tenant: &TenantId) -> OwnedMutexGuard<()> {
        let turn = {
            let mut turns = self.turns.lock().unwrap_or_else(PoisonError::into_inner);
            turns.retain(|_, turn| Arc::strong_count(turn) > 1);
            Arc::clone(turns.entry(tenant.clone()).or_default())
        };
        turn.lock_owned().await
    }

    async fn delete_blobs(&self, condemned: Vec<BlobKey>) {
        for of_tenant in condemned.chunk_by(|a, b| a.tenant == b.tenant) {
            let _turn = self.turn_of(&of_tenant[0].tenant).await;
            self.delete_in_turn(of_tenant).await;
        }
    }

    /// Deletes those of a tenant's blobs that are still marked for deletion. The caller has the tenant's turn.
    async fn delete_in_turn(&self, blobs: &[BlobKey]) {
        let state = self.state();
        let mut deleted = Vec::new();
        for key in blobs.iter().filter(|key| state.is_condemned(key)) {
            match self.blobs.delete(key).await {
                Ok(()) => deleted.push(key.clone()),
                Err(error) => tracing::warn!(blob = %key, %error, "a blob could not be deleted"),
            }
        }
        if deleted.is_empty() {
            return;
        }
        if let Err(error) = self.metadata.propose(Command::BlobsDeleted { blobs: deleted }).await {
            tracing::warn!(%error, "deleted blobs could not be marked as deleted");
        }
    }
}
