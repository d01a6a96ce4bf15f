//! The files in a tenant's own folder.
//!
//! Invariants:
//! - A path is judged by its target, as for connectors, and has to lie in the own folder.
//! - An uploaded file gets its name only when it is complete and durable.
//! - The files that hold the rows of a table cannot be deleted or overwritten.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use millrace_connector_api::{ConnectorError, FileRoots, OWN_FOLDER_SCHEME};
use millrace_types::{LeaderEpoch, Timestamp, stored_bytes};
use tokio::io::AsyncWriteExt;

use crate::checkpoints::users::FolderUsers;
use crate::error::{DispatcherError, blocking};
use crate::options::JobManagerOptions;
use crate::scoped::Scoped;
use crate::tenancy::file_meter::{FileMeter, UPLOAD_PREFIX};
use crate::tenancy::{folders, walk};

/// Maximum lengths of a path and of one name in it, in bytes.
const PATH_BYTES_MAX: usize = 1_024;
const NAME_BYTES_MAX: usize = 255;

/// Maximum number of entries in a listing.
const LISTED_MAX: usize = 10_000;

/// An upload reserves room in steps of so many bytes.
const RESERVED_AT_ONCE: u64 = 1024 * 1024;

/// A file or folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileEntry {
    /// Its path in the own folder.
    pub path: String,
    pub is_folder: bool,
    pub bytes: u64,
    pub modified_at: Timestamp,
}

impl FileEntry {
    fn new(path: String, metadata: &Metadata) -> Self {
        let since_1970 = metadata.modified().ok().and_then(|at| at.duration_since(UNIX_EPOCH).ok()).unwrap_or_default();
        let modified_at = Timestamp(u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX));
        let is_folder = metadata.is_dir();
        Self { path, is_folder, bytes: if is_folder { 0 } else { metadata.len() }, modified_at }
    }
}

/// Which entries of a folder to list.
#[derive(Debug, Clone, Default)]
pub struct ListOptions {
    /// The files at any depth, instead of the folder's own entries.
    pub recursive: bool,
    /// Also names that begin with a dot.
    pub hidden: bool,
    /// Only paths after this one.
    pub after: String,
}

/// Entries, sorted by path.
#[derive(Debug)]
pub struct FileListing {
    pub entries: Vec<FileEntry>,
    pub more: bool,
}

#[derive(Debug)]
pub enum OpenedPath {
    File(File),
    Folder(FileListing),
}

/// A checked path. All its functions block.
struct OwnPath {
    roots: FileRoots,
    /// The path as the client knows it, without `/` at its ends.
    name: String,
    target: PathBuf,
}

fn refused(error: &ConnectorError) -> DispatcherError {
    DispatcherError::Invalid(error.to_string())
}

fn failed(name: &str) -> impl Fn(io::Error) -> DispatcherError {
    move |error| match error.kind() {
        ErrorKind::NotFound | ErrorKind::NotADirectory => DispatcherError::NotFound(format!(
            "there is no file or directory \"{name}\": `millrace files ls` lists them"
        )),
        ErrorKind::DirectoryNotEmpty => DispatcherError::Conflict(format!(
            "the directory \"{name}\" is not empty: delete it with recursive=true, or `millrace files rm -r`"
        )),
        ErrorKind::IsADirectory => DispatcherError::Conflict(format!("\"{name}\" is a directory: choose another path")),
        _ => DispatcherError::Unavailable(format!("the cluster cannot use \"{name}\": {error}")),
    }
}

fn check_path(path: &str) -> Result<&str, DispatcherError> {
    let path = path.strip_suffix('/').unwrap_or(path);
    let is_name = |name: &str| {
        !matches!(name, "" | "." | "..") && name.len() <= NAME_BYTES_MAX && !name.contains(char::is_control)
    };
    if path.is_empty() || (path.len() <= PATH_BYTES_MAX && path.split('/').all(is_name)) {
        return Ok(path);
    }
    let shown: String = path.chars().take(200).collect();
    Err(DispatcherError::Invalid(format!(
        "{shown:?} is not a valid path: use up to {PATH_BYTES_MAX} bytes, with names of 1 to {NAME_BYTES_MAX} bytes that \
         are neither \".\" nor \"..\" and have no control characters"
    )))
}

