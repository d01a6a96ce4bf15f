//! Bodies that are not JSON, and what happens to a body that no handler reads to its end.
//!
//! Invariants:
//! - A body past its limit is refused before it is read, if its length is announced, and otherwise at the limit.
//! - A body that ends early or stands still is an error, never a shorter body.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use aide::OperationInput;
use aide::generate::GenContext;
use aide::openapi::{MediaType, Operation, RequestBody, SchemaObject};
use aide::operation::set_body;
use axum::body::{Body, BodyDataStream, HttpBody};
use axum::extract::{FromRequest, Request};
use axum::http::{HeaderMap, StatusCode, header};
use bytes::Bytes;
use futures::{Stream, StreamExt};
use millrace_jobmanager::Mandate;
use millrace_types::{TenantId, format_bytes};
use schemars::json_schema;
use tokio::time::{Instant, timeout, timeout_at};

use crate::error::RestError;
use crate::gzip::Gunzip;
use crate::limits::{Limit, Share, UNCOUNTED_BYTES};

/// Minimum number of bytes that a client must send in [`PROGRESS_TIMEOUT`], unless less of its body is left.
const PROGRESS_BYTES: u64 = 64 * 1024;
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(30);

/// Time limit for receiving a body that is held in memory.
const WHOLE_TIMEOUT: Duration = Duration::from_secs(120);

/// How much of an unread body is discarded before its connection is closed: with and without an announced length.
const DISCARDED_BYTES_MAX: usize = 1024 * 1024 * 1024;
const DISCARDED_CHUNKED_BYTES_MAX: usize = 32 * 1024 * 1024;
const DISCARD_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn announced_length(headers: &HeaderMap) -> Option<u64> {
    headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// Returns the codings that were applied to a body, in lower case.
fn content_codings(headers: &HeaderMap) -> Vec<String> {
    let mut codings = Vec::new();
    for line in headers.get_all(header::CONTENT_ENCODING) {
        let line = String::from_utf8_lossy(line.as_bytes()).to_ascii_lowercase();
        codings.extend(line.split(',').map(|coding| coding.trim().to_owned()));
    }
    codings.retain(|coding| !coding.is_empty() && coding != "identity");
    codings
}

/// Makes a request's body discard its rest when it is dropped. Many clients read the response only after they have
/// sent everything, and would miss it if the connection were closed.
pub(crate) fn discarding_rest(request: Request) -> Request {
    if request.body().is_end_stream() {
        return request;
    }
    let is_coming = !request.headers().contains_key(header::EXPECT);
    let is_announced = announced_length(request.headers()).is_some();
    let bytes_max = if is_announced { DISCARDED_BYTES_MAX } else { DISCARDED_CHUNKED_BYTES_MAX };
    request.map(|body| Body::from_stream(Discarding { chunks: Some(body.into_data_stream()), is_coming, bytes_max }))
}

struct Discarding {
    /// `None` after the end.
    chunks: Option<BodyDataStream>,
    /// False while the client waits for `100 Continue`, which the first read sends.
    is_coming: bool,
    bytes_max: usize,
}

impl Stream for Discarding {
    type Item = Result<Bytes, axum::Error>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.is_coming = true;
        let Some(chunks) = &mut self.chunks else { return Poll::Ready(None) };
        let chunk = ready!(chunks.poll_next_unpin(context));
        if !matches!(chunk, Some(Ok(_))) {
            self.chunks = None;
        }
        Poll::Ready(chunk)
    }
}

impl Drop for Discarding {
    fn drop(&mut self) {
        let (Some(mut chunks), Ok(runtime)) = (self.chunks.take(), tokio::runtime::Handle::try_current()) else {
            return;
        };
        let mut left = self.bytes_max;
        let discarding = async move {
            while left > 0
                && let Some(Ok(chunk)) = chunks.next().await
            {
                left = left.saturating_sub(chunk.len());
            }
        };
        if self.is_coming {
            runtime.spawn(async { timeout(DISCARD_TIMEOUT, discarding).await });
        }
    }
}

