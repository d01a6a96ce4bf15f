//! What a leader does for tenants at intervals. Each kind of work has its own task, so slow storage delays no alert.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::{StreamExt, stream};
use millrace_metadata::MetadataHandle;
use millrace_sandbox::Sandbox;
use millrace_types::{JobId, JobStatus, TaskManagerId, TenantId, Timestamp, Usage};
use tokio::time::{Instant, sleep};

use crate::alerts::delivery::Senders;
use crate::dispatcher::Dispatcher;
use crate::dispatcher::alerts::Restarts;
use crate::tenancy::abandoned_output::{self, Cleaned};

const WATCH_INTERVAL: Duration = Duration::from_secs(1);
const EXPIRY_INTERVAL: Duration = Duration::from_secs(5);
const BILLING_INTERVAL: Duration = Duration::from_secs(10);
const MEASURING_INTERVAL: Duration = Duration::from_secs(60);

/// Every so many measurements, the leftovers of streams are looked for.
const MEASUREMENTS_PER_CLEAN_UP: u64 = 60;

/// Number of tenants whose records expire at the same time.
const TENANTS_AT_ONCE: usize = 4;

/// Starts the work on the runtime of the tenure, with which it ends.
pub(crate) fn start(dispatcher: &Dispatcher) {
    tokio::spawn(watch_jobs(dispatcher.clone()));
    tokio::spawn(dispatcher.clone().autoscale_jobs());
    tokio::spawn(dispatcher.clone().watch_declared_jobs());
    tokio::spawn(dispatcher.clone().resume_changes());
    tokio::spawn(dispatcher.clone().stop_suspended_jobs());
    tokio::spawn(dispatcher.clone().cancel_unread_queries());
    tokio::spawn(dispatcher.clone().maintain_tables());
    tokio::spawn(expire_records(dispatcher.clone()));
    tokio::spawn(measure_storage(dispatcher.clone()));
    tokio::spawn(collect_leftovers(dispatcher.clone()));
    tokio::spawn(delete_abandoned_output(dispatcher.clone()));
    tokio::spawn(tell_of_removed_tenants(dispatcher.clone()));
    tokio::spawn(bill_storage(dispatcher.clone()));
    let dispatcher = dispatcher.clone();
    tokio::spawn(async move {
        if let Err(error) = dispatcher.reseal_secrets().await {
            tracing::warn!(%error, "secrets could not be encrypted with the current key: keep the earlier ones");
        }
    });
}

async fn watch_jobs(dispatcher: Dispatcher) {
    let mut senders = Senders::default();
    let mut restarts = BTreeMap::<JobId, Restarts>::new();
    loop {
        sleep(WATCH_INTERVAL).await;
        let state = dispatcher.services.records.state();
        let mut earlier = std::mem::take(&mut restarts);
        for tenant in state.tenants() {
            let watched =
                state.jobs(tenant).filter(|record| !matches!(record.status, JobStatus::Finished | JobStatus::Canceled));
            let mut watched: Vec<_> = watched.collect();
            // Failures are reported in their order, so that one time says which of them were.
            watched.sort_by_key(|record| record.ended_at());
            for record in watched {
                let job = record.submission.id;
                let seen = restarts.entry(job).or_insert_with(|| earlier.remove(&job).unwrap_or_default());
                dispatcher.as_tenant(tenant.clone()).watch_job(record, seen).await;
            }
        }
        senders.start(&dispatcher.services.calls);
    }
}

fn tenants_with_streams(dispatcher: &Dispatcher) -> Vec<TenantId> {
    dispatcher
        .tenants()
        .into_iter()
        .filter(|(_, record)| !record.streams.is_empty())
        .map(|(tenant, _)| tenant)
        .collect()
}

async fn expire_records(dispatcher: Dispatcher) {
    let streams = &dispatcher.services.calls.streams;
    loop {
        let expire = |tenant: TenantId| async move { streams.expire(&tenant).await };
        stream::iter(tenants_with_streams(&dispatcher)).for_each_concurrent(TENANTS_AT_ONCE, expire).await;
        sleep(EXPIRY_INTERVAL).await;
    }
}

