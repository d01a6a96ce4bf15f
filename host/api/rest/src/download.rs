//! Sends a file, or a range of it.
//!
//! Invariant: a browser saves the file. A page that a tenant has stored must not run with the dashboard's cookie.

use std::fs::File;
use std::io::{self, Seek, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;

use aide::OperationOutput;
use aide::generate::GenContext;
use aide::openapi::{Operation, Response as Described};
use axum::body::Body;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::{Stream, StreamExt};
use schemars::json_schema;
use tokio::io::AsyncReadExt;
use tokio_util::io::ReaderStream;

use crate::answer;
use crate::error::RestError;
use crate::limits::Share;

const BUFFER_BYTES: usize = 256 * 1024;

pub(crate) struct Download(pub(crate) Response);

impl Download {
    /// Answers a request with these headers. Holds the share until the file is sent.
    pub(crate) fn new(mut file: File, name: &str, request: &HeaderMap, share: Share) -> Result<Self, RestError> {
        let unreadable = |error: io::Error| RestError::try_again(format!("\"{name}\" cannot be read: {error}"));
        let metadata = file.metadata().map_err(unreadable)?;
        let length = metadata.len();
        let tag = format!("\"{:x}-{length:x}-{:x}.{:x}\"", metadata.ino(), metadata.mtime(), metadata.mtime_nsec());
        let is_same = request.get(header::IF_RANGE).is_none_or(|known| known == tag.as_str());
        let stated = request.get(header::RANGE).filter(|_| is_same).and_then(|range| range.to_str().ok());
        let part = stated.and_then(|stated| range(stated, length));
        if part.as_ref().is_some_and(Range::is_empty) {
            let error = RestError::new(
                StatusCode::RANGE_NOT_SATISFIABLE,
                format!("The requested range is outside the file, which has only {length} bytes."),
            );
            return Ok(Self(([(header::CONTENT_RANGE, format!("bytes */{length}"))], error).into_response()));
        }
        let Range { start, end } = part.clone().unwrap_or(0..length);
        file.seek(SeekFrom::Start(start)).map_err(unreadable)?;
        let chunks = ReaderStream::with_capacity(tokio::fs::File::from(file).take(end - start), BUFFER_BYTES);
        let body = Body::from_stream(chunks.inspect(move |_| {
            let _held = &share;
        }));
        let headers = [
            (header::ACCEPT_RANGES, "bytes".to_owned()),
            (header::CONTENT_LENGTH, (end - start).to_string()),
            (header::ETAG, tag),
        ];
        let status = if part.is_some() { StatusCode::PARTIAL_CONTENT } else { StatusCode::OK };
        let sent = part.map(|_| [(header::CONTENT_RANGE, format!("bytes {start}-{}/{length}", end - 1))]);
        Ok(Self((status, as_attachment(name), headers, sent, body).into_response()))
    }

    /// Sends a file while it is made. An error breaks the response off, so that the client does not take it for whole.
    pub(crate) fn streamed(chunks: impl Stream<Item = io::Result<Bytes>> + Send + 'static, name: &str) -> Self {
        Self((as_attachment(name), Body::from_stream(chunks)).into_response())
    }
}

fn as_attachment(name: &str) -> [(header::HeaderName, String); 4] {
    [
        (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename*=UTF-8''{}", escaped(name))),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff".to_owned()),
        (header::CACHE_CONTROL, "no-store".to_owned()),
    ]
}

/// Returns the bytes that a `Range` header names. `None` if it is to be ignored, as one with several ranges may be.
fn range(stated: &str, length: u64) -> Option<Range<u64>> {
    let (unit, range) = stated.split_once('=')?;
    let number = |text: &str| {
        let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        is_number.then(|| text.parse().unwrap_or(u64::MAX))
    };
    match range.trim().split_once('-').filter(|_| unit.eq_ignore_ascii_case("bytes"))? {
        ("", last) => Some(length.saturating_sub(number(last)?)..length).filter(|_| length > 0),
        (first, "") => Some(number(first)?..length),
        (first, last) => {
            let (first, last) = (number(first)?, number(last)?);
            (first <= last).then(|| first..last.saturating_add(1).min(length))
        }
    }
}

/// Escapes a name as in RFC 8187.
fn escaped(name: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    name.bytes()
        .map(|byte| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") })
        .collect()
}

impl IntoResponse for Download {
    fn into_response(self) -> Response {
        self.0
    }
}

impl OperationOutput for Download {
    type Inner = String;

    fn inferred_responses(_: &mut GenContext, _: &mut Operation) -> Vec<(Option<u16>, Described)> {
        answer::answer("application/octet-stream", "A file.", json_schema!({ "type": "string", "format": "binary" }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The examples of RFC 9110, 14.1.2, and its edges.
    #[test]
    fn ranges_are_read_as_the_standard_says() {
        let cases = [
            ("bytes=0-499", Some(0..500)),
            ("bytes=-500", Some(9_500..10_000)),
            ("bytes=9500-", Some(9_500..10_000)),
            ("bytes=9999-99999999999999999999999", Some(9_999..10_000)),
            ("bytes=-20000", Some(0..10_000)),
            ("bytes=10000-", Some(10_000..10_000)),
            ("bytes=-0", Some(10_000..10_000)),
            ("bytes=0-0,-1", None),
            ("bytes=5-4", None),
            ("bytes=+1-2", None),
            ("lines=0-1", None),
        ];
        for (stated, expected) in cases {
            assert_eq!(range(stated, 10_000), expected, "{stated}");
        }
    }
}
