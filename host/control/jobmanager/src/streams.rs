//! Creates, opens and deletes the streams of all tenants, and looks after them in the background.

mod committed_output;
pub(crate) mod handle;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::{StreamExt, stream};
use millrace_metadata_core::{StreamRecord, TenantChange};
use millrace_storage::{StorageLocation, WriteCounter};
use millrace_streams::{Catalog, MARKER, Owner, Stream, StreamError, absent, deleted};
use millrace_types::{Quota, StreamId, StreamName, TenantId, Timestamp};
use tokio::sync::OnceCell;

use crate::clock;
use crate::error::DispatcherError;
use crate::mandates::Mandate;
use crate::options::JobManagerOptions;
use crate::records::Records;
use crate::resources::gateway::Gateways;
use crate::tenancy::folders;
use crate::waiting_callers::WaitingCallers;

/// A file that lets a later leader finish the deletion of a stream, once that is recorded.
const DELETING: &str = "deleting";

/// How long beyond the retention the parts of ended jobs are kept, for those who restore their checkpoints.
const ABANDONED_AFTER_MS: u64 = 7 * 86_400_000;

/// Number of a tenant's streams that are opened at the same time.
const OPENED_AT_ONCE: usize = 4;

struct TenantCatalog {
    tenant: TenantId,
    records: Records,
    gateways: Gateways,
}

#[async_trait]
impl Catalog for TenantCatalog {
    fn record(&self, stream: &StreamId) -> Option<StreamRecord> {
        self.records
            .state()
            .tenant(&self.tenant)?
            .streams
            .get(&stream.name)
            .filter(|record| record.id == stream.id)
            .cloned()
    }

    fn quota(&self) -> Option<u64> {
        self.records.state().quota(&self.tenant, Quota::StreamBytes)
    }

    fn has_lease(&self) -> bool {
        self.gateways.may_act()
    }

    fn write_counter(&self) -> WriteCounter {
        self.records.writes.of(&self.tenant, None)
    }

    fn now(&self) -> Timestamp {
        clock::now()
    }

    async fn change(&self, change: TenantChange) -> Result<(), StreamError> {
        self.records
            .change_tenant(&Mandate::CLUSTER, &self.tenant, change)
            .await
            .map_err(|error| StreamError::Catalog(Arc::new(error)))
    }
}

struct OpenStreams {
    owner: Arc<Owner>,
    by_id: BTreeMap<u64, Arc<OnceCell<Arc<Stream>>>>,
    /// Set once all streams were opened, so that they count against the quota.
    counted: Arc<OnceCell<()>>,
    /// The folders that belonged to no stream at the last look.
    orphans: BTreeSet<String>,
}

/// The streams of all tenants, for one leader's term; cheap to clone.
#[derive(Clone)]
pub struct Streams {
    options: Arc<JobManagerOptions>,
    records: Records,
    gateways: Gateways,
    tenants: Arc<Mutex<BTreeMap<TenantId, OpenStreams>>>,
    pub(crate) callers: WaitingCallers,
}

fn folder_name(id: u64) -> String {
    format!("{id:016x}")
}

