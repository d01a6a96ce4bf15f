//! The response to a change of a named job.
//!
//! Invariant: the status is 200 only if the change is known to have succeeded, or nothing had to change.

use aide::OperationOutput;
use aide::generate::GenContext;
use aide::openapi::{Operation, Response as Described};
use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use millrace_jobmanager::{AcceptedChange, DeclaredName, TenantNamedJobs};
use millrace_rest_api::{DeploymentChange, DeploymentStatus};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::views;
use crate::answer::Accepted;
use crate::error::RestError;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct WaitQuery {
    /// Whether to wait up to two minutes for the outcome; `true` by default.
    wait: Option<bool>,
}

impl WaitQuery {
    pub(crate) fn waits(&self) -> bool {
        self.wait.unwrap_or(true)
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
        tenant: &TenantNamedJobs,
        name: &DeclaredName,
        mut change: AcceptedChange,
        query: WaitQuery,
    ) -> Result<Self, RestError> {
        let removes = change.declaration.change.as_ref().is_some_and(|change| change.removes);
        if query.waits() {
            change.wait().await;
        }

        let AcceptedChange { id, plan, declaration, mut warnings, .. } = change;
        let info = views::deployment(tenant, name, &declaration);
        let new_version = id.and_then(|id| declaration.history.entry_of(id)).map(|entry| entry.number);
        let has_ended = id.is_some() && declaration.change.is_none();

        if has_ended && let Some(error) = info.error {
            let what = new_version.map_or_else(|| "The change".to_owned(), |number| format!("Version {number}"));
            let text = format!("{what} of {} has failed: {error}", name.name);
            return Err(RestError::new(StatusCode::UNPROCESSABLE_ENTITY, text));
        }

        if has_ended && let Some(run) = declaration.running() {
            warnings.extend(tenant.dispatcher().warnings_after_change(run.job, id).unwrap_or_default());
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
            differences: plan.differences,
            unverified: if has_ended { declaration.unverified } else { Vec::new() },
            warnings,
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
