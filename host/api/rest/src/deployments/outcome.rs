//! The response to a change of a named job.
//!
//! Invariant: the status is 200 only if the change is known to have succeeded, or nothing had to change.

use std::time::Duration;

use aide::OperationOutput;
use aide::generate::GenContext;
use aide::openapi::{Operation, Response as Described};
use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use millrace_jobmanager::{AcceptedChange, DEFAULT_WAIT, DeclaredName, TenantNamedJobs};
use millrace_rest_api::{DeploymentChange, DeploymentStatus};
use millrace_types::{Warning, parse_duration_ms};
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use super::{health, views};
use crate::answer::Accepted;
use crate::client::Client;
use crate::error::RestError;
use crate::state::RestState;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct WaitQuery {
    /// Whether to wait for the outcome; `true` by default.
    wait: Option<bool>,
    /// How long to wait, such as `45s`: two minutes by default, and at most an hour.
    #[serde(rename = "max-wait", default, deserialize_with = "wait_limit")]
    #[schemars(with = "Option<String>")]
    max_wait: Option<Duration>,
}

/// The longest time that a request can ask to wait.
const WAIT_MAX: Duration = Duration::from_secs(3_600);

fn wait_limit<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Duration>, D::Error> {
    let ms = parse_duration_ms(&String::deserialize(from)?).map_err(D::Error::custom)?;
    Ok(Some(Duration::from_millis(ms).min(WAIT_MAX)))
}

impl WaitQuery {
    /// Waits for a change for as long as the query asks.
    pub(crate) async fn wait_for(&self, change: &mut AcceptedChange) {
        if self.wait.unwrap_or(true) {
            change.wait(self.max_wait.unwrap_or(DEFAULT_WAIT)).await;
        }
    }
}

/// Has the status 202 while the change is under way.
pub(crate) struct Changed<T = DeploymentChange> {
    pub(crate) answer: T,
    pub(crate) status: DeploymentStatus,
}

impl Changed {
    /// Waits for a change unless the query says otherwise. A change that has failed is an error.
    pub(super) async fn of(
        state: &RestState,
        client: Client,
        tenant: &TenantNamedJobs,
        name: &DeclaredName,
        mut change: AcceptedChange,
        query: WaitQuery,
    ) -> Result<Self, RestError> {
        let removes = change.declaration.change.as_ref().is_some_and(|change| change.removes);
        query.wait_for(&mut change).await;

        let AcceptedChange { id, plan, declaration, mut warnings, .. } = change;
        let info = views::deployment(client, tenant, name, &declaration, &[], &Default::default());
        let new_version = id.and_then(|id| declaration.history.entry_of(id)).map(|entry| entry.number);
        let has_ended = id.is_some() && declaration.change.is_none();

        if has_ended && let Some(error) = info.error {
            let what = new_version.map_or_else(|| "The change".to_owned(), |number| format!("Version {number}"));
            let text = format!("{what} of {} has failed: {error}", name.name);
            return Err(RestError::new(StatusCode::UNPROCESSABLE_ENTITY, text));
        }

        if has_ended && let Some(run) = declaration.running() {
            warnings.extend(tenant.dispatcher().warnings_after_change(run.job, id).await.unwrap_or_default());
        }
        if declaration.change.is_none() {
            // A new job has reported nothing yet, and asking the TaskManagers would only delay the response.
            let stats = state.services.dispatcher.known_stats().unwrap_or_default();
            warnings.extend(health::of_deployment(state, tenant, &declaration, &stats).await);
        }

        let status = if has_ended && removes { DeploymentStatus::Removed } else { info.status };
        let answer = DeploymentChange {
            name: info.name,
            status,
            action: plan.action.name().to_owned(),
            version: new_version.or(info.version),
            url: url_of(name, new_version),
            job_id: info.job_id,
            savepoint: info.savepoint,
            waiting_for: info.waiting_for,
            differences: plan.differences,
            unverified: if has_ended { declaration.unverified } else { Vec::new() },
            warnings: client.warnings(&warnings),
            warning_codes: Warning::codes(&warnings),
        };
        Ok(Self { answer, status })
    }
}

fn url_of(name: &DeclaredName, version: Option<u32>) -> String {
    let version = version.map(|number| format!("/versions/{number}")).unwrap_or_default();
    let query = name.stated_owner().map(|owner| format!("?owner={owner}")).unwrap_or_default();
    format!("/deployments/{}{version}{query}", name.name)
}

impl<T: Serialize> IntoResponse for Changed<T> {
    fn into_response(self) -> Response {
        if self.status == DeploymentStatus::Changing {
            return Accepted(self.answer).into_response();
        }
        Json(self.answer).into_response()
    }
}

impl<T: JsonSchema> OperationOutput for Changed<T> {
    type Inner = T;

    fn inferred_responses(context: &mut GenContext, operation: &mut Operation) -> Vec<(Option<u16>, Described)> {
        let Some(answer) = Json::<T>::operation_response(context, operation) else { return Vec::new() };
        vec![(Some(StatusCode::OK.as_u16()), answer.clone()), (Some(StatusCode::ACCEPTED.as_u16()), answer)]
    }
}