impl OwnPath {
    fn list(&self, options: &ListOptions) -> Result<FileListing, DispatcherError> {
        let mut entries = BTreeMap::new();
        let walked = walk::walk(&self.roots, &self.target, |path, metadata| {
            let is_hidden = path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
            let below =
                path.strip_prefix(&self.target).ok().and_then(Path::to_str).filter(|_| options.hidden || !is_hidden);
            let Some(below) = below else { return Ok(false) };
            let name = if self.name.is_empty() { below.to_owned() } else { format!("{}/{below}", self.name) };
            if name > options.after && !(options.recursive && metadata.is_dir()) {
                entries.insert(name.clone(), FileEntry::new(name, metadata));
                if entries.len() > LISTED_MAX + 1 {
                    entries.pop_last();
                }
            }
            Ok(options.recursive)
        });
        walked.map_err(failed(&self.name))?;
        Ok(FileListing { more: entries.len() > LISTED_MAX, entries: entries.into_values().take(LISTED_MAX).collect() })
    }
}

/// Stores and serves the tenants' files.
pub struct Files {
    pub(crate) options: Arc<JobManagerOptions>,
    pub(crate) meter: FileMeter,
    pub(crate) folders: FolderUsers,
    /// Marks the unfinished uploads of this leader.
    pub(crate) epoch: LeaderEpoch,
}

/// One tenant's files.
pub type TenantFiles = Scoped<Files>;

impl TenantFiles {
    async fn with_path<T: Send + 'static>(
        &self,
        path: &str,
        work: impl FnOnce(OwnPath) -> Result<T, DispatcherError> + Send + 'static,
    ) -> Result<T, DispatcherError> {
        let name = check_path(path)?.to_owned();
        let (options, tenant) = (self.service.options.clone(), self.tenant.clone());
        blocking(move || {
            let roots = folders::roots_with_own(&options, &tenant).of_tenant(&tenant);
            let target = match roots.resolve(&format!("{OWN_FOLDER_SCHEME}{name}")) {
                Err(ConnectorError::Io { source, .. }) => return Err(failed(&name)(source)),
                resolved => resolved.map_err(|error| refused(&error))?,
            };
            if !roots.own_folder().is_some_and(|own| target.starts_with(own)) {
                return Err(DispatcherError::Invalid(format!(
                    "\"{name}\" is a link that points outside the tenant's directory"
                )));
            }
            work(OwnPath { roots, name, target })
        })
        .await
    }

    /// Opens a file, or lists a folder. The empty path is the own folder.
    pub async fn open_path(&self, path: &str, options: ListOptions) -> Result<OpenedPath, DispatcherError> {
        self.with_path(path, move |path| {
            if path.name.is_empty() || path.target.metadata().map_err(failed(&path.name))?.is_dir() {
                return path.list(&options).map(OpenedPath::Folder);
            }
            Ok(OpenedPath::File(path.roots.open_file(&path.target).map_err(|error| refused(&error))?))
        })
        .await
    }

    /// As [`Self::with_path`], for work that destroys what is there. A table's savepoint can be in the tenant's folder.
    async fn with_unused_path<T: Send + 'static>(
        &self,
        path: &str,
        work: impl FnOnce(OwnPath) -> Result<T, DispatcherError> + Send + 'static,
    ) -> Result<T, DispatcherError> {
        let tables = self.service.folders.table_folders(&self.tenant).await?;
        self.with_path(path, move |path| match tables.iter().find(|rows| rows.overlaps(&path.target)) {
            Some(rows) => Err(rows.conflict(&format!("\"{}\"", path.name))),
            None => work(path),
        })
        .await
    }

    pub async fn delete_path(&self, path: &str, recursive: bool) -> Result<(), DispatcherError> {
        self.with_unused_path(path, move |OwnPath { roots, name, target }| {
            let deleted = match target.metadata().map_err(failed(&name))?.is_dir() {
                true if recursive => walk::delete_tree(&roots, &target),
                true => fs::remove_dir(&target),
                false => fs::remove_file(&target),
            };
            deleted.map_err(failed(&name))
        })
        .await?;
        self.service.meter.note_change(&self.tenant);
        Ok(())
    }

    /// Begins to store a file. `length` is what the client has announced.
    pub async fn begin_upload(&self, path: &str, length: Option<u64>) -> Result<FileUpload, DispatcherError> {
        let is_upload = |name: &str| name.starts_with(UPLOAD_PREFIX);
        if check_path(path)?.is_empty() || path.ends_with('/') || path.split('/').any(is_upload) {
            return Err(DispatcherError::Invalid(format!("\"{path}\" cannot be the name of a file: choose another")));
        }
        let missing = self
            .with_path(path, |path| Ok(path.target.ancestors().skip(1).take_while(|above| !above.exists()).count()));
        // The own folder itself is free.
        let missing = missing.await.unwrap_or(0).min(path.matches('/').count());
        let folders = stored_bytes(0) * missing as u64;
        self.service
            .meter
            .reserve(&self.tenant, folders + stored_bytes(length.unwrap_or(0)), folders + stored_bytes(0))
            .await?;
        let files = self.clone();
        self.with_unused_path(path, move |OwnPath { roots, name, target }| {
            if target.is_dir() {
                return Err(failed(&name)(ErrorKind::IsADirectory.into()));
            }
            let uncreated = |error| match error {
                ConnectorError::Io { source, .. } if source.kind() != ErrorKind::AlreadyExists => failed(&name)(source),
                _ => failed(&name)(ErrorKind::NotFound.into()),
            };
            let folder = target.parent().and_then(Path::to_str).unwrap_or_default();
            let unfinished = roots.create_folder(folder).map_err(uncreated)?;
            let unfinished =
                unfinished.join(format!("{UPLOAD_PREFIX}{}-{:016x}", files.service.epoch.0, rand::random::<u64>()));
            let file = roots.create_file(&unfinished).map_err(uncreated)?.into();
            Ok(FileUpload { files, name, target, unfinished, file, length, written: 0, reserved: 0 })
        })
        .await
        .map_err(|error| match error {
            DispatcherError::NotFound(_) => DispatcherError::Conflict(format!(
                "a directory in \"{path}\" is a file, or was deleted just now: try again, or choose another path"
            )),
            error => error,
        })
    }
}

