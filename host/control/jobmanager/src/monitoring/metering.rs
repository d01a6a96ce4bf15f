//! Collects the usage of tenants that TaskManagers report, and writes it to the metadata log.
//!
//! Invariant: no usage is counted twice, and the usage shown to clients never shrinks, since only written usage is
//! shown. Usage that is not written when a leader ends is lost, in the tenant's favour.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use millrace_metadata::MetadataError;
use millrace_metadata_core::Command;
use millrace_sandbox::with_compiler_time;
use millrace_types::{JobId, TenantId, Usage};
use tokio::time::Instant;

use crate::clock;
use crate::job::registry::JobRegistry;
use crate::mandates::Mandate;
use crate::records::Records;

/// How often usage is written.
const WRITE_INTERVAL: Duration = Duration::from_secs(10);

/// Maximum number of jobs and tenants in one entry of the metadata log, so that other commands never wait long.
const ROWS_PER_COMMAND_MAX: usize = 1_000;

/// What a tenant had in the storage when it was last measured.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Stored {
    pub(crate) file_bytes: u64,
    pub(crate) savepoint_bytes: u64,
}

/// Adds up the usage of jobs until it is written; cheap to clone.
#[derive(Clone)]
pub(crate) struct Meters {
    records: Records,
    jobs: JobRegistry,
    unwritten: Arc<Mutex<BTreeMap<JobId, Usage>>>,
    /// Usage that belongs to no job.
    of_tenants: Arc<Mutex<BTreeMap<TenantId, Usage>>>,
    stored: Arc<Mutex<BTreeMap<TenantId, Stored>>>,
    /// The tenants from before this tenure whose storage it has yet to measure.
    unmeasured: Arc<Mutex<BTreeSet<TenantId>>>,
    /// Held during a write, so that no tenant is removed while its usage is on the way.
    writing: Arc<tokio::sync::Mutex<()>>,
}

