//! Responses to failed requests.

use aide::OperationOutput;
use aide::generate::GenContext;
use aide::openapi::{Operation, Response as Described};
use axum::Json;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use millrace_jobmanager::{Client, DispatcherError, StreamError};
use millrace_rest_api::Errors;

/// A status and error messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RestError {
    status: StatusCode,
    errors: Vec<String>,
    /// Whether the request had no effect, and the client should retry.
    undone: bool,
}

/// The extension of a response that a quota has refused, with the reason.
#[derive(Debug, Clone)]
pub(crate) struct OverQuota(pub(crate) String);

/// Seconds that a client should wait before it retries. The header allows no shorter delay.
const RETRY_AFTER: HeaderValue = HeaderValue::from_static("1");

impl RestError {
    pub(crate) fn new(status: StatusCode, error: impl Into<String>) -> Self {
        Self { status, errors: vec![error.into()], undone: false }
    }

    /// Returns the error for a request that had no effect, and can be repeated.
    pub(crate) fn try_again(error: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, error).retryable()
    }

    /// Adds `Retry-After`, which tells the client that the request had no effect.
    pub(crate) fn retryable(self) -> Self {
        Self { undone: true, ..self }
    }

    /// Returns the error for a response that cannot be serialized as JSON.
    pub(crate) fn unserializable(error: &serde_json::Error) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, format!("the response cannot be serialized: {error}"))
    }

    pub(crate) fn status(&self) -> StatusCode {
        self.status
    }

    pub(crate) fn into_body(self) -> Errors {
        Errors { errors: self.errors }
    }

    pub(crate) fn bad_request(error: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, error)
    }

    pub(crate) fn not_found(error: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, error)
    }
}

impl From<StreamError> for RestError {
    fn from(error: StreamError) -> Self {
        DispatcherError::from(error).into()
    }
}

impl From<DispatcherError> for RestError {
    fn from(error: DispatcherError) -> Self {
        let status = match &error {
            DispatcherError::NotFound(_) => StatusCode::NOT_FOUND,
            DispatcherError::Invalid(_) | DispatcherError::Application(_) => StatusCode::BAD_REQUEST,
            DispatcherError::Gone(_) => StatusCode::GONE,
            DispatcherError::Forbidden(_) => StatusCode::FORBIDDEN,
            DispatcherError::OverQuota(_) => StatusCode::TOO_MANY_REQUESTS,
            DispatcherError::Conflict(_) => StatusCode::CONFLICT,
            DispatcherError::Unavailable(_) | DispatcherError::NotLeading(_) => StatusCode::SERVICE_UNAVAILABLE,
            DispatcherError::Internal(_) => StatusCode::INTERNAL_SERVER_ERROR,
        };
        if status == StatusCode::INTERNAL_SERVER_ERROR {
            tracing::error!(%error, "a request failed");
        }
        let undone = matches!(error, DispatcherError::NotLeading(_));
        let text = match &error {
            DispatcherError::Application(failure) => Client::current().adapt(failure).to_string(),
            other => other.to_string(),
        };
        Self { undone, ..Self::new(status, text) }
    }
}

impl IntoResponse for RestError {
    fn into_response(self) -> Response {
        let over_quota = (self.status == StatusCode::TOO_MANY_REQUESTS).then(|| OverQuota(self.errors.concat()));
        let mut response = (self.status, Json(Errors { errors: self.errors })).into_response();
        if let Some(over_quota) = over_quota {
            response.extensions_mut().insert(over_quota);
        }
        if self.undone {
            response.headers_mut().insert(header::RETRY_AFTER, RETRY_AFTER);
        }
        if self.status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}

/// Every operation can fail, at least for lack of a leader, so `openapi` describes errors for all of them.
impl OperationOutput for RestError {
    type Inner = Errors;

    fn operation_response(context: &mut GenContext, operation: &mut Operation) -> Option<Described> {
        Json::<Errors>::operation_response(context, operation)
    }
}
