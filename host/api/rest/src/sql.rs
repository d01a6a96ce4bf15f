//! `/sql`: Millrace extensions. `results.rs` serves the rows of a query.

use aide::OperationInput;
use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use millrace_jobmanager::{TenantStatements, on_query_threads};
use millrace_postgres_calls::MESSAGE_BYTES_MAX;
use millrace_rest_api::{JsonText, SqlDescription, SqlRequest, SqlResult, SqlStarted};
use millrace_types::JobId;
use serde_json::value::{RawValue, to_raw_value};

use crate::audit::Audit;
use crate::body::Body;
use crate::error::RestError;
use crate::limits::Share;
use crate::openapi::post;
use crate::state::RestState;
use crate::tenant::{Caller, DEVELOPER, Tenant, VIEWER};

/// A statement and its arguments are one message each. In JSON, a byte of the arguments takes up to four.
const POSTGRES_BODY_BYTES_MAX: usize = 6 * MESSAGE_BYTES_MAX;

/// The right to run a query. A request waits for it before its body is read.
struct QueryShare {
    _share: Share,
}

impl OperationInput for QueryShare {}

impl FromRequestParts<RestState> for QueryShare {
    type Rejection = RestError;

    async fn from_request_parts(parts: &mut Parts, state: &RestState) -> Result<Self, RestError> {
        let Tenant(tenant) = Tenant::<TenantStatements>::from_request_parts(parts, state).await?;
        Ok(Self { _share: state.limits.queries.take(tenant.tenant(), tenant.mandate(), 1).await? })
    }
}

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/sql/check", post(VIEWER, check, "Validate a SQL script and get its columns and plan"))
        .api_route("/sql/run", post(DEVELOPER, run, "Run a SQL script"))
        .api_route("/sql/query", post(VIEWER, query, "Get the result of a SELECT on stored tables"))
        .api_route("/sql/postgres", post(VIEWER, postgres, "Internal: execute a statement from a PostgreSQL client"))
}

/// `POST /sql/check`.
async fn check(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantStatements>,
    Caller(caller): Caller,
    Body(request): Body<SqlRequest>,
) -> Result<Json<SqlDescription>, RestError> {
    let _share = state.limits.statements.take(tenant.tenant(), tenant.mandate(), 1).await?;
    Ok(Json(Box::pin(tenant.check_sql(&request, caller.role)).await?))
}

/// `POST /sql/run`.
async fn run(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantStatements>,
    audit: Audit,
    Body(request): Body<SqlRequest>,
) -> Result<Json<SqlStarted>, RestError> {
    let job = request.jobid.as_deref().map(str::parse::<JobId>).transpose();
    let job = job.map_err(|_| RestError::bad_request("jobid must have 32 hexadecimal digits"))?;
    let _share = state.limits.statements.take(tenant.tenant(), tenant.mandate(), 1).await?;
    let started = Box::pin(tenant.run_sql(&request, job)).await?;
    if let Some(job) = &started.jobid {
        audit.name("job", [job]);
    }
    Ok(Json(started))
}

/// `POST /sql/query`.
async fn query(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantStatements>,
    Body(request): Body<SqlRequest>,
) -> Result<Json<SqlResult>, RestError> {
    let _share = state.limits.queries.take(tenant.tenant(), tenant.mandate(), 1).await?;
    let SqlStarted { description, rows, warnings, .. } = Box::pin(tenant.query_sql(&request)).await?;
    let answer = description.rows.iter().map(to_raw_value);
    let rows = rows.into_iter().flatten().map(RawValue::from_string).chain(answer).map(|row| row.map(JsonText));
    let rows = rows.collect::<Result<_, _>>().map_err(|error| RestError::try_again(error.to_string()))?;
    Ok(Json(SqlResult { columns: description.columns, rows, warnings }))
}

/// `POST /sql/postgres`.
async fn postgres(
    Tenant(tenant): Tenant<TenantStatements>,
    _share: QueryShare,
    Body(JsonText(request)): Body<JsonText, POSTGRES_BODY_BYTES_MAX>,
) -> Result<Vec<u8>, RestError> {
    let answer = async move {
        let request = serde_json::from_str(request.get());
        let request =
            request.map_err(|error| RestError::bad_request(format!("The request is not a statement: {error}")))?;
        Ok(Box::pin(tenant.answer_postgres(&request)).await?)
    };
    on_query_threads(answer).await?
}
