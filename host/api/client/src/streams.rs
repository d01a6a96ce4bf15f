//! The tenant's streams.

use bytes::Bytes;
use reqwest::RequestBuilder;

use crate::download::Download;
use crate::names::route;
use crate::transport::{Call, fresh_id};
use crate::upload::Upload;
use crate::{Client, ClientError, api};

impl Client {
    /// `GET /streams`.
    pub async fn streams(&self) -> Result<api::StreamList, ClientError> {
        self.transport.get("/streams").await
    }

    /// `POST /streams/:stream`: appends each line as a record. All attempts have the same `Idempotency-Key`, so the
    /// records are appended once, also if the leader changes.
    pub async fn append(&self, stream: &str, lines: Bytes) -> Result<api::Appended, ClientError> {
        let (route, key) = (route("streams", stream)?, fresh_id());
        let call = Call { insists: true, ..Call::keyed_post(&route) };
        let keyed = |request: RequestBuilder| request.header("idempotency-key", &key);
        let upload = Upload::of_bytes(lines, "text/plain; charset=utf-8");
        upload.send(&self.transport, call, self.transport.silence_max(), keyed).await
    }

    /// `GET /streams/:stream`: the records from number `from` up to the last one at this moment.
    pub async fn read_stream(&self, stream: &str, from: u64) -> Result<Vec<String>, ClientError> {
        let path = format!("{}?from={from}", route("streams", stream)?);
        let body = Download::begin(&self.transport, &path).await?.into_memory().await?;
        let text = String::from_utf8(body)
            .map_err(|error| ClientError::UnexpectedAnswer { path, reason: error.to_string() })?;
        Ok(text.split_terminator('\n').map(str::to_owned).collect())
    }
}
