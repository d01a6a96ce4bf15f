//! Keeps the end of each job's log in the cluster's storage, so that it outlives the TaskManager and the leader.
//!
//! Invariants:
//! - Only new entries and readers cause requests to the storage.
//! - An entry stays in memory until it is stored, so a reader finds it in at least one of the two places.
//! - Nothing is stored for a tenant after [`JobLogs::delete`].

pub(crate) mod entries;
pub(crate) mod store;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use millrace_protocol::LogEntry;
use millrace_storage::StorageLocation;
use millrace_types::TenantId;
use tokio::sync::{Notify, Semaphore};
use tokio::time::timeout;

use crate::error::DispatcherError;
use crate::options::JobManagerOptions;
use crate::records::Records;
use crate::tenancy::folders;
use entries::merge;
use store::{LOGS_MAX, LogKey, Logs};

/// How often new entries are stored.
const WRITE_INTERVAL: Duration = Duration::from_secs(10);

/// Number of tenants whose logs are written at the same time.
const WRITERS_MAX: usize = 8;

/// A tenant's entries that are not stored yet.
#[derive(Default)]
struct Unstored {
    logs: Logs,
    /// Held by the tenant's only writer.
    writing: Arc<tokio::sync::Mutex<()>>,
}

pub(crate) struct JobLogs {
    options: Arc<JobManagerOptions>,
    records: Records,
    unstored: Mutex<BTreeMap<TenantId, Unstored>>,
    writers: Semaphore,
    urgent: Notify,
}

impl JobLogs {
    pub(crate) fn new(options: Arc<JobManagerOptions>, records: Records) -> Self {
        let writers = Semaphore::new(WRITERS_MAX);
        Self { options, records, unstored: Mutex::default(), writers, urgent: Notify::new() }
    }

    fn unstored(&self) -> MutexGuard<'_, BTreeMap<TenantId, Unstored>> {
        self.unstored.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn folder(&self, tenant: &TenantId) -> StorageLocation {
        folders::stored(&self.options, tenant).join("logs")
    }

    /// Accepts the entries of a heartbeat.
    pub(crate) fn add(&self, entries: &[LogEntry]) {
        for entries in entries.chunk_by(|a, b| a.job == b.job) {
            // Locking first ensures that a tenant's removal is either in this state, or deletes these entries.
            let mut unstored = self.unstored();
            let state = self.records.state();
            let Some(tenant) = state.owner_of(entries[0].job) else { continue };
            let Some(job) = state.job(tenant, entries[0].job) else { continue };

            let key = LogKey::of_job(&job.submission);
            let logs = &mut unstored.entry(tenant.clone()).or_default().logs;
            if logs.len() < LOGS_MAX || logs.contains_key(&key) {
                merge(logs.entry(key).or_default(), entries.iter().cloned());
            }
        }
    }

    pub(crate) async fn read(&self, tenant: &TenantId, key: &LogKey) -> Result<Vec<LogEntry>, DispatcherError> {
        let mut log = self.unstored().get(tenant).and_then(|own| own.logs.get(key).cloned()).unwrap_or_default();
        if let Some(folder) = folders::open(&self.options.storage, &self.folder(tenant)).await? {
            merge(&mut log, store::read(&folder, key).await?);
        }
        Ok(log)
    }

    /// Stores all entries soon, because a TaskManager that could send them again has gone.
    pub(crate) fn hurry(&self) {
        self.urgent.notify_one();
    }

    /// Stores new entries until the tenure ends. Each tenant has its own task, so a slow one delays no other.
    pub(crate) async fn run(self: Arc<Self>) {
        loop {
            let _ = timeout(WRITE_INTERVAL, self.urgent.notified()).await;
            for (tenant, writing) in self.waiting_tenants() {
                let Ok(turn) = writing.try_lock_owned() else { continue };
                let logs = self.clone();
                tokio::spawn(async move {
                    logs.write(&tenant).await;
                    drop(turn);
                });
            }
        }
    }

    /// Stores all entries, before the process stops.
    pub(crate) async fn flush(&self) {
        let writes = self.waiting_tenants().into_iter().map(|(tenant, writing)| async move {
            let _turn = writing.lock().await;
            self.write(&tenant).await;
        });
        join_all(writes).await;
    }

    fn waiting_tenants(&self) -> Vec<(TenantId, Arc<tokio::sync::Mutex<()>>)> {
        self.unstored().iter().map(|(tenant, own)| (tenant.clone(), own.writing.clone())).collect()
    }

    async fn write(&self, tenant: &TenantId) {
        let _permit = self.writers.acquire().await;
        let Some(logs) = self.unstored().get(tenant).map(|own| own.logs.clone()) else { return };

        let stored = async {
            let folder = folders::create(&self.options.storage, &self.folder(tenant)).await?;
            store::append(&folder, &logs).await
        };
        match self.records.writes.of(tenant, None).count(stored).await {
            Ok(()) => self.forget_stored(tenant, &logs),
            Err(error) => tracing::warn!(%tenant, %error, "the logs of jobs could not be stored"),
        }
    }

    fn forget_stored(&self, tenant: &TenantId, stored: &Logs) {
        let stored: BTreeSet<&LogEntry> = stored.values().flatten().collect();
        let mut unstored = self.unstored();
        let Some(own) = unstored.get_mut(tenant) else { return };

        for entries in own.logs.values_mut() {
            entries.retain(|entry| !stored.contains(entry));
        }
        own.logs.retain(|_, entries| !entries.is_empty());
        if own.logs.is_empty() {
            unstored.remove(tenant);
        }
    }

    /// Deletes the logs of a tenant that has been removed from the metadata.
    pub(crate) async fn delete(&self, tenant: &TenantId) -> Result<(), DispatcherError> {
        let own = self.unstored().remove(tenant).unwrap_or_default();
        let _turn = own.writing.lock().await;
        Ok(self.options.storage.delete_folder(&self.folder(tenant)).await?)
    }
}
