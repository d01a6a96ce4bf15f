//! What a leader does for tenants at intervals. Each kind of work has its own task, so slow storage delays no alert.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use millrace_metadata::MetadataHandle;
use millrace_sandbox::Sandbox;
use millrace_types::TenantId;
use tokio::time::sleep;

use crate::scoped::Scoped;
use crate::services::Services;
use crate::tenancy::abandoned_output::{self, Cleaned};

const WATCH_INTERVAL: Duration = Duration::from_secs(1);
const EXPIRY_INTERVAL: Duration = Duration::from_secs(5);
const FIRST_MEASUREMENT_DELAY: Duration = Duration::from_secs(10);
const MEASURING_INTERVAL: Duration = Duration::from_secs(60);

/// Number of measurements between two clean-ups of the objects that streams no longer need.
const MEASUREMENTS_PER_CLEAN_UP: u64 = 60;

/// Number of tenants whose records expire at the same time.
const TENANTS_AT_ONCE: usize = 4;

/// Starts the work on the runtime of the tenure, with which it ends.
pub(crate) fn start(services: &Arc<Services>) {
    tokio::spawn(services.dispatcher.clone().autoscale_jobs());
    tokio::spawn(services.dispatcher.clone().watch_declared_jobs());
    tokio::spawn(services.dispatcher.clone().resume_changes());
    tokio::spawn(services.dispatcher.clone().stop_suspended_jobs());
    tokio::spawn(services.tables.clone().maintain());
    tokio::spawn(services.statements.clone().cancel_unread_queries());
    tokio::spawn(services.statements.clone().sweep());
    tokio::spawn(services.alerting.clone().watch_jobs());
    tokio::spawn(services.tenants.clone().tell_of_removed_tenants());
    tokio::spawn(services.accounting.clone().bill_storage());

    tokio::spawn(expire_records(services.clone()));
    tokio::spawn(measure_storage(services.clone()));
    tokio::spawn(collect_leftovers(services.clone()));
    tokio::spawn(delete_abandoned_output(services.clone()));
    tokio::spawn(delete_unused_runtimes(services.clone()));

    let secrets = services.secrets.clone();
    tokio::spawn(async move {
        if let Err(error) = secrets.reseal_secrets().await {
            tracing::warn!(%error, "secrets could not be encrypted with the current key: keep the earlier ones");
        }
    });
}

fn tenants_with_streams(services: &Services) -> Vec<TenantId> {
    services
        .tenants
        .all()
        .into_iter()
        .filter(|(_, record)| !record.streams.is_empty())
        .map(|(tenant, _)| tenant)
        .collect()
}

async fn expire_records(services: Arc<Services>) {
    let streams = &services.streams;
    loop {
        let expire = |tenant: TenantId| async move { streams.expire(&tenant).await };
        stream::iter(tenants_with_streams(&services)).for_each_concurrent(TENANTS_AT_ONCE, expire).await;
        sleep(EXPIRY_INTERVAL).await;
    }
}

async fn measure_storage(services: Arc<Services>) {
    // Old metadata would take what it lacks for leftovers.
    services.jobs.records.ledger.compared_at_last().await;
    // The storage has enough to do while jobs resume.
    sleep(FIRST_MEASUREMENT_DELAY).await;
    for round in 1u64.. {
        for tenant in services.tenants.all().into_keys() {
            Scoped::new(&services.accounting, &tenant).measure_storage().await;
            if let Err(error) = services.jobs.calls.failed_records.clean_up(&tenant).await {
                tracing::warn!(%tenant, %error, "the failed records of expired jobs could not be deleted");
            }
            if round.is_multiple_of(MEASUREMENTS_PER_CLEAN_UP)
                && let Err(error) = services.streams.clean_up(&tenant).await
            {
                tracing::warn!(%tenant, %error, "the leftover files of streams could not be deleted");
            }
        }
        sleep(MEASURING_INTERVAL).await;
    }
}

async fn collect_leftovers(services: Arc<Services>) {
    // Old metadata would take the jobs that it lacks for forgotten ones.
    services.jobs.records.ledger.compared_at_last().await;
    let shortest_ms = services.jobs.options.kept_checkpoint_ms.min(services.jobs.options.retention.expiration_ms);
    loop {
        sleep(Duration::from_millis(shortest_ms / 2).clamp(WATCH_INTERVAL, MEASURING_INTERVAL)).await;
        for tenant in services.tenants.all().into_keys() {
            if let Err(error) = services.dispatcher.as_tenant(tenant.clone()).collect_leftovers().await {
                tracing::warn!(%tenant, %error, "the leftover files of ended jobs could not be deleted");
            }
        }
    }
}

async fn delete_abandoned_output(services: Arc<Services>) {
    // Old metadata may lack the checkpoints that need the output.
    services.jobs.records.ledger.compared_at_last().await;
    let mut by_tenant = BTreeMap::<TenantId, Cleaned>::new();
    loop {
        sleep(EXPIRY_INTERVAL).await;
        let tenants = services.tenants.all();
        by_tenant.retain(|tenant, _| tenants.contains_key(tenant));
        for tenant in tenants.into_keys() {
            let cleaned = by_tenant.entry(tenant.clone()).or_default();
            match abandoned_output::delete(&services.jobs.calls, &tenant, cleaned).await {
                Ok(now) => *cleaned = now,
                Err(error) => {
                    tracing::warn!(%tenant, %error, "the uncommitted output of ended jobs could not be deleted")
                }
            }
        }
    }
}

async fn delete_unused_runtimes(services: Arc<Services>) {
    // Old metadata may lack the bundles that use a runtime.
    services.jobs.records.ledger.compared_at_last().await;
    loop {
        sleep(EXPIRY_INTERVAL).await;
        if let Err(error) = services.jobs.runtimes.delete_unused(&services.jobs.records).await {
            tracing::warn!(%error, "unused runtimes could not be deleted");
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
