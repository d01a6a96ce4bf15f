//! A savepoint as one ZIP archive, in an unnamed temporary file.
//!
//! Invariants:
//! - An archive is untrusted. Its entries are only looked up by the names that its metadata has; none is created by
//!   its own name, and none is inflated beyond the length that the metadata states.
//! - The ZIP library blocks. It runs on a thread of its own, since the store needs the runtime's blocking threads.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Seek, Write};
use std::path::Path;

use bytes::Bytes;
use futures::TryStreamExt;
use millrace_protocol::StateBlob;
use millrace_types::format_bytes;
use tokio::sync::{mpsc, oneshot};
use zip::read::{ArchiveOffset, Config, OwnedZipFileEntry, ZipReadOptions};
use zip::unstable::read::ZipIterable;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use crate::checkpoint::metadata;
use crate::{CheckpointStore, CheckpointStoreError, METADATA_FILE};

/// Maximum number of entries of an archive.
const ENTRIES_MAX: usize = 100_000;

/// Maximum length of an entry's name, in bytes.
const DESCRIPTION_BYTES_MAX: u64 = 1_024;

/// Maximum length of an archive's metadata, in bytes.
const METADATA_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Size of the chunks in which files are copied, and how many may wait.
const CHUNK_BYTES: u64 = 1024 * 1024;
const CHUNKS_MAX: usize = 2;

/// The room that temporary files leave on their disk, which the metadata log may share.
const SCRATCH_RESERVE_BYTES: u64 = 256 * 1024 * 1024;

#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error(
        "the archive is not a complete savepoint: {0}; upload an archive created by `millrace savepoints download`"
    )]
    Invalid(String),
    #[error("the JobManager cannot store the archive on its disk (see data.dir): {0}")]
    Scratch(#[from] io::Error),
    #[error(transparent)]
    Store(#[from] CheckpointStoreError),
}

fn invalid(reason: impl std::fmt::Display) -> ArchiveError {
    ArchiveError::Invalid(reason.to_string())
}

/// Checks that so many more bytes fit into the folder for temporary files.
///
/// # Errors
/// If they do not.
pub fn check_scratch_room(scratch: &Path, bytes: u64) -> Result<(), ArchiveError> {
    let disk = rustix::fs::statvfs(scratch).map_err(io::Error::from)?;
    let room = disk.f_bavail.saturating_mul(disk.f_frsize).saturating_sub(SCRATCH_RESERVE_BYTES);
    if bytes > room {
        return Err(io::Error::other(format!("only {} of space is available", format_bytes(room))).into());
    }
    Ok(())
}

fn on_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ArchiveError> + Send + 'static,
) -> impl Future<Output = Result<T, ArchiveError>> {
    let (sender, result) = oneshot::channel();
    let started = std::thread::Builder::new().name("archive".to_owned()).spawn(move || drop(sender.send(work())));
    async move {
        started?;
        result.await.map_err(io::Error::other)?
    }
}

enum Piece {
    Begin(String),
    Content(Bytes),
}

/// Writes the metadata of a savepoint and these files of it to an archive. Returns the archive, rewound.
///
/// # Errors
/// If a file cannot be read, or the archive cannot be written.
pub async fn pack_savepoint(store: &CheckpointStore, files: Vec<String>, scratch: &Path) -> Result<File, ArchiveError> {
    let (pieces, mut arriving) = mpsc::channel(CHUNKS_MAX);
    let scratch = scratch.to_owned();
    let packed = on_thread(move || {
        let mut zip = ZipWriter::new(BufWriter::new(tempfile::tempfile_in(scratch)?));
        let options = SimpleFileOptions::default().compression_method(CompressionMethod::Stored).large_file(true);
        while let Some(piece) = arriving.blocking_recv() {
            match piece {
                Piece::Begin(name) => zip.start_file(name, options).map_err(io::Error::other)?,
                Piece::Content(bytes) => zip.write_all(&bytes)?,
            }
        }
        let mut file = zip.finish().map_err(io::Error::other)?.into_inner().map_err(io::Error::other)?;
        file.rewind()?;
        Ok(file)
    });
    // A send fails only if the thread has failed, whose error is the one to report.
    'files: for path in std::iter::once(METADATA_FILE.to_owned()).chain(files) {
        let mut chunks = store.read_chunks(&path).await?;
        let mut piece = Some(Piece::Begin(path));
        while let Some(next) = piece {
            if pieces.send(next).await.is_err() {
                break 'files;
            }
            piece = chunks.try_next().await?.map(Piece::Content);
        }
    }
    drop(pieces);
    packed.await
}

/// An uploaded archive whose directory and metadata were read.
pub struct SavepointArchive {
    file: BufReader<File>,
    /// The entries other than the metadata, by their paths in the savepoint.
    entries: BTreeMap<String, OwnedZipFileEntry>,
    payload: Bytes,
}

