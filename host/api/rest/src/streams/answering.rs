//! Finds the answer to a posted event: the first record with the event's id that another stream gets afterwards.
//!
//! Invariants:
//! - A repeated request searches from the same record as the first one. No clock is involved.
//! - Once the event is stored, every response says so, even if the search fails.

use std::time::Duration;

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use millrace_jobmanager::{AnswerStart, DispatcherError, Principal, TenantStreams, WaitingCaller};
use millrace_metadata_core::TokenScope;
use millrace_rest_api::{Appended, PendingAnswer};
use millrace_types::{StreamName, parse_seconds_ms};
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::time::{Instant, timeout, timeout_at};

use super::matching::{FieldFilter, field_text};
use super::reader::Reader;
use super::stream_name;
use crate::answer::Accepted;
use crate::error::RestError;
use crate::patience::Patience;
use crate::state::RestState;

const WAIT_DEFAULT: Duration = Duration::from_secs(10);

/// Many proxies give up after 60 s, and the client would then not learn that its event is stored.
const WAIT_MAX: Duration = Duration::from_secs(55);

/// Maximum length of an id, which becomes part of a URL.
const ID_BYTES_MAX: usize = 1_024;

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct AnswerQuery {
    /// Waits for the event's answer in this stream. The body of a response with status 200 is then that record.
    answer: Option<String>,
    /// The top-level field that has the same string or integer in the event and in its answer.
    #[serde(rename = "match")]
    field: Option<String>,
    /// How long to wait for the answer, such as `30s`: 10 seconds by default, and at most 55.
    wait: Option<String>,
}

/// Which answer a request asks for.
pub(super) struct Question {
    stream: StreamName,
    field: String,
    wait: Duration,
}

impl AnswerQuery {
    /// Returns `None` for a plain append.
    pub(super) fn question(self, events: &StreamName, caller: &Principal) -> Result<Option<Question>, RestError> {
        let (stream, field) = match (self.answer, self.field, &self.wait) {
            (None, None, None) => return Ok(None),
            (Some(stream), Some(field), _) => (stream_name(&stream)?, field),
            _ => {
                return Err(RestError::bad_request(
                    "To wait for an answer, name its stream and the field that it shares with the event: \
                     answer=STREAM&match=FIELD",
                ));
            }
        };

        if matches!(caller.scope, TokenScope::Stream(_)) {
            let text = "This token can only append, so it cannot read an answer: use a token with the role operator";
            return Err(RestError::new(StatusCode::FORBIDDEN, text));
        }
        if stream == *events {
            let text = "The event would be its own answer: set answer to the stream that the job writes to";
            return Err(RestError::bad_request(text));
        }

        let wait_ms = self.wait.as_deref().map(parse_seconds_ms).transpose();
        let wait_ms =
            wait_ms.map_err(|error| RestError::bad_request(format!("The parameter wait is invalid: {error}")))?;
        let wait = wait_ms.map_or(WAIT_DEFAULT, Duration::from_millis).min(WAIT_MAX);
        Ok(Some(Question { stream, field, wait }))
    }
}

impl Question {
    /// Returns the filter that selects the answers to an event.
    pub(super) fn filter_for(&self, event: &[u8]) -> Result<FieldFilter, RestError> {
        let field = &self.field;
        let id = field_text(event, field).map_err(|error| {
            let reason = if error.is_data() { "it is another JSON value".to_owned() } else { error.to_string() };
            RestError::bad_request(format!("To get an answer, the body must be one JSON object ({reason})"))
        })?;

        match id {
            Some(id) if id.len() <= ID_BYTES_MAX => Ok(FieldFilter::new(field.clone(), id)),
            _ => Err(RestError::bad_request(format!(
                "The event needs the top-level field \"{field}\", with an integer or a string of at most {ID_BYTES_MAX} \
                 bytes that no other event has"
            ))),
        }
    }
}

/// A request's search for its answer.
pub(super) struct AwaitedAnswer {
    reader: Reader,
    wait: Duration,
    /// The parameters `match` and `equals` that select the answer.
    selection: String,
    /// Whether records have expired that the first request with this key would have searched.
    may_have_expired: bool,
    _caller: WaitingCaller,
}

