//! Finds the bytes of a split, wherever they have gone since it was planned. All functions block.
//!
//! A file may have been renamed. A monitored one may also have been copied and emptied, or compressed.

use std::cmp::Reverse;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::DirEntryExt;
use std::path::Path;

use crate::text::input::{Guard, Located};
use millrace_connector_api::{ConnectorError, FileRoots};

use super::known::{name_of, names_extended_by};
use crate::file_system::listing::{Need, is_hidden, is_missing, list_files};
use crate::file_system::stamp::{FoundFile, changed_ns};
use crate::source::options::FileSourceOptions;
use crate::source::split::FileSplit;
use crate::text::compression::Codec;
use crate::text::content::Content;
use crate::text::mark::Fingerprint;

/// Maximum number of a folder's entries to look at.
const ENTRIES_MAX: usize = 100_000;

/// Maximum number of files to open in one search.
const OPENED_MAX: usize = 64;

/// Maximum number of searches. A search may miss a file while its folder is being rotated.
const SEARCHES_MAX: usize = 4;

/// Opens the file that has the bytes of a split.
///
/// # Errors
/// [`ConnectorError::FileLost`] if no file has them.
pub fn locate(split: &FileSplit, options: &FileSourceOptions, roots: &FileRoots) -> Result<Located, ConnectorError> {
    let search = Search { split, options, roots };
    let folder_changed = || split.path().parent()?.metadata().ok().as_ref().map(changed_ns);
    let named = match search.try_file(split.path())? {
        Some(named) if search.fingerprint().is_none() || named.found.stamp.inode == split.stamp.inode => {
            return Ok(named);
        }
        // The file itself is better than one that begins like it: only it has the rest of an unfinished line.
        Some(named) => {
            let itself = |found: &FoundFile| found.stamp.inode == split.stamp.inode;
            let renamed = search.beside().into_iter().find(itself);
            return Ok(renamed.and_then(|found| search.try_file(&found.path).ok()?).unwrap_or(named));
        }
        None => split.path().metadata().ok().map(|now| FoundFile::new(split.path().into(), split.path(), &now)),
    };
    let was_emptied = named.as_ref().is_some_and(|now| now.stamp.inode == split.stamp.inode);
    for _ in 0..SEARCHES_MAX {
        let before = folder_changed();
        let found = search.first_of(search.beside()).or_else(|| search.first_of(search.listed()));
        if let Some(found) = found.or_else(|| search.short_copy().filter(|_| was_emptied)) {
            return Ok(found);
        }
        if folder_changed() == before {
            break;
        }
    }
    let detail = match named {
        None => "it no longer exists".to_owned(),
        Some(now) => split.stamp.difference(&now.stamp).unwrap_or_else(|| "its content has changed".to_owned()),
    };
    Err(ConnectorError::FileLost { path: split.path().display().to_string(), detail })
}

/// Returns whether this machine sees the change that made a split's file disappear. If not, the file may still exist:
/// on a file system that is not mounted here, or that shows new files late.
pub fn sees_removal(split: &FileSplit) -> bool {
    let planned_ns = split.origin.changed_ns.unwrap_or(split.stamp.modified_ns);
    let nearest = split.path().ancestors().find_map(|path| path.metadata().ok());
    nearest.is_some_and(|nearest| changed_ns(&nearest) >= planned_ns)
}

/// Returns the files in the folder of `path` that have this inode or a name like its own, the likeliest first.
pub fn beside(path: &Path, inode: Option<u64>) -> Vec<FoundFile> {
    let Some(Ok(entries)) = path.parent().map(Path::read_dir) else { return Vec::new() };
    let akin = entries.take(ENTRIES_MAX).flatten();
    let akin = akin.filter(|entry| Some(entry.ino()) == inode || shares_stem(&entry.path(), path));
    let found = akin.filter_map(|entry| {
        let metadata = entry.metadata().ok().filter(|metadata| metadata.is_file())?;
        Some(FoundFile::new(entry.path(), &entry.path(), &metadata))
    });
    likeliest(found.collect(), path, inode)
}

/// Leaves out hidden files, unless the original is one. Hiding a file is a way to take it out of a monitored folder.
pub fn without_hidden(mut files: Vec<FoundFile>, original: &Path) -> Vec<FoundFile> {
    let hidden = |path: &Path| path.file_name().is_some_and(is_hidden);
    files.retain(|file| !hidden(&file.path) || hidden(original));
    files
}

fn likeliest(mut files: Vec<FoundFile>, path: &Path, inode: Option<u64>) -> Vec<FoundFile> {
    files.sort_by_cached_key(|file| {
        Reverse((file.stamp.inode == inode, shares_stem(&file.path, path), file.stamp.modified_ns))
    });
    files.truncate(OPENED_MAX);
    files
}

