//! The state machine that Raft drives: it applies committed entries.
//!
//! Invariants:
//! - Readers see committed commands only.
//! - The state is in memory. On disk are the newest snapshot and the log after it.

use std::io::Cursor;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use millrace_metadata_core::{Command, MetadataState};
use millrace_types::VersionRange;
use openraft::entry::EntryPayload;
use openraft::storage::{RaftSnapshotBuilder, RaftStateMachine, Snapshot};
use openraft::{AnyError, OptionalSend, StorageError, StorageIOError};
use tokio::sync::{Mutex, watch};

use crate::disk::Disk;
use crate::error::MetadataError;
use crate::options::MetadataOptions;
use crate::store::{Loaded, PIECE_BYTES, Write, decode_state, discard_copy, read_snapshot_bytes};
use crate::types::{Answers, Entry, LogId, MemberId, RaftTypes, SnapshotMeta, StoredMembership};

type Result<T> = std::result::Result<T, StorageError<MemberId>>;

/// Number of snapshot pieces per transaction. Limits how long log entries wait for the disk.
const PIECES_PER_WRITE: usize = 16;

/// Writes snapshots, one at a time.
#[derive(Debug)]
pub(crate) struct Snapshots {
    disk: Disk,
    /// The generation of the last written snapshot.
    generation: Mutex<u64>,
    /// The newest entry that a snapshot on disk includes.
    covered: watch::Sender<Option<LogId>>,
    bytes: AtomicU64,
}

impl Snapshots {
    pub(crate) fn new(disk: Disk, loaded: &Loaded) -> Self {
        let covered = loaded.snapshot.as_ref().and_then(|snapshot| snapshot.last_log_id);
        let generation = Mutex::new(loaded.generation);
        let bytes = AtomicU64::new(loaded.snapshot_bytes);
        Self { disk, generation, covered: watch::channel(covered).0, bytes }
    }

    /// Watches the newest entry that a snapshot on disk includes.
    pub(crate) fn covered(&self) -> watch::Receiver<Option<LogId>> {
        self.covered.subscribe()
    }

