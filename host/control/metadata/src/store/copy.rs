//! Replaces the file with a copy of its live contents. redb does not overwrite what it deletes, so only a new file is free
//! of removed data.
//!
//! Invariant: the copy takes the file's name only when it is complete and on disk. A crash leaves one or the other.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::{Arc, PoisonError};

use redb::backends::FileBackend;
use redb::{Database, Key, ReadTransaction, ReadableDatabase, ReadableTable, StorageBackend, TableDefinition};

use super::counting::Counting;
use super::create::{sync_folder_of, unfinished};
use super::{LOG, META, SNAPSHOT, Store, begin, builder};
use crate::options::MetadataOptions;

/// A new store that has the snapshot, but not yet the log and the vote.
#[derive(Debug)]
pub(crate) struct FileCopy(Database);

/// Why a file was not replaced.
#[derive(Debug)]
pub(crate) enum ReplaceError {
    /// The store still uses the old file, and remains usable.
    Unchanged(redb::Error),
    /// It is unknown which file would have the name after a crash, so nothing more may be written.
    Undecided(io::Error),
}

impl Store {
    /// Begins a copy beside the file. This may run while the log is written, but no snapshot may be written until the
    /// copy has replaced the file.
    pub(crate) fn begin_copy(&self, options: &MetadataOptions) -> Result<FileCopy, redb::Error> {
        let path = self.path.canonicalize()?;
        let file = File::options().read(true).write(true).create(true).truncate(true).open(unfinished(&path))?;
        file.set_permissions(path.metadata()?.permissions())?;
        self.begin_copy_on(FileBackend::new(file)?, options)
    }

    pub(crate) fn begin_copy_on(
        &self,
        backend: impl StorageBackend,
        options: &MetadataOptions,
    ) -> Result<FileCopy, redb::Error> {
        let copy = builder(options).create_with_backend(Counting::new(backend, Arc::clone(&self.syncs)))?;
        let db = self.db();
        copy_table(&db.begin_read()?, &copy, SNAPSHOT)?;
        Ok(FileCopy(copy))
    }

    /// Completes a copy, and uses it from now on. No write may run meanwhile.
    pub(crate) fn replace_with(&self, copy: FileCopy) -> Result<(), ReplaceError> {
        // The path may be a link to another disk.
        let path = self.path.canonicalize().map_err(|cause| ReplaceError::Unchanged(cause.into()))?;
        self.replace_by(copy, || std::fs::rename(unfinished(&path), &path))?;
        sync_folder_of(&path).map_err(ReplaceError::Undecided)
    }

    pub(crate) fn replace_by(
        &self,
        FileCopy(copy): FileCopy,
        rename: impl FnOnce() -> io::Result<()>,
    ) -> Result<(), ReplaceError> {
        let complete = || -> Result<(), redb::Error> {
            let db = self.db();
            let contents = db.begin_read()?;
            copy_table(&contents, &copy, LOG)?;
            copy_table(&contents, &copy, META)?;
            Ok(rename()?)
        };
        complete().map_err(ReplaceError::Unchanged)?;

        let old = std::mem::replace(&mut *self.db.write().unwrap_or_else(PoisonError::into_inner), Arc::new(copy));
        // Closing a file syncs it, and readers should not wait for that.
        drop(old);
        Ok(())
    }
}

/// Deletes a copy that did not replace the file at `path`, if there is one.
pub(crate) fn discard_copy(path: &Path) {
    if let Ok(path) = path.canonicalize() {
        // The next attempt overwrites a copy that stays.
        let _ = std::fs::remove_file(unfinished(&path));
    }
}

fn copy_table<K: Key + 'static>(
    from: &ReadTransaction,
    to: &Database,
    table: TableDefinition<'_, K, &'static [u8]>,
) -> Result<(), redb::Error> {
    let txn = begin(to)?;
    let mut target = txn.open_table(table)?;
    for entry in from.open_table(table)?.iter()? {
        let (key, value) = entry?;
        target.insert(key.value(), value.value())?;
    }

    drop(target);
    Ok(txn.commit()?)
}