/// A file that is being uploaded. Dropping this before [`Self::finish`] deletes it.
pub struct FileUpload {
    files: TenantFiles,
    name: String,
    target: PathBuf,
    unfinished: PathBuf,
    file: tokio::fs::File,
    length: Option<u64>,
    written: u64,
    reserved: u64,
}

impl FileUpload {
    /// Appends bytes.
    ///
    /// # Errors
    /// If they exceed the quota, or cannot be written.
    pub async fn write(&mut self, chunk: &[u8]) -> Result<(), DispatcherError> {
        self.written += chunk.len() as u64;
        if self.written > self.reserved {
            // A measurement counts what is on the disk.
            self.file.flush().await.map_err(failed(&self.name))?;
            let ahead = self.length.unwrap_or(0).min(self.reserved + RESERVED_AT_ONCE);
            let bytes = self.written.max(ahead) - self.reserved;
            self.files.service.meter.reserve(&self.files.tenant, bytes.saturating_sub(stored_bytes(0)), bytes).await?;
            self.reserved += bytes;
        }
        self.file.write_all(chunk).await.map_err(failed(&self.name))
    }

    /// Makes the file durable under its name.
    ///
    /// # Errors
    /// If it cannot be written.
    pub async fn finish(mut self) -> Result<FileEntry, DispatcherError> {
        let finishing = async {
            self.file.flush().await?;
            self.file.sync_all().await?;
            tokio::fs::rename(&self.unfinished, &self.target).await?;
            tokio::fs::File::open(self.target.parent().unwrap_or(&self.target)).await?.sync_all().await?;
            self.file.metadata().await
        };
        let metadata = finishing.await.map_err(|error| match error.kind() {
            ErrorKind::NotFound => {
                DispatcherError::Conflict(format!("the directory of \"{}\" was deleted meanwhile", self.name))
            }
            _ => failed(&self.name)(error),
        })?;
        Ok(FileEntry::new(self.name.clone(), &metadata))
    }
}

impl Drop for FileUpload {
    fn drop(&mut self) {
        // After the rename there is no such file.
        let _ = fs::remove_file(&self.unfinished);
        self.files.service.meter.note_change(&self.files.tenant);
    }
}
