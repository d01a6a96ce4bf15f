//! Sends a request, and gives up on it when nothing moves.
//!
//! A limit on the total time is either too long for a small request or too short for a slow link. So the limit applies
//! to each silence: between two pieces of the request, before the response, and between two pieces of the response.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::body::{Body, Bytes, Frame, SizeHint};
use hyper::{Request, Response};
use tokio::time::{Instant, Sleep, sleep, timeout, timeout_at};

use crate::explain;

/// Size of the pieces in which a body is sent, in bytes. Each one that the connection takes counts as progress.
const PIECE_BYTES: usize = 64 * 1024;

/// Up to this many bytes wait in the buffers of sockets and proxies, where their progress is invisible.
const BUFFERED_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// The rate at which those buffers are expected to drain.
const DRAINED_BYTES_PER_S: f64 = 256.0 * 1024.0;

/// The longest silence that is tolerated.
const SILENCE_MAX: Duration = Duration::from_secs(120);

/// Time limit for reading a response into memory, so that a server cannot hold a reader by sending single bytes.
const READ_TIMEOUT: Duration = Duration::from_secs(600);

/// A request whose body is in memory, so that it can be sent again.
pub type Repeatable = Request<Vec<Bytes>>;

/// How long a request may be silent.
#[derive(Debug, Clone, Copy)]
pub struct Patience {
    /// The limit for the first attempt of a request without a body.
    pub first: Duration,
    /// The number of earlier attempts that were given up. Each doubles the limit.
    pub stalls: u32,
}

impl Patience {
    fn silence_max(self, body_bytes: u64) -> Duration {
        let draining = Duration::from_secs_f64(body_bytes.min(BUFFERED_BYTES_MAX) as f64 / DRAINED_BYTES_PER_S);
        (self.first + draining).saturating_mul(2_u32.saturating_pow(self.stalls)).min(SILENCE_MAX)
    }
}

/// Why there is no complete response. No message contains the URL.
#[derive(Debug, thiserror::Error)]
pub enum Unanswered {
    /// The request was not sent.
    #[error("{0}")]
    NotConnected(String),
    /// The connection failed, perhaps after the server had got the request.
    #[error("{0}")]
    Broken(String),
    #[error("no response within {} s", .0.as_secs())]
    Stalled(Duration),
    #[error("its response has more than {0} bytes")]
    TooLong(usize),
    /// Repeating the request would not help.
    #[error("{0}")]
    Invalid(String),
}

impl From<reqwest::Error> for Unanswered {
    fn from(error: reqwest::Error) -> Self {
        let reason = explain(&error);
        if error.is_connect() {
            Self::NotConnected(reason)
        } else if error.is_builder() || error.is_redirect() {
            Self::Invalid(reason)
        } else {
            Self::Broken(reason)
        }
    }
}

/// Returns the length of a request's body.
pub fn body_bytes(request: &Repeatable) -> u64 {
    request.body().iter().map(|chunk| chunk.len() as u64).sum()
}

/// Sends a request once, and returns as soon as the response's headers have arrived.
///
/// # Errors
/// If no response begins. Giving up closes the connection, but the server may still carry out the request.
pub async fn send(
    client: &reqwest::Client,
    request: &Repeatable,
    patience: Patience,
) -> Result<Response<Incoming>, Unanswered> {
    let bytes = body_bytes(request);
    let progress = Progress(Arc::new(Mutex::new(Instant::now())));
    let body = if bytes <= PIECE_BYTES as u64 {
        reqwest::Body::from(request.body().concat())
    } else {
        let chunks = request.body().iter().filter(|chunk| !chunk.is_empty()).cloned().collect();
        reqwest::Body::wrap(Outgoing { chunks, bytes_left: bytes, progress: progress.clone() })
    };
    let builder = client.request(request.method().clone(), request.uri().to_string());
    let mut sending = pin!(builder.headers(request.headers().clone()).body(body).send());

    let silence_max = patience.silence_max(bytes);
    let response = loop {
        let moved_at = progress.last();
        match timeout_at(moved_at + silence_max, &mut sending).await {
            Ok(response) => break response?,
            Err(_) if progress.last() == moved_at => return Err(Unanswered::Stalled(silence_max)),
            Err(_) => {}
        }
    };

    let silence_max = patience.silence_max(response.content_length().unwrap_or(0));
    Ok(Response::<reqwest::Body>::from(response).map(|body| Incoming { body, silence_max, silence: None }))
}

/// Reads the rest of a response into memory.
///
/// # Errors
/// If the body stalls, breaks off or is too long.
pub async fn read(response: Response<Incoming>, bytes_max: usize) -> Result<Response<Bytes>, Unanswered> {
    let (head, mut body) = response.into_parts();
    let reading = async {
        let mut content = Vec::new();
        while let Some(frame) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
            let Ok(data) = frame?.into_data() else { continue };
            if content.len() + data.len() > bytes_max {
                return Err(Unanswered::TooLong(bytes_max));
            }
            content.extend_from_slice(&data);
        }
        Ok(content)
    };

    let content = timeout(READ_TIMEOUT, reading).await.map_err(|_| Unanswered::Stalled(READ_TIMEOUT))??;
    Ok(Response::from_parts(head, content.into()))
}

/// When the connection last took a piece of the request.
#[derive(Clone)]
struct Progress(Arc<Mutex<Instant>>);

impl Progress {
    fn last(&self) -> Instant {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn note(&self) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
    }
}

/// The body of a large request.
struct Outgoing {
    chunks: VecDeque<Bytes>,
    bytes_left: u64,
    progress: Progress,
}

impl Body for Outgoing {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let Some(mut chunk) = self.chunks.pop_front() else { return Poll::Ready(None) };
        let piece = chunk.split_to(chunk.len().min(PIECE_BYTES));
        if !chunk.is_empty() {
            self.chunks.push_front(chunk);
        }

        self.bytes_left -= piece.len() as u64;
        self.progress.note();
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.bytes_left)
    }
}

/// The body of a response. It fails when the server is silent for too long.
#[derive(Debug)]
pub struct Incoming {
    body: reqwest::Body,
    silence_max: Duration,
    /// Runs only while the reader waits, so a slow reader is not taken for a slow server.
    silence: Option<Pin<Box<Sleep>>>,
}

impl Body for Incoming {
    type Data = Bytes;
    type Error = Unanswered;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Unanswered>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) {
            self.silence = None;
            return Poll::Ready(frame.map(|frame| frame.map_err(Unanswered::from)));
        }

        let silence_max = self.silence_max;
        let silence = self.silence.get_or_insert_with(|| Box::pin(sleep(silence_max)));
        ready!(silence.as_mut().poll(context));
        Poll::Ready(Some(Err(Unanswered::Stalled(silence_max))))
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tolerated_silence_grows_with_the_size_and_the_attempts_up_to_a_limit() {
        let seconds = |stalls, bytes| Patience { first: Duration::from_secs(2), stalls }.silence_max(bytes).as_secs();

        assert_eq!([0, 1, 2, 40].map(|stalls| seconds(stalls, 100)), [2, 4, 8, 120]);
        assert_eq!([1 << 20, 8 << 20, u64::MAX].map(|bytes| seconds(0, bytes)), [6, 18, 18]);
    }
}