/// How much of a body has arrived, and by when more must.
pub(crate) struct Progress {
    pub(crate) bytes: u64,
    awaited: u64,
    /// The time that is left for the client. The server's own pauses do not count.
    left: Duration,
}

impl Default for Progress {
    fn default() -> Self {
        Self { bytes: 0, awaited: PROGRESS_BYTES, left: PROGRESS_TIMEOUT }
    }
}

impl Progress {
    /// Waits for something that the client sends.
    pub(crate) async fn wait<T>(&mut self, arriving: impl Future<Output = T>) -> Result<T, RestError> {
        let deadline = Instant::now() + self.left;
        let arrived = timeout_at(deadline, arriving).await;
        self.left = deadline.saturating_duration_since(Instant::now());
        arrived.map_err(|_| {
            let (bytes, seconds) = (self.bytes, PROGRESS_TIMEOUT.as_secs());
            let text = format!(
                "The upload was aborted after {bytes} bytes: at least {PROGRESS_BYTES} must arrive every {seconds} s"
            );
            RestError::new(StatusCode::REQUEST_TIMEOUT, text)
        })
    }

    pub(crate) fn add(&mut self, bytes: usize) {
        self.bytes += bytes as u64;
        if self.bytes >= self.awaited {
            (self.awaited, self.left) = (self.bytes + PROGRESS_BYTES, PROGRESS_TIMEOUT);
        }
    }
}

/// The unread bytes of a body.
pub(crate) struct Payload {
    pub(crate) length: Option<u64>,
    chunks: BodyDataStream,
    progress: Progress,
    /// The most bytes, and what to do about more.
    limit: (u64, &'static str),
    /// Set while compressed bytes are left.
    gunzip: Option<Box<Gunzip>>,
    has_ended: bool,
    decompressed_bytes: u64,
}

/// A body that may be compressed with gzip. Its limit applies before and after decompression.
pub(crate) struct GzipPayload(pub(crate) Payload);

impl Payload {
    /// Limits the length. `advice` ends the error.
    pub(crate) fn at_most(self, bytes: u64, advice: &'static str) -> Result<Self, RestError> {
        let limited = Self { limit: (bytes, advice), ..self };
        limited.check(limited.length.unwrap_or(0))?;
        Ok(limited)
    }

    fn check(&self, bytes: u64) -> Result<(), RestError> {
        let (max, advice) = self.limit;
        if bytes <= max {
            return Ok(());
        }
        let text = format!("The body is larger than its limit of {}: {advice}", format_bytes(max));
        Err(RestError::new(StatusCode::PAYLOAD_TOO_LARGE, text))
    }

    pub(crate) async fn chunk(&mut self) -> Result<Option<Bytes>, RestError> {
        let Some(mut gunzip) = self.gunzip.take() else { return self.received_chunk().await };

        let piece = loop {
            if let Some(piece) = gunzip.next_piece()? {
                self.gunzip = Some(gunzip);
                break piece;
            }
            match self.received_chunk().await? {
                Some(compressed) => gunzip.feed(compressed),
                None => break gunzip.finish()?,
            }
        };
        self.decompressed_bytes += piece.len() as u64;
        self.check(self.decompressed_bytes)?;
        Ok(Some(piece))
    }

    async fn received_chunk(&mut self) -> Result<Option<Bytes>, RestError> {
        if self.has_ended {
            return Ok(None);
        }

        let chunk = self.progress.wait(self.chunks.next()).await?.transpose();
        let chunk = chunk.map_err(|error| RestError::bad_request(format!("The body cannot be read: {error}")))?;
        self.progress.add(chunk.as_ref().map_or(0, Bytes::len));
        self.check(self.progress.bytes)?;
        self.has_ended = chunk.is_none();
        Ok(chunk)
    }