/// Returns whether a file's name begins like the original's, as `app.log.2.gz` and `app-1.log` do for `app.log`.
fn shares_stem(path: &Path, original: &Path) -> bool {
    let names = path.file_name().zip(original.file_prefix());
    names.is_some_and(|(name, stem)| name.as_bytes().starts_with(stem.as_bytes()))
}

struct Search<'a> {
    split: &'a FileSplit,
    options: &'a FileSourceOptions,
    roots: &'a FileRoots,
}

impl Search<'_> {
    /// Returns the fingerprint that identifies the split's file, if its metadata does not.
    fn fingerprint(&self) -> Option<Fingerprint> {
        self.split.origin.marks.filter(|_| self.split.origin.is_monitored).map(|marks| marks.fingerprint)
    }

    fn beside(&self) -> Vec<FoundFile> {
        let files = beside(self.split.path(), self.split.stamp.inode);
        if self.options.monitor_interval.is_some() { without_hidden(files, self.split.path()) } else { files }
    }

    /// Returns the files that the monitor sees. It takes any of them for a renamed file, so a reader has to as well.
    fn listed(&self) -> Vec<FoundFile> {
        let list = |_| list_files(&self.options.paths, self.roots, Need::Nothing).ok();
        likeliest(
            self.options.monitor_interval.and_then(list).unwrap_or_default(),
            self.split.path(),
            self.split.stamp.inode,
        )
    }

    fn first_of(&self, files: Vec<FoundFile>) -> Option<Located> {
        let may_be = |file: &FoundFile| self.fingerprint().is_some() || file.stamp.inode == self.split.stamp.inode;
        files.into_iter().filter(may_be).find_map(|file| self.try_file(&file.path).ok()?)
    }

    /// Opens the newest rotated copy that has the split's start, and ends before its end.
    fn short_copy(&self) -> Option<Located> {
        let split = self.split;
        let marks = split.origin.marks.filter(|_| split.origin.is_monitored && split.codec == Codec::None)?;
        let is_rotated = |file: &FoundFile| names_extended_by(&file.path).any(|name| name == name_of(split.path()));
        self.beside().into_iter().filter(is_rotated).find_map(|file| {
            let (own, found) = Content::open(&file.path, self.roots).ok()?;
            let guard = own.fingerprint(own.length).ok()??;
            let content = own.with_codec(self.options.codec(found.named_codec));
            let has_start = content.has(&Fingerprint { end: marks.start, ..marks.fingerprint }).ok()?;
            let is_short_copy = has_start && content.mark(split.end).ok()?.is_none();
            let is_compressed_copy = content.codec != Codec::None;
            is_short_copy.then_some(Located {
                found,
                content,
                guard: Guard::Bytes(guard),
                is_compressed_copy,
                is_short_copy,
            })
        })
    }

    /// Opens a file if it has the bytes of the split.
    fn try_file(&self, path: &Path) -> Result<Option<Located>, ConnectorError> {
        match Content::open(path, self.roots) {
            Ok((content, found)) => self.compare(&content, found).map_err(ConnectorError::io("read", path)),
            Err(error) if is_missing(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn compare(&self, own: &Content, found: FoundFile) -> std::io::Result<Option<Located>> {
        let split = self.split;
        // Taken before the comparison, so that the file cannot be rewritten unnoticed between the two.
        let Some(guard) = own.fingerprint(own.length)? else { return Ok(None) };
        let Some(fingerprint) = self.fingerprint() else {
            let is_same = split.stamp.difference(&found.stamp).is_none()
                && split.origin.marks.map_or(Ok(true), |marks| own.has(&marks.fingerprint))?;
            let content = own.with_codec(split.codec);
            return Ok(is_same.then_some(Located {
                found,
                content,
                guard: Guard::Bytes(guard),
                is_compressed_copy: false,
                is_short_copy: false,
            }));
        };
        // An upload may get the extension of its compression only when it is complete.
        let codec = if split.codec == Codec::None { self.options.codec(found.named_codec) } else { split.codec };
        let content = own.with_codec(codec);
        if own.has(&fingerprint)? {
            return Ok(Some(Located {
                found,
                content,
                guard: Guard::Bytes(guard),
                is_compressed_copy: false,
                is_short_copy: false,
            }));
        }
        let is_copy = codec != split.codec && content.has(&fingerprint)?;
        Ok(is_copy.then_some(Located {
            found,
            content,
            guard: Guard::Bytes(guard),
            is_compressed_copy: true,
            is_short_copy: false,
        }))
    }
}