impl SavepointArchive {
    /// Reads an archive's directory and metadata. The savepoint may lie in a folder of the archive.
    ///
    /// # Errors
    /// [`ArchiveError::Invalid`] or [`ArchiveError::Scratch`].
    pub async fn open(file: File) -> Result<Self, ArchiveError> {
        on_thread(move || {
            let mut file = BufReader::new(file);
            let all = directory(&mut file)?;
            let folder = all.keys().find_map(|name| name.strip_suffix(METADATA_FILE)).unwrap_or_default().to_owned();
            let within = |(name, entry): (String, _)| (name.strip_prefix(&folder).unwrap_or(&name).to_owned(), entry);
            let mut entries: BTreeMap<_, _> = all.into_iter().map(within).collect();
            let entry = entries.remove(METADATA_FILE).ok_or_else(|| invalid("it has no _metadata"))?;
            let mut content = Vec::new();
            let reader = entry.as_ref().with_reader(&mut file, ZipReadOptions::new()).map_err(invalid)?;
            if reader.take(METADATA_BYTES_MAX + 1).read_to_end(&mut content).map_err(invalid)? as u64
                > METADATA_BYTES_MAX
            {
                return Err(invalid(format!("its _metadata is larger than {}", format_bytes(METADATA_BYTES_MAX))));
            }
            let payload =
                metadata::decode(&content.into()).map_err(|why| invalid(format!("_metadata is damaged: {why}")))?;
            Ok(Self { file, entries, payload })
        })
        .await
    }

    /// Returns the payload of the metadata.
    pub fn metadata(&self) -> &Bytes {
        &self.payload
    }

    /// Writes the savepoint to a store, its metadata last. `files` has the length and checksum of each file that the
    /// metadata names.
    ///
    /// # Errors
    /// If the archive has other files than these, or the store fails. The caller then deletes the store's folder.
    pub async fn unpack(
        self,
        files: BTreeMap<String, (u64, u64)>,
        store: &CheckpointStore,
    ) -> Result<(), ArchiveError> {
        let Self { mut file, mut entries, payload } = self;
        if let Some(stray) = entries.keys().find(|name| !files.contains_key(*name)) {
            return Err(invalid(format!("its file {stray:?} is not listed in its metadata")));
        }
        for (path, (bytes, checksum)) in files {
            let entry = entries.remove(&path).ok_or_else(|| invalid(format!("its file {path:?} is missing")))?;
            let mut writer = store.begin(&path).await.map_err(invalid)?;
            let (chunks, mut arriving) = mpsc::channel(CHUNKS_MAX);
            let inflated = on_thread(move || inflate(&entry, &mut file, bytes, &chunks).map(|()| file));
            while let Some(chunk) = arriving.recv().await {
                writer.append(chunk).await?;
            }
            file = inflated.await?;
            if writer.finish().await? != (StateBlob::File { path: path.clone(), bytes, checksum }) {
                return Err(invalid(format!("its file {path:?} does not have the expected length and checksum")));
            }
        }
        Ok(store.write_metadata(None, payload).await?)
    }
}

fn directory(file: &mut BufReader<File>) -> Result<BTreeMap<String, OwnedZipFileEntry>, ArchiveError> {
    let mut zip = ZipIterable::try_new(file, Config { archive_offset: ArchiveOffset::Known(0) }).map_err(invalid)?;
    if zip.len() > ENTRIES_MAX {
        return Err(invalid(format!("it has more than {ENTRIES_MAX} entries")));
    }
    let mut entries = BTreeMap::new();
    let mut previous_start = None;
    for entry in zip.files().map_err(invalid)? {
        let entry = entry.map_err(invalid)?;
        let name = String::from_utf8_lossy(entry.name_raw()).into_owned();
        let start = entry.central_header_start();
        if previous_start.replace(start).is_some_and(|previous| start.abs_diff(previous) > DESCRIPTION_BYTES_MAX) {
            return Err(invalid("an entry's header is too long"));
        }
        if !entry.is_dir() && entries.insert(name.clone(), OwnedZipFileEntry::from(entry)).is_some() {
            return Err(invalid(format!("it has {name:?} twice")));
        }
    }
    Ok(entries)
}

/// Sends the content of an entry, and one byte more than expected if it is longer.
fn inflate(
    entry: &OwnedZipFileEntry,
    file: &mut BufReader<File>,
    bytes: u64,
    chunks: &mpsc::Sender<Bytes>,
) -> Result<(), ArchiveError> {
    let mut reader =
        entry.as_ref().with_reader(file, ZipReadOptions::new()).map_err(invalid)?.take(bytes.saturating_add(1));
    loop {
        let mut chunk = Vec::new();
        let length = reader.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk).map_err(invalid)?;
        if length == 0 || chunks.blocking_send(chunk.into()).is_err() {
            return Ok(());
        }
    }
}
