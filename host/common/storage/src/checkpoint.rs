//! The files of a job's checkpoints, or of one savepoint, in one folder.
//!
//! Invariants:
//! - A file gets its final name only after its bytes and its parent folders are durable. A failed write leaves nothing
//!   under the name.
//! - Every read is checked against the length and checksum that the writer returned. Readers of mere ranges verify
//!   the checksums that the file has for its parts.
//! - A path never escapes the folder. Paths come from metadata, which a user may supply.
//! - Files are immutable: a write fails if a file with the same name has different content.
//!
//! # Who writes what, and why a former leader can do no harm
//!
//! | name | writer | why no other writer has it |
//! | --- | --- | --- |
//! | `JOB/shared/VERTEX-SUBTASK-ATTEMPT-N` | the task of this attempt | an attempt's number is written to the log before it is deployed and never given out again; N counts within it |
//! | `JOB/chk-ID/_metadata` | the leader that reserved ID | ids are reserved in the log, by a command that names the epoch and is refused to an earlier one |
//! | `savepoint-JOB-RANDOM/…` | as above, in a folder for one request | 48 random bits, drawn by the leader that was asked |
//! | `blob/TENANT/KIND/DIGEST` | any leader | every writer writes the same bytes ([`crate::BlobStore`]) |
//!
//! A replaced leader, or a task of a lost TaskManager, may still write, but only under names that no other writer uses.
//! Such files have no effect, because a job is restored only through the pointer in the metadata log. The pointer is
//! written after its target and holds the target's length and checksum. The log refuses pointers from an earlier epoch.
//! Deletions are recorded in the log first, and names are never reused, so a late deletion removes only obsolete files.

mod create;
pub(crate) mod delete;
mod error;
pub(crate) mod metadata;
mod objects;
mod path;
mod ranged;
mod unfinished;
mod writer;

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, stream};
use millrace_protocol::StateBlob;
use object_store::local::LocalFileSystem;
use object_store::{ObjectStore, ObjectStoreExt};
use tokio::runtime::Handle;
use xxhash_rust::xxh3::xxh3_64;

use crate::StorageLocation;

pub use error::CheckpointStoreError;
pub(crate) use error::with_root_cause;
pub use metadata::METADATA_FILE;
pub use objects::StoredObject;
pub(crate) use path::StorePath;
pub use ranged::RangedFile;
pub(crate) use unfinished::remove_old;
pub use writer::CheckpointFileWriter;

/// A file of the store.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListedFile {
    /// Its path within the store.
    pub path: String,
    /// Its length in bytes.
    pub bytes: u64,
}

/// The files of a job's checkpoints, or of one savepoint. Clones share the store.
#[derive(Debug, Clone)]
pub struct CheckpointStore {
    location: StorageLocation,
    store: Arc<dyn ObjectStore>,
    /// Prefix of the store's keys.
    prefix: object_store::path::Path,
    /// Folder for temporary copies of S3 objects, used for ranged reads.
    scratch: Arc<Path>,
}

impl CheckpointStore {
    /// Opens the store in a local folder, and creates the folder if it is missing. The path must be absolute. Blocks.
    ///
    /// # Errors
    /// [`CheckpointStoreError::Folder`].
    pub fn create_local(folder: &Path) -> Result<Self, CheckpointStoreError> {
        create_folder_durably(folder).map_err(CheckpointStoreError::folder(folder))?;
        Self::open_local(folder)
    }

    /// Opens the store in an existing local folder, to restore a job from it. The path must be absolute. Blocks.
    ///
    /// # Errors
    /// [`CheckpointStoreError::Missing`] or [`CheckpointStoreError::Folder`].
    pub fn open_local(folder: &Path) -> Result<Self, CheckpointStoreError> {
        let failed = CheckpointStoreError::folder(folder);
        if !folder.is_absolute() {
            return Err(failed(io::Error::other("it must be an absolute path")));
        }
        match folder.metadata() {
            Ok(metadata) if metadata.is_dir() => {}
            Ok(_) => return Err(failed(io::ErrorKind::NotADirectory.into())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(CheckpointStoreError::Missing { path: folder.display().to_string() });
            }
            Err(error) => return Err(failed(error)),
        }
        // Files and their parent folders are synced before a write returns.
        let store = LocalFileSystem::new_with_prefix(folder).map_err(|cause| failed(io::Error::other(cause)))?;
        let location = StorageLocation::from(folder);
        let scratch = folder.into();
        Ok(Self { prefix: location.key(), location, store: Arc::new(store.with_fsync(true)), scratch })
    }