impl AwaitedAnswer {
    /// Notes the end of the answer's stream. Call this before the event is appended.
    pub(super) async fn begin(
        state: &RestState,
        tenant: TenantStreams,
        events: &StreamName,
        question: Question,
        filter: FieldFilter,
    ) -> Result<Self, RestError> {
        let mut reader = Reader::new(state, tenant.clone(), question.stream.clone())?;
        match tenant.stream(&question.stream).await {
            Ok(stream) => {
                reader.next = stream.end().record;
                reader.stream = Some(stream);
            }
            Err(DispatcherError::NotFound(_)) => {}
            Err(error) => return Err(error.into()),
        }

        let selection = serde_urlencoded::to_string([("match", &filter.field), ("equals", &filter.value)]);
        reader.filter = Some(filter);
        reader.left = 1;
        Ok(Self {
            reader,
            wait: question.wait,
            // Pairs of strings can always be encoded.
            selection: selection.unwrap_or_default(),
            may_have_expired: false,
            _caller: tenant.add_waiting_caller(events, &question.stream),
        })
    }

    pub(super) fn start(&self) -> Option<AnswerStart> {
        let stream = self.reader.stream.as_ref()?;
        Some(AnswerStart { stream: stream.id.id, record: self.reader.next })
    }

    /// Searches from where the first request with the same key began. If that request did not ask for an answer in this
    /// stream, all of the stream is searched.
    pub(super) fn go_back_to(&mut self, start: Option<AnswerStart>) {
        let Some(Ok(record)) = self.reader.stream.as_ref().map(|stream| stream.record()) else { return };
        let oldest = record.start.record;
        let start = start.filter(|start| start.stream == record.id).map(|start| start.record);

        self.may_have_expired = start.is_some_and(|start| start < oldest);
        self.reader.next = start.unwrap_or(0).max(oldest);
    }

    /// Returns the answer, or else says where to wait for it.
    pub(super) async fn respond(mut self, appended: Appended, patience: Patience) -> Response {
        let mandate = self.reader.tenant.mandate().clone();
        let searched = tokio::select! {
            searched = mandate.unless_revoked(self.search()) => searched.ok(),
            () = patience.ended() => None,
        };
        // Only a search that has reached the end can tell that the answer is not there.
        let is_at_end = self.reader.end == u64::MAX;

        let name = &self.reader.name;
        let reason = match searched.unwrap_or(Ok(None)) {
            Ok(Some(record)) => return ([(header::CONTENT_TYPE, "application/json")], record).into_response(),
            Ok(None) if self.may_have_expired && is_at_end => {
                let text = format!(
                    "The event is stored as record {}, but the records of the stream \"{name}\" from that time have \
                     expired, and its answer is not among the later ones. To keep answers longer, increase the stream's retention",
                    appended.first
                );
                return RestError::new(StatusCode::GONE, text).into_response();
            }
            Ok(None) if self.reader.stream.is_none() => format!("the stream \"{name}\" does not exist yet"),
            Ok(None) => format!(
                "no answer has appeared in the stream \"{name}\" yet. If none comes, check the job's status \
                 (GET /deployments), and that it writes a JSON object with the same top-level field"
            ),
            Err(_) if self.reader.stream.as_ref().is_some_and(|stream| stream.record().is_err()) => {
                self.reader.next = 0;
                format!("the stream \"{name}\" was deleted")
            }
            Err(error) => {
                format!("its answer cannot be read: {}", error.hiding(&self.reader.paths).into_body().errors.concat())
            }
        };

        let target = format!("{name}?{}&from={}&limit=1&follow=true", self.selection, self.reader.next);
        let url = format!("/streams/{target}");
        // A relative reference is also correct if a proxy adds a path prefix.
        let location = HeaderValue::try_from(target);
        let message = format!("The event is stored, but {reason}");
        let mut response = Accepted(PendingAnswer { appended, url, message }).into_response();
        if let Ok(location) = location {
            response.headers_mut().insert(header::LOCATION, location);
        }
        response
    }

    async fn search(&mut self) -> Result<Option<Bytes>, RestError> {
        let deadline = Instant::now() + self.wait;

        // An answer that is already stored is returned even to a request that does not want to wait.
        self.reader.end = self.reader.stream.as_ref().map_or(0, |stream| stream.end().record);
        let Ok(stored) = timeout(self.wait.max(WAIT_DEFAULT), self.reader.next_part()).await else {
            return Ok(None);
        };
        if let Some(record) = stored? {
            return Ok(Some(record));
        }

        self.reader.end = u64::MAX;
        timeout_at(deadline, self.reader.next_part()).await.unwrap_or(Ok(None))
    }
}
