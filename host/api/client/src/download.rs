//! Receives a body of any size, piece by piece.
//!
//! Invariants:
//! - A download may take any time, but no pause in it is longer than its limit.
//! - The target appears, or is replaced, only when the body is complete and on the disk.

use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use reqwest::header::CONTENT_TYPE;
use reqwest::{Method, Response};
use tokio::io::AsyncWriteExt;

use crate::ClientError;
use crate::transport::{Call, Transport, accepted, fresh_id};

/// A successful response whose body has not been read.
pub(crate) struct Download<'a> {
    transport: &'a Transport,
    response: Response,
}

impl<'a> Download<'a> {
    pub(crate) async fn begin(transport: &'a Transport, path: &str) -> Result<Self, ClientError> {
        let call = Call { is_transfer: true, ..Call::new(Method::GET, path) };
        let answered = Box::pin(async { accepted(transport.send(&call, |request| request).await?).await });
        Ok(Self { transport, response: unless_silent(transport, answered).await?? })
    }

    pub(crate) fn is_json(&self) -> bool {
        self.response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"))
    }

    /// Returns the next piece. A body that is broken off is an error.
    pub(crate) async fn piece(&mut self) -> Result<Option<Bytes>, ClientError> {
        let piece = unless_silent(self.transport, self.response.chunk()).await?;
        piece.map_err(|error| ClientError::interrupted(self.transport.base(), &error))
    }

    pub(crate) async fn into_memory(mut self) -> Result<Vec<u8>, ClientError> {
        let mut body = Vec::new();
        while let Some(piece) = self.piece().await? {
            body.extend_from_slice(&piece);
        }
        Ok(body)
    }

    pub(crate) async fn save(mut self, path: &Path, progress: impl Fn(u64)) -> Result<(), ClientError> {
        let unwritable = |source| ClientError::LocalTarget { path: path.to_owned(), source };
        // Renaming would replace a device or a link instead of writing to it.
        if tokio::fs::symlink_metadata(path).await.is_ok_and(|found| !found.is_file()) {
            return Err(unwritable(io::Error::other("the path exists and is not a regular file")));
        }
        let partial = Partial(path.with_file_name(format!(".millrace-{}.part", fresh_id())));
        let mut file = tokio::fs::File::create_new(&partial.0).await.map_err(unwritable)?;
        let mut received = 0;
        while let Some(piece) = self.piece().await? {
            file.write_all(&piece).await.map_err(unwritable)?;
            received += piece.len() as u64;
            progress(received);
        }
        // Only a flush reports the failure of the last write.
        file.flush().await.map_err(unwritable)?;
        file.sync_all().await.map_err(unwritable)?;
        tokio::fs::rename(&partial.0, path).await.map_err(unwritable)
    }
}

async fn unless_silent<T>(transport: &Transport, step: impl Future<Output = T>) -> Result<T, ClientError> {
    let limit = transport.silence_max();
    tokio::time::timeout(limit, step).await.map_err(|_| ClientError::silent(transport.base(), limit))
}

/// The temporary name of a download. Dropping it deletes what is left under that name.
struct Partial(PathBuf);

impl Drop for Partial {
    fn drop(&mut self) {
        // A complete download has been renamed.
        let _ = std::fs::remove_file(&self.0);
    }
}
