//! The tenant's files. Paths are relative to its folder, without `files://`.

use std::path::Path;

use reqwest::Method;

use crate::download::Download;
use crate::names::{encoded, file_path, file_route};
use crate::transport::Call;
use crate::upload::Upload;
use crate::{Client, ClientError, api};

impl Client {
    /// Lists a folder, or all files below it; `""` is the tenant's folder. The list of a file has just that file.
    pub async fn files(&self, folder: &str, recursive: bool) -> Result<Vec<api::FileInfo>, ClientError> {
        self.listing(folder, recursive, false).await
    }

    /// Like [`Self::files`], with the names that begin with `.`.
    pub async fn files_with_hidden(&self, folder: &str, recursive: bool) -> Result<Vec<api::FileInfo>, ClientError> {
        self.listing(folder, recursive, true).await
    }

    /// Returns whether a path is a folder, or `None` if nothing has this path.
    pub async fn is_folder(&self, remote: &str) -> Result<Option<bool>, ClientError> {
        match Download::begin(&self.transport, &file_route(remote)?).await {
            Ok(found) => Ok(Some(found.is_json())),
            Err(error) if error.is_status(404) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// `PUT /files/:path`. `progress` gets the bytes so far, and begins anew if the request is repeated.
    pub async fn put_file(
        &self,
        local: &Path,
        remote: &str,
        progress: impl Fn(u64) + Send + Sync + Clone + 'static,
    ) -> Result<(), ClientError> {
        let route = route_below_root(remote)?;
        let upload = Upload::of_file(local, "application/octet-stream", progress).await?;
        let call = Call::new(Method::PUT, &route);
        upload.send::<api::Empty>(&self.transport, call, self.transport.silence_max(), |request| request).await?;
        Ok(())
    }

    /// `GET /files/:path`. `local` appears only when it is complete; `progress` gets the bytes so far.
    pub async fn get_file(
        &self,
        remote: &str,
        local: &Path,
        progress: impl Fn(u64) + Send + Sync + Clone + 'static,
    ) -> Result<(), ClientError> {
        let download = Download::begin(&self.transport, &file_route(remote)?).await?;
        if download.is_json() {
            return Err(ClientError::BadName { name: remote.to_owned(), reason: "it is a directory, not a file" });
        }
        download.save(local, progress).await
    }

    /// `DELETE /files/:path`: deletes a file or an empty folder, or with `recursive` any folder.
    pub async fn remove_file(&self, remote: &str, recursive: bool) -> Result<api::Empty, ClientError> {
        let query = if recursive { "?recursive=true" } else { "" };
        self.transport.delete(&format!("{}{query}", route_below_root(remote)?)).await
    }

    async fn listing(&self, path: &str, recursive: bool, hidden: bool) -> Result<Vec<api::FileInfo>, ClientError> {
        let path = file_path(path)?;
        if let Some(files) = self.pages(&path, recursive, hidden).await? {
            return Ok(files);
        }
        let parent = path.rsplit_once('/').map_or("", |(parent, _)| parent);
        let mut files = self.pages(parent, false, true).await?.unwrap_or_default();
        files.retain(|file| file.path == path);
        Ok(files)
    }

    /// Returns all pages of a folder's list, or `None` for a file.
    async fn pages(
        &self,
        folder: &str,
        recursive: bool,
        hidden: bool,
    ) -> Result<Option<Vec<api::FileInfo>>, ClientError> {
        let route = format!("{}?recursive={recursive}&hidden={hidden}", file_route(folder)?);
        let unexpected = |reason| ClientError::UnexpectedAnswer { path: route.clone(), reason };
        let mut files: Vec<api::FileInfo> = Vec::new();
        loop {
            let after = files.last().map(|last| format!("&after={}", encoded(&last.path))).unwrap_or_default();
            let download = Download::begin(&self.transport, &format!("{route}{after}")).await?;
            if !download.is_json() {
                return Ok(None);
            }
            let page: api::FileList = serde_json::from_slice(&download.into_memory().await?)
                .map_err(|error| unexpected(error.to_string()))?;
            let advances = page.files.last().is_some_and(|new| files.last().is_none_or(|old| old.path != new.path));
            files.extend(page.files);
            if !page.more {
                return Ok(Some(files));
            }
            if !advances {
                return Err(unexpected("pagination of the file list made no progress".to_owned()));
            }
        }
    }
}

/// Returns the route of anything but the tenant's folder itself.
fn route_below_root(path: &str) -> Result<String, ClientError> {
    if file_path(path)?.is_empty() {
        let reason = "it is the tenant's root directory; specify a path inside it";
        return Err(ClientError::BadName { name: format!("files://{path}"), reason });
    }
    file_route(path)
}
