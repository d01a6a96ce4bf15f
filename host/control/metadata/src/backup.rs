//! Backups of the state, and new groups of one that begin with such a state.
//!
//! A backup is [`MAGIC`] and one record with the state. It has nothing of Raft: no members, no log, no votes.
//!
//! Invariants:
//! - A restore destroys nothing: an existing file is kept under another name.
//! - The new file appears only when it is complete, and after its marker ([`restore_marker`]).

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};

use millrace_metadata_core::MetadataState;
use millrace_types::Timestamp;
use openraft::{CommittedLeaderId, EntryPayload, Membership};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::MetadataError;
use crate::machine::encode_state;
use crate::options::MetadataOptions;
use crate::record;
use crate::store::{Store, Write, read_entries};
use crate::types::{LogId, MemberAddresses, MemberId, SnapshotMeta, StoredMembership, Vote};

const MAGIC: &[u8] = b"Millrace backup\n";

/// The beginning of a redb file.
const REDB_MAGIC: &[u8] = b"redb";

/// The position of records outside a member's file, which is part of their checksums.
const OUTSIDE_PLACE: u64 = u64::MAX;

/// Encodes a value for a file outside the log, with the version and the checksum of the log's records.
///
/// # Errors
/// If the value cannot be encoded.
pub fn seal<T: Serialize>(value: &T) -> Result<Vec<u8>, String> {
    record::encode(OUTSIDE_PLACE, value).map_err(|cause| cause.to_string())
}

/// Decodes what [`seal`] has encoded.
///
/// # Errors
/// If the bytes are damaged, or of a version that this release cannot read.
pub fn unseal<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    record::decode(OUTSIDE_PLACE, bytes).map_err(|cause| cause.to_string())
}

/// Returns the file whose existence says that the metadata file was restored, and that no leader has caught up since.
pub fn restore_marker(file: &Path) -> PathBuf {
    file.with_added_extension("restored")
}

/// A state that a new group can begin with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backup {
    pub state: MetadataState,
    /// The member whose file the state is from, with its addresses.
    pub member: Option<(MemberId, MemberAddresses)>,
}

impl Backup {
    /// Returns the contents of a backup file.
    ///
    /// # Errors
    /// [`MetadataError::Internal`].
    pub fn encode(state: &MetadataState) -> Result<Vec<u8>, MetadataError> {
        let bytes = [MAGIC, &seal(state).map_err(MetadataError::Internal)?].concat();
        match Self::decode(&bytes) {
            Ok(read) if read.state == *state => Ok(bytes),
            _ => Err(MetadataError::Internal("the backup could not be read back".to_owned())),
        }
    }

    /// Checks and decodes the contents of a backup file.
    ///
    /// # Errors
    /// Why they cannot be used.
    pub fn decode(bytes: &[u8]) -> Result<Self, String> {
        let sealed = bytes.strip_prefix(MAGIC).ok_or("the file was not written by `millrace cluster backup`")?;
        let state = unseal::<MetadataState>(sealed)?.migrated();
        state.check()?;
        Ok(Self { state, member: None })
    }

    /// Reads a backup file or a member's file, and changes neither. The latter is copied into the folder `scratch`.
    ///
    /// # Errors
    /// [`MetadataError::Restore`], or as [`crate::MetadataService::open`].
    pub fn read(path: &Path, scratch: &Path) -> Result<Self, MetadataError> {
        let _unused = lock(path)?;
        let bytes = std::fs::read(path).map_err(failed("read", path))?;
        if !bytes.starts_with(REDB_MAGIC) {
            let unusable =
                |why| format!("{} is damaged, or is not a backup that this release can read: {why}", path.display());
            return Self::decode(&bytes).map_err(|why| MetadataError::Restore(unusable(why)));
        }
        let copy = scratch.join("metadata.redb.copy");
        std::fs::write(&copy, bytes).map_err(failed("write", &copy))?;
        // redb panics on a corrupt file.
        let read = std::panic::catch_unwind(|| Self::of_member(&copy));
        std::fs::remove_file(&copy).map_err(failed("remove", &copy))?;
        read.unwrap_or_else(|_| Err(MetadataError::corrupt(path, "it is inconsistent")))
    }

