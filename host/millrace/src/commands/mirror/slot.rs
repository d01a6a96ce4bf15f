//! Examines a mirror's replication slot from this machine, which may be unable to reach the database.

use std::time::Duration;

use millrace_connector_api::AccessPolicy;
use millrace_connector_postgres::{PostgresSource, Survey};
use millrace_jobmanager::MirrorPlan;

/// The longest wait for a database that perhaps only the cluster can reach.
pub(super) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn survey_if_reachable(plan: &MirrorPlan) -> Option<Survey> {
    let source = PostgresSource::parse(&plan.source().options).ok()?;
    tokio::time::timeout(LOOKUP_TIMEOUT, source.survey(&AccessPolicy::unrestricted())).await.ok()?.ok()
}
