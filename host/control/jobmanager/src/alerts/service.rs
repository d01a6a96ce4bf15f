//! A tenant's alerts: its webhook, and what raises them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use millrace_graph::NodeKind;
use millrace_job_core::{JobView, idle_interval_ms};
use millrace_metadata_core::{Alert, AlertKind, JobRecord, TenantChange, Webhook};
use millrace_types::{Failure, JobId, JobStatus, Timestamp};

use crate::alerts::delivery::Senders;
use crate::alerts::raising::{Alerts, Cause};
use crate::alerts::webhook;
use crate::clock;
use crate::error::DispatcherError;
use crate::job::registry::JobRegistry;
use crate::job::stream_names::is_between_streams;
use crate::mandates::Mandate;
use crate::monitoring::stats::StatsStore;
use crate::options::JobManagerOptions;
use crate::records::Records;
use crate::scoped::Scoped;
use crate::tenancy::calls::Calls;
use crate::tenancy::quotas::Quotas;
use crate::tenancy::visits::Visits;

const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// So many restarts within so many milliseconds raise an alert.
const RESTARTS: usize = 3;
const RESTARTS_WITHIN_MS: u64 = 600_000;

/// Number of checkpoint intervals without a checkpoint that raise an alert.
const INTERVALS_MISSED: u64 = 5;

/// Maximum number of paused tables that an alert names.
const TABLES_NAMED_MAX: usize = 10;

/// Tests must neither push out real alerts nor keep the metadata log busy.
const TESTS_PER_MINUTE_MAX: usize = 5;

/// The last restarts of a job, as far as they were seen.
#[derive(Debug, Default)]
struct Restarts {
    count: u32,
    times: VecDeque<Timestamp>,
}

impl Restarts {
    /// Notes the number of restarts so far. Returns whether the job restarts again and again.
    fn are_frequent(&mut self, count: u32, now: Timestamp) -> bool {
        let new = count.saturating_sub(std::mem::replace(&mut self.count, count));
        self.times.extend(std::iter::repeat_n(now, RESTARTS.min(new as usize)));
        self.times.drain(..self.times.len().saturating_sub(RESTARTS));
        new > 0 && self.times.len() == RESTARTS && self.times.iter().all(|at| now.since_ms(*at) < RESTARTS_WITHIN_MS)
    }
}

/// Watches jobs, and raises and delivers the alerts of all tenants.
pub struct Alerting {
    pub(crate) options: Arc<JobManagerOptions>,
    pub(crate) records: Records,
    pub(crate) registry: JobRegistry,
    pub(crate) calls: Calls,
    pub(crate) quotas: Arc<Quotas>,
    pub(crate) stats: StatsStore,
    pub(crate) alerts: Alerts,
    /// When this tenure began.
    pub(crate) began_at: Timestamp,
}

/// One tenant's alerts.
pub type TenantAlerts = Scoped<Alerting>;

impl Alerting {
    /// Raises and delivers alerts until the tenure ends.
    pub(crate) async fn watch_jobs(self: Arc<Self>) {
        let mut senders = Senders::default();
        let mut visits = Visits::default();
        let mut restarts = BTreeMap::<JobId, Restarts>::new();
        loop {
            tokio::time::sleep(WATCH_INTERVAL).await;
            let state = self.records.state();
            let mut earlier = std::mem::take(&mut restarts);
            for tenant in &visits.take(&state) {
                let watched = state
                    .jobs(tenant)
                    .filter(|record| !matches!(record.status, JobStatus::Finished | JobStatus::Canceled));
                let mut watched: Vec<_> = watched.collect();
                // Failures are reported in their order, so that one time says which of them were.
                watched.sort_by_key(|record| record.ended_at());
                for record in &watched {
                    let job = record.submission.id;
                    let seen = restarts.entry(job).or_insert_with(|| earlier.remove(&job).unwrap_or_default());
                    Scoped::new(&self, tenant, &Mandate::CLUSTER).watch_job(record, seen).await;
                }

                let is_sending = senders.start(&self.calls, tenant);
                if is_sending || !watched.is_empty() {
                    visits.again_in(tenant, Duration::ZERO);
                }
            }
        }
    }
}

impl TenantAlerts {
    /// Returns the webhook, and the most recent alerts, the newest last.
    pub fn alerts(&self) -> (Option<Webhook>, Vec<Arc<Alert>>) {
        let record = self.service.records.state().tenant(&self.tenant).cloned().unwrap_or_default();
        (record.webhook.clone(), record.alerts.iter().cloned().collect())
    }

    pub async fn set_webhook(&self, webhook: Option<Webhook>) -> Result<(), DispatcherError> {
        if let Some(webhook) = &webhook {
            webhook::target(webhook, &self.service.calls.policy_of(&self.tenant))
                .await
                .map_err(DispatcherError::Invalid)?;
        }
        self.service.records.change_tenant(&self.mandate, &self.tenant, TenantChange::SetWebhook(webhook)).await
    }

    pub async fn raise_test_alert(&self) -> Result<(), DispatcherError> {
        let (message, at) = ("This is a test.".to_owned(), clock::now());
        let is_recent_test =
            |alert: &&Arc<Alert>| alert.kind == AlertKind::Test && at.since_ms(alert.raised_at) < 60_000;
        if self.alerts().1.iter().filter(is_recent_test).count() >= TESTS_PER_MINUTE_MAX {
            let text =
                format!("the limit of {TESTS_PER_MINUTE_MAX} test alerts per minute was reached: try again later");
            return Err(DispatcherError::Conflict(text));
        }
        let cause = Cause { kind: AlertKind::Test, subject: rand::random::<u64>().to_string(), job: None, message, at };
        self.service.alerts.raise(&self.tenant, cause, at).await
    }

