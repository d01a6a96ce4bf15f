//! Derives the health of a table from its catalog entry, its job and its job's metrics. Nothing here is stored, and
//! nothing is computed until somebody asks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use millrace_job_core::{ExceptionEntry, JobView, pending_records};
use millrace_protocol::{DataCounts, OperatorCounter, OperatorDetail, TaskCounter};
use millrace_rest_api::{DataWarning, TableStatus};
use millrace_table_core::{Activity, DeclarationState, Listing};
use millrace_types::{Accumulated, AttemptId, ExecutionState, JobStatus, NodeId};
use tokio::time::Instant;

use super::health::{TableHealth, status_at_lag};
use super::service::TenantTables;
use super::status::{confirmation_of, lacks_slots, recent_failure};
use super::warnings;
use crate::clock;
use crate::dispatcher::flows::time_share;
use crate::monitoring::data_warnings::data_warnings;
use crate::monitoring::stats::ClusterStats;

/// How long a reader waits for metrics. An unresponsive TaskManager must not hold up reads.
const STATS_WAIT_MAX: Duration = Duration::from_millis(50);
/// A source that is idle for a larger share of its time keeps up, whatever has just arrived.
const IDLE_SHARE_MAX: f64 = 0.1;
/// The gauge in which a source reports the age of its oldest unread input, in milliseconds.
const SOURCE_LAG: &str = "currentFetchEventTimeLag";

fn gauge(operator: &OperatorDetail, wanted: &str) -> u64 {
    match operator.accumulators.iter().find(|(name, _)| *name == wanted) {
        Some((_, Accumulated::LongCounter(value))) => u64::try_from(value).unwrap_or(0),
        _ => 0,
    }
}

/// Returns how far the slowest source is behind: the lag that it reports, or the time that its pending records will take.
fn backlog_ms(view: &JobView, stats: &ClusterStats) -> u64 {
    let mut longest_ms = 0;
    for (vertex, tasks) in view.graph.vertices.iter().zip(&view.vertices) {
        for (task, subtask) in tasks.subtasks.iter().zip(0..) {
            let attempt = AttemptId { job: view.job, vertex: vertex.id, subtask, attempt: task.attempt };
            let Some(detail) = stats.task(attempt) else { continue };
            longest_ms = detail.operators.iter().map(|it| gauge(it, SOURCE_LAG)).fold(longest_ms, u64::max);
            if time_share(detail, TaskCounter::IdleMs) > IDLE_SHARE_MAX {
                continue;
            }

            for source in &detail.operators {
                let Some(pending) = source.pending else { continue };
                let records = pending_records(pending, view.splits.get(&source.node), vertex.parallelism);
                let per_second = source.counts.per_second(OperatorCounter::RecordsIn);
                if per_second > 0.0 {
                    longest_ms = longest_ms.max((records as f64 * 1_000.0 / per_second) as u64);
                }
            }
        }
    }
    longest_ms
}

/// Returns the warnings of a job and its predecessors, if all its tasks have reported metrics.
fn live_warnings(view: &JobView, stats: &ClusterStats) -> Option<Vec<DataWarning>> {
    if view.status != JobStatus::Running {
        return None;
    }

    let mut counts: BTreeMap<NodeId, DataCounts> = BTreeMap::new();
    for (vertex, tasks) in view.graph.vertices.iter().zip(&view.vertices) {
        for (task, subtask) in tasks.subtasks.iter().zip(0..) {
            if task.state == ExecutionState::Finished {
                for (node, accumulators) in task.accumulators.iter() {
                    counts.entry(*node).or_default().add_accumulators(accumulators);
                }
                continue;
            }

            let attempt = AttemptId { job: view.job, vertex: vertex.id, subtask, attempt: task.attempt };
            for operator in &stats.task(attempt)?.operators {
                counts.entry(operator.node).or_default().add_accumulators(&operator.accumulators);
            }
        }
    }
    Some(data_warnings(counts.into_values()))
}

impl TenantTables {
    /// Returns a table's warnings without opening it, or `None` if they are not known by the deadline.
    pub(super) async fn listed_warnings(
        &self,
        listing: &Listing,
        table: &str,
        stats: &ClusterStats,
        deadline: Instant,
    ) -> Option<Vec<DataWarning>> {
        let live = listing.running(table).and_then(|job| live_warnings(&self.catalog().view_of(job), stats));
        let of_job = match (live, listing.checkpoint(table)) {
            (Some(live), _) => live,
            (None, Some(rows)) => self.service.stored_warnings.read(&self.service.storage, rows, deadline).await?,
            (None, None) => Vec::new(),
        };
        Some(warnings::for_readers(listing, table, &of_job))
    }

