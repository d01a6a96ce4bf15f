//! Reads a sealed record from the table `meta`, and explains a record that cannot be opened.

use std::path::Path;

use redb::ReadTransaction;

use super::META;
use crate::error::MetadataError;
use crate::record::{RecordError, VERSION};

pub(super) fn read_sealed(txn: &ReadTransaction, key: &str) -> Result<Option<Vec<u8>>, redb::Error> {
    Ok(txn.open_table(META)?.get(key)?.map(|sealed| sealed.value().to_vec()))
}

/// Returns the error for a record that cannot be read.
pub(super) fn unreadable(path: &Path, what: &str, cause: &RecordError) -> MetadataError {
    let path = path.to_owned();
    let what = what.to_owned();
    let known = VERSION;
    match cause {
        RecordError::Newer(found) => MetadataError::NewerVersion { path, what, found: *found, known },
        RecordError::Older(found) => MetadataError::OlderVersion { path, what, found: *found, known },
        RecordError::Damaged(how) => MetadataError::corrupt(&path, format!("{what} is unreadable: {how}")),
    }
}
