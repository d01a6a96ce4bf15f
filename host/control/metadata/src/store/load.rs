//! Reads the file: `meta`, the snapshot, then the log. Every record is checked.

use std::ops::{Bound, RangeBounds};
use std::path::Path;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, RwLock};

use openraft::{EntryPayload, RaftLogId};
use redb::{Database, ReadTransaction, ReadableDatabase, ReadableTable};
use serde::de::DeserializeOwned;

use super::sealed::{read_sealed, unreadable};
use super::snapshot::read_snapshot;
use super::{
    COMMITTED_KEY, COMMITTED_PLACE, FORMAT, FORMAT_KEY, LOG, Loaded, MEMBER_KEY, MEMBER_PLACE, META, PURGED_KEY,
    PURGED_PLACE, Store, VOTE_KEY, VOTE_PLACE, Write, WriteError,
};
use crate::error::MetadataError;
use crate::options::MetadataOptions;
use crate::record::{self, RecordError};
use crate::types::{Entry, LogId, MemberId};

impl Store {
    /// Reads the store and its contents from an open database.
    pub(super) fn load(
        db: Database,
        options: &MetadataOptions,
        syncs: Arc<AtomicU64>,
    ) -> Result<(Self, Loaded), MetadataError> {
        let path = &options.path;
        let txn = db.begin_read().map_err(|cause| MetadataError::while_opening(path, cause))?;
        check_format(&txn, path)?;
        check_member(&txn, path, options.member)?;
        let mut loaded = read_snapshot(&txn, path)?;
        loaded.vote = read_meta(&txn, path, VOTE_KEY, VOTE_PLACE)?;
        loaded.committed = read_meta(&txn, path, COMMITTED_KEY, COMMITTED_PLACE)?;
        loaded.purged = read_meta(&txn, path, PURGED_KEY, PURGED_PLACE)?;
        let leader_timeout_ms = read_meta(&txn, path, super::LEADER_TIMEOUT_KEY, super::LEADER_TIMEOUT_PLACE)?;
        loaded.leader_timeout_ms = leader_timeout_ms.unwrap_or_default();
        loaded.last = loaded.purged;
        let covered = loaded.snapshot.as_ref().and_then(|snapshot| snapshot.last_log_id);
        if loaded.purged > covered {
            let what = "entries were purged that are in no snapshot";
            return Err(MetadataError::corrupt(path, what));
        }
        let blanks = check_log(&txn, options, &mut loaded)?;
        tracing::info!(
            path = %path.display(), vote = ?loaded.vote, last = ?loaded.last, snapshot = ?covered,
            "opened the metadata store"
        );
        drop(txn);
        let store = Self { db: Arc::new(RwLock::new(Arc::new(db))), path: path.clone(), syncs };
        store.skip(&blanks)?;
        Ok((store, loaded))
    }

    /// Overwrites unreadable entries with empty ones.
    fn skip(&self, blanks: &[Entry]) -> Result<(), MetadataError> {
        if blanks.is_empty() {
            return Ok(());
        }
        let sealed = blanks.iter().map(|blank| Ok((blank.log_id.index, record::encode(blank.log_id.index, blank)?)));
        let entries = sealed.collect::<Result<_, _>>().map_err(WriteError::Encode);
        let written = entries.and_then(|entries| self.write(&Write::Append { entries, committed: None }));
        written.map_err(|cause| match cause {
            WriteError::Encode(cause) => MetadataError::Internal(format!("encoding: {cause}")),
            WriteError::Write(cause) => MetadataError::WriteFailed { path: self.path.clone(), cause: Arc::new(cause) },
        })
    }
}

/// Reads all of the log, which has to be in order and without gaps. Every entry has to be readable, except for those
/// that the options skip. Returns the empty entries that replace the skipped ones.
fn check_log(
    txn: &ReadTransaction,
    options: &MetadataOptions,
    loaded: &mut Loaded,
) -> Result<Vec<Entry>, MetadataError> {
    let path = &options.path;
    let mut blanks = Vec::new();
    let mut unreadable_entries = Vec::new();
    let failed = |cause: redb::Error| MetadataError::while_opening(path, cause);
    let table = txn.open_table(LOG).map_err(|cause| failed(cause.into()))?;
    for entry in table.iter().map_err(|cause| failed(cause.into()))? {
        let (index, entry) = entry.map_err(|cause| failed(cause.into()))?;
        let index = index.value();
        let entry = entry.value();
        let what = format!("log entry {index}");
        let expected = loaded.last.map_or(0, |last| last.index + 1);
        if index != expected {
            return Err(MetadataError::corrupt(path, format!("found {what} where {expected} was expected")));
        }
        let id = match decode_entry(index, entry) {
            Ok(entry) => *entry.get_log_id(),
            Err(RecordError::Damaged(how)) => {
                let id = id_of_unreadable(index, entry, loaded.last);
                if options.skipped_entries.contains(&index) {
                    tracing::error!(
                        index,
                        how,
                        "an entry of the metadata log cannot be read and is skipped, as configured"
                    );
                    blanks.push(Entry { log_id: id, payload: EntryPayload::Blank });
                } else {
                    unreadable_entries.push((index, how));
                }
                id
            }
            Err(cause) => return Err(unreadable(path, &what, &cause)),
        };
        if loaded.last.is_some_and(|last| id.leader_id < last.leader_id) {
            return Err(MetadataError::corrupt(path, format!("{what} has an older term than the entry before it")));
        }
        loaded.last = Some(id);
        loaded.log_bytes += entry.len() as u64;
    }
    if unreadable_entries.is_empty() {
        Ok(blanks)
    } else {
        Err(MetadataError::UnreadableEntries { path: path.clone(), entries: unreadable_entries })
    }
}

