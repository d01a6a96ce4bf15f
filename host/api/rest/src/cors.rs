//! Lets the pages of the origins in `rest.streams.allowed-origins` call `/streams`.
//!
//! Invariant: such a request acts only with a token that the page itself has sent, never with the dashboard's cookie.

use axum::extract::Request;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};

use crate::origin::{Origin, is_own_page};

const METHODS: HeaderValue = HeaderValue::from_static("GET, HEAD, POST, PATCH, DELETE");
const EXPOSED: HeaderValue =
    HeaderValue::from_static("Location, Retry-After, Millrace-First, Millrace-Next, Millrace-Stream");

/// How long a browser may reuse the answer to a preflight request, in seconds.
const PREFLIGHT_AGE: HeaderValue = HeaderValue::from_static("600");

/// A request for streams from a page of an allowed other origin.
pub(crate) struct CrossOrigin(HeaderValue);

impl CrossOrigin {
    /// Recognises such a request, and removes its cookies.
    pub(crate) fn admit(request: &mut Request, allowed: &[Origin]) -> Option<Self> {
        let stated = request.headers().get(header::ORIGIN)?.clone();
        let origin: Origin = stated.to_str().ok()?.parse().ok()?;
        let path = request.uri().path();
        let parts: Vec<_> = path.strip_prefix("/v1").unwrap_or(path).split('/').collect();
        let is_for_streams = matches!(parts[..], ["", "streams"] | ["", "streams", _]);
        if !is_for_streams || !allowed.contains(&origin) || is_own_page(request.headers()) {
            return None;
        }

        request.headers_mut().remove(header::COOKIE);
        Some(Self(stated))
    }

    /// Answers a browser that asks whether it may send a request.
    pub(crate) fn preflight(request: &Request) -> Option<Response> {
        if request.method() != Method::OPTIONS {
            return None;
        }

        let mut response = StatusCode::NO_CONTENT.into_response();
        let headers = response.headers_mut();
        headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, METHODS);
        headers.insert(header::ACCESS_CONTROL_MAX_AGE, PREFLIGHT_AGE);
        // A stream's settings can name any header.
        if let Some(asked) = request.headers().get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
            headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, asked.clone());
        }
        Some(response)
    }

    /// Lets the page read a response.
    pub(crate) fn share(self, mut response: Response) -> Response {
        let headers = response.headers_mut();
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, self.0);
        headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, EXPOSED);
        headers.append(header::VARY, HeaderValue::from_static("Origin"));
        response
    }
}
