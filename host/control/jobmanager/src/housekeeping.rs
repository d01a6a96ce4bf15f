//! A leader's background work for tenants. Each kind of work has its own task, so slow storage delays no alert.
//!
//! Invariant: a tenant causes storage requests only after a change, at a deadline, once for each new leader, and in the
//! daily sweep (`docs/decisions/108-many-tenants.md`).

mod queue;
mod storage;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use millrace_metadata::MetadataHandle;
use millrace_sandbox::Sandbox;
use millrace_types::TenantId;
use tokio::time::{Instant, sleep};

use self::queue::{NextVisit, VisitQueue};
use crate::services::Services;
use crate::tenancy::abandoned_output::{self, Cleaned};
use crate::tenancy::visits::Visits;

const EXPIRY_INTERVAL: Duration = Duration::from_secs(5);

/// The pause after a failure of the storage.
const RETRY_DELAY: Duration = Duration::from_secs(30);

/// How long the tasks of an ended job have to remove their own output.
const ABANDONED_OUTPUT_DELAY: Duration = Duration::from_secs(2);

/// The time over which the sweep spreads its visits of all tenants.
const SWEEP_PERIOD: Duration = Duration::from_secs(86_400);

/// How long a folder may belong to no stream before it counts as a leftover.
const ORPHAN_AGE: Duration = Duration::from_secs(3_600);

/// Starts the work on the runtime of the tenure, with which it ends.
pub(crate) fn start(services: &Arc<Services>) {
    tokio::spawn(services.dispatcher.clone().autoscale_jobs());
    tokio::spawn(services.named_jobs.clone().watch_declared_jobs());
    tokio::spawn(services.named_jobs.clone().resume_changes());
    tokio::spawn(services.named_jobs.clone().import_declarations());
    tokio::spawn(services.dispatcher.clone().stop_suspended_jobs());
    tokio::spawn(services.tables.clone().maintain());
    tokio::spawn(services.statements.clone().cancel_unread_queries());
    tokio::spawn(services.statements.clone().sweep());
    tokio::spawn(services.alerting.clone().watch_jobs());
    tokio::spawn(services.tenants.clone().tell_of_removed_tenants());
    tokio::spawn(services.accounting.clone().bill_storage());

    tokio::spawn(expire_records(services.clone()));
    tokio::spawn(storage::maintain(services.clone()));
    tokio::spawn(sweep(services.clone()));
    tokio::spawn(delete_abandoned_output(services.clone()));
    tokio::spawn(delete_unused_runtimes(services.clone()));

    let secrets = services.secrets.clone();
    tokio::spawn(async move {
        if let Err(error) = secrets.reseal_secrets().await {
            tracing::warn!(%error, "secrets could not be encrypted with the current key: keep the earlier ones");
        }
    });
}

async fn expire_records(services: Arc<Services>) {
    let mut changes = Visits::default();
    let mut changed_tenants = || {
        let mut tenants = changes.take(&services.jobs.records.state());
        tenants.retain(|tenant| !services.streams.ids(tenant).is_empty());
        tenants
    };

    let mut queue = VisitQueue::with_first_pass(changed_tenants());
    loop {
        queue.run_round(|tenant| expire_records_of(&services, tenant)).await;
        millrace_streams::forget_old_records();
        for tenant in changed_tenants() {
            queue.add(&tenant, EXPIRY_INTERVAL);
        }
    }
}

async fn expire_records_of(services: &Services, tenant: TenantId) -> NextVisit {
    let mut delays = Vec::new();
    for stream in services.streams.ids(&tenant) {
        match services.streams.expire(&tenant, &stream).await {
            Ok(next) => delays.extend(next),
            Err(error) => {
                tracing::warn!(%tenant, stream = %stream.name, %error, "old records could not be deleted");
                delays.push(RETRY_DELAY);
            }
        }
    }

    let earliest = delays.into_iter().min()?;
    Some(earliest.max(EXPIRY_INTERVAL))
}

/// Finds what no change announces: the leftovers of crashes, and files that an operator has added or removed.
async fn sweep(services: Arc<Services>) {
    // Old metadata would take what it lacks for leftovers.
    services.jobs.records.ledger.compared_at_last().await;

    let mut queue = VisitQueue::default();
    loop {
        schedule_sweep(&mut queue, &services.jobs.records.state().all_tenants());

        let began = Instant::now();
        while began.elapsed() < SWEEP_PERIOD {
            queue.run_round(|tenant| sweep_tenant(&services, tenant)).await;
        }
    }
}

/// Random times give each tenant its turn even if no leader lasts a whole period.
fn schedule_sweep(queue: &mut VisitQueue<'_>, tenants: &BTreeSet<TenantId>) {
    for tenant in tenants {
        queue.add(tenant, ORPHAN_AGE + (SWEEP_PERIOD - ORPHAN_AGE).mul_f64(rand::random()));
    }
}

async fn sweep_tenant(services: &Services, tenant: TenantId) -> NextVisit {
    // A removed tenant's data stays until it is purged.
    if !services.jobs.records.state().knows_tenant(&tenant) {
        return None;
    }

    services.jobs.records.touch_storage(&tenant);
    match services.streams.clean_up(&tenant).await {
        Ok(has_new_orphans) => has_new_orphans.then_some(ORPHAN_AGE),
        Err(error) => {
            tracing::warn!(%tenant, %error, "the leftover files of streams could not be deleted");
            Some(ORPHAN_AGE)
        }
    }
}

async fn delete_abandoned_output(services: Arc<Services>) {
    // Old metadata may lack the checkpoints that need the output.
    services.jobs.records.ledger.compared_at_last().await;

    let cleaned = Mutex::default();
    let mut changes = Visits::default();
    let mut queue = VisitQueue::default();
    loop {
        for tenant in changes.take(&services.jobs.records.state()) {
            queue.add(&tenant, ABANDONED_OUTPUT_DELAY);
        }
        queue.run_round(|tenant| delete_abandoned_output_of(&services, tenant, &cleaned)).await;
    }
}

async fn delete_abandoned_output_of(
    services: &Services,
    tenant: TenantId,
    cleaned: &Mutex<BTreeMap<TenantId, Cleaned>>,
) -> NextVisit {
    let lock = || cleaned.lock().unwrap_or_else(PoisonError::into_inner);
    let before = lock().remove(&tenant).unwrap_or_default();

    match abandoned_output::delete(&services.jobs.calls, &tenant, &before).await {
        Ok(now) => {
            if !now.is_empty() {
                lock().insert(tenant, now);
            }
            None
        }
        Err(error) => {
            tracing::warn!(%tenant, %error, "the uncommitted output of ended jobs could not be deleted");
            lock().insert(tenant, before);
            Some(RETRY_DELAY)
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

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_sweep_visits_each_tenant_once_and_spreads_the_visits_over_its_period() {
        let tenants: BTreeSet<_> = (0..240).map(|number| TenantId::new(&format!("t{number}")).unwrap()).collect();
        let mut queue = VisitQueue::default();
        schedule_sweep(&mut queue, &tenants);

        let mut visited = Vec::new();
        for _ in 0..24 {
            tokio::time::advance(SWEEP_PERIOD / 24).await;
            let before = visited.len();
            let noting = |tenant: TenantId| {
                visited.push(tenant);
                std::future::ready::<NextVisit>(None)
            };
            queue.run_round(noting).await;

            // The mean is about ten.
            assert!(visited.len() - before < 60);
        }

        visited.sort();
        assert_eq!(visited, Vec::from_iter(tenants));
    }
}
