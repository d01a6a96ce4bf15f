//! One member's redb file: its vote, its log, and its newest snapshot of the state.
//!
//! Tables: `meta` has the version of the format, the owner of the file, the vote, the last purged entry and the
//! snapshot's header; `log` has the entries by index; `snapshot` has the pieces of the state by generation. Each change
//! is one transaction, which is on disk when the call returns.

mod copy;
mod counting;
mod create;
mod load;
mod sealed;
mod snapshot;
mod write;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, PoisonError, RwLock};

use millrace_metadata_core::MetadataState;
use redb::backends::FileBackend;
use redb::{Database, StorageBackend, TableDefinition, WriteTransaction};

pub(crate) use copy::{FileCopy, ReplaceError, discard_copy};
use counting::Counting;
#[cfg(test)]
pub(crate) use create::{create_on, unfinished};
pub(crate) use load::read_entries;
pub(crate) use snapshot::{PIECE_BYTES, decode_state, read_snapshot_bytes};
pub(crate) use write::{Write, WriteError};

use crate::error::MetadataError;
use crate::options::MetadataOptions;
use crate::types::{LogId, SnapshotMeta, Vote};

const META: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("meta");
const LOG: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("log");
const SNAPSHOT: TableDefinition<'_, (u64, u64), &[u8]> = TableDefinition::new("snapshot");

const FORMAT_KEY: &str = "format";
const MEMBER_KEY: &str = "member";
const VOTE_KEY: &str = "vote";
const COMMITTED_KEY: &str = "committed";
const PURGED_KEY: &str = "purged";
const SNAPSHOT_KEY: &str = "snapshot";
const LEADER_TIMEOUT_KEY: &str = "leader-timeout";

/// Positions of the records in `meta`, which are part of their checksums.
const VOTE_PLACE: u64 = 1;
const COMMITTED_PLACE: u64 = 2;
const PURGED_PLACE: u64 = 3;
const SNAPSHOT_PLACE: u64 = 4;
const MEMBER_PLACE: u64 = 5;
const LEADER_TIMEOUT_PLACE: u64 = 6;

/// The version of the table layout. Version 1 stored no vote and no members.
const FORMAT: u8 = 2;

/// An open file. Reads do not wait for writes.
#[derive(Debug, Clone)]
pub(crate) struct Store {
    /// A copy can take its place.
    db: Arc<RwLock<Arc<Database>>>,
    pub(crate) path: PathBuf,
    /// How often the file was synced since it was opened.
    pub(crate) syncs: Arc<AtomicU64>,
}

/// The contents of the file when it was opened.
#[derive(Debug, Clone, Default)]
pub(crate) struct Loaded {
    pub(crate) vote: Option<Vote>,
    /// The election timeout of the leader that this member last followed; 0 if there was none.
    pub(crate) leader_timeout_ms: u64,
    pub(crate) committed: Option<LogId>,
    pub(crate) purged: Option<LogId>,
    /// The newest entry of the log, or the last purged one.
    pub(crate) last: Option<LogId>,
    /// Size of the log's entries, in bytes.
    pub(crate) log_bytes: u64,
    pub(crate) snapshot: Option<SnapshotMeta>,
    pub(crate) snapshot_bytes: u64,
    /// The generation of the snapshot's pieces.
    pub(crate) generation: u64,
    /// The state of the snapshot, or an empty one without a snapshot.
    pub(crate) state: MetadataState,
}

impl Store {
    /// Opens or creates the file, and returns its contents.
    pub(crate) fn open(options: &MetadataOptions) -> Result<(Self, Loaded), MetadataError> {
        let path = &options.path;
        let failed = |cause: redb::Error| MetadataError::while_opening(path, cause);
        if !path.try_exists().map_err(|cause| failed(cause.into()))? {
            return create::create_file(options);
        }
        let file = File::options().read(true).write(true).open(path).map_err(|cause| failed(cause.into()))?;
        if file.metadata().map_err(|cause| failed(cause.into()))?.len() == 0 {
            // redb would silently create a new store in an empty file.
            return Err(MetadataError::corrupt(path, "it is empty"));
        }
        let backend = FileBackend::new(file).map_err(|cause| failed(cause.into()))?;
        Self::open_on(backend, options)
    }

    /// Opens the store in `backend`, which takes the place of the file.
    pub(crate) fn open_on(
        backend: impl StorageBackend,
        options: &MetadataOptions,
    ) -> Result<(Self, Loaded), MetadataError> {
        let syncs = Arc::default();
        let db = builder(options).create_with_backend(Counting::new(backend, Arc::clone(&syncs)));
        Self::load(db.map_err(|cause| MetadataError::while_opening(&options.path, cause))?, options, syncs)
    }

    /// Writes before the thread of `disk.rs` runs.
    pub(crate) fn write_at_start(&self, write: &Write) -> Result<(), MetadataError> {
        self.write(write).map_err(|cause| match cause {
            WriteError::Encode(cause) => MetadataError::Internal(format!("encoding: {cause}")),
            WriteError::Write(cause) => MetadataError::WriteFailed { path: self.path.clone(), cause: Arc::new(cause) },
        })
    }

    /// Returns the current database. Keep it for as long as one of its transactions is in use.
    pub(crate) fn db(&self) -> Arc<Database> {
        Arc::clone(&self.db.read().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

/// Begins a transaction that commits in two phases. redb then reports a damaged newest commit, instead of falling back
/// to the one before and losing acknowledged commands.
fn begin(db: &Database) -> Result<WriteTransaction, redb::Error> {
    let mut txn = db.begin_write()?;
    txn.set_two_phase_commit(true);
    Ok(txn)
}

fn builder(options: &MetadataOptions) -> redb::Builder {
    let mut builder = Database::builder();
    builder.set_cache_size(options.cache_bytes);
    // The file is small. A full check finds damage that would otherwise cause a panic or go unnoticed.
    builder.set_check_integrity_on_open(true);
    builder
}
