//! Responses to failed requests.

use aide::OperationOutput;
use aide::generate::GenContext;
use aide::openapi::{Operation, Response as Described};
use axum::Json;
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use millrace_jobmanager::{DispatcherError, ServerPaths, StreamError};
use millrace_rest_api::{ErrorCode, Errors};
use millrace_types::RemedyCodes;

use crate::client::Client;

/// A failed request. Its response carries it as an extension, so that layers can adapt the body to its reader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RestError {
    status: StatusCode,
    text: String,
    /// Set if it says more than the status does.
    code: Option<ErrorCode>,
    remedies: RemedyCodes,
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
        Self { status, text: error.into(), code: None, remedies: RemedyCodes::default(), undone: false }
    }

    pub(crate) fn with_code(self, code: ErrorCode) -> Self {
        Self { code: Some(code), ..self }
    }

    /// Removes the server's paths from the text, and leaves them in the log.
    pub(crate) fn hiding(self, paths: &ServerPaths) -> Self {
        let text = paths.hide(&self.text);
        if text != self.text {
            tracing::info!(error = self.text, "a tenant got this error without the server's paths");
        }
        Self { text, ..self }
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
        let code = self.code.unwrap_or(match self.status {
            StatusCode::UNAUTHORIZED => ErrorCode::Unauthenticated,
            StatusCode::FORBIDDEN => ErrorCode::Forbidden,
            StatusCode::NOT_FOUND => ErrorCode::NotFound,
            StatusCode::REQUEST_TIMEOUT => ErrorCode::RequestTimeout,
            StatusCode::CONFLICT => ErrorCode::Conflict,
            StatusCode::GONE => ErrorCode::Gone,
            StatusCode::PAYLOAD_TOO_LARGE => ErrorCode::TooLarge,
            StatusCode::UNSUPPORTED_MEDIA_TYPE => ErrorCode::MediaType,
            StatusCode::RANGE_NOT_SATISFIABLE => ErrorCode::OutOfRange,
            StatusCode::UNPROCESSABLE_ENTITY => ErrorCode::ChangeFailed,
            StatusCode::TOO_MANY_REQUESTS if self.undone => ErrorCode::RateLimit,
            StatusCode::TOO_MANY_REQUESTS => ErrorCode::Quota,
            StatusCode::BAD_GATEWAY => ErrorCode::OutcomeUnknown,
            StatusCode::SERVICE_UNAVAILABLE if self.undone => ErrorCode::TryAgain,
            StatusCode::SERVICE_UNAVAILABLE => ErrorCode::Unavailable,
            StatusCode::INSUFFICIENT_STORAGE => ErrorCode::Storage,
            status if status.is_client_error() => ErrorCode::BadRequest,
            _ => ErrorCode::Internal,
        });
        Errors { errors: vec![self.text], code: Some(code) }
    }

    /// Makes this the error of a response, which keeps its status and headers.
    pub(crate) fn into_body_of(self, mut response: Response) -> Response {
        response.extensions_mut().insert(self.clone());
        with_body(response, self.into_body())
    }

    pub(crate) fn bad_request(error: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, error)
    }

    pub(crate) fn not_found(error: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, error)
    }
}

fn with_body(mut response: Response, body: Errors) -> Response {
    response.headers_mut().remove(header::CONTENT_LENGTH);
    (response.into_parts().0, Json(body)).into_response()
}

/// The layer that words an error for its client. The leader has already done that for a response that is forwarded.
pub(crate) async fn word_for_client(request: Request, next: Next) -> Response {
    let (parts, body) = request.into_parts();
    let client = Client::of(&parts);
    // Flink's Java client takes a body with any second field for a success, whatever the status.
    let is_anonymous = !parts.headers.contains_key(header::USER_AGENT) && !parts.headers.contains_key(header::ACCEPT);
    let is_flink = is_anonymous && parts.uri.path().contains("/v1/");

    let mut response = next.run(Request::from_parts(parts, body)).await;
    let Some(error) = response.extensions_mut().remove::<RestError>() else { return response };
    let body = RestError { text: client.advise(&error.text, error.remedies), ..error }.into_body();
    with_body(response, Errors { code: body.code.filter(|_| !is_flink), ..body })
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
            DispatcherError::Invalid(_) | DispatcherError::Bundle { .. } | DispatcherError::Application(_) => {
                StatusCode::BAD_REQUEST
            }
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
        let (code, remedies) = match &error {
            DispatcherError::Application(failure) => (ErrorCode::named(failure.kind.code()), failure.remedy_codes),
            DispatcherError::Bundle { code, .. } => (ErrorCode::named(code), RemedyCodes::default()),
            _ => (None, RemedyCodes::default()),
        };
        Self { status, text: error.to_string(), code, remedies, undone }
    }
}

impl IntoResponse for RestError {
    fn into_response(self) -> Response {
        let mut response = self.status.into_response();
        if self.status == StatusCode::TOO_MANY_REQUESTS {
            response.extensions_mut().insert(OverQuota(self.text.clone()));
        }
        if self.undone {
            response.headers_mut().insert(header::RETRY_AFTER, RETRY_AFTER);
        }
        if self.status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        self.into_body_of(response)
    }
}

/// Every operation can fail, at least for lack of a leader, so `openapi` describes errors for all of them.
impl OperationOutput for RestError {
    type Inner = Errors;

    fn operation_response(context: &mut GenContext, operation: &mut Operation) -> Option<Described> {
        Json::<Errors>::operation_response(context, operation)
    }
}