    pub(crate) fn of_s3(location: StorageLocation, store: Arc<dyn ObjectStore>, scratch: &Path) -> Self {
        Self { prefix: location.key(), location, store, scratch: scratch.into() }
    }

    pub fn location(&self) -> &StorageLocation {
        &self.location
    }

    /// Returns the full name of a file, for messages.
    pub fn full_name(&self, path: &str) -> String {
        self.location.join(path).to_string()
    }

    fn name_of(&self, path: &StorePath) -> String {
        self.full_name(path.as_str())
    }

    fn key(&self, path: &StorePath) -> object_store::path::Path {
        self.prefix.parts().chain(path.location().parts()).collect()
    }

    pub fn is_local(&self) -> bool {
        matches!(self.location, StorageLocation::Local(_))
    }

    /// Starts writing a file. A blocking thread can drive the writer with `Handle::block_on`.
    ///
    /// # Errors
    /// [`CheckpointStoreError::BadPath`].
    pub async fn begin(&self, path: &str) -> Result<CheckpointFileWriter, CheckpointStoreError> {
        Ok(CheckpointFileWriter::new(self.clone(), StorePath::parse(path)?))
    }

    /// Writes a file of these chunks and returns its description. The file is then durable.
    ///
    /// # Errors
    /// [`CheckpointStoreError::BadPath`], or as [`CheckpointFileWriter::finish`].
    pub async fn write(
        &self,
        path: &str,
        chunks: impl IntoIterator<Item = Bytes, IntoIter: Send> + Send,
    ) -> Result<StateBlob, CheckpointStoreError> {
        let mut writer = self.begin(path).await?;
        let chunks = chunks.into_iter();
        for chunk in chunks {
            writer.append(chunk).await?;
        }
        writer.finish().await
    }

    /// Reads a whole file, and verifies its length and checksum.
    ///
    /// # Errors
    /// [`CheckpointStoreError::BadPath`], [`CheckpointStoreError::Missing`], [`CheckpointStoreError::Damaged`] or
    /// [`CheckpointStoreError::Read`].
    pub async fn read(&self, path: &str, bytes: u64, checksum: u64) -> Result<Bytes, CheckpointStoreError> {
        let path = StorePath::parse(path)?;
        let file = self.name_of(&path);
        let content = self.read_at_most(&path, |found| ranged::check_length(&file, bytes, found)).await?;
        ranged::check_length(&file, bytes, content.len() as u64)?;
        let checked = content.clone();
        let found = tokio::task::spawn_blocking(move || xxh3_64(&checked)).await;
        ranged::check_checksum(&file, checksum, found.map_err(|_| CheckpointStoreError::Closed)?)?;
        Ok(content)
    }

    /// Reads a state blob, which is either inline or in a file.
    ///
    /// # Errors
    /// As [`CheckpointStore::read`].
    pub async fn read_blob(&self, blob: &StateBlob) -> Result<Bytes, CheckpointStoreError> {
        match blob {
            StateBlob::Inline(bytes) => Ok(bytes.clone()),
            StateBlob::File { path, bytes, checksum } => self.read(path, *bytes, *checksum).await,
        }
    }

    /// Opens a file for ranged reads, after verifying its length and checksum in one pass. The open file stays readable
    /// even if it is deleted. Blocks: call this on a blocking thread of a runtime.
    ///
    /// # Errors
    /// As [`CheckpointStore::read`]; [`CheckpointStoreError::Scratch`].
    pub fn open_ranged(&self, path: &str, bytes: u64, checksum: u64) -> Result<RangedFile, CheckpointStoreError> {
        let path = StorePath::parse(path)?;
        if let StorageLocation::Local(folder) = &self.location {
            return RangedFile::open(&folder.join(path.as_str()), bytes, checksum);
        }
        let runtime = Handle::try_current().map_err(|_| CheckpointStoreError::Closed)?;
        let described = (self.name_of(&path), bytes, checksum);
        runtime.block_on(RangedFile::fetch(self.store.as_ref(), &self.key(&path), described, &self.scratch))
    }

