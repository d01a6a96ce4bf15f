//! Examines a mirror's replication slot from this machine, which may be unable to reach the database.

use std::time::Duration;

use anyhow::Result;
use millrace_connector_api::AccessPolicy;
use millrace_connector_postgres::{PostgresSource, Survey};
use millrace_jobmanager::MirrorPlan;
use serde_json::json;

/// The longest wait for a database that perhaps only the cluster can reach.
pub(super) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn survey_source(plan: &MirrorPlan) -> Result<Survey> {
    Ok(PostgresSource::parse(&plan.source().options)?.survey(&AccessPolicy::unrestricted()).await?)
}

pub(super) async fn survey_if_reachable(plan: &MirrorPlan) -> Option<Survey> {
    if_reachable(survey_source(plan)).await
}

pub(super) async fn if_reachable(survey: impl Future<Output = Result<Survey>>) -> Option<Survey> {
    tokio::time::timeout(LOOKUP_TIMEOUT, survey).await.ok()?.ok()
}

/// Drops the slot, but keeps the publication, which an administrator may have prepared.
pub(super) async fn release(plan: &MirrorPlan) -> Result<()> {
    // The source never drops a publication that its options name.
    let mut plan = plan.clone();
    plan.source["publication"] = json!(plan.name);
    millrace_connector_registry::source(&plan.source())?.server_objects().remove(&AccessPolicy::unrestricted()).await?;
    Ok(())
}
