//! Keeps compiled code on disk, so that it survives a restart.
//!
//! An entry is the file `OWNER/COMPONENT-COMPILER-CHECKSUM.cwasm`. There is no index, and entries are only renamed
//! into place or deleted, so several processes can use one cache without locks.
//!
//! Invariants:
//! - An entry is returned only for the same owner, component and compiler, and only if its checksum matches.
//! - An entry is returned only if it belongs to this user and has the mode [`SEALED`]. Connectors never set that mode,
//!   so a job cannot plant an entry even if a misconfigured file root exposes the directory.

use std::fs::{self, DirBuilder, File, Metadata, Permissions};
use std::io::{self, BufRead, BufReader};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use millrace_types::{Digest, TenantId};

/// The part of the cache directory that holds compiled code. Jobs must have no access to it.
pub const CACHE_SUBDIRECTORY: &str = "machine-code";

/// The mode of a complete entry: read-only, and only for its user.
const SEALED: u32 = 0o400;
const PRIVATE_DIRECTORY: u32 = 0o700;
const EXTENSION: &str = ".cwasm";
/// No tenant can have this name.
const SHARED_DIRECTORY: &str = "_shared";
const READ_BUFFER_BYTES: usize = 256 * 1024;

/// Who may use an entry.
#[derive(Debug, Clone)]
pub(super) enum Owner {
    Tenant(TenantId),
    AllTenants,
}

#[derive(Debug)]
pub(super) struct DiskCache {
    root: PathBuf,
    /// Identifies everything that machine code depends on, apart from the component.
    compiler_id: String,
    bytes_max: u64,
}

impl DiskCache {
    /// Opens the cache in a private subdirectory of `parent`, which may hold other files too.
    pub(super) fn open(parent: &Path, compiler_id: String, bytes_max: u64) -> io::Result<Self> {
        let root = parent.join(CACHE_SUBDIRECTORY);
        create_private(&root)?;

        if !is_ours(&fs::symlink_metadata(&root)?) {
            return Err(io::Error::other("the directory belongs to another user"));
        }
        fs::set_permissions(&root, Permissions::from_mode(PRIVATE_DIRECTORY))?;

        let cache = Self { root, compiler_id, bytes_max };
        // The limit may have been lowered since the last start.
        cache.evict();
        Ok(cache)
    }

    /// Returns the verified code of a component. Deletes an entry that fails verification.
    pub(super) fn get(&self, owner: &Owner, component: &Digest) -> Option<File> {
        let key = self.key(component);
        let path = entries(&self.directory(owner)).find(|path| file_name(path).starts_with(&key))?;

        match open_verified(&path, &key) {
            Ok(file) => {
                mark_used(&file);
                Some(file)
            }
            Err(error) => {
                tracing::warn!(path = %path.display(), %error, "cached code is unusable and will be compiled again");
                remove(&path);
                None
            }
        }
    }

    /// Adds a file that the compile child has written. Needs no `fsync`, because the checksum detects a torn file.
    pub(super) fn insert(&self, owner: &Owner, component: &Digest, compiled: &Path) -> io::Result<()> {
        let mut code = File::open(compiled)?;
        if code.metadata()?.len() > self.bytes_max {
            return Ok(());
        }

        let directory = self.directory(owner);
        create_private(&directory)?;
        let entry = directory.join(entry_name(&self.key(component), &File::open(compiled)?)?);

        code.set_permissions(Permissions::from_mode(SEALED))?;
        match fs::rename(compiled, &entry) {
            Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
                // With this suffix, a copy that a crash leaves behind is evicted like an entry.
                let mut copy = tempfile::Builder::new().suffix(EXTENSION).tempfile_in(&directory)?;
                io::copy(&mut code, copy.as_file_mut())?;
                copy.as_file().set_permissions(Permissions::from_mode(SEALED))?;
                copy.persist(&entry)?;
            }
            renamed => renamed?,
        }

