//! Visits the files in a tenant's folder. All functions here block.
//!
//! Invariant: no link is followed, and the cluster's own folders are left out, wherever they lie.

use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::path::Path;

use millrace_connector_api::FileRoots;

/// Calls `visit` for each entry below a folder, which returns whether to enter it. A missing folder is empty.
pub(crate) fn walk(
    roots: &FileRoots,
    folder: &Path,
    mut visit: impl FnMut(&Path, &Metadata) -> io::Result<bool>,
) -> io::Result<()> {
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        // Sinks rename and remove files meanwhile.
        let Some(entries) = unless_missing(folder.read_dir())? else { continue };
        for entry in entries {
            let entry = entry?;
            let path = entry.path();
            let Some(metadata) = unless_missing(entry.metadata())? else { continue };
            if !roots.is_reserved(&path) && visit(&path, &metadata)? && metadata.is_dir() {
                folders.push(path);
            }
        }
    }
    Ok(())
}

/// Deletes a folder with all of the tenant's files in it.
pub(crate) fn delete_tree(roots: &FileRoots, folder: &Path) -> io::Result<()> {
    let mut folders = vec![folder.to_owned()];
    walk(roots, folder, |path, metadata| {
        if metadata.is_dir() {
            folders.push(path.to_owned());
        } else {
            unless_missing(fs::remove_file(path))?;
        }
        Ok(true)
    })?;
    for folder in folders.iter().rev().filter(|folder| !roots.encloses_reserved(folder) && !roots.is_reserved(folder)) {
        unless_missing(fs::remove_dir(folder))?;
    }
    Ok(())
}

fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        result => result.map(Some),
    }
}
