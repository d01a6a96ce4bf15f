//! Responses whose length is not known when they begin.
//!
//! Invariant: a response that cannot go on does not look complete. Server-sent events just end, since their clients
//! always reconnect. Anything else is broken off.

use std::io;

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, header};
use axum::response::Response;
use bytes::Bytes;
use futures::{Stream, StreamExt, stream};

/// Tells nginx to pass on each part at once. Within the cluster, it marks a response as open-ended.
const BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

/// The content type of server-sent events.
pub(crate) const EVENT_STREAM: HeaderValue = HeaderValue::from_static("text/event-stream");

/// Keeps an idle stream of events open. It is an event, because browsers do not pass comments on to the page.
pub(crate) const ALIVE: Bytes = Bytes::from_static(b"event: alive\ndata: {}\n\n");

pub(crate) fn response(
    content_type: HeaderValue,
    parts: impl Stream<Item = io::Result<Bytes>> + Send + 'static,
) -> Response {
    let mut response = Response::new(Body::from_stream(parts));
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, content_type);
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(BUFFERING, HeaderValue::from_static("no"));
    response
}

pub(crate) fn is_open_ended(response: &Response) -> bool {
    response.headers().contains_key(BUFFERING)
}

/// Stops a response when `end` completes.
pub(crate) fn until(response: Response, end: impl Future<Output = ()> + Send + 'static) -> Response {
    if response.headers().get(header::CONTENT_TYPE) == Some(&EVENT_STREAM) {
        return response.map(|body| Body::from_stream(body.into_data_stream().take_until(Box::pin(end))));
    }
    response.map(|body| broken_off(body, end, "the response was aborted"))
}

/// Makes a body fail when `end` completes.
pub(crate) fn broken_off(body: Body, end: impl Future<Output = ()> + Send + 'static, reason: &'static str) -> Body {
    let parts = body.into_data_stream().take_until(Box::pin(end));
    let parts = stream::unfold(parts, move |mut parts| async move {
        match parts.next().await {
            None if parts.take_result().is_some() => Some((Err(axum::Error::new(reason)), parts)),
            part => Some((part?, parts)),
        }
    });
    Body::from_stream(parts.fuse())
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn is_complete(content_type: HeaderValue, ends_first: bool) -> bool {
        let rest = stream::pending().take(usize::from(!ends_first));
        let response = response(content_type, stream::iter([Ok(Bytes::from("a\n"))]).chain(rest));
        let response = until(response, tokio::time::sleep(std::time::Duration::from_secs(1)));
        axum::body::to_bytes(response.into_body(), 100).await.is_ok_and(|bytes| bytes == "a\n")
    }

    #[tokio::test(start_paused = true)]
    async fn lines_that_are_stopped_do_not_look_complete() {
        let lines = HeaderValue::from_static("text/plain");
        assert!(is_complete(lines.clone(), true).await);
        assert!(!is_complete(lines, false).await);
        assert!(is_complete(EVENT_STREAM, false).await);
    }
}
