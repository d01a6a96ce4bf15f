//! Updates the state of a topic at most once a second, while it has listeners.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use millrace_jobmanager::{ClusterStats, JobInfo, Mandate, TenantDispatcher};
use millrace_metadata_core::JobRecord;
use millrace_rest_api::JobSummary;
use millrace_types::{JobId, Timestamp};
use serde::Serialize;
use tokio::sync::watch;
use tokio::time::MissedTickBehavior;

use super::flow::flow;
use super::hub::Topic;
use super::picture::{Picture, Seen};
use crate::client::Client;
use crate::error::RestError;
use crate::metrics::records_read_per_second;
use crate::path::{Path, Query};
use crate::state::RestState;
use crate::tenant::Tenant;
use crate::{checkpoints, cluster, group, jobs};
use millrace_jobmanager::now;

/// Interval between updates of a topic.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// Updates the state of a topic until it has no listeners or has ended.
pub(super) async fn look_at(topic: Topic, state: RestState, pictures: watch::Sender<Picture>) {
    let mut clock = tokio::time::interval(LOOK_INTERVAL);
    clock.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut ended = Ended::default();
    loop {
        clock.tick().await;
        if state.events.remove_if_unused(&topic, &pictures) {
            return;
        }
        let before = pictures.borrow().clone();
        let drawn = match &topic {
            Topic::Cluster(tenant) => {
                cluster_now(
                    &state,
                    &state.services.dispatcher.as_tenant(tenant.clone(), &Mandate::READ_ONLY),
                    &before,
                    &mut ended,
                )
                .await
            }
            Topic::Job(tenant, job, client) => {
                job_now(
                    &state.services.dispatcher.as_tenant(tenant.clone(), &Mandate::READ_ONLY),
                    *job,
                    *client,
                    &before,
                )
                .await
            }
        };
        match drawn {
            Ok(picture) => pictures.send_if_modified(|known| {
                let changed = !picture.since(known).is_empty();
                *known = picture;
                changed
            }),
            // The job has left the history. Its listeners end when the sender is dropped.
            Err(_) => return state.events.forget(&topic),
        };
    }
}

/// Jobs that have ended. They no longer change, except that they may be removed.
type Ended = BTreeMap<JobId, Arc<JobRecord>>;

/// A job's entry in the event `jobs`.
#[derive(Debug, Serialize)]
struct Entry {
    #[serde(flatten)]
    summary: JobSummary,
    /// Records read from its sources per second; `None` if unknown or if the job does not run.
    #[serde(rename = "records-per-second")]
    records_per_second: Option<f64>,
}

impl Entry {
    fn new(job: &JobInfo, stats: Option<&ClusterStats>, now: Timestamp) -> Self {
        let rate = stats.and_then(|stats| records_read_per_second(job, stats));
        Self { summary: jobs::summary(job, now), records_per_second: rate.map(rounded) }
    }
}

/// Rounds a rate to three digits, so that small changes cause no events.
fn rounded(rate: f64) -> f64 {
    let step = 10f64.powi((rate.max(1.0).log10().floor() as i32 - 2).max(0));
    (rate / step).round() * step
}

async fn cluster_now(
    state: &RestState,
    tenant: &TenantDispatcher,
    before: &Picture,
    ended: &mut Ended,
) -> Result<Picture, RestError> {
    let asked = || State(state.clone());
    let of = || Tenant(tenant.clone());
    let mut picture = Picture::default();
    picture.draw(before, "overview", &cluster::overview(asked(), of()).await.0)?;
    picture.draw(before, "taskmanagers", &cluster::task_managers(asked(), of()).await.0)?;
    picture.draw(before, "members", &group::status(asked()).await.0)?;
    let stats = state.services.dispatcher.known_stats();
    let mut entries = BTreeMap::new();
    let mut ended_now = Ended::new();
    let now = now();
    for record in tenant.job_records() {
        let job = record.submission.id;
        let known = before.job(job).filter(|_| ended.get(&job).is_some_and(|known| Arc::ptr_eq(known, &record)));
        let entry = match known {
            Some(known) => known.clone(),
            None => {
                let found = tenant.job_of(&record);
                Seen::updated(before.job(job), &Entry::new(&found, stats.as_deref(), now))?
            }
        };
        entries.insert(job, entry);
        if record.status.is_terminal() {
            ended_now.insert(job, record);
        }
    }
    *ended = ended_now;
    picture.draw_jobs(entries);
    Ok(picture)
}

async fn job_now(
    tenant: &TenantDispatcher,
    job: JobId,
    client: Client,
    before: &Picture,
) -> Result<Picture, RestError> {
    let of = || Tenant(tenant.clone());
    let id = || Path(job.to_string());
    let mut picture = Picture::default();
    let Json(details) = jobs::details(of(), id()).await?;
    picture.draw(before, "job", &details)?;
    // The data flow of an ended job no longer changes.
    if !(details.state.is_terminal() && picture.keep(before, "figures")) {
        picture.draw(before, "figures", &flow(&tenant.job_flow(job).await?))?;
    }
    let Json(statistics) = checkpoints::statistics(of(), id()).await?;
    picture.draw(before, "checkpoints", &statistics)?;
    let Json(exceptions) = jobs::exceptions(of(), client, id(), Query::default()).await?;
    picture.draw(before, "exceptions", &exceptions)?;
    Ok(picture)
}

#[cfg(test)]
mod tests {
    use super::rounded;

    #[test]
    fn rates_have_three_digits() {
        let cases =
            [(0.0, 0.0), (0.4, 0.0), (7.6, 8.0), (999.7, 1_000.0), (1_234.0, 1_230.0), (1_996_000.0, 2_000_000.0)];
        for (rate, expected) in cases {
            assert!((rounded(rate) - expected).abs() < 1e-6, "{rate}: {}", rounded(rate));
        }
    }
}
