//! The tenant's stored savepoints, and their archives.

use std::path::Path;
use std::time::Duration;

use reqwest::Method;

use crate::download::Download;
use crate::names::route;
use crate::transport::Call;
use crate::upload::Upload;
use crate::{Client, ClientError, api};

/// The longest pause in the upload of an archive: the cluster checks and stores all its files before it answers.
const STORED_WITHIN: Duration = Duration::from_secs(30 * 60);

impl Client {
    /// `GET /savepoints`.
    pub async fn savepoints(&self) -> Result<api::SavepointList, ClientError> {
        self.transport.get("/savepoints").await
    }

    /// `GET /savepoints/:id`. `local` appears only when it is complete; `progress` gets the bytes so far.
    pub async fn download_savepoint(
        &self,
        id: &str,
        local: &Path,
        progress: impl Fn(u64) + Send + Sync + Clone + 'static,
    ) -> Result<(), ClientError> {
        Download::begin(&self.transport, &route("savepoints", id)?).await?.save(local, progress).await
    }

    /// `POST /savepoints`. `progress` gets the bytes so far, and begins anew if the request is repeated.
    pub async fn upload_savepoint(
        &self,
        local: &Path,
        progress: impl Fn(u64) + Send + Sync + Clone + 'static,
    ) -> Result<api::SavepointInfo, ClientError> {
        let upload = Upload::of_file(local, "application/zip", progress).await?;
        upload.send(&self.transport, Call::new(Method::POST, "/savepoints"), STORED_WITHIN, |request| request).await
    }

    /// `DELETE /savepoints/:id`.
    pub async fn remove_savepoint(&self, id: &str) -> Result<api::Empty, ClientError> {
        self.transport.delete(&route("savepoints", id)?).await
    }
}
