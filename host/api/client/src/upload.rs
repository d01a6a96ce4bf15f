//! Sends a body of any size, piece by piece.
//!
//! Invariants:
//! - A file is never whole in memory, and the request states its length.
//! - An upload may take any time, but no pause in it is longer than its limit.
//! - A server that refuses a request by its headers closes the connection, and a sender that is still writing may miss
//!   the answer. So the attempt after a broken one waits for such an answer before it sends the body.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use reqwest::header::{CONTENT_LENGTH, CONTENT_TYPE};
use reqwest::{Body, RequestBuilder};
use serde::de::DeserializeOwned;
use tokio::sync::Notify;

use crate::ClientError;
use crate::transport::{Call, Transport, accepted, parsed};

/// Size of the pieces in which a body is read and sent.
const PIECE_BYTES: u64 = 256 * 1024;

/// How long a body is held back, so that a refusal can arrive.
const REFUSAL_WAIT: Duration = Duration::from_secs(1);

enum Source {
    Memory(Bytes),
    File(Arc<File>, PathBuf),
}

/// A body, and how far its latest attempt has come.
pub(crate) struct Upload {
    source: Source,
    length: u64,
    content_type: &'static str,
    progress: Box<dyn Fn(u64) + Send + Sync>,
    sent: AtomicU64,
    /// Notified of each piece, and of a failure.
    moved: Notify,
    /// Why the file could not be read.
    failure: Mutex<Option<ClientError>>,
}

impl Upload {
    pub(crate) fn of_bytes(bytes: Bytes, content_type: &'static str) -> Arc<Self> {
        let length = bytes.len() as u64;
        Self::new(Source::Memory(bytes), length, content_type, Box::new(|_| ()))
    }

    /// Opens a file. What is appended to it from now on is not sent.
    pub(crate) async fn of_file(
        path: &Path,
        content_type: &'static str,
        progress: impl Fn(u64) + Send + Sync + 'static,
    ) -> Result<Arc<Self>, ClientError> {
        let unreadable = |source| ClientError::LocalFile { path: path.to_owned(), source };
        // Opening a pipe would wait for its writer.
        if !tokio::fs::metadata(path).await.map_err(unreadable)?.is_file() {
            return Err(unreadable(io::Error::other("it is not a regular file")));
        }
        let file = tokio::fs::File::open(path).await.map_err(unreadable)?;
        let length = file.metadata().await.map_err(unreadable)?.len();
        let source = Source::File(Arc::new(file.into_std().await), path.to_owned());
        Ok(Self::new(source, length, content_type, Box::new(progress)))
    }

    fn new(
        source: Source,
        length: u64,
        content_type: &'static str,
        progress: Box<dyn Fn(u64) + Send + Sync>,
    ) -> Arc<Self> {
        let (sent, moved, failure) = (AtomicU64::new(0), Notify::new(), Mutex::new(None));
        Arc::new(Self { source, length, content_type, progress, sent, moved, failure })
    }

    /// Sends the body and reads the response; `add` adds headers to each attempt.
    pub(crate) async fn send<T: DeserializeOwned>(
        self: Arc<Self>,
        transport: &Transport,
        call: Call<'_>,
        silence_max: Duration,
        add: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<T, ClientError> {
        let call = Call { is_transfer: true, ..call };
        let exchange = Box::pin(async {
            let mut outcome = transport.send(&call, |request| self.attach(add(request), self.is_cut())).await;
            // A body that was cut has had no effect.
            if outcome.is_err() && (self.is_cut() || (call.repeatable && self.sent.load(Ordering::Relaxed) > 0)) {
                outcome = transport.send(&call, |request| self.attach(add(request), true)).await;
            }
            parsed(accepted(outcome?).await?).await
        });
        let outcome = tokio::select! {
            outcome = exchange => outcome,
            error = self.stalled(transport, silence_max) => Err(error),
        };
        outcome.map_err(|error| self.take_failure().unwrap_or(error))
    }

    /// Returns whether the latest attempt has sent only a part.
    fn is_cut(&self) -> bool {
        (1..self.length).contains(&self.sent.load(Ordering::Relaxed))
    }

    fn take_failure(&self) -> Option<ClientError> {
        self.failure.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Waits until the file cannot be read, or nothing has been sent for too long.
    async fn stalled(&self, transport: &Transport, silence_max: Duration) -> ClientError {
        while tokio::time::timeout(silence_max, self.moved.notified()).await.is_ok() {
            if let Some(failure) = self.take_failure() {
                return failure;
            }
        }
        ClientError::silent(transport.base(), silence_max)
    }

    /// Adds the body, from its beginning, to an attempt.
    fn attach(self: &Arc<Self>, request: RequestBuilder, holds_back: bool) -> RequestBuilder {
        let pieces = futures::stream::try_unfold((Arc::clone(self), 0), move |(upload, at)| async move {
            if at == upload.length {
                return Ok::<_, io::Error>(None);
            }
            if at == 0 && holds_back {
                tokio::time::sleep(REFUSAL_WAIT).await;
            }
            let end = upload.length.min(at + PIECE_BYTES);
            let piece = upload.piece(at, end).await;
            upload.moved.notify_one();
            let piece = piece?;
            upload.sent.store(end, Ordering::Relaxed);
            (upload.progress)(end);
            Ok(Some((piece, (upload, end))))
        });
        let request = request.header(CONTENT_LENGTH, self.length).header(CONTENT_TYPE, self.content_type);
        request.body(Body::wrap_stream(pieces))
    }

    async fn piece(&self, at: u64, end: u64) -> io::Result<Bytes> {
        let (file, path) = match &self.source {
            Source::Memory(bytes) => return Ok(bytes.slice(at as usize..end as usize)),
            Source::File(file, path) => (Arc::clone(file), path),
        };
        let read = tokio::task::spawn_blocking(move || {
            let mut piece = vec![0; (end - at) as usize];
            file.read_exact_at(&mut piece, at).map(|()| Bytes::from(piece))
        });
        read.await?.map_err(|error| {
            let kind = error.kind();
            let shrank = kind == io::ErrorKind::UnexpectedEof;
            let source = if shrank { io::Error::other("the file was truncated during the upload") } else { error };
            let failure = ClientError::LocalFile { path: path.clone(), source };
            *self.failure.lock().unwrap_or_else(PoisonError::into_inner) = Some(failure);
            kind.into()
        })
    }
}
