//! The kinds of writes. Each is one transaction.

use redb::WriteTransaction;
use xxhash_rust::xxh3::xxh3_64;

use super::snapshot::Header;
use super::{
    COMMITTED_KEY, COMMITTED_PLACE, LOG, META, PURGED_KEY, PURGED_PLACE, SNAPSHOT, SNAPSHOT_KEY, SNAPSHOT_PLACE, Store,
    VOTE_KEY, VOTE_PLACE, begin,
};
use crate::record;
use crate::types::{LogId, SnapshotMeta, Vote};

#[derive(Debug)]
pub(crate) enum Write {
    Vote(Vote),
    /// The election timeout of the leader that this member follows.
    LeaderTimeout {
        ms: u64,
    },
    /// Appends sealed entries by index. Also records the last known committed entry, which costs nothing extra.
    Append {
        entries: Vec<(u64, Vec<u8>)>,
        committed: Option<LogId>,
    },
    /// Removes the entries from this index on. They were never committed.
    Truncate {
        from: u64,
    },
    /// Removes the entries up to and including `upto`. The snapshot already contains them.
    Purge {
        upto: LogId,
    },
    /// Some pieces of an unfinished snapshot; `first` is the number of the first one.
    Pieces {
        generation: u64,
        first: u64,
        pieces: Vec<Vec<u8>>,
    },
    /// Completes the snapshot with these pieces, and removes all other pieces.
    Snapshot {
        generation: u64,
        meta: Box<SnapshotMeta>,
        pieces: u64,
        bytes: u64,
        checksum: u64,
    },
}

impl Write {
    /// Returns a write that stores `bytes` in whole pieces, numbered from `first`.
    pub(crate) fn pieces(generation: u64, first: u64, bytes: &[u8]) -> Self {
        let sealed = (first..).zip(bytes.chunks(super::PIECE_BYTES)).map(|(place, piece)| record::seal(place, piece));
        Self::Pieces { generation, first, pieces: sealed.collect() }
    }

    /// Returns the write that completes the snapshot with these bytes.
    pub(crate) fn snapshot(generation: u64, meta: SnapshotMeta, bytes: &[u8]) -> Self {
        let pieces = bytes.len().div_ceil(super::PIECE_BYTES) as u64;
        let checksum = xxh3_64(bytes);
        Self::Snapshot { generation, meta: Box::new(meta), pieces, bytes: bytes.len() as u64, checksum }
    }
}

#[derive(Debug)]
pub(crate) enum WriteError {
    Encode(millrace_types::named::CodecError),
    Write(redb::Error),
}

impl<E: Into<redb::Error>> From<E> for WriteError {
    fn from(cause: E) -> Self {
        Self::Write(cause.into())
    }
}

impl Store {
    /// Writes, and returns once the write is on disk.
    pub(crate) fn write(&self, write: &Write) -> Result<(), WriteError> {
        let db = self.db();
        let txn = begin(&db)?;
        execute(&txn, write)?;
        txn.commit()?;
        Ok(())
    }
}

fn execute(txn: &WriteTransaction, write: &Write) -> Result<(), WriteError> {
    match write {
        Write::Vote(vote) => put(txn, VOTE_KEY, VOTE_PLACE, vote)?,
        Write::LeaderTimeout { ms } => put(txn, super::LEADER_TIMEOUT_KEY, super::LEADER_TIMEOUT_PLACE, ms)?,
        Write::Append { entries, committed } => {
            let mut log = txn.open_table(LOG)?;
            for (index, entry) in entries {
                log.insert(index, entry.as_slice())?;
            }
            if let Some(committed) = committed {
                put(txn, COMMITTED_KEY, COMMITTED_PLACE, committed)?;
            }
        }
        Write::Truncate { from } => txn.open_table(LOG)?.retain_in(*from.., |_, _| false)?,
        Write::Purge { upto } => {
            txn.open_table(LOG)?.retain_in(..=upto.index, |_, _| false)?;
            put(txn, PURGED_KEY, PURGED_PLACE, upto)?;
        }
        Write::Pieces { generation, first, pieces } => {
            let mut table = txn.open_table(SNAPSHOT)?;
            if *first == 0 {
                // An earlier run of the process may have left pieces of an unfinished snapshot.
                table.retain_in((*generation, 0)..=(*generation, u64::MAX), |_, _| false)?;
            }
            for (place, piece) in (*first..).zip(pieces) {
                table.insert((*generation, place), piece.as_slice())?;
            }
        }
        Write::Snapshot { generation, meta, pieces, bytes, checksum } => {
            let meta = meta.as_ref().clone();
            let header = Header { meta, generation: *generation, pieces: *pieces, bytes: *bytes, checksum: *checksum };
            put(txn, SNAPSHOT_KEY, SNAPSHOT_PLACE, &header)?;
            txn.open_table(SNAPSHOT)?.retain(|(of, _), _| of == *generation)?;
        }
    }
    Ok(())
}

fn put<T: serde::Serialize>(txn: &WriteTransaction, key: &str, place: u64, value: &T) -> Result<(), WriteError> {
    let sealed = record::encode(place, value).map_err(WriteError::Encode)?;
    txn.open_table(META)?.insert(key, sealed.as_slice())?;
    Ok(())
}
