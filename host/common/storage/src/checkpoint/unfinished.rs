//! Unfinished files that killed writers left in local folders. A file is called `NAME#1` until it is complete, or
//! `NAME#2` if another writer uses `NAME#1`. Listings of a store omit these names. In S3 an unfinished upload has no
//! name, and a lifecycle rule of the bucket aborts it.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::Path;
use std::time::Duration;

/// Returns the final name of an unfinished file.
fn intended(name: &str) -> Option<&str> {
    let (name, number) = name.rsplit_once('#')?;
    number.parse::<u32>().is_ok().then_some(name)
}

/// Returns the final names of the unfinished files in a folder. A missing folder counts as empty.
pub(crate) fn list(folder: &Path) -> io::Result<Vec<String>> {
    let entries = match folder.read_dir() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut names = Vec::new();
    for entry in entries {
        names.extend(entry?.file_name().to_str().and_then(intended).map(str::to_owned));
    }
    Ok(names)
}

/// Removes the unfinished files with this final name.
pub(crate) fn remove(file: &Path) -> io::Result<()> {
    for number in 1.. {
        let mut unfinished = OsString::from(file);
        unfinished.push(format!("#{number}"));
        match fs::remove_file(&unfinished) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => break,
            removed => removed?,
        }
    }
    Ok(())
}

/// Removes all unfinished files below a folder that were not written to for `age`. Returns their number.
pub(crate) fn remove_old(folder: &Path, age: Duration) -> io::Result<usize> {
    let mut removed = 0;
    for entry in folder.read_dir()? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        if metadata.is_dir() {
            removed += remove_old(&entry.path(), age)?;
            continue;
        }
        let is_old = metadata.modified()?.elapsed().is_ok_and(|elapsed| elapsed >= age);
        if is_old && entry.file_name().to_str().and_then(intended).is_some() {
            fs::remove_file(entry.path())?;
            removed += 1;
        }
    }
    Ok(removed)
}
