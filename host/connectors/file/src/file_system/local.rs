//! Local folders, within the file roots. A file is staged under a hidden name, and published by renaming it.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use millrace_connector_api::{AccessPolicy, ConnectorError, FileRoots, LeaderLink, now_ms};
use millrace_protocol::LeaderCall;
use millrace_types::stored_bytes;
use tokio::runtime::Handle;

use super::interface::{FileSystem, Found, Input, Staged, Upload};
use super::listing::{Need, check_paths, is_missing, list_files};
use super::stamp::{FileStamp, age_ms};

/// An open file goes to the disk in pieces of this size, in bytes.
const WRITE_BACK_BYTES: u64 = 4 * 1024 * 1024;

/// Time without writes after which a file counts as complete, in milliseconds.
pub const FRESH_MS: i64 = 2_000;

#[derive(Clone)]
pub struct Local {
    roots: FileRoots,
    /// Who grants room, if the tenant has a quota.
    quota: Option<LeaderLink>,
    runtime: Handle,
}

impl Local {
    pub fn new(policy: &AccessPolicy) -> Self {
        let quota = policy.has_file_quota.then(|| policy.leader.clone());
        Self { roots: policy.files.clone(), quota, runtime: Handle::current() }
    }

    /// Creates the folder of a file, and returns the file's canonical path.
    fn make_room_for(&self, path: &str) -> Result<PathBuf, ConnectorError> {
        self.roots.create_folder(path.rsplit_once('/').map_or(".", |(folder, _)| folder))?;
        self.roots.resolve(path)
    }

    fn upload(&self, path: &str, hidden: &str) -> LocalUpload {
        let staged = Staged { path: path.to_owned(), bytes: 0, hidden: hidden.to_owned(), parts: Vec::new() };
        LocalUpload { local: self.clone(), staged, file: None }
    }
}

fn text_of(path: &Path) -> Result<String, ConnectorError> {
    let wrong = || ConnectorError::Path { path: path.display().to_string(), reason: "it is not UTF-8".to_owned() };
    path.to_str().map(str::to_owned).ok_or_else(wrong)
}

fn found(path: &Path, stamp: FileStamp) -> Result<Found, ConnectorError> {
    let is_fresh = age_ms(stamp.modified_ns, now_ms()).abs() < FRESH_MS;
    Ok(Found { path: text_of(path)?, bytes: stamp.length, version: stamp.modified_ns.to_string(), is_fresh })
}

fn sync_folder_of(file: &Path) -> Result<(), ConnectorError> {
    let Some(folder) = file.parent() else { return Ok(()) };
    File::open(folder)
        .and_then(|folder| folder.sync_all())
        .map_err(ConnectorError::io("write to the directory", folder))
}

impl FileSystem for Local {
    fn check(&self, path: &str) -> Result<(), ConnectorError> {
        check_paths(&[path.to_owned()], &self.roots)
    }

    fn folder(&self, path: &str) -> Result<String, ConnectorError> {
        let folder = self.roots.resolve(path)?;
        if folder.exists() && !folder.is_dir() {
            let reason = "it is a file, but the sink needs a directory for its part files".to_owned();
            return Err(ConnectorError::Path { path: path.to_owned(), reason });
        }
        text_of(&folder)
    }

    fn find(&self, pattern: &str, need: Need) -> Result<Vec<Found>, ConnectorError> {
        list_files(&[pattern.to_owned()], &self.roots, need)?.iter().map(|file| found(&file.path, file.stamp)).collect()
    }

    fn open(&self, found: &Found) -> Result<Arc<dyn Input>, ConnectorError> {
        match self.roots.open_file(&self.roots.resolve(&found.path)?) {
            Err(error) if is_missing(&error) => {
                Err(ConnectorError::FileLost { path: found.path.clone(), detail: "it does not exist".to_owned() })
            }
            file => Ok(Arc::new(LocalInput { file: file?, found: found.clone() })),
        }
    }

    fn shows_loss(&self, file: &Found) -> bool {
        // A removal changes the folder above, after the file was written.
        let nearest = Path::new(&file.path).ancestors().find_map(|above| above.metadata().ok());
        nearest
            .is_some_and(|it| it.is_file() || file.version.parse().is_ok_and(|ns| FileStamp::of(&it).modified_ns >= ns))
    }

    fn put(&self, path: &str, content: Bytes) -> Result<(), ConnectorError> {
        let mut upload = self.upload(path, path);
        upload.write(&content)?;
        upload.stage().map(drop)
    }

    fn create(&self, path: &str, hidden: &str) -> Result<Box<dyn Upload>, ConnectorError> {
        Ok(Box::new(self.upload(path, hidden)))
    }

    fn publish(&self, file: &Staged) -> Result<bool, ConnectorError> {
        Ok(self.rename(&file.hidden, &file.path)? || self.exists(&file.path)?)
    }

    fn rename(&self, from: &str, to: &str) -> Result<bool, ConnectorError> {
        let (from, failed) = (self.roots.resolve(from)?, || ConnectorError::io("publish", Path::new(to)));
        if !from.try_exists().map_err(failed())? {
            return Ok(false);
        }
        let to = self.make_room_for(to)?;
        match fs::rename(&from, &to) {
            // Another attempt was faster.
            Err(error) if error.kind() == io::ErrorKind::NotFound && !from.exists() => Ok(false),
            renamed => renamed.map_err(failed()).and_then(|()| sync_folder_of(&to)).map(|()| true),
        }
    }