    /// Like [`CheckpointStore::open_ranged`], but verifies only the length. `None` unless the store is a local folder.
    ///
    /// # Errors
    /// As [`CheckpointStore::read`].
    pub fn open_in_place(&self, path: &str, bytes: u64) -> Result<Option<RangedFile>, CheckpointStoreError> {
        let (path, StorageLocation::Local(folder)) = (StorePath::parse(path)?, &self.location) else { return Ok(None) };
        RangedFile::open_unverified(&folder.join(path.as_str()), bytes).map(Some)
    }

    /// Reads a range of a file, and verifies only the file's length.
    ///
    /// # Errors
    /// As [`CheckpointStore::read`].
    pub async fn read_range(&self, path: &str, bytes: u64, range: Range<u64>) -> Result<Bytes, CheckpointStoreError> {
        let path = StorePath::parse(path)?;
        ranged::fetch_range(self.store.as_ref(), &self.key(&path), &self.name_of(&path), bytes, range).await
    }

    /// Deletes these files and any unfinished versions of them. Ignores missing files, and continues after a failed
    /// deletion.
    ///
    /// # Errors
    /// [`CheckpointStoreError::BadPath`], and then nothing is deleted; or the first [`CheckpointStoreError::Delete`].
    pub async fn delete(&self, paths: impl IntoIterator<Item = impl AsRef<str>>) -> Result<(), CheckpointStoreError> {
        let paths = paths.into_iter().map(|path| StorePath::parse(path.as_ref()));
        let paths = paths.collect::<Result<Vec<_>, _>>()?;
        self.delete_unfinished(&paths).await?;
        let locations = stream::iter(paths.iter().map(|path| Ok(self.key(path))).collect::<Vec<_>>()).boxed();
        // Results come in the order of the paths.
        let results: Vec<_> = self.store.delete_stream(locations).collect().await;
        for (path, result) in paths.iter().zip(results) {
            match result {
                Ok(_) | Err(object_store::Error::NotFound { .. }) => {}
                Err(cause) => {
                    return Err(CheckpointStoreError::Delete { path: self.name_of(path), cause: Box::new(cause) });
                }
            }
        }
        Ok(())
    }

    /// Lists the files below a folder of the store, or all files if `None`, in the order of their paths. Files that are
    /// being written are not listed. A missing folder has no files.
    ///
    /// # Errors
    /// [`CheckpointStoreError::BadPath`] or [`CheckpointStoreError::List`].
    pub async fn list(&self, folder: Option<&str>) -> Result<Vec<ListedFile>, CheckpointStoreError> {
        let objects = self.objects(folder).await?.into_iter();
        let mut files: Vec<_> = objects.map(|StoredObject { path, bytes, .. }| ListedFile { path, bytes }).collect();
        files.sort();
        Ok(files)
    }

    async fn delete_unfinished(&self, paths: &[StorePath]) -> Result<(), CheckpointStoreError> {
        let StorageLocation::Local(folder) = &self.location else { return Ok(()) };
        let files: Vec<_> = paths.iter().map(|path| folder.join(path.as_str())).collect();
        let deleting = move || {
            files.into_iter().try_for_each(|file| {
                let failed = |cause| CheckpointStoreError::Delete { path: file.display().to_string(), cause };
                unfinished::remove(&file).map_err(|cause| failed(Box::new(cause)))
            })
        };
        tokio::task::spawn_blocking(deleting).await.unwrap_or(Err(CheckpointStoreError::Closed))
    }

    /// Lists the unfinished files in a folder of the store, by their final paths.
    ///
    /// # Errors
    /// [`CheckpointStoreError::BadPath`] or [`CheckpointStoreError::List`].
    pub async fn list_unfinished(&self, folder: &str) -> Result<Vec<String>, CheckpointStoreError> {
        let path = StorePath::parse(folder)?;
        let StorageLocation::Local(root) = &self.location else { return Ok(Vec::new()) };
        let below = root.join(path.as_str());
        let listed = tokio::task::spawn_blocking(move || unfinished::list(&below)).await;
        let names = listed
            .map_err(|_| CheckpointStoreError::Closed)?
            .map_err(|cause| CheckpointStoreError::List { path: self.name_of(&path), cause: Box::new(cause) })?;
        Ok(names.into_iter().map(|name| format!("{folder}/{name}")).collect())
    }

