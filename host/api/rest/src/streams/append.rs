//! `POST /streams/:stream`.
//!
//! Invariant: a body is checked whole before any of it is appended.

use aide::OperationInput;
use aide::generate::GenContext;
use aide::openapi::Operation;
use axum::Json;
use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode, header};
use millrace_jobmanager::{self as jobmanager, DispatcherError, TenantStreams};
use millrace_rest_api::Appended;
use millrace_types::{STREAM_APPEND_BYTES_MAX, STREAM_RECORD_BYTES_MAX, format_bytes};
use ring::digest::{SHA256, digest};
use serde::de::IgnoredAny;

use super::stream_name;
use crate::error::RestError;
use crate::openapi::header_parameter;
use crate::path::Path;
use crate::payload::Payload;
use crate::state::RestState;
use crate::tenant::Tenant;

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

pub(super) async fn append(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantStreams>,
    Path(name): Path<String>,
    IdempotencyKey(key): IdempotencyKey,
    headers: HeaderMap,
    body: Payload,
) -> Result<Json<Appended>, RestError> {
    let name = stream_name(&name)?;
    let body = body.at_most(STREAM_APPEND_BYTES_MAX as u64, "send the records in several requests")?;
    let (body, _memory) = body.whole(&state.limits.body_bytes, tenant.tenant()).await?;
    let lines = lines(body, is_json(&headers))?;
    match tenant.stream_to_write(&name).await?.append(key, lines.into()).await.map_err(DispatcherError::from) {
        Ok(jobmanager::Appended::Records { first, next, is_repeated }) => {
            Ok(Json(Appended { first, next, repeated: is_repeated }))
        }
        Ok(jobmanager::Appended::KeyReused) => {
            let text = "This Idempotency-Key was already used with other records: use a new key for each distinct \
                        request body";
            Err(RestError::new(StatusCode::UNPROCESSABLE_ENTITY, text))
        }
        // The records may be stored, so the response must not invite a blind retry.
        Err(DispatcherError::NotLeading(reason)) => Err(DispatcherError::Unavailable(reason).into()),
        Err(error) => Err(error.into()),
    }
}

/// A hash of the header `Idempotency-Key`, if the request has one.
pub(super) struct IdempotencyKey(Option<u128>);

impl<S: Send + Sync> FromRequestParts<S> for IdempotencyKey {
    type Rejection = RestError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, RestError> {
        let Some(key) = parts.headers.get("idempotency-key") else { return Ok(Self(None)) };

        // Probably a variable that was not set. All such requests would count as one.
        if key.is_empty() {
            return Err(RestError::bad_request("The header Idempotency-Key is empty."));
        }
        Ok(Self(digest(&SHA256, key.as_bytes()).as_ref().first_chunk().copied().map(u128::from_le_bytes)))
    }
}

impl OperationInput for IdempotencyKey {
    fn operation_input(_: &mut GenContext, operation: &mut Operation) {
        let description = "Makes the request safe to repeat: records with the same key are appended only once.";
        operation.parameters.push(header_parameter("Idempotency-Key", description));
    }
}

fn is_json(headers: &HeaderMap) -> bool {
    let stated = headers.get(header::CONTENT_TYPE).and_then(|stated| stated.to_str().ok()).unwrap_or_default();
    let media_type = stated.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    media_type == "application/json" || media_type.ends_with("+json")
}

/// Turns a body into records that each end with a line feed.
fn lines(mut body: Vec<u8>, is_json: bool) -> Result<Vec<u8>, RestError> {
    if body.starts_with(BYTE_ORDER_MARK) {
        body.drain(..BYTE_ORDER_MARK.len());
    }
    if let Err(error) = std::str::from_utf8(&body) {
        let line = memchr::memchr_iter(b'\n', &body).take_while(|end| *end < error.valid_up_to()).count() + 1;
        return Err(RestError::bad_request(format!(
            "Line {line} is not UTF-8: convert it, or send binary data as Base64"
        )));
    }
    if is_json {
        serde_json::from_slice::<IgnoredAny>(&body).map_err(|error| {
            let advice = "to send one JSON value per line, use Content-Type: application/x-ndjson";
            RestError::bad_request(format!("The body is not one JSON value ({error}): {advice}"))
        })?;
        // In JSON, line breaks stand only between tokens.
        body.retain(|byte| !matches!(byte, b'\r' | b'\n'));
    }
    if body.last().is_some_and(|last| *last != b'\n') {
        body.push(b'\n');
    }
    let (mut start, mut kept) = (0, 0);
    for line in 1.. {
        let Some(length) = memchr::memchr(b'\n', &body[start..]) else { break };
        let record = body[start..start + length].strip_suffix(b"\r").map_or(length, <[u8]>::len);
        if record > STREAM_RECORD_BYTES_MAX {
            let text = format!(
                "Line {line} is longer than the record size limit of {}",
                format_bytes(STREAM_RECORD_BYTES_MAX as u64)
            );
            return Err(RestError::new(StatusCode::PAYLOAD_TOO_LARGE, text));
        }
        if kept < start {
            body.copy_within(start..start + record, kept);
        }
        body[kept + record] = b'\n';
        (start, kept) = (start + length + 1, kept + record + 1);
    }
    body.truncate(kept);
    // The stream keeps recent records in memory, and counts only their length.
    body.shrink_to_fit();
    Ok(body)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_body_has_the_lines_that_the_standard_library_finds(text in "([aé ]|\r\n|\n|\ra)*") {
            let expected: String = text.lines().map(|line| format!("{line}\n")).collect();
            prop_assert_eq!(lines(format!("\u{feff}{text}").into(), false).unwrap(), expected.as_bytes());
        }
    }

    #[test]
    fn a_json_value_becomes_one_line_and_keeps_its_digits() {
        let body = "{\r\n \"a\": \"x\\ny\",\n \"n\": 12345678901234567890123.10}\n";
        assert_eq!(lines(body.into(), true).unwrap(), b"{ \"a\": \"x\\ny\", \"n\": 12345678901234567890123.10}\n");
    }
}