/// Returns the id of an unreadable entry. The id precedes the contents and may be intact. Otherwise the leader id is
/// taken from the previous entry.
fn id_of_unreadable(index: u64, sealed: &[u8], before: Option<LogId>) -> LogId {
    #[derive(serde::Deserialize)]
    struct Beginning {
        log_id: LogId,
    }
    let stated = record::open(index, sealed).ok().and_then(record::decode_beginning::<Beginning>);
    let stated = stated.map(|entry| entry.log_id).filter(|id| id.index == index);
    let leader = before.map(|before| before.leader_id).unwrap_or_default();
    stated.unwrap_or(LogId::new(leader, index))
}

/// Decodes the entry at this index.
fn decode_entry(index: u64, sealed: &[u8]) -> Result<Entry, RecordError> {
    let entry: Entry = record::decode(index, sealed)?;
    if entry.log_id.index != index {
        return Err(RecordError::Damaged(format!("it is the entry {}", entry.log_id.index)));
    }
    Ok(entry)
}

/// Reads the first log entries of `range`: at least one if there is any, and more up to `bytes_max`.
pub(crate) fn read_entries(
    store: &Store,
    range: impl RangeBounds<u64>,
    bytes_max: usize,
) -> Result<Vec<Entry>, MetadataError> {
    let path = store.path();
    let failed = |cause: redb::Error| MetadataError::ReadFailed { path: path.to_owned(), cause: Arc::new(cause) };
    let read = || -> Result<Vec<(u64, Vec<u8>)>, redb::Error> {
        let db = store.db();
        let table = db.begin_read()?.open_table(LOG)?;
        let mut bytes = 0;
        let mut found = Vec::new();
        // redb refuses a range that ends before it begins.
        let range: (Bound<u64>, Bound<u64>) = (range.start_bound().cloned(), range.end_bound().cloned());
        if let (Bound::Included(from), Bound::Excluded(to)) = range
            && from >= to
        {
            return Ok(found);
        }
        for entry in table.range::<u64>(range)? {
            let (index, entry) = entry?;
            bytes += entry.value().len();
            if bytes > bytes_max && !found.is_empty() {
                break;
            }
            found.push((index.value(), entry.value().to_vec()));
        }
        Ok(found)
    };
    let found = read().map_err(failed)?;
    let decoded = found.into_iter().map(|(index, sealed)| {
        let entry = decode_entry(index, &sealed);
        entry.map_err(|cause| unreadable(path, &format!("log entry {index}"), &cause))
    });
    decoded.collect()
}

/// Refuses a file whose tables have another layout.
fn check_format(txn: &ReadTransaction, path: &Path) -> Result<(), MetadataError> {
    let failed = |cause: redb::Error| MetadataError::while_opening(path, cause);
    let meta = match txn.open_table(META) {
        Err(redb::TableError::TableDoesNotExist(_)) => {
            return Err(MetadataError::corrupt(path, "it has none of Millrace's tables"));
        }
        meta => meta.map_err(|cause| failed(cause.into()))?,
    };
    let format = meta.get(FORMAT_KEY).map_err(|cause| failed(cause.into()))?;
    let path = path.to_owned();
    let what = "a format".to_owned();
    match format.as_ref().map(|format| format.value()) {
        Some([FORMAT]) => Ok(()),
        Some(&[found]) if found > FORMAT => Err(MetadataError::NewerVersion { path, what, found, known: FORMAT }),
        Some(&[found]) if found > 0 => Err(MetadataError::OlderVersion { path, what, found, known: FORMAT }),
        _ => Err(MetadataError::corrupt(&path, "its format is unreadable")),
    }
}

/// Refuses the file of another member. If two members shared a vote, the group could elect two leaders.
fn check_member(txn: &ReadTransaction, path: &Path, expected: MemberId) -> Result<(), MetadataError> {
    let sealed = read_sealed(txn, MEMBER_KEY).map_err(|cause| MetadataError::while_opening(path, cause))?;
    let sealed = sealed.ok_or_else(|| MetadataError::corrupt(path, "it has no member id"))?;
    let member = record::open(MEMBER_PLACE, &sealed).map_err(|cause| unreadable(path, "the member's id", &cause))?;
    let found = <[u8; 8]>::try_from(member).map(MemberId::from_le_bytes);
    let found = found.map_err(|_| MetadataError::corrupt(path, "the member's id is unreadable"))?;
    if found == expected { Ok(()) } else { Err(MetadataError::OtherMember { path: path.to_owned(), found, expected }) }
}

fn read_meta<T: DeserializeOwned>(
    txn: &ReadTransaction,
    path: &Path,
    key: &str,
    place: u64,
) -> Result<Option<T>, MetadataError> {
    let sealed = read_sealed(txn, key).map_err(|cause| MetadataError::while_opening(path, cause))?;
    let decoded = sealed.map(|sealed| record::decode(place, &sealed)).transpose();
    decoded.map_err(|cause| unreadable(path, &format!("the record \"{key}\""), &cause))
}