    /// Returns the sorted names of the store's top-level folders. A folder may still be listed for a while after its
    /// last file was deleted.
    ///
    /// # Errors
    /// [`CheckpointStoreError::List`].
    pub async fn folders(&self) -> Result<Vec<String>, CheckpointStoreError> {
        let listed = self.store.list_with_delimiter(Some(&self.prefix)).await;
        let listed = listed.map_err(|cause| self.unlisted(None, cause))?;
        let names = listed.common_prefixes.iter().filter_map(|path| path.filename().map(str::to_owned));
        let mut names: Vec<String> = names.collect();
        names.sort();
        Ok(names)
    }

    fn unlisted(&self, folder: Option<&StorePath>, cause: object_store::Error) -> CheckpointStoreError {
        let path = folder.map_or_else(|| self.location.to_string(), |folder| self.name_of(folder));
        CheckpointStoreError::List { path, cause: Box::new(cause) }
    }

    /// Deletes a folder of the store with everything below it, unfinished files of dead writers included. A missing
    /// folder is not an error.
    ///
    /// # Errors
    /// [`CheckpointStoreError::BadPath`] or [`CheckpointStoreError::Delete`].
    pub async fn delete_folder(&self, folder: &str) -> Result<(), CheckpointStoreError> {
        let path = StorePath::parse(folder)?;
        let location = self.location.join(path.as_str());
        match &location {
            StorageLocation::Local(folder) => delete::delete_local(folder).await,
            StorageLocation::S3 { .. } => delete::delete_below(self.store.clone(), &location, self.key(&path)).await,
        }
    }

    /// Writes the metadata of the checkpoint in `folder`. For a savepoint, pass `None` to write to the store's root.
    /// When this returns, the metadata is durable.
    ///
    /// # Errors
    /// As [`CheckpointStore::write`].
    pub async fn write_metadata(&self, folder: Option<&str>, payload: Bytes) -> Result<(), CheckpointStoreError> {
        let [head, payload, tail] = metadata::encode(payload);
        self.write(&metadata::path(folder), [head, payload, tail]).await.map(|_| ())
    }

    /// Reads the payload that [`CheckpointStore::write_metadata`] wrote.
    ///
    /// # Errors
    /// As [`CheckpointStore::read`].
    pub async fn read_metadata(&self, folder: Option<&str>) -> Result<Bytes, CheckpointStoreError> {
        let path = StorePath::parse(&metadata::path(folder))?;
        let file = self.name_of(&path);
        let damaged = |reason| CheckpointStoreError::Damaged { path: file.clone(), reason };
        let content = self.read_at_most(&path, |found| metadata::check_length(found).map_err(damaged)).await?;
        metadata::decode(&content).map_err(damaged)
    }

    /// Reads a file if `check_length` accepts its length.
    async fn read_at_most(
        &self,
        path: &StorePath,
        check_length: impl FnOnce(u64) -> Result<(), CheckpointStoreError>,
    ) -> Result<Bytes, CheckpointStoreError> {
        let failed = |cause| CheckpointStoreError::read(self.name_of(path), cause);
        let found = self.store.get(&self.key(path)).await.map_err(failed)?;
        check_length(found.meta.size)?;
        found.bytes().await.map_err(failed)
    }
}

/// Creates a folder and its parents, and syncs them so that they survive a machine crash.
fn create_folder_durably(folder: &Path) -> io::Result<()> {
    if folder.is_dir() {
        return Ok(());
    }
    let parent = folder.parent().filter(|parent| !parent.as_os_str().is_empty());
    if let Some(parent) = parent {
        create_folder_durably(parent)?;
    }
    match fs::create_dir(folder) {
        // If the name exists, either another process created the folder, or a file has that name. Opening the store
        // detects the latter.
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    parent.map_or(Ok(()), |parent| File::open(parent)?.sync_all())
}
