//! Records alerts, and keeps a cause that lasts from raising one after the other.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use millrace_metadata_core::{Alert, AlertKind, Delivery, TenantChange};
use millrace_types::{JobId, TenantId, Timestamp};
use xxhash_rust::xxh3::xxh3_128;

use crate::error::DispatcherError;
use crate::mandates::Mandate;
use crate::records::Records;

/// Time after which a cause that lasts raises another alert, in milliseconds.
const REPEAT_AFTER_MS: u64 = 3_600_000;

/// Something that a tenant should hear of.
pub(crate) struct Cause {
    pub(crate) kind: AlertKind,
    /// What tells it from other causes of its kind.
    pub(crate) subject: String,
    pub(crate) job: Option<(JobId, String)>,
    pub(crate) message: String,
    pub(crate) at: Timestamp,
}

/// Raises alerts; cheap to clone.
#[derive(Clone)]
pub(crate) struct Alerts {
    records: Records,
    /// When each cause has last raised an alert. The metadata log keeps only the newest alerts.
    raised: Arc<Mutex<BTreeMap<u64, Timestamp>>>,
}

impl Alerts {
    pub(crate) fn new(records: Records) -> Self {
        Self { records, raised: Arc::default() }
    }

    /// Raises an alert, unless the cause has raised one a short while ago.
    pub(crate) async fn raise(&self, tenant: &TenantId, cause: Cause, now: Timestamp) -> Result<(), DispatcherError> {
        let Cause { kind, subject, job, message, at } = cause;
        let state = self.records.state();
        let record = state.tenant(tenant);
        // An id is a hash of the cause, followed by the time.
        let added_at = record.map_or(0, |record| record.added_at.0);
        let hash = (xxh3_128(format!("{tenant}/{added_at}/{}/{subject}", kind.name()).as_bytes()) >> 64) as u64;
        let is_recent = |earlier: Timestamp| at.since_ms(earlier) < REPEAT_AFTER_MS;
        let mut recorded = record.into_iter().flat_map(|record| &record.alerts);
        let is_reported =
            kind == AlertKind::JobFailed && record.is_some_and(|record| at <= record.failures_reported_until);
        if is_reported || recorded.any(|alert| (alert.id >> 64) as u64 == hash && is_recent(alert.raised_at)) {
            return Ok(());
        }
        {
            let mut raised = self.raised.lock().unwrap_or_else(PoisonError::into_inner);
            if raised.get(&hash).is_some_and(|earlier| is_recent(*earlier)) {
                return Ok(());
            }
            raised.retain(|_, earlier| now.since_ms(*earlier) < REPEAT_AFTER_MS);
            raised.insert(hash, now);
        }
        let id = u128::from(hash) << 64 | u128::from(at.0);
        let alert = Alert { id, kind, job, message, raised_at: at, delivery: Delivery::None, error: None };
        let written = self.records.change_tenant(&Mandate::CLUSTER, tenant, TenantChange::RaiseAlert(alert)).await;
        if written.is_err() {
            self.raised.lock().unwrap_or_else(PoisonError::into_inner).remove(&hash);
        }
        written
    }
}
