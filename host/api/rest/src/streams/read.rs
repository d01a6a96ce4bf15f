//! `GET /streams/:stream`.
//!
//! Invariant: a response has consecutive records, each whole. If it cannot go on, it is broken off or ends with an
//! event `error`.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use aide::OperationOutput;
use aide::generate::GenContext;
use aide::openapi::{Operation, Response as Described};
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::{StreamExt, stream};
use millrace_jobmanager::StreamError;
use millrace_jobmanager::{DispatcherError, Stream, TenantStreams};
use millrace_protocol::StreamRecords;
use millrace_types::StreamName;
use schemars::JsonSchema;
use serde::Deserialize;

use super::stream_name;
use crate::answer;
use crate::error::RestError;
use crate::limits::{Limits, Share, UNCOUNTED_BYTES};
use crate::open_ended::{self, ALIVE, EVENT_STREAM};
use crate::path::{Path, Query, query_parameter};
use crate::state::RestState;
use crate::tenant::Tenant;

const LINES: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");

/// The header that tells a stream from an earlier one of its name.
const STREAM_ID: &str = "millrace-stream";

/// How long a reader waits for a stream to exist before it sends a keep-alive.
const KEEP_ALIVE: Duration = Duration::from_secs(10);

/// Records are sent in parts of about this size.
const PART_BYTES: usize = 64 * 1024;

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

    let _connection = state.limits.readers.try_take(tenant.tenant(), 1)?;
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
    let end = next.saturating_add(limit).min(if follows { u64::MAX } else { stored });
    let (limits, unsent) = (state.limits, VecDeque::new());
    let reader = Reader { tenant, name, stream, next, end, has_events, limits, unsent, memory: None, _connection };
    let parts = stream::unfold(reader, |mut reader| async move { Some((reader.next_part().await?, reader)) });
    // Browsers and some proxies report a response only with its first bytes.
    let greeting = stream::iter(has_events.then_some(Ok(ALIVE)));
    let mut response = open_ended::response(if has_events { EVENT_STREAM } else { LINES }, greeting.chain(parts));
    response.headers_mut().insert("millrace-first", next.into());
    if let Some(id) = id {
        response.headers_mut().insert(STREAM_ID, id.into());
    }
    if !follows {
        response.headers_mut().insert("millrace-next", end.into());
    }
    Ok(Records(response))
}

struct Reader {
    tenant: TenantStreams,
    name: StreamName,
    /// `None` until it exists.
    stream: Option<Arc<Stream>>,
    /// The number of the next record to send, and of the first not to send.
    next: u64,
    end: u64,
    has_events: bool,
    limits: Arc<Limits>,
    /// Lines from `next` on.
    unsent: VecDeque<Bytes>,
    memory: Option<Share>,
    _connection: Share,
}

impl Reader {
    async fn next_part(&mut self) -> Option<io::Result<Bytes>> {
        while self.next < self.end {
            if !self.unsent.is_empty() {
                return Some(self.format_part());
            }
            match self.fill().await {
                Ok(()) if self.unsent.is_empty() && self.has_events => return Some(Ok(ALIVE)),
                Ok(()) => {}
                Err(error) => {
                    self.end = self.next;
                    let errors = serde_json::to_string(&error.into_body()).unwrap_or_default();
                    let event = format!("event: error\ndata: {errors}\n\n");
                    return Some(if self.has_events { Ok(event.into()) } else { Err(io::Error::other(errors)) });
                }
            }
        }
        None
    }

    /// Reads further records, if some arrive soon.
    async fn fill(&mut self) -> Result<(), RestError> {
        self.memory = None;
        let Some(stream) = &self.stream else {
            if tokio::time::timeout(KEEP_ALIVE, self.tenant.wait_for_stream(&self.name)).await.is_ok() {
                self.stream = Some(self.tenant.stream(&self.name).await?);
            }
            return Ok(());
        };
        let mut found = stream.wait_and_read_until(self.next, self.end).await?;
        let bytes = found.iter().map(|records| records.lines.len()).sum();
        if bytes > UNCOUNTED_BYTES {
            let (limit, tenant) = (&self.limits.read_bytes, self.tenant.tenant());
            self.memory = limit.try_take(tenant, bytes).ok();
            if self.memory.is_none() {
                // A reader that waits for memory must not hold any.
                drop(found);
                self.memory = Some(limit.take(tenant, bytes).await?);
                found = stream.wait_and_read_until(self.next, self.end).await?;
            }
        }
        self.unsent.extend(found.into_iter().map(|StreamRecords { lines, .. }| lines));
        Ok(())
    }

    fn format_part(&mut self) -> io::Result<Bytes> {
        let mut part = Vec::new();
        while part.len() < PART_BYTES
            && self.next < self.end
            && let Some(lines) = self.unsent.front_mut()
        {
            let Some(length) = memchr::memchr(b'\n', lines) else {
                self.unsent.pop_front();
                continue;
            };
            let line = lines.split_to(length + 1);
            if self.has_events {
                write_event(&mut part, self.next, &line[..length])?;
            } else {
                part.extend_from_slice(&line);
            }
            self.next += 1;
        }
        Ok(part.into())
    }
}

/// A carriage return would end a field, and let the record add fields of its own. So it arrives as a line feed.
fn write_event(part: &mut Vec<u8>, number: u64, record: &[u8]) -> io::Result<()> {
    writeln!(part, "id: {number}")?;
    for line in record.split(|byte| *byte == b'\r') {
        for bytes in [b"data: ", line, b"\n"] {
            part.extend_from_slice(bytes);
        }
    }
    writeln!(part)
}