    /// Reads the body into memory, which is counted until the share is dropped. Leaves room for one more byte.
    pub(crate) async fn whole(
        mut self,
        memory: &Limit,
        tenant: &TenantId,
        mandate: &Mandate,
    ) -> Result<(Vec<u8>, Option<Share>), RestError> {
        let most = usize::try_from(self.length.unwrap_or(self.limit.0)).unwrap_or(usize::MAX);
        let (mut bytes, mut share) = (Vec::with_capacity(most.min(UNCOUNTED_BYTES) + 1), None);
        let reading = async {
            while let Some(chunk) = self.chunk().await? {
                // All at once: requests that each hold a part could wait for each other.
                if share.is_none() && bytes.len() + chunk.len() > UNCOUNTED_BYTES {
                    share = Some(memory.take(tenant, mandate, most).await?);
                    bytes.reserve_exact(most + 1 - bytes.len());
                }
                bytes.extend_from_slice(&chunk);
            }
            Ok::<_, RestError>(())
        };
        timeout(WHOLE_TIMEOUT, reading).await.map_err(|_| {
            let text = format!(
                "The request body was not received within {} s: send smaller requests",
                WHOLE_TIMEOUT.as_secs()
            );
            RestError::new(StatusCode::REQUEST_TIMEOUT, text)
        })??;
        Ok((bytes, share))
    }
}

impl<S: Send + Sync> FromRequest<S> for Payload {
    type Rejection = RestError;

    async fn from_request(request: Request, _: &S) -> Result<Self, RestError> {
        // Each of these would be stored as if it were the content.
        let headers = request.headers();
        let unsupported = |text| Err(RestError::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, text));
        if !content_codings(headers).is_empty() {
            return unsupported("Content-Encoding is not supported here: send the body uncompressed");
        }
        if headers.get(header::CONTENT_TYPE).is_some_and(|stated| stated.as_bytes().starts_with(b"multipart/form-data"))
        {
            return unsupported("Form uploads are not supported here: send the raw content, such as with curl -T FILE");
        }
        if headers.contains_key(header::CONTENT_RANGE) {
            return Err(RestError::bad_request("Content-Range is not supported: send the whole body in one request"));
        }
        let length = announced_length(headers);
        Ok(Self {
            length,
            chunks: request.into_body().into_data_stream(),
            progress: Progress::default(),
            limit: (u64::MAX, ""),
            gunzip: None,
            has_ended: false,
            decompressed_bytes: 0,
        })
    }
}

impl<S: Send + Sync> FromRequest<S> for GzipPayload {
    type Rejection = RestError;

    async fn from_request(mut request: Request, state: &S) -> Result<Self, RestError> {
        match content_codings(request.headers()).as_slice() {
            [] => return Payload::from_request(request, state).await.map(Self),
            [coding] if coding == "gzip" || coding == "x-gzip" => {}
            _ => {
                let text = "This Content-Encoding is not supported: use gzip, or send the body uncompressed";
                return Err(RestError::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, text));
            }
        }

        request.headers_mut().remove(header::CONTENT_ENCODING);
        let compressed = Payload::from_request(request, state).await?;
        Ok(Self(Payload { length: None, gunzip: Some(Box::new(Gunzip::new())), ..compressed }))
    }
}

impl OperationInput for GzipPayload {
    fn operation_input(context: &mut GenContext, operation: &mut Operation) {
        Payload::operation_input(context, operation);
    }
}

impl OperationInput for Payload {
    fn operation_input(context: &mut GenContext, operation: &mut Operation) {
        let json_schema = json_schema!({ "type": "string", "format": "binary" });
        let schema = Some(SchemaObject { json_schema, external_docs: None, example: None });
        let content = [("application/octet-stream".to_owned(), MediaType { schema, ..MediaType::default() })];
        set_body(context, operation, RequestBody { content: content.into_iter().collect(), ..RequestBody::default() });
    }
}