impl Meters {
    pub(crate) fn new(records: Records, jobs: JobRegistry) -> Self {
        Self {
            unmeasured: Arc::new(Mutex::new(records.state().all_tenants())),
            records,
            jobs,
            unwritten: Arc::default(),
            of_tenants: Arc::default(),
            stored: Arc::default(),
            writing: Arc::default(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<JobId, Usage>> {
        self.unwritten.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn add(&self, used: impl IntoIterator<Item = (JobId, Usage)>) {
        let mut unwritten = self.lock();
        for (job, used) in used {
            *unwritten.entry(job).or_default() += used;
        }
    }

    pub(crate) fn stored(&self, tenant: &TenantId) -> Stored {
        self.stored.lock().unwrap_or_else(PoisonError::into_inner).get(tenant).copied().unwrap_or_default()
    }

    /// Returns the tenants that store anything.
    pub(crate) fn stored_by_tenant(&self) -> BTreeMap<TenantId, Stored> {
        self.stored.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Notes a measurement; `None` forgets a tenant that was removed.
    pub(crate) fn set_stored(&self, tenant: &TenantId, stored: Option<Stored>) {
        let mut known = self.stored.lock().unwrap_or_else(PoisonError::into_inner);
        match stored {
            Some(stored) if stored.file_bytes > 0 || stored.savepoint_bytes > 0 => known.insert(tenant.clone(), stored),
            _ => known.remove(tenant),
        };
        self.unmeasured.lock().unwrap_or_else(PoisonError::into_inner).remove(tenant);
    }

    pub(crate) fn unmeasured(&self) -> BTreeSet<TenantId> {
        self.unmeasured.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn add_to_tenant(&self, tenant: &TenantId, used: Usage) {
        if used != Usage::default() {
            *self.of_tenants.lock().unwrap_or_else(PoisonError::into_inner).entry(tenant.clone()).or_default() += used;
        }
    }

    /// Runs work that compiles a tenant's upload, and charges the elapsed time and the compiler's CPU time.
    pub(crate) async fn compiling<T>(&self, tenant: &TenantId, work: impl Future<Output = T>) -> T {
        let began = Instant::now();
        let (output, cpu_time) = with_compiler_time(Box::pin(work)).await;

        let used = Usage {
            compile_ms: u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX),
            compile_processor_us: u64::try_from(cpu_time.as_micros()).unwrap_or(u64::MAX),
            ..Usage::default()
        };
        self.add_to_tenant(tenant, used);
        output
    }

    /// Writes usage periodically while this process leads.
    pub(crate) async fn run(self) {
        let mut looked_at = Instant::now();
        loop {
            tokio::time::sleep(WRITE_INTERVAL).await;
            self.add_state(looked_at.elapsed());
            looked_at = Instant::now();
            self.write().await;
        }
    }

    /// Charges each unfinished job for storage: the size of its newest checkpoint times the elapsed time.
    fn add_state(&self, since: Duration) {
        let since_ms = u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
        let views = self.jobs.views();
        self.add(views.iter().filter(|view| !view.status.is_terminal()).filter_map(|view| {
            let newest = view.checkpoints.latest_completed.as_ref()?;
            let state_kib_ms = Usage::kib_ms(newest.stats.state_bytes, since_ms);
            Some((view.job, Usage { state_kib_ms, ..Usage::default() }))
        }));
    }

    fn add_storage_writes(&self) {
        for ((tenant, job), storage_writes) in self.records.writes.take() {
            let used = Usage { storage_writes, ..Usage::default() };
            match job {
                Some(job) => self.add([(job, used)]),
                None => self.add_to_tenant(&tenant, used),
            }
        }
    }

    /// Writes the usage that is not written yet.
    pub(crate) async fn write(&self) {
        let _writing = self.writing.lock().await;
        self.add_storage_writes();
        let unwritten = std::mem::take(&mut *self.lock());
        let state = self.records.state();
        let with_owner = |(job, used): (JobId, Usage)| {
            let known = self.jobs.get(job).map(|entry| entry.tenant);
            known.or_else(|| state.owner_of(job).cloned()).map(|tenant| (tenant, Some(job), used))
        };
        let of_tenants = std::mem::take(&mut *self.of_tenants.lock().unwrap_or_else(PoisonError::into_inner));
        let of_tenants = of_tenants.into_iter().map(|(tenant, used)| (tenant, None, used));
        let used: Vec<_> = unwritten.into_iter().filter_map(with_owner).chain(of_tenants).collect();
        for rows in used.chunks(ROWS_PER_COMMAND_MAX) {
            self.write_rows(rows.to_vec()).await;
        }
    }

    /// Writes the remaining usage of a tenant that is about to be removed.
    pub(crate) async fn write_tenant(&self, tenant: &TenantId) {
        let _writing = self.writing.lock().await;
        self.add_storage_writes();
        let mut rows = Vec::new();
        for record in self.records.state().jobs(tenant) {
            let job = record.submission.id;
            if let Some(used) = self.lock().remove(&job) {
                rows.push((tenant.clone(), Some(job), used));
            }
        }
        if let Some(used) = self.of_tenants.lock().unwrap_or_else(PoisonError::into_inner).remove(tenant) {
            rows.push((tenant.clone(), None, used));
        }

        if !rows.is_empty() {
            self.write_rows(rows).await;
        }
    }

    async fn write_rows(&self, used: Vec<(TenantId, Option<JobId>, Usage)>) {
        if let Err(error) =
            self.records.write(&Mandate::CLUSTER, Command::RecordUsage { at: clock::now(), used: used.clone() }).await
        {
            tracing::warn!(%error, "tenant usage could not be stored");
            // A write with an unknown outcome may have succeeded. Do not retry it, or a tenant could pay twice.
            if !matches!(error, MetadataError::OutcomeUnknown(_)) {
                for (tenant, job, used) in used {
                    match job {
                        Some(job) => self.add([(job, used)]),
                        None => self.add_to_tenant(&tenant, used),
                    }
                }
            }
        }
    }
}
