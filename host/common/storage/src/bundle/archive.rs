//! Reads an untrusted zip.
//!
//! The central directory is read entry by entry, so a large declared length allocates nothing in advance. Every entry
//! is checked against its local header. Declared sizes are never trusted: the limits apply to the bytes that are really
//! inflated.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Cursor, Read, Seek};

use zip::CompressionMethod;
use zip::read::{ArchiveOffset, Config, OwnedZipFileEntry, ZipFileEntry, ZipReadOptions};
use zip::unstable::read::ZipIterable;

use super::{BundleError, BundleLimits, MANIFEST_FILE};
use crate::manifest::{Runtime, check_path};

/// The signatures that a zip can begin with: a local file header, or the end record of an empty zip.
const MAGICS: [&[u8]; 2] = [b"PK\x03\x04", b"PK\x05\x06"];

/// The file type mask of a Unix mode. The two allowed types follow.
const MODE_KIND: u32 = 0o170_000;
const MODE_FILE: u32 = 0o100_000;
const MODE_FOLDER: u32 = 0o040_000;

/// Files and folders that Finder and Explorer add without showing them to the user.
const FILE_MANAGER_NAMES: [&str; 4] = ["__MACOSX", ".DS_Store", "Thumbs.db", "desktop.ini"];

pub(super) fn is_zip(bytes: &[u8]) -> bool {
    MAGICS.iter().any(|magic| bytes.starts_with(magic))
}

/// Returns the size that a zip declares for its inflated files, without reading them. Returns `None` for any other file.
pub fn unpacked_bytes(mut file: impl Read + Seek) -> Option<u64> {
    let mut magic = [0; 4];
    if file.read_exact(&mut magic).is_err() || !is_zip(&magic) {
        return None;
    }

    let config = Config { archive_offset: ArchiveOffset::Known(0) };
    let mut zip = ZipIterable::try_new(file, config).ok()?;

    let mut total_bytes = 0u64;
    for entry in zip.files().ok()?.take(BundleLimits::highest().entries_max) {
        total_bytes = total_bytes.saturating_add(entry.ok()?.size());
    }
    Some(total_bytes)
}

/// An open zip.
pub(super) struct Archive<'a> {
    bytes: &'a [u8],
    limits: &'a BundleLimits,
    /// The files, by their paths relative to the manifest.
    pub(super) files: BTreeMap<String, OwnedZipFileEntry>,
    /// The paths of the files that a file manager has added.
    pub(super) skipped: Vec<String>,
    /// Whether any path differs from its entry's name in the zip.
    pub(super) has_adjusted_paths: bool,
    /// Number of bytes inflated from all files so far.
    inflated_bytes: u64,
}

impl<'a> Archive<'a> {
    /// Reads the directory and checks every entry in it.
    pub(super) fn open(bytes: &'a [u8], limits: &'a BundleLimits) -> Result<Self, BundleError> {
        if !is_zip(bytes) {
            return Err(BundleError::NotABundle);
        }
        let config = Config { archive_offset: ArchiveOffset::Known(0) };
        let mut zip =
            ZipIterable::try_new(Cursor::new(bytes), config).map_err(broken)?.enforce_header_consistency(true);
        if zip.len() > limits.entries_max {
            return Err(BundleError::TooManyEntries { actual: zip.len(), limit: limits.entries_max });
        }
        let mut seen = BTreeSet::new();
        let mut files = BTreeMap::new();
        let mut skipped = Vec::new();
        let mut has_adjusted_paths = false;
        for entry in zip.files().map_err(broken)? {
            let entry = entry.map_err(broken)?;
            // Python and bsdtar write this entry when they pack the current directory.
            if entry.name_raw() == b"./" {
                has_adjusted_paths = true;
                continue;
            }

            // npm links the commands of packages, and no application runs those.
            if entry.is_symlink() && String::from_utf8_lossy(entry.name_raw()).contains("node_modules/.bin/") {
                has_adjusted_paths = true;
                continue;
            }

            let path = check_entry(&entry, limits)?;
            // A folder and a file with the same name are duplicates, too.
            if !seen.insert(path.clone()) {
                return Err(BundleError::DuplicatePath { path });
            }
            if entry.is_dir() {
                continue;
            }

            has_adjusted_paths |= entry.name_raw() != path.as_bytes();
            if path.split('/').any(|part| FILE_MANAGER_NAMES.contains(&part)) {
                skipped.push(path);
            } else {
                files.insert(path, OwnedZipFileEntry::from(entry));
            }
        }

        if let Some(folder) = enclosing_folder(&files) {
            files = files.into_iter().map(|(path, entry)| (path[folder.len()..].to_owned(), entry)).collect();
            has_adjusted_paths = true;
        }
        Ok(Self { bytes, limits, files, skipped, has_adjusted_paths, inflated_bytes: 0 })
    }

