//! An open file or folder, as both versions of WASI use it.

use std::hash::{DefaultHasher, Hasher};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::inode::{FileError, FileResult, Inode};

#[derive(Clone)]
pub(super) enum Node {
    File(Bytes),
    Folder,
    /// A file or folder that the program has created. The others are read-only.
    Tmp(Arc<Inode>),
}

/// A file stays usable after it is renamed or removed. A folder's entries are found through its path.
#[derive(Clone)]
pub(crate) struct Opened {
    pub path: String,
    pub(super) node: Node,
    pub(super) is_for_writing: bool,
}

impl Opened {
    /// Returns a folder that is open from the start, given its absolute path.
    pub(crate) fn preopened(name: &str) -> Self {
        Self { path: name.trim_start_matches('/').to_owned(), node: Node::Folder, is_for_writing: false }
    }

    pub(crate) fn is_folder(&self) -> bool {
        match &self.node {
            Node::File(_) => false,
            Node::Folder => true,
            Node::Tmp(inode) => inode.is_folder,
        }
    }

    pub(crate) fn inode_number(&self) -> u64 {
        if let Node::Tmp(inode) = &self.node {
            return inode.number;
        }

        let mut hasher = DefaultHasher::new();
        hasher.write(self.path.as_bytes());
        hasher.finish()
    }

    pub(crate) fn size(&self) -> u64 {
        self.read_from(0, |bytes| bytes.len() as u64)
    }

    /// Returns the only time that is kept. Read-only files have none.
    pub(crate) fn modified(&self) -> Option<Duration> {
        self.inode().ok().map(|inode| inode.content().modified)
    }

    /// With `None`, only checks that the time could be set.
    pub(crate) fn set_modified(&self, time: Option<Duration>) -> FileResult {
        let inode = self.inode()?;
        if let Some(time) = time {
            inode.content().modified = time;
        }
        Ok(())
    }

    /// Calls `read` with the content from an offset to the end.
    pub(crate) fn read_from<T>(&self, offset: u64, read: impl FnOnce(&[u8]) -> T) -> T {
        let offset = usize::try_from(offset).unwrap_or(usize::MAX);
        match &self.node {
            Node::File(bytes) => read(bytes.get(offset..).unwrap_or_default()),
            Node::Folder => read(&[]),
            Node::Tmp(inode) => read(inode.content().bytes.get(offset..).unwrap_or_default()),
        }
    }

    /// Returns the file, if this descriptor may change it.
    pub(crate) fn writable(&self) -> FileResult<&Arc<Inode>> {
        let inode = self.inode()?;
        if inode.is_folder {
            return Err(FileError::IsDirectory);
        }
        if self.is_for_writing { Ok(inode) } else { Err(FileError::NotOpenForWriting) }
    }

    pub(super) fn inode(&self) -> FileResult<&Arc<Inode>> {
        match &self.node {
            Node::Tmp(inode) => Ok(inode),
            Node::File(_) | Node::Folder => Err(FileError::ReadOnly),
        }
    }
}