    fn paths_in(&self, folder: &str, is_deep: bool) -> Result<Vec<String>, ConnectorError> {
        let (mut paths, mut folders) = (Vec::new(), vec![self.roots.resolve(folder)?]);
        while let Some(folder) = folders.pop().filter(|folder| folder.exists()) {
            let failed = || ConnectorError::io("list the directory", &folder);
            for entry in folder.read_dir().map_err(failed())? {
                match entry.map_err(failed())? {
                    entry if entry.file_type().is_ok_and(|it| it.is_dir()) => {
                        folders.extend(is_deep.then(|| entry.path()))
                    }
                    entry => paths.extend(text_of(&entry.path()).ok()),
                }
            }
        }
        Ok(paths)
    }

    fn look(&self, path: &str) -> Result<Option<Found>, ConnectorError> {
        let path = self.roots.resolve(path)?;
        match path.metadata() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            metadata => {
                let stamp = FileStamp::of(&metadata.map_err(ConnectorError::io("look at", &path))?);
                // The attempt that renamed it may have died before it synced the folder.
                sync_folder_of(&path).and_then(|()| found(&path, stamp)).map(Some)
            }
        }
    }

    fn discard(&self, file: &Staged) -> Result<(), ConnectorError> {
        self.delete(&file.hidden)
    }

    fn delete(&self, path: &str) -> Result<(), ConnectorError> {
        let path = self.roots.resolve(path)?;
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(ConnectorError::io("remove", &path)(error)),
            _ => Ok(()),
        }
    }
}

struct LocalInput {
    file: File,
    found: Found,
}

impl Input for LocalInput {
    fn read_at(&self, start: u64, length: usize) -> Result<Bytes, ConnectorError> {
        let Found { path, bytes, version, .. } = &self.found;
        let failed = || ConnectorError::io("read", Path::new(path));
        let mut content = vec![0; length];
        let read = self.file.read_exact_at(&mut content, start);
        let now = FileStamp::of(&self.file.metadata().map_err(failed())?);
        if now.length != *bytes || now.modified_ns.to_string() != *version {
            let detail = "its length or its modification time has changed".to_owned();
            return Err(ConnectorError::FileLost { path: path.clone(), detail });
        }
        read.map(|()| content.into()).map_err(failed())
    }
}

struct LocalUpload {
    local: Local,
    staged: Staged,
    /// The hidden file, from the first write until it is staged.
    file: Option<(PathBuf, File)>,
}

impl LocalUpload {
    fn file(&mut self) -> Result<&mut (PathBuf, File), ConnectorError> {
        let opened = match self.file.take() {
            Some(opened) => opened,
            None => {
                let path = self.local.make_room_for(&self.staged.hidden)?;
                self.local.roots.create_file(&path).map(|file| (path, file))?
            }
        };
        Ok(self.file.insert(opened))
    }
}

impl Upload for LocalUpload {
    fn write(&mut self, bytes: &[u8]) -> Result<(), ConnectorError> {
        if let Some(leader) = &self.local.quota {
            let call = LeaderCall::ReserveFileBytes { bytes: stored_bytes(bytes.len() as u64) };
            self.local.runtime.block_on(leader.call(call))?;
        }
        let before = self.staged.bytes / WRITE_BACK_BYTES;
        self.staged.bytes += bytes.len() as u64;
        let after = self.staged.bytes / WRITE_BACK_BYTES;
        let (path, file) = self.file()?;
        file.write_all(bytes).map_err(ConnectorError::io("write", path))?;

        // Otherwise a checkpoint would wait for the whole file to reach the disk.
        millrace_os::files::start_write_back(file, before * WRITE_BACK_BYTES..after * WRITE_BACK_BYTES);
        Ok(())
    }

    fn held_bytes(&self) -> usize {
        0
    }

    fn stage(&mut self) -> Result<Staged, ConnectorError> {
        let (path, file) = self.file()?;
        file.sync_all().map_err(ConnectorError::io("write", path))?;
        sync_folder_of(path)?;
        self.file = None;
        Ok(self.staged.clone())
    }

    fn discard(&mut self) -> Result<(), ConnectorError> {
        self.local.discard(&self.staged)
    }
}

impl Drop for LocalUpload {
    fn drop(&mut self) {
        if let Some((path, _)) = &self.file {
            let _left_to_the_next_attempt = fs::remove_file(path);
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[tokio::test]
    async fn a_full_disk_is_named_and_its_file_removed() {
        // macOS has no `/dev/full`.
        if !millrace_os::is_linux() {
            return;
        }

        let folder = tempfile::tempdir().unwrap();
        let hidden = folder.path().join(".part");
        let mut upload = Local::new(&AccessPolicy::unrestricted()).upload("part", hidden.to_str().unwrap());
        upload.file().unwrap().1 = File::options().write(true).open("/dev/full").unwrap();
        let error = upload.write(b"a").unwrap_err();
        assert!(error.to_string().contains(".part") && error.remedy().unwrap().contains("free space"), "{error}");
        drop(upload);
        assert!(!hidden.exists());
    }
}