    /// Returns whether the declared sizes exceed the maximum compression ratio.
    pub(super) fn exceeds_ratio(&self) -> bool {
        let mut total_bytes = 0u64;
        for entry in self.files.values() {
            let entry = entry.as_ref();
            if entry.size() > self.limits.inflated_bytes_max(entry.compressed_size()) {
                return true;
            }
            total_bytes = total_bytes.saturating_add(entry.size());
        }
        total_bytes > self.limits.inflated_bytes_max(self.bytes.len() as u64)
    }

    /// Inflates a file. Returns `None` if the zip has no such file.
    pub(super) fn read(&mut self, path: &str) -> Result<Option<Vec<u8>>, BundleError> {
        let Some(entry) = self.files.get(path) else { return Ok(None) };
        let entry = entry.as_ref();
        let declared = entry.size();
        let compressed = entry.compressed_size().min(self.bytes.len() as u64);
        let limits = self.limits;
        // How many bytes each limit still allows; the smallest one decides the error.
        let total = limits.uncompressed_bytes_max.min(limits.inflated_bytes_max(self.bytes.len() as u64));
        let of_ratio = limits.inflated_bytes_max(compressed);
        let of_total = total.saturating_sub(self.inflated_bytes);
        let allowed = limits.entry_bytes_max.min(of_ratio).min(of_total);

        let mut cursor = Cursor::new(self.bytes);
        let file = entry.with_reader(&mut cursor, ZipReadOptions::new()).map_err(broken)?;
        let mut content = Vec::with_capacity(declared.min(allowed) as usize);
        file.take(allowed.saturating_add(1))
            .read_to_end(&mut content)
            .map_err(|cause| BundleError::BrokenZip(format!("its file {path:?} cannot be read: {cause}")))?;
        let actual = content.len() as u64;
        if actual > allowed {
            let path = path.to_owned();
            return Err(if allowed == limits.entry_bytes_max {
                BundleError::EntryTooLarge { path, limit: limits.entry_bytes_max }
            } else if allowed == of_ratio || total < limits.uncompressed_bytes_max {
                BundleError::ZipBomb { path, ratio: limits.compression_ratio_max }
            } else {
                BundleError::ContentTooLarge { limit: total }
            });
        }
        if actual != declared {
            let what = format!("its file {path:?} has {actual} bytes, but the archive declares {declared}");
            return Err(BundleError::BrokenZip(what));
        }
        self.inflated_bytes += actual;
        Ok(Some(content))
    }
}

/// Returns the folder, with its trailing '/', that holds the manifest or an entry file, and all other files. A zip has one if
/// the user packed a folder instead of its contents.
fn enclosing_folder(files: &BTreeMap<String, OwnedZipFileEntry>) -> Option<String> {
    std::iter::once(MANIFEST_FILE).chain(Runtime::all_entry_files()).find_map(|name| enclosing_folder_with(files, name))
}

fn enclosing_folder_with(files: &BTreeMap<String, OwnedZipFileEntry>, name: &str) -> Option<String> {
    let folders = files.keys().filter_map(|path| path.strip_suffix(name));
    let folder = folders.filter(|folder| folder.ends_with('/')).min_by_key(|folder| folder.len())?;
    files.keys().all(|path| path.starts_with(folder)).then(|| folder.to_owned())
}

/// Checks the header of an entry. Returns its path without a trailing '/'.
fn check_entry(entry: &ZipFileEntry<'_>, limits: &BundleLimits) -> Result<String, BundleError> {
    let raw = entry.name_raw();
    let shown = || String::from_utf8_lossy(&raw[..raw.len().min(limits.path_bytes_max)]).into_owned();
    let bad = |reason: &str| BundleError::BadPath { path: shown(), reason: reason.to_owned() };
    if raw.len() > limits.path_bytes_max {
        return Err(bad(&format!("is longer than {} bytes", limits.path_bytes_max)));
    }
    let path = std::str::from_utf8(raw).map_err(|_| bad("is not UTF-8"))?;
    // Windows PowerShell separates folders with backslashes.
    let path = path.replace('\\', "/");
    let path = path.strip_prefix("./").unwrap_or(&path);
    let path = if entry.is_dir() { path.trim_end_matches('/') } else { path };
    check_path(path).map_err(bad)?;

    let not_plain = |what: &str| BundleError::NotAPlainFile { path: path.to_owned(), what: what.to_owned() };
    if entry.is_symlink() {
        return Err(not_plain("a symbolic link"));
    }
    if !matches!(entry.unix_mode().unwrap_or(0) & MODE_KIND, 0 | MODE_FILE | MODE_FOLDER) {
        return Err(not_plain("a special file"));
    }
    if entry.encrypted() {
        return Err(not_plain("encrypted"));
    }
    if !matches!(entry.compression(), CompressionMethod::Stored | CompressionMethod::Deflated) {
        return Err(not_plain(&format!("compressed by {}", entry.compression())));
    }
    Ok(path.to_owned())
}

#[expect(clippy::needless_pass_by_value, reason = "the form that map_err takes")]
fn broken(cause: zip::result::ZipError) -> BundleError {
    BundleError::BrokenZip(cause.to_string())
}