    /// Returns the size of the newest snapshot.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Replaces the file with a copy of its live contents.
    pub(crate) async fn rewrite_file(&self, options: &MetadataOptions) -> std::result::Result<(), String> {
        // The snapshot is most of the file. While it cannot change, it is copied without holding up the log.
        let _no_snapshots = self.generation.lock().await;
        let (store, options) = (self.disk.store.clone(), options.clone());
        let copied = tokio::task::spawn_blocking(move || store.begin_copy(&options)).await;

        let outcome = match copied {
            Ok(Ok(copy)) => self.disk.replace(copy).await.map_err(|error| error.to_string()),
            Ok(Err(error)) => Err(error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        outcome.inspect_err(|_| discard_copy(self.disk.store.path()))
    }

    /// Writes a snapshot unless a newer one exists. Raft may install a newer snapshot while this one is being built.
    async fn write(&self, meta: &SnapshotMeta, bytes: &[u8]) -> std::result::Result<(), MetadataError> {
        let mut generation = self.generation.lock().await;
        if meta.last_log_id < *self.covered.borrow() {
            return Ok(());
        }
        *generation += 1;
        let mut first = 0;
        for some in bytes.chunks(PIECES_PER_WRITE * PIECE_BYTES) {
            self.disk.write(Write::pieces(*generation, first, some)).await?;
            first += some.len().div_ceil(PIECE_BYTES) as u64;
        }
        self.disk.write(Write::snapshot(*generation, meta.clone(), bytes)).await?;
        self.bytes.store(bytes.len() as u64, Ordering::Relaxed);
        self.covered.send_replace(meta.last_log_id);
        tracing::debug!(last = ?meta.last_log_id, bytes = bytes.len(), "wrote a snapshot of the metadata");
        Ok(())
    }
}

/// The state machine of one member.
#[derive(Debug)]
pub(crate) struct Machine {
    disk: Disk,
    snapshots: Arc<Snapshots>,
    state: MetadataState,
    applied: Option<LogId>,
    membership: StoredMembership,
    published: watch::Sender<Arc<MetadataState>>,
    versions: VersionRange,
    /// An entry from which on the state lacks every tenant that was removed.
    removals_until: watch::Sender<Option<LogId>>,
}

impl Machine {
    pub(crate) fn new(
        disk: Disk,
        snapshots: Arc<Snapshots>,
        loaded: Loaded,
        published: watch::Sender<Arc<MetadataState>>,
        versions: VersionRange,
    ) -> Self {
        let Loaded { snapshot, state, .. } = loaded;
        let (applied, membership) = snapshot.map(|meta| (meta.last_log_id, meta.last_membership)).unwrap_or_default();
        published.send_replace(Arc::new(state.clone()));
        let removals_until = watch::Sender::new(None);
        let machine = Self { disk, snapshots, state, applied, membership, published, versions, removals_until };
        machine.note_removals_in_snapshot();
        machine
    }

    /// Watches the entry up to which the file may have data of removed tenants.
    pub(crate) fn removals(&self) -> watch::Receiver<Option<LogId>> {
        self.removals_until.subscribe()
    }

    /// A snapshot does not say whether the file was rewritten since its tenants were removed.
    fn note_removals_in_snapshot(&self) {
        if !self.state.removed_tenants().is_empty() {
            self.removals_until.send_replace(self.applied);
        }
    }

    /// Ends this member if the cluster's version is beyond it. It would skip fields that it does not know, and so get
    /// another state than the others.
    fn check_version(&self) -> Result<()> {
        self.versions.admit(self.versions.spoken(self.state.version())).map_err(|why| {
            StorageIOError::write_state_machine(&self.disk.fail(MetadataError::OtherRelease(why))).into()
        })
    }

    fn apply_entry(&mut self, entry: Entry) -> Answers {
        self.applied = Some(entry.log_id);
        match entry.payload {
            EntryPayload::Blank => Answers::default(),
            EntryPayload::Membership(membership) => {
                self.membership = StoredMembership::new(Some(entry.log_id), membership);
                Answers::default()
            }
            EntryPayload::Normal(batch) => {
                if batch.commands.iter().any(|proposed| matches!(proposed.command, Command::RemoveTenant { .. })) {
                    self.removals_until.send_replace(self.applied);
                }
                let commands = batch.commands.into_iter();
                let of_commands = commands.map(|proposed| self.state.apply_in(proposed.epoch, proposed.command));
                Answers { of_commands: of_commands.collect() }
            }
        }
    }
}

impl RaftStateMachine<RaftTypes> for Machine {
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership)> {
        self.check_version()?;
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Answers>>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        if let Some(cause) = self.disk.fault.cause() {
            // After a failed write the state of the file is unknown, so no more entries are applied.
            return Err(StorageIOError::write_state_machine(&cause).into());
        }
        let answers: Vec<Answers> = entries.into_iter().map(|entry| self.apply_entry(entry)).collect();
        self.check_version()?;
        if answers.iter().flat_map(|answers| &answers.of_commands).flatten().any(|applied| applied.changed) {
            self.published.send_replace(Arc::new(self.state.clone()));
        }
        Ok(answers)
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder {
            snapshots: Arc::clone(&self.snapshots),
            state: self.state.clone(),
            applied: self.applied,
            membership: self.membership.clone(),
        }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: Box<Cursor<Vec<u8>>>) -> Result<()> {
        let failed = |cause: &MetadataError| StorageIOError::write_snapshot(Some(meta.signature()), cause);
        let bytes = snapshot.into_inner();
        let state = decode_state(&bytes).map_err(|what| {
            let cause = MetadataError::Internal(format!("another member sent an unreadable snapshot: {what}"));
            failed(&self.disk.fail(cause))
        })?;
        self.snapshots.write(meta, &bytes).await.map_err(|cause| failed(&self.disk.fail(cause)))?;
        self.state = state;
        self.check_version()?;
        self.applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        self.note_removals_in_snapshot();
        self.published.send_replace(Arc::new(self.state.clone()));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<RaftTypes>>> {
        let found = read_snapshot_bytes(&self.disk.store);
        let found = found.map_err(|cause| StorageIOError::read_snapshot(None, &self.disk.fail(cause)))?;
        Ok(found.map(|(meta, bytes)| Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) }))
    }
}

/// Takes a snapshot of the state at the time this builder was created.
#[derive(Debug)]
pub(crate) struct Builder {
    snapshots: Arc<Snapshots>,
    state: MetadataState,
    applied: Option<LogId>,
    membership: StoredMembership,
}

impl RaftSnapshotBuilder<RaftTypes> for Builder {
    async fn build_snapshot(&mut self) -> Result<Snapshot<RaftTypes>> {
        let state = self.state.clone();
        // Encoding a large state takes a while and must not delay elections.
        let encoded = tokio::task::spawn_blocking(move || encode_state(&state)).await;
        let encoded = encoded.unwrap_or_else(|_| Err("its serialization panicked".to_owned()));
        let failed = |cause: MetadataError| {
            let cause = self.snapshots.disk.fail(cause);
            StorageIOError::write_snapshot(None, AnyError::new(&cause))
        };
        let bytes =
            encoded.map_err(|what| failed(MetadataError::Internal(format!("a snapshot of the state: {what}"))))?;
        let last_log_id = self.applied;
        let last_membership = self.membership.clone();
        let snapshot_id = last_log_id.map_or_else(|| "0".to_owned(), |id| format!("{}-{}", id.leader_id, id.index));
        let meta = SnapshotMeta { last_log_id, last_membership, snapshot_id };
        self.snapshots.write(&meta, &bytes).await.map_err(failed)?;
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) })
    }
}

/// Encodes a state, then checks that the bytes decode to the same state and that its invariants hold. A snapshot must
/// pass this check before it is stored, is sent to other members, or replaces log entries.
pub(crate) fn encode_state(state: &MetadataState) -> std::result::Result<Vec<u8>, String> {
    let bytes = crate::record::encode_payload(state).map_err(|cause| cause.to_string())?;
    let read = decode_state(&bytes)?;
    if read == *state { Ok(bytes) } else { Err("it would decode to a different state".to_owned()) }
}
