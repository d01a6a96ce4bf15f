//! `GET /streams/:stream`.
//!
//! Invariant: a response has all selected records in order, each whole. If it cannot continue, it is aborted, or ends
//! with an event named `error`.

use std::io;

use aide::OperationOutput;
use aide::generate::GenContext;
use aide::openapi::{Operation, Response as Described};
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::{StreamExt, stream};
use millrace_jobmanager::{DispatcherError, StreamError, TenantStreams};
use schemars::JsonSchema;
use serde::Deserialize;

use super::matching::FieldFilter;
use super::reader::Reader;
use super::stream_name;
use crate::answer;
use crate::error::RestError;
use crate::open_ended::{self, ALIVE, EVENT_STREAM};
use crate::path::{Path, Query, query_parameter};
use crate::state::RestState;
use crate::tenant::Tenant;

const LINES: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");

/// The header that tells a stream from an earlier one of its name.
const STREAM_ID: &str = "millrace-stream";

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct ReadQuery {
    /// The number of the first record. Without it, the oldest comes first.
    #[schemars(with = "Option<u64>")]
    from: Option<String>,
    /// The response ends after so many records.
    #[schemars(with = "Option<u64>")]
    limit: Option<String>,
    /// Stays open for further records. `Accept: text/event-stream` implies it.
    follow: bool,
    /// Selects the JSON objects in which this top-level field has the value `equals`.
    #[serde(rename = "match")]
    field: Option<String>,
    /// The string or integer that `match` looks for.
    equals: Option<String>,
}

pub(super) struct Records(Response);

impl IntoResponse for Records {
    fn into_response(self) -> Response {
        self.0
    }
}

impl OperationOutput for Records {
    type Inner = String;

    fn inferred_responses(_: &mut GenContext, _: &mut Operation) -> Vec<(Option<u16>, Described)> {
        answer::text("text/plain", "One record per line, or one event per record with `Accept: text/event-stream`.")
    }
}

pub(super) async fn read(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantStreams>,
    Path(name): Path<String>,
    headers: HeaderMap,
    Query(query): Query<ReadQuery>,
) -> Result<Records, RestError> {
    let name = stream_name(&name)?;
    let text =
        |name| headers.get(name).map(|value: &HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned());
    let number = |name, text: Option<String>| text.map(|text| query_parameter::<u64>(name, &text)).transpose();
    let has_events = text(header::ACCEPT.as_str()).is_some_and(|accepted| accepted.contains("text/event-stream"));
    let follows = query.follow || has_events;
    let last_seen =
        text("last-event-id").filter(|id| has_events && !id.is_empty()).map(|id| id.parse::<u64>()).transpose();
    let last_seen =
        last_seen.map_err(|_| RestError::bad_request("The Last-Event-ID header is not a valid record number."))?;
    let from = last_seen.map(|seen| seen.saturating_add(1)).or(number("from", query.from)?);
    let limit = number("limit", query.limit)?.unwrap_or(u64::MAX);

    let filter = match (query.field, query.equals) {
        (Some(field), Some(value)) => Some(FieldFilter::new(field, value)),
        (None, None) => None,
        _ => return Err(RestError::bad_request("The parameters match and equals need each other: match=id&equals=17")),
    };

    let mut reader = Reader::new(&state, tenant.clone(), name.clone())?;
    let stream = match tenant.stream(&name).await {
        Err(DispatcherError::NotFound(_)) if follows && from.unwrap_or(0) == 0 => None,
        opened => Some(opened?),
    };
    let id = stream.as_ref().map(|stream| stream.id.id);
    if text(STREAM_ID).is_some_and(|known| Some(known) != id.map(|id| id.to_string())) {
        let text = format!(
            "The stream \"{name}\" was deleted since your last read: if it was recreated, read the new stream from \
             the beginning"
        );
        return Err(RestError::new(StatusCode::GONE, text));
    }
    let (mut next, mut stored) = (0, 0);
    if let Some(stream) = &stream {
        next = from.unwrap_or(stream.record()?.start.record);
        stream.check_position(next).await.map_err(|error| match error {
            StreamError::Invalid(text) => RestError::new(StatusCode::RANGE_NOT_SATISFIABLE, text),
            error => error.into(),
        })?;
        stored = stream.end().record;
    }

    let mut end = if follows { u64::MAX } else { stored };
    if filter.is_none() {
        end = end.min(next.saturating_add(limit));
    }
    // With a filter, nobody knows in advance where the limit is reached.
    let knows_end = !follows && (filter.is_none() || limit == u64::MAX);
    reader.stream = stream;
    reader.next = next;
    reader.end = end;
    reader.filter = filter;
    reader.left = limit;
    reader.has_events = has_events;

    let parts = stream::unfold(reader, |mut reader| async move { Some((next_part(&mut reader).await?, reader)) });
    // Browsers and some proxies report a response only with its first bytes.
    let greeting = stream::iter(has_events.then_some(Ok(ALIVE)));
    let mut response = open_ended::response(if has_events { EVENT_STREAM } else { LINES }, greeting.chain(parts));
    response.headers_mut().insert("millrace-first", next.into());
    if let Some(id) = id {
        response.headers_mut().insert(STREAM_ID, id.into());
    }
    if knows_end {
        response.headers_mut().insert("millrace-next", end.into());
    }
    Ok(Records(response))
}

/// Returns the next part of a response. An error ends the response.
async fn next_part(reader: &mut Reader) -> Option<io::Result<Bytes>> {
    let error = match reader.next_part().await {
        Ok(part) => return part.map(Ok),
        Err(error) => error,
    };

    reader.left = 0;
    let errors = serde_json::to_string(&error.hiding(&reader.paths).into_body()).unwrap_or_default();
    if reader.has_events {
        return Some(Ok(format!("event: error\ndata: {errors}\n\n").into()));
    }
    Some(Err(io::Error::other(errors)))
}