        self.evict();
        Ok(())
    }

    /// Deletes the entries of removed tenants, including entries that an earlier process wrote.
    pub(super) fn forget(&self, is_gone: impl Fn(&TenantId) -> bool) {
        for directory in list(&self.root) {
            if TenantId::new(file_name(&directory)).is_ok_and(|tenant| is_gone(&tenant)) {
                entries(&directory).for_each(|entry| remove(&entry));
                // This fails if the directory has files that are not ours, and those should stay.
                let _ = fs::remove_dir(&directory);
            }
        }
    }

    /// Deletes entries until the cache fits its limit. The owner that uses the most space loses its least recently used
    /// entry, so that one tenant cannot flush the code of all others. Running code stays mapped without its file.
    fn evict(&self) {
        let mut owners: Vec<Usage> = list(&self.root).map(|directory| Usage::of(&directory)).collect();

        while owners.iter().map(|owner| owner.bytes).sum::<u64>() > self.bytes_max {
            let Some(largest) = owners.iter_mut().max_by_key(|owner| owner.bytes) else { return };
            let Some((path, metadata)) = largest.newest_first.pop() else { return };
            largest.bytes -= metadata.len();
            remove(&path);
        }
    }

    fn directory(&self, owner: &Owner) -> PathBuf {
        match owner {
            Owner::Tenant(tenant) => self.root.join(tenant.as_str()),
            Owner::AllTenants => self.root.join(SHARED_DIRECTORY),
        }
    }

    fn key(&self, component: &Digest) -> String {
        format!("{component}-{}-", self.compiler_id)
    }
}

/// The entries of one owner.
struct Usage {
    bytes: u64,
    newest_first: Vec<(PathBuf, Metadata)>,
}

impl Usage {
    fn of(directory: &Path) -> Self {
        let mut usage = Self { bytes: 0, newest_first: Vec::new() };
        for path in entries(directory) {
            // Another process may have evicted the entry meanwhile.
            let Ok(metadata) = fs::metadata(&path) else { continue };
            usage.bytes += metadata.len();
            usage.newest_first.push((path, metadata));
        }

        usage.newest_first.sort_by_key(|(_, metadata)| std::cmp::Reverse(metadata.modified().ok()));
        usage
    }
}

/// Checks the open file rather than its path, so that the file cannot be swapped after the check.
fn open_verified(path: &Path, key: &str) -> io::Result<File> {
    let file = File::open(path)?;

    let metadata = file.metadata()?;
    if !is_ours(&metadata) || metadata.mode() & 0o777 != SEALED {
        return Err(io::Error::other("its owner or permissions have changed"));
    }
    if entry_name(key, &file)? != file_name(path) {
        return Err(io::Error::other("its checksum does not match"));
    }
    Ok(file)
}

/// Appends the checksum to the key. The checksum covers the key too, so a renamed entry fails verification.
fn entry_name(key: &str, code: &File) -> io::Result<String> {
    let mut checksum = crc32fast::Hasher::new();
    checksum.update(key.as_bytes());

    let mut reader = BufReader::with_capacity(READ_BUFFER_BYTES, code);
    loop {
        let chunk = reader.fill_buf()?;
        let length = chunk.len();
        if length == 0 {
            return Ok(format!("{key}{:08x}{EXTENSION}", checksum.finalize()));
        }
        checksum.update(chunk);
        reader.consume(length);
    }
}

#[allow(clippy::disallowed_methods, reason = "the time is compared with the times of other files")]
fn mark_used(entry: &File) {
    // A failure only affects the order of eviction.
    let _ = entry.set_modified(SystemTime::now());
}

fn is_ours(metadata: &Metadata) -> bool {
    metadata.uid() == rustix::process::geteuid().as_raw()
}

fn create_private(directory: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(PRIVATE_DIRECTORY).create(directory)
}

/// Lists a directory. A missing or unreadable one counts as empty, which only causes cache misses.
fn list(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path())
}

fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    list(directory).filter(|path| file_name(path).ends_with(EXTENSION))
}

fn file_name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

fn remove(entry: &Path) {
    if let Err(error) = fs::remove_file(entry)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(path = %entry.display(), %error, "cannot delete cached code");
    }
}

#[cfg(test)]
mod tests;