    /// Raises an alert for a request that a quota has refused. `subject` is what the request was for.
    pub async fn report_refusal(&self, subject: &str, message: String) {
        self.raise(Cause {
            kind: AlertKind::QuotaReached,
            subject: subject.to_owned(),
            job: None,
            message,
            at: clock::now(),
        })
        .await;
    }

    async fn raise(&self, cause: Cause) {
        if let Err(error) = self.service.alerts.raise(&self.tenant, cause, clock::now()).await {
            tracing::warn!(tenant = %self.tenant, %error, "an alert could not be recorded");
        }
    }

    /// Returns for how many milliseconds a job has completed no checkpoint, if that is too long.
    pub fn checkpoints_stalled_ms(&self, view: &JobView, now: Timestamp) -> Option<u64> {
        let interval_ms = view.checkpoints.options.interval_ms.filter(|_| !view.status.is_terminal())?;
        let completed = view.checkpoints.latest_completed.as_ref().and_then(|newest| newest.acknowledged_at);
        // A new leader does not know the checkpoints of the one before.
        let began = view.timestamps.get(&JobStatus::Created).or(view.timestamps.get(&JobStatus::Running));
        let since = completed.max(began.copied())?.max(self.service.began_at);
        let idle_ms = if is_between_streams(&view.graph) { idle_interval_ms(interval_ms) - interval_ms } else { 0 };
        let missed_ms = interval_ms.saturating_mul(INTERVALS_MISSED).saturating_add(idle_ms);
        let limit_ms = missed_ms.max(self.service.options.checkpoint_alert_delay_ms);
        Some(now.since_ms(since)).filter(|ms| *ms > limit_ms)
    }

    /// Raises the alerts that a job gives cause for.
    async fn watch_job(&self, record: &JobRecord, restarts: &mut Restarts) {
        let (submission, now) = (&record.submission, clock::now());
        let cause = |kind, message, at| Cause {
            kind,
            subject: format!("{}-{}", submission.id, submission.submitted_at.0),
            job: Some((submission.id, submission.name.clone())),
            message,
            at,
        };
        if let (JobStatus::Failed, Some(at)) = (record.status, record.ended_at()) {
            if record.failure.as_ref().is_some_and(Failure::is_end_on_request) {
                return;
            }

            let message =
                record.failure.as_ref().map_or_else(|| "no cause was recorded".to_owned(), Failure::to_string);
            if record.failure.as_ref().is_some_and(Failure::exceeds_quota) && now.since_ms(at) < RESTARTS_WITHIN_MS {
                self.raise(cause(AlertKind::QuotaReached, message.clone(), at)).await;
            }
            return self.raise(cause(AlertKind::JobFailed, message, at)).await;
        }
        let Some(view) = self.service.registry.view(&self.tenant, submission.id) else { return };
        let view = view.borrow().clone();
        let last = view.exceptions.entries.iter().find(|entry| !entry.failure.is_end_on_request());
        let last = last.filter(|last| now.since_ms(last.at) < RESTARTS_WITHIN_MS);
        let why = || last.map_or_else(String::new, |last| format!("; its last failure: {}", last.failure));
        if restarts.are_frequent(view.restarts, now) {
            let message = format!("the job has restarted {} times{}", view.restarts, why());
            self.raise(cause(AlertKind::JobRestarting, message, now)).await;
        }
        if let Some(ms) = self.checkpoints_stalled_ms(&view, now) {
            let message = format!("the job has completed no checkpoint for {} s{}", ms / 1_000, why());
            self.raise(cause(AlertKind::CheckpointsStalled, message, now)).await;
        }
        let failed_for_quota = last.filter(|last| last.failure.exceeds_quota()).map(|last| last.failure.to_string());
        let quotas = self.sibling(&self.service.quotas);
        if let Some(message) = quotas.waits_for_quota(&view).or(failed_for_quota) {
            self.raise(cause(AlertKind::QuotaReached, message, now)).await;
        }
        self.watch_replicated_tables(&view, now).await;
    }

    /// Raises one alert for all paused tables of a job, and another one whenever that set changes.
    async fn watch_replicated_tables(&self, view: &JobView, now: Timestamp) {
        // Other jobs must not make the leader ask for metrics.
        let mut nodes = view.graph.vertices.iter().flat_map(|vertex| &vertex.nodes);
        let reads_database = nodes
            .any(|(_, node)| matches!(&node.kind, NodeKind::NativeSource(source) if source.connector == "postgres"));
        if !reads_database {
            return;
        }

        let stats = self.service.stats.recent().await;
        let paused = stats.paused_tables(view);
        let Some((first, status)) = paused.first_key_value() else { return };
        let names: Vec<&str> = paused.keys().copied().collect();
        let message = match names.len() {
            1 => format!("the table {first} is paused: {}", status.detail),
            count => {
                let named = names[..count.min(TABLES_NAMED_MAX)].join(", ");
                format!("{count} tables are paused, including {named}. {first}: {}", status.detail)
            }
        };

        let subject = format!("{} {names:?}", view.job);
        let job = Some((view.job, view.name.clone()));
        self.raise(Cause { kind: AlertKind::TablePaused, subject, job, message, at: now }).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_restarts_that_follow_each_other_closely_are_frequent() {
        let mut restarts = Restarts::default();
        let seen = [(1, 0), (2, 1), (2, 2), (3, 11), (4, 12), (5, 13), (5, 14), (9, 60)];
        let frequent = seen.map(|(count, minute)| restarts.are_frequent(count, Timestamp(minute * 60_000)));
        assert_eq!(frequent, [false, false, false, false, false, true, false, true]);
    }
}