impl Streams {
    pub(crate) fn new(options: Arc<JobManagerOptions>, records: Records, gateways: Gateways) -> Self {
        Self { options, records, gateways, tenants: Arc::default(), callers: WaitingCallers::default() }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<TenantId, OpenStreams>> {
        self.tenants.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn with_tenant<T>(&self, tenant: &TenantId, use_it: impl FnOnce(&mut OpenStreams) -> T) -> T {
        let mut tenants = self.lock();
        use_it(tenants.entry(tenant.clone()).or_insert_with(|| {
            let catalog = TenantCatalog {
                tenant: tenant.clone(),
                records: self.records.clone(),
                gateways: self.gateways.clone(),
            };
            let (by_id, counted, orphans) = Default::default();
            OpenStreams { owner: Owner::new(Box::new(catalog)), by_id, counted, orphans }
        }))
    }

    fn folder(&self, tenant: &TenantId, id: u64) -> StorageLocation {
        folders::streams(&self.options, tenant).join(&folder_name(id))
    }

    pub(crate) fn find(&self, tenant: &TenantId, name: &StreamName) -> Option<StreamId> {
        Some(StreamId { name: name.clone(), id: self.records.state().tenant(tenant)?.streams.get(name)?.id })
    }

    /// Returns the tenant's streams, sorted by name.
    pub(crate) fn ids(&self, tenant: &TenantId) -> Vec<StreamId> {
        let state = self.records.state();
        let streams = state.tenant(tenant).into_iter().flat_map(|record| &record.streams);
        streams.map(|(name, record)| StreamId { name: name.clone(), id: record.id }).collect()
    }

    pub(crate) async fn open(&self, tenant: &TenantId, id: &StreamId) -> Result<Arc<Stream>, DispatcherError> {
        let stream = self.open_one(tenant, id).await?;
        if stream.owner.catalog.quota().is_some() {
            let counted = self.with_tenant(tenant, |streams| streams.counted.clone());
            counted.get_or_init(async || drop(self.open_all(tenant).await)).await;
        }
        Ok(stream)
    }

    /// Opens all streams of a tenant, sorted by name. One that is damaged does not affect the others.
    pub(crate) async fn open_all(&self, tenant: &TenantId) -> Vec<Result<Arc<Stream>, DispatcherError>> {
        let open = |id: StreamId| async move { self.open_one(tenant, &id).await };
        stream::iter(self.ids(tenant)).map(open).buffered(OPENED_AT_ONCE).collect().await
    }

    async fn open_one(&self, tenant: &TenantId, id: &StreamId) -> Result<Arc<Stream>, DispatcherError> {
        if self.find(tenant, &id.name).as_ref() != Some(id) {
            return Err(deleted(id).into());
        }
        let (owner, cell) = self
            .with_tenant(tenant, |streams| (streams.owner.clone(), streams.by_id.entry(id.id).or_default().clone()));
        let load = || async {
            let folder = self.folder(tenant, id.id);
            let store = folders::open(&self.options.storage, &folder).await?.ok_or_else(|| absent(id, &folder))?;
            let stream = Arc::new(Stream::new(id.clone(), owner, store));
            stream.load().await?;
            stream.merge_in_background();
            Ok::<_, DispatcherError>(stream)
        };
        cell.get_or_try_init(|| Box::pin(load())).await.cloned()
    }

    pub(crate) async fn open_or_create(
        &self,
        mandate: &Mandate,
        tenant: &TenantId,
        name: &StreamName,
    ) -> Result<Arc<Stream>, DispatcherError> {
        if self.find(tenant, name).is_none() {
            self.records.wait_until_current().await?;
            let stream = StreamId { name: name.clone(), id: rand::random() };
            let folder = self.folder(tenant, stream.id);
            folders::create(&self.options.storage, &folder).await?.write(MARKER, [Bytes::from_static(b"\n")]).await?;
            let retention_ms = self.options.stream_retention_ms;
            let change = TenantChange::AddStream { stream: stream.clone(), at: clock::now(), retention_ms };
            let added = self.records.change_tenant(mandate, tenant, change).await;
            // Another request was faster, or a limit is reached. After an unknown outcome, the folder has to stay.
            let is_unknown = matches!(added, Err(DispatcherError::Unavailable(_)));
            if !is_unknown && self.find(tenant, name) != Some(stream) {
                self.options.storage.delete_folder(&folder).await?;
            }
            added?;
        }
        let id = self.find(tenant, name).ok_or_else(|| deleted(&StreamId { name: name.clone(), id: 0 }))?;
        self.open(tenant, &id).await
    }

    pub(crate) async fn delete(
        &self,
        mandate: &Mandate,
        tenant: &TenantId,
        stream: StreamId,
    ) -> Result<(), DispatcherError> {
        let (id, folder) = (stream.id, self.folder(tenant, stream.id));
        if let Some(store) = folders::open(&self.options.storage, &folder).await? {
            // A full storage must not prevent the deletion.
            let _only_a_hint = store.write_once(DELETING, vec![Bytes::from_static(b"\n")]).await;
        }
        self.records.change_tenant(mandate, tenant, TenantChange::RemoveStream { stream }).await?;
        let cell = self.with_tenant(tenant, |streams| streams.by_id.remove(&id));
        if let Some(stream) = cell.as_ref().and_then(|cell| cell.get()) {
            stream.recharge();
            // Wakes its readers.
            stream.end.send_modify(|_| ());
        }
        Ok(self.options.storage.delete_folder(&folder).await?)
    }

    /// Drops what is known of a tenant that was removed.
    pub(crate) fn forget(&self, tenant: &TenantId) {
        self.lock().remove(tenant);
    }

    /// Returns what a tenant's open streams count against its quota.
    pub(crate) fn bytes(&self, tenant: &TenantId) -> u64 {
        self.lock().get(tenant).map_or(0, |streams| streams.owner.bytes.load(std::sync::atomic::Ordering::Relaxed))
    }

    /// Returns [`Self::bytes`] for each tenant where it is not zero.
    pub(crate) fn bytes_by_tenant(&self) -> Vec<(TenantId, u64)> {
        let mut sizes = Vec::new();
        for (tenant, streams) in self.lock().iter() {
            let bytes = streams.owner.bytes.load(std::sync::atomic::Ordering::Relaxed);
            if bytes > 0 {
                sizes.push((tenant.clone(), bytes));
            }
        }
        sizes
    }

    fn expired_until(&self, tenant: &TenantId, age_ms: u64) -> Timestamp {
        self.records.state().expired_until(tenant, clock::now(), age_ms).unwrap_or_default()
    }

    /// Lets the old records of a stream expire. Returns when more may expire; `None` while the tenant is suspended.
    pub(crate) async fn expire(&self, tenant: &TenantId, id: &StreamId) -> Result<Option<Duration>, DispatcherError> {
        let stream = self.open_one(tenant, id).await?;
        let since = self.expired_until(tenant, stream.record()?.retention_ms);
        stream.expire_before(since).await?;

        if self.records.state().is_suspended(tenant) {
            return Ok(None);
        }
        Ok(Some(Duration::from_millis(stream.next_expiry_ms(since)?)))
    }

    /// Deletes what failures have left of a tenant's streams. Returns whether some folder needs a second look.
    pub(crate) async fn clean_up(&self, tenant: &TenantId) -> Result<bool, DispatcherError> {
        let Some(store) = folders::open(&self.options.storage, &folders::streams(&self.options, tenant)).await? else {
            return Ok(false);
        };
        // A new stream has its folder a moment before its record, so only the second look deletes one.
        let mut orphans: BTreeSet<String> = store.folders().await?.into_iter().collect();
        self.ids(tenant).iter().for_each(|stream| _ = orphans.remove(&folder_name(stream.id)));
        let earlier = self.with_tenant(tenant, |streams| std::mem::replace(&mut streams.orphans, orphans.clone()));
        for orphan in orphans.intersection(&earlier) {
            // Records under a marker stay: a metadata log that was restored from a backup does not know newer streams.
            let has_marker = store.read_start(&format!("{orphan}/{MARKER}"), 1).await?.is_some();
            let is_deleted = store.read_start(&format!("{orphan}/{DELETING}"), 1).await?.is_some();
            if !has_marker || is_deleted || store.objects(Some(orphan)).await?.len() == 1 {
                store.delete_folder(orphan).await?;
            }
        }
        for stream in self.open_all(tenant).await.into_iter().flatten() {
            stream.store.delete_interrupted_writes().await?;
            let kept_ms = stream.record()?.retention_ms.saturating_add(ABANDONED_AFTER_MS);
            let state = self.records.state();
            let has_ended = |job| state.job(tenant, job).is_none_or(|record| record.status.is_terminal());
            stream.drop_abandoned(self.expired_until(tenant, kept_ms), has_ended).await?;
        }
        Ok(!orphans.is_subset(&earlier))
    }
}
