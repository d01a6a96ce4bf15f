//! `POST /streams/:stream`.
//!
//! Invariant: a body is checked whole before any of it is appended.

use std::convert::Infallible;
use std::sync::Arc;

use aide::generate::GenContext;
use aide::openapi::{Operation, Response as Described};
use aide::{OperationInput, OperationOutput};
use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use millrace_jobmanager::{self as jobmanager, Append, DispatcherError, Stream, TenantStreams};
use millrace_rest_api::{Appended, ErrorCode, PendingAnswer};
use millrace_types::STREAM_APPEND_BYTES_MAX;
use ring::digest::{SHA256, digest};

use super::answering::{AnswerQuery, AwaitedAnswer};
use super::{records, stream_name};
use crate::answer::Accepted;
use crate::error::RestError;
use crate::openapi::header_parameter;
use crate::path::{Path, Query};
use crate::patience::Patience;
use crate::payload::GzipPayload;
use crate::state::RestState;
use crate::tenant::{Caller, Tenant};

const IDEMPOTENCY_KEY: &str = "Idempotency-Key";

/// The receipt of an append, an answer, or where to wait for that.
pub(super) struct Posted(Response);

impl IntoResponse for Posted {
    fn into_response(self) -> Response {
        self.0
    }
}

impl OperationOutput for Posted {
    type Inner = Appended;

    fn inferred_responses(context: &mut GenContext, operation: &mut Operation) -> Vec<(Option<u16>, Described)> {
        let mut responses = Json::<Appended>::inferred_responses(context, operation);
        responses.extend(Accepted::<PendingAnswer>::inferred_responses(context, operation));
        responses
    }
}

#[allow(clippy::too_many_arguments, reason = "extractors")]
pub(super) async fn append(
    State(state): State<RestState>,
    Caller(caller): Caller,
    Tenant(tenant): Tenant<TenantStreams>,
    Extension(patience): Extension<Patience>,
    Path(name): Path<String>,
    Query(query): Query<AnswerQuery>,
    Headers(headers): Headers,
    GzipPayload(body): GzipPayload,
) -> Result<Posted, RestError> {
    let name = stream_name(&name)?;
    let question = query.question(&name, &caller)?;
    let rules = tenant.append_rules(&name);
    let key = idempotency_key(&headers, rules.key_header.as_deref())?;

    let body = body.at_most(STREAM_APPEND_BYTES_MAX as u64, "send the records in several requests")?;
    let (body, memory) = body.whole(&state.limits.body_bytes, tenant.tenant(), tenant.mandate()).await?;
    let Some(question) = question else {
        let append = records::of_request(body, &headers, records::has_json_type(&headers), &rules)?;
        let appended = store(&tenant.stream_to_write(&name).await?, Append { key, ..append }).await?;
        return Ok(Posted(Json(appended).into_response()));
    };

    let filter = question.filter_for(records::without_byte_order_mark(&body))?;
    let append = records::of_request(body, &headers, true, &rules)?;
    // Whatever can refuse the wait comes before the append, so that a refusal stores nothing.
    let mut answer = AwaitedAnswer::begin(&state, tenant.clone(), &name, question, filter).await?;
    let stream = tenant.stream_to_write(&name).await?;
    let appended = store(&stream, Append { key, answer_start: answer.start(), ..append }).await?;
    drop(memory);

    if let Some(key) = key
        && appended.repeated
    {
        answer.go_back_to(stream.answer_start(key).await);
    }
    Ok(Posted(answer.respond(appended, patience).await))
}

async fn store(stream: &Arc<Stream>, append: Append) -> Result<Appended, RestError> {
    match stream.append_request(append).await.map_err(DispatcherError::from) {
        Ok(jobmanager::Appended::Records { first, next, is_repeated }) => {
            Ok(Appended { first, next, repeated: is_repeated })
        }
        Ok(jobmanager::Appended::KeyReused) => {
            let rules = stream.record().ok().and_then(|record| record.append_rules);
            let header = rules.as_ref().and_then(|rules| rules.key_header.as_deref()).unwrap_or(IDEMPOTENCY_KEY);
            let text = format!(
                "This {header} was already used with other records: use a new key for each distinct request body"
            );
            Err(RestError::new(StatusCode::UNPROCESSABLE_ENTITY, text).with_code(ErrorCode::KeyReused))
        }
        // The records may be stored, so the response must not invite a blind retry.
        Err(DispatcherError::NotLeading(reason)) => Err(DispatcherError::Unavailable(reason).into()),
        Err(error) => Err(error.into()),
    }
}

/// Returns a hash of the request's key, if it has one. The stream's own header takes precedence.
fn idempotency_key(headers: &HeaderMap, key_header: Option<&str>) -> Result<Option<u128>, RestError> {
    let name = key_header.filter(|name| headers.contains_key(*name)).unwrap_or(IDEMPOTENCY_KEY);
    let Some(key) = headers.get(name) else { return Ok(None) };

    // Probably a variable that was not set. All such requests would count as one.
    if key.is_empty() {
        return Err(RestError::bad_request(format!("The header {name} is empty.")));
    }
    Ok(digest(&SHA256, key.as_bytes()).as_ref().first_chunk().copied().map(u128::from_le_bytes))
}

/// The request's headers. Unlike a plain [`HeaderMap`], this describes `Idempotency-Key` for `openapi`.
pub(super) struct Headers(HeaderMap);

impl<S: Send + Sync> FromRequestParts<S> for Headers {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(Self(parts.headers.clone()))
    }
}

impl OperationInput for Headers {
    fn operation_input(_: &mut GenContext, operation: &mut Operation) {
        let description = "Makes the request safe to repeat: records with the same key are appended only once.";
        operation.parameters.push(header_parameter(IDEMPOTENCY_KEY, description));
    }
}
