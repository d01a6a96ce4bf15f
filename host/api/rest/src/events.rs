//! `/events` and `/jobs/:id/events`: changes as server-sent events, a Millrace extension.
//!
//! Invariants:
//! - A topic's events are computed once for all its listeners, and only while it has listeners.
//! - A listener first gets the complete state, and then only the changes. A slow listener skips intermediate states,
//!   and nothing is queued for it.
//! - The number of streams is limited. They all end when this JobManager loses leadership.

mod flow;
pub(crate) mod hub;
mod picture;
mod topic;

use aide::axum::ApiRouter;
use axum::extract::State;

use crate::answer::EventStream;
use crate::client::Client;
use crate::error::RestError;
use crate::jobs::job_of;
use crate::openapi::get;
use crate::path::Path;
use crate::state::RestState;
use crate::tenant::{Tenant, VIEWER};
use hub::Topic;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/events", get(VIEWER, cluster, "Stream changes of the cluster"))
        .api_route("/jobs/{jobid}/events", get(VIEWER, job, "Stream changes of a job"))
}

/// `GET /events`.
async fn cluster(State(state): State<RestState>, Tenant(tenant): Tenant) -> Result<EventStream, RestError> {
    listen(&state, Topic::Cluster(tenant.tenant().clone()))
}

/// `GET /jobs/:id/events`.
async fn job(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    client: Client,
    Path(id): Path<String>,
) -> Result<EventStream, RestError> {
    let job = job_of(&tenant, &id)?.view.job;
    listen(&state, Topic::Job(tenant.tenant().clone(), job, client))
}

fn listen(state: &RestState, topic: Topic) -> Result<EventStream, RestError> {
    let (Topic::Cluster(tenant) | Topic::Job(tenant, ..)) = &topic;
    let share = state.limits.listeners.try_take(tenant, 1)?;
    Ok(state.events.listen(topic, share, |topic, pictures| {
        state.services.spawn(topic::look_at(topic, state.clone(), pictures));
    }))
}
