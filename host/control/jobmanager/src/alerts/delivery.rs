//! Delivers the pending alerts. Each tenant has one request under way, so a slow webhook delays nobody else.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace_metadata_core::{Alert, Delivery, TenantChange, Webhook};
use millrace_types::Backoff;
use millrace_types::TenantId;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::webhook;
use crate::clock;
use crate::mandates::Mandate;
use crate::tenancy::calls::Calls;
use crate::tenancy::server_paths::ServerPaths;

/// The pauses between attempts.
const BACKOFF: Backoff = Backoff::from_ms(1_000, 600_000);

/// For how long an alert is retried, in milliseconds.
const RETRIED_FOR_MS: u64 = 86_400_000;

/// How often a sender that waits looks for new alerts and for a changed webhook.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// The tasks that deliver alerts, by tenant.
#[derive(Default)]
pub(crate) struct Senders(BTreeMap<TenantId, JoinHandle<()>>);

impl Senders {
    /// Starts a sender if the tenant has pending alerts and no sender. Returns whether it has one.
    pub(crate) fn start(&mut self, calls: &Calls, tenant: &TenantId) -> bool {
        if self.0.get(tenant).is_some_and(|sender| !sender.is_finished()) {
            return true;
        }

        let record = calls.records.state().tenant(tenant).cloned().unwrap_or_default();
        let has_pending = record.alerts.iter().any(|alert| alert.delivery == Delivery::Pending);
        if has_pending {
            self.0.insert(tenant.clone(), tokio::spawn(send_pending(calls.clone(), tenant.clone())));
        } else {
            self.0.remove(tenant);
        }
        has_pending
    }
}

async fn send_pending(calls: Calls, tenant: TenantId) {
    // When each alert is due again, and after which pause.
    let mut retries = BTreeMap::<u128, (Instant, Backoff)>::new();
    let mut webhook = None;
    loop {
        let Some(record) = calls.records.state().tenant(&tenant).cloned() else { return };
        if record.webhook != webhook {
            retries.clear();
            webhook.clone_from(&record.webhook);
        }
        let pending: Vec<_> = record.alerts.iter().filter(|alert| alert.delivery == Delivery::Pending).collect();
        retries.retain(|id, _| pending.iter().any(|alert| alert.id == *id));
        // New alerts first, so that one that the receiver always refuses holds none up.
        let Some(alert) = pending.into_iter().min_by_key(|alert| retries.get(&alert.id).map(|(due, _)| *due)) else {
            return;
        };
        if retries.get(&alert.id).is_some_and(|(due, _)| *due > Instant::now()) {
            tokio::time::sleep(LOOK_INTERVAL).await;
            continue;
        }
        attempt(&calls, &tenant, webhook.as_ref(), alert).await;
        let mut backoff = retries.get(&alert.id).map_or(BACKOFF, |(_, backoff)| *backoff);
        retries.insert(alert.id, (Instant::now() + backoff.pause(), backoff));
    }
}

async fn attempt(calls: &Calls, tenant: &TenantId, webhook: Option<&Webhook>, alert: &Alert) {
    let posted = async {
        let target = webhook::target(webhook.ok_or("the webhook was removed")?, &calls.policy_of(tenant)).await?;
        let message = ServerPaths::of(&calls.options, tenant).hide(&alert.message);
        target.post(tenant, &Alert { message, ..alert.clone() }, clock::now()).await
    };
    let error = posted.await.err();
    let delivery = match error {
        None => Delivery::Delivered,
        Some(_) if webhook.is_none() || clock::now().since_ms(alert.raised_at) > RETRIED_FOR_MS => Delivery::Failed,
        Some(_) => Delivery::Pending,
    };
    if (delivery, &error) != (alert.delivery, &alert.error)
        && let Err(error) = calls
            .records
            .change_tenant(&Mandate::CLUSTER, tenant, TenantChange::SetDelivery { alert: alert.id, delivery, error })
            .await
    {
        tracing::warn!(%tenant, %error, "the delivery of an alert could not be recorded");
    }
}