async fn measure_storage(dispatcher: Dispatcher) {
    // Old metadata would take what it lacks for leftovers.
    dispatcher.services.records.ledger.compared_at_last().await;
    // The storage has enough to do while jobs resume.
    sleep(BILLING_INTERVAL).await;
    for round in 1u64.. {
        for tenant in dispatcher.tenants().into_keys() {
            dispatcher.as_tenant(tenant.clone()).measure_storage().await;
            if let Err(error) = dispatcher.services.calls.failed_records.clean_up(&tenant).await {
                tracing::warn!(%tenant, %error, "the failed records of expired jobs could not be deleted");
            }
            if round.is_multiple_of(MEASUREMENTS_PER_CLEAN_UP)
                && let Err(error) = dispatcher.services.calls.streams.clean_up(&tenant).await
            {
                tracing::warn!(%tenant, %error, "the leftover files of streams could not be deleted");
            }
        }
        sleep(MEASURING_INTERVAL).await;
    }
}

async fn collect_leftovers(dispatcher: Dispatcher) {
    let services = &dispatcher.services;
    // Old metadata would take the jobs that it lacks for forgotten ones.
    services.records.ledger.compared_at_last().await;
    let shortest_ms = services.options.kept_checkpoint_ms.min(services.options.retention.expiration_ms);
    loop {
        sleep(Duration::from_millis(shortest_ms / 2).clamp(WATCH_INTERVAL, MEASURING_INTERVAL)).await;
        for tenant in dispatcher.tenants().into_keys() {
            if let Err(error) = dispatcher.as_tenant(tenant.clone()).collect_leftovers().await {
                tracing::warn!(%tenant, %error, "the leftover files of ended jobs could not be deleted");
            }
        }
    }
}

async fn delete_abandoned_output(dispatcher: Dispatcher) {
    // Old metadata may lack the checkpoints that need the output.
    dispatcher.services.records.ledger.compared_at_last().await;
    let mut by_tenant = BTreeMap::<TenantId, Cleaned>::new();
    loop {
        sleep(EXPIRY_INTERVAL).await;
        let tenants = dispatcher.tenants();
        by_tenant.retain(|tenant, _| tenants.contains_key(tenant));
        for tenant in tenants.into_keys() {
            let cleaned = by_tenant.entry(tenant.clone()).or_default();
            match abandoned_output::delete(&dispatcher.services.calls, &tenant, cleaned).await {
                Ok(now) => *cleaned = now,
                Err(error) => {
                    tracing::warn!(%tenant, %error, "the uncommitted output of ended jobs could not be deleted")
                }
            }
        }
    }
}

/// A TaskManager may have been away when a tenant was removed.
async fn tell_of_removed_tenants(dispatcher: Dispatcher) {
    let mut told_until = BTreeMap::<TaskManagerId, Timestamp>::new();
    loop {
        sleep(EXPIRY_INTERVAL).await;
        let state = dispatcher.services.records.state();
        let earlier = std::mem::take(&mut told_until);
        for id in dispatcher.services.gateways.by_id().into_keys() {
            let mut until = earlier.get(&id).copied().unwrap_or_default();
            let mut news: Vec<_> = state.removed_tenants().iter().filter(|it| it.removed_at > until).collect();
            news.sort_by_key(|removed| removed.removed_at);
            for removed in news {
                if !dispatcher.tell_of_removal(&id, &removed.name).await {
                    break;
                }
                until = removed.removed_at;
            }
            told_until.insert(id, until);
        }
    }
}

/// Deletes the compiled code of removed tenants. Every member does this, since it may have led before.
pub(crate) async fn forget_code(metadata: &MetadataHandle, sandbox: &Sandbox) {
    loop {
        sleep(EXPIRY_INTERVAL).await;
        let state = metadata.state();
        sandbox.forget_tenants(|tenant| !state.knows_tenant(tenant));
    }
}

async fn bill_storage(dispatcher: Dispatcher) {
    let meters = &dispatcher.services.monitoring.meters;
    loop {
        let began = Instant::now();
        sleep(BILLING_INTERVAL).await;
        let ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        for tenant in dispatcher.tenants().into_keys() {
            let stored = meters.stored(&tenant);
            let used = Usage {
                file_kib_ms: Usage::kib_ms(stored.file_bytes, ms),
                savepoint_kib_ms: Usage::kib_ms(stored.savepoint_bytes, ms),
                stream_kib_ms: Usage::kib_ms(dispatcher.services.calls.streams.bytes(&tenant), ms),
                ..Usage::default()
            };
            meters.add_to_tenant(&tenant, used);
        }
    }
}