    /// Returns the metrics for [`Self::health`], or empty ones if they are slow to come.
    pub(super) async fn stats(&self) -> Arc<ClusterStats> {
        tokio::time::timeout(STATS_WAIT_MAX, self.service.dispatcher.recent_stats()).await.unwrap_or_default()
    }

    /// Returns the health of a version, or of a table that a job fills.
    pub(super) fn health(&self, listing: &Listing, table: &str, stats: &ClusterStats) -> TableHealth {
        let Some(job) = listing.running(table) else { return self.health_without_job(listing, table) };
        let view = self.catalog().view_of(job);
        let pointer = listing.checkpoint(table).map(|rows| &rows.pointer);
        let confirmation = pointer.map(|pointer| confirmation_of(pointer, Some(&view)));
        let lag_ms = confirmation.map(|it| clock::now().since_ms(it.taken_at).saturating_add(backlog_ms(&view, stats)));

        let is_backfilled = listing
            .checkpoint(table)
            .is_some_and(|rows| rows.job == view.job && view.checkpoints.backfill.is_covered_by(rows.pointer.id));
        let status = if lacks_slots(&view) {
            TableStatus::Waiting
        } else if recent_failure(&view, confirmation).is_some() {
            TableStatus::Failed
        } else if matches!(view.status, JobStatus::Initializing | JobStatus::Created) {
            TableStatus::Waiting
        } else if is_backfilled {
            status_at_lag(lag_ms.unwrap_or(0), view.checkpoints.options.interval_ms.unwrap_or(0))
        } else {
            TableStatus::Backfilling
        };

        // A checkpoint during a backfill, or between two occurrences of a failure, may cover only much older input.
        let failing_since = view.exceptions.entries.first().map(ExceptionEntry::first_at);
        let is_between_failures = status == TableStatus::Failed && failing_since < confirmation.map(|it| it.taken_at);
        let is_lag_unknown = status == TableStatus::Backfilling || is_between_failures;

        let error = self.dispatcher().quotas().waits_for_quota(&view);
        TableHealth {
            status,
            lag_ms: if is_lag_unknown { None } else { lag_ms },
            error: error.or_else(|| self.catalog().error_of(listing, table, Some(&view))),
        }
    }

    fn health_without_job(&self, listing: &Listing, table: &str) -> TableHealth {
        let rows = listing.checkpoint(table);
        let lag_ms = rows.map(|rows| {
            let job = self.service.records.state().job(&self.tenant, rows.job).cloned();
            let view = job.map(|job| self.catalog().view_of(&job));
            clock::now().since_ms(confirmation_of(&rows.pointer, view.as_ref()).taken_at)
        });
        let owner = table.split_once('.').and_then(|(name, _)| listing.catalog.materialized(name));
        if owner.is_some_and(|owner| owner.activity == Activity::Suspended) {
            return TableHealth { status: TableStatus::Suspended, lag_ms, error: None };
        }

        let error = self.catalog().failure_of(listing, table);
        let pending = listing.catalog.version(table).filter(|version| version.declaration != DeclarationState::Settled);
        let has_finished = match listing.tables.get(table).and_then(|listed| listed.job.as_ref()) {
            Some(job) => job.status == JobStatus::Finished,
            // The job's record has expired. Any other end would have left an error, or a checkpoint to restore.
            None => error.is_none() && pending.is_none() && rows.is_some_and(|rows| rows.is_disposable),
        };
        // A job that is stopped finishes too, but with a savepoint.
        if has_finished && rows.is_some_and(|rows| !rows.pointer.kind.is_savepoint()) {
            return TableHealth { status: TableStatus::Finished, lag_ms: None, error };
        }

        if let Some(version) = pending {
            let error = self.waits_for_quota(listing, version).or(error);
            return TableHealth { status: TableStatus::Waiting, lag_ms, error };
        }
        let status = if error.is_some() { TableStatus::Failed } else { TableStatus::Stale };
        TableHealth { status, lag_ms, error }
    }
}
