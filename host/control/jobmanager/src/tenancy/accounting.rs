//! The resource usage of tenants.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use millrace_job_core::JobView;
use millrace_metadata_core::TenantUsage;
use millrace_protocol::TaskGauge;
use millrace_types::{Quota, TenantId, Usage};
use tokio::time::Instant;

use crate::dispatcher::Dispatcher;
use crate::job::views::live_tasks;
use crate::monitoring::metering::{Meters, Stored};
use crate::monitoring::stats::ClusterStats;
use crate::records::Records;
use crate::scoped::Scoped;
use crate::streams::Streams;
use crate::tenancy::file_meter::FileMeter;
use crate::tenancy::quotas::{Quotas, TenantQuotas};

/// How often storage is charged.
const BILLING_INTERVAL: Duration = Duration::from_secs(10);

/// Measures what tenants use, for their bills and for the display of their quotas.
pub struct Accounting {
    pub(crate) records: Records,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) quotas: Arc<Quotas>,
    pub(crate) streams: Streams,
    pub(crate) files: FileMeter,
    pub(crate) meters: Meters,
}

/// One tenant's usage.
pub type TenantAccounting = Scoped<Accounting>;

impl Accounting {
    /// Charges tenants for what they store, until the tenure ends.
    pub(crate) async fn bill_storage(self: Arc<Self>) {
        let meters = &self.meters;
        let tenure_began = Instant::now();
        let mut billed_until = tenure_began;
        let mut never_billed = meters.unmeasured();

        loop {
            tokio::time::sleep(BILLING_INTERVAL).await;
            let now = Instant::now();

            // A new leader needs minutes to measure many tenants. Each then pays for the time since the tenure began.
            let unmeasured = meters.unmeasured();
            let billable_ms = |tenant: &TenantId| {
                if unmeasured.contains(tenant) {
                    return 0;
                }
                let since = if never_billed.contains(tenant) { tenure_began } else { billed_until };
                u64::try_from((now - since).as_millis()).unwrap_or(u64::MAX)
            };

            for (tenant, stored) in meters.stored_by_tenant() {
                let ms = billable_ms(&tenant);
                let used = Usage {
                    file_kib_ms: Usage::kib_ms(stored.file_bytes, ms),
                    savepoint_kib_ms: Usage::kib_ms(stored.savepoint_bytes, ms),
                    ..Usage::default()
                };
                meters.add_to_tenant(&tenant, used);
            }
            for (tenant, bytes) in self.streams.bytes_by_tenant() {
                let stream_kib_ms = Usage::kib_ms(bytes, billable_ms(&tenant));
                meters.add_to_tenant(&tenant, Usage { stream_kib_ms, ..Usage::default() });
            }

            billed_until = now;
            never_billed = unmeasured;
        }
    }
}

impl TenantAccounting {
    fn quotas(&self) -> TenantQuotas {
        self.sibling(&self.service.quotas)
    }

    /// Returns the tenant's usage as recorded in the metadata log.
    pub fn usage(&self) -> Arc<TenantUsage> {
        self.service.records.state().usage(&self.tenant).cloned().unwrap_or_default()
    }

    /// Measures how much of each quota the tenant uses. Leaves out rates and shares.
    pub async fn quota_use(&self) -> BTreeMap<Quota, u64> {
        let measured = self.measure_storage().await;
        let mut used = self.quota_use_of(&*self.service.dispatcher.cluster_stats().await);
        // A measurement that began earlier may have ended later, and replaced this one.
        if let Some(Stored { file_bytes, savepoint_bytes }) = measured {
            used.extend([(Quota::FileBytes, file_bytes), (Quota::SavepointBytes, savepoint_bytes)]);
        }
        used
    }

    /// Measures the tenant's files and savepoints. It is billed for them until the next measurement.
    pub(crate) async fn measure_storage(&self) -> Option<Stored> {
        // Only open streams have a known size.
        self.service.streams.open_all(&self.tenant).await;

        let meters = &self.service.meters;
        let quotas = self.quotas();
        let measured = tokio::try_join!(self.service.files.measure(&self.tenant), quotas.savepoint_bytes());
        match measured {
            Ok((file_bytes, savepoint_bytes)) => {
                let stored = Some(Stored { file_bytes, savepoint_bytes });
                meters.set_stored(&self.tenant, stored);
                stored
            }
            Err(error) => {
                tracing::warn!(tenant = %self.tenant, %error, "a tenant's storage could not be measured");
                self.service.records.touch_storage(&self.tenant);
                None
            }
        }
    }

    /// As [`Self::quota_use`], without looking at the storage: files and savepoints count as they were last measured.
    pub fn quota_use_of(&self, metrics: &ClusterStats) -> BTreeMap<Quota, u64> {
        let service = &self.service;
        let dispatcher = service.dispatcher.as_tenant(self.tenant.clone(), &self.mandate);
        let jobs = dispatcher.job_records().into_iter().filter(|record| !record.status.is_terminal());
        let views: Vec<JobView> = jobs.map(|record| dispatcher.job_of(&record).view).collect();
        // Instances, memory and state, on each TaskManager.
        let mut by_task_manager = BTreeMap::<_, [u64; 3]>::new();
        let mut largest_instance = 0;
        for (attempt, task_manager) in views.iter().flat_map(live_tasks) {
            let Some(task) = metrics.task(attempt) else { continue };
            let [instances, memory, state] = by_task_manager.entry(task_manager).or_default();
            for bytes in task.operators.iter().map(|operator| operator.memory_bytes).filter(|bytes| *bytes > 0) {
                *instances += 1;
                *memory += bytes;
                largest_instance = largest_instance.max(bytes);
            }
            *memory += task.gauge(TaskGauge::StateMemoryBytes);
            *state += task.gauge(TaskGauge::StateMemoryBytes) + task.gauge(TaskGauge::StateDiskBytes);
        }
        let highest = |place: usize| by_task_manager.values().map(|used| used[place]).max().unwrap_or(0);
        let widest = views.iter().flat_map(|view| &view.graph.vertices).map(|vertex| vertex.parallelism).max();
        let bundles = dispatcher.bundles();
        let stored = service.meters.stored(&self.tenant);
        BTreeMap::from([
            (Quota::Jobs, views.len() as u64),
            (Quota::Parallelism, widest.map_or(0, u64::from)),
            (Quota::Slots, self.quotas().slots_held()),
            (Quota::Bundles, bundles.len() as u64),
            (Quota::BundleBytes, bundles.iter().map(|bundle| bundle.size_bytes).sum()),
            (Quota::Instances, highest(0)),
            (Quota::InstanceMemory, largest_instance),
            (Quota::Memory, highest(1)),
            (Quota::StateBytes, highest(2)),
            (Quota::CheckpointBytes, self.quotas().checkpoint_bytes()),
            (Quota::FileBytes, stored.file_bytes),
            (Quota::SavepointBytes, stored.savepoint_bytes),
            (Quota::Streams, service.streams.ids(&self.tenant).len() as u64),
            (Quota::StreamBytes, service.streams.bytes(&self.tenant)),
        ])
    }
}
