//! Reads and uploads a local bundle, source file or program, together with the files of `--attach` and the
//! packages that a Python file declares.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use millrace_client::api::UploadQuery;
use millrace_client::{Client, Uploaded};
use millrace_jobmanager::BundleUpload;
use millrace_storage::{Bundle, BundleLimits, Runtime};
use millrace_types::Warning;

use crate::commands::build::{files, script};
use crate::progress::{Progress, explain_if_slow};

/// Returns the bundle that a cluster would store, except for the binding to a runtime, and warnings about its files.
pub(super) fn pack(path: &Path, attached: &[PathBuf]) -> Result<(Bundle, Vec<String>)> {
    into_bundle(path, read_upload(path, attached)?)
}

fn read_upload(path: &Path, attached: &[PathBuf]) -> Result<BundleUpload> {
    let mut upload = BundleUpload::new(&file_name(path), read(path)?);
    let mut files = read_all(attached)?;
    if Runtime::of_source_file(&upload.file_name) == Some(Runtime::Python) {
        script::add_dependencies(&upload.bytes, &mut files).with_context(|| path.display().to_string())?;
    }

    upload.attached = files.into_iter().map(|(name, content)| (name, content.into())).collect();
    Ok(upload)
}

fn into_bundle(path: &Path, upload: BundleUpload) -> Result<(Bundle, Vec<String>)> {
    let (bundle, warnings) =
        upload.into_bundle(&BundleLimits::highest()).with_context(|| path.display().to_string())?;
    Ok((bundle, Warning::texts(&warnings)))
}

/// Uploads a bundle or program, waits while the cluster compiles any new components, and prints the warnings.
pub(super) async fn upload(
    client: &Client,
    path: &Path,
    attached: &[PathBuf],
    query: &UploadQuery,
    progress: &Progress,
) -> Result<Uploaded> {
    let (bytes, warnings) = read_with_attachments(path, attached)?;
    send(client, path, bytes, warnings, query, progress).await
}

/// Returns the bytes to upload, and warnings about the attached files.
pub(super) fn read_with_attachments(path: &Path, attached: &[PathBuf]) -> Result<(Bytes, Vec<String>)> {
    let upload = read_upload(path, attached)?;

    // The cluster may be of a newer release, so it alone judges a file that needs no packing.
    if attached.is_empty() && upload.attached.is_empty() {
        return Ok((upload.bytes, Vec::new()));
    }
    let (bundle, warnings) = into_bundle(path, upload)?;
    Ok((bundle.bytes, warnings))
}

/// Uploads bytes under the name of `path`. The cluster stores a result of [`pack`] unchanged, unless it is thin.
pub(super) async fn send(
    client: &Client,
    path: &Path,
    bytes: Bytes,
    mut local_warnings: Vec<String>,
    query: &UploadQuery,
    progress: &Progress,
) -> Result<Uploaded> {
    let name = file_name(path);
    progress.set_step(format!("uploading {} and compiling its new components", path.display()));
    let explain =
        || progress.note("Waiting for the cluster to receive and compile the bundle. It caches the compiled code.");
    let mut uploaded = explain_if_slow(client.upload_bundle_with(&name, bytes, query), explain).await?;

    local_warnings.retain(|warning| !uploaded.warnings.contains(warning));
    uploaded.warnings.extend(local_warnings);
    progress.warnings(&uploaded.warnings);
    Ok(uploaded)
}

pub(super) fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

pub(super) fn read(path: &Path) -> Result<Bytes> {
    Ok(std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?.into())
}

fn read_all(paths: &[PathBuf]) -> Result<BTreeMap<String, Vec<u8>>> {
    let mut all = BTreeMap::new();

    for path in paths {
        path.metadata().with_context(|| format!("cannot attach {}", path.display()))?;
        let found = match (path.parent(), path.file_name()) {
            (Some(parent), Some(name)) => files::read(parent, &[name.to_string_lossy().into_owned()])?,
            _ => files::read(path, &[".".to_owned()])?,
        };

        for (name, content) in found {
            ensure!(!all.contains_key(&name), "two attached files would both be /{name}: attach their directories");
            all.insert(name, content);
        }
    }
    Ok(all)
}