    /// Applies all of the member's log. An entry that it does not know to be committed may have been acknowledged.
    fn of_member(path: &Path) -> Result<Self, MetadataError> {
        let mut options = MetadataOptions::new(path);
        let (store, loaded) = match Store::open(&options) {
            Err(MetadataError::OtherMember { found, .. }) => {
                options.member = found;
                Store::open(&options)?
            }
            opened => opened?,
        };
        if loaded.last.is_none() && loaded.snapshot.is_none() {
            return Err(MetadataError::Restore("this member has never received the group's data".to_owned()));
        }
        let mut state = loaded.state;
        let (covered, members) =
            loaded.snapshot.map(|meta| (meta.last_log_id, meta.last_membership)).unwrap_or_default();
        let mut members = members.membership().clone();
        for entry in read_entries(&store, covered.map_or(0, |covered| covered.index + 1).., usize::MAX)? {
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Membership(changed) => members = changed,
                EntryPayload::Normal(batch) => {
                    // A command that the group has refused is refused here, too.
                    batch.commands.into_iter().for_each(|one| drop(state.apply_in(one.epoch, one.command)));
                }
            }
        }
        let addresses = members.get_node(&options.member).cloned().unwrap_or_default();
        Ok(Self { state, member: Some((options.member, addresses)) })
    }

    /// Writes the file of a new group whose only member is this one. Returns where an earlier file is kept.
    ///
    /// # Errors
    /// [`MetadataError::Locked`] if a process uses the earlier file, or why a file cannot be written.
    pub fn restore(
        &self,
        file: &Path,
        (member, addresses): (MemberId, MemberAddresses),
        now: Timestamp,
    ) -> Result<Option<PathBuf>, MetadataError> {
        let earlier = file.try_exists().map_err(failed("read", file))?.then(|| lock(file)).transpose()?;
        let new = file.with_added_extension("restoring");
        if new.exists() {
            std::fs::remove_file(&new).map_err(failed("remove", &new))?;
        }
        let (store, _) = Store::open(&MetadataOptions { member, ..MetadataOptions::new(&new) })?;
        // Terms and indexes grow more slowly than this clock. So a member of the old group that turns up can neither win
        // an election nor match an entry, and gets the new group's snapshot.
        let last = LogId::new(CommittedLeaderId::new(now.0, member), now.0.saturating_mul(1_000));
        let alone = Membership::new(vec![BTreeSet::from([member])], BTreeMap::from([(member, addresses)]));
        let last_membership = StoredMembership::new(Some(last), alone);
        let meta =
            SnapshotMeta { last_log_id: Some(last), last_membership, snapshot_id: format!("restored-{}", now.0) };
        let bytes = encode_state(&self.state).map_err(MetadataError::Internal)?;
        store.write_at_start(&Write::pieces(1, 0, &bytes))?;
        store.write_at_start(&Write::snapshot(1, meta, &bytes))?;
        store.write_at_start(&Write::Purge { upto: last })?;
        store.write_at_start(&Write::Vote(Vote::new(now.0, member)))?;
        drop(store);

        let marker = restore_marker(file);
        File::create(&marker).and_then(|marker| marker.sync_all()).map_err(failed("write", &marker))?;
        let kept = earlier.as_ref().map(|_| file.with_added_extension(format!("before-{}", now.0)));
        if let Some(kept) = &kept {
            std::fs::copy(file, kept).and_then(|_| File::open(kept)?.sync_all()).map_err(failed("write", kept))?;
        }
        std::fs::rename(&new, file).map_err(failed("write", file))?;
        let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        File::open(folder).and_then(|folder| folder.sync_all()).map_err(failed("write", folder))?;
        Ok(kept)
    }
}

/// Keeps JobManagers from opening a file while the returned handle lives.
fn lock(path: &Path) -> Result<File, MetadataError> {
    let file = File::open(path).map_err(failed("read", path))?;
    match file.try_lock_shared() {
        Err(std::fs::TryLockError::WouldBlock) => Err(MetadataError::Locked { path: path.to_owned() }),
        // No JobManager can run on a file system without locks.
        Ok(()) | Err(std::fs::TryLockError::Error(_)) => Ok(file),
    }
}

fn failed(verb: &str, path: &Path) -> impl FnOnce(std::io::Error) -> MetadataError {
    move |cause| MetadataError::Restore(format!("cannot {verb} {}: {cause}", path.display()))
}
