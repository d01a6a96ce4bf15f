//! `wasi:filesystem`: a read-only [`Tree`] in memory. No call reaches the machine's own files.
//!
//! The bindings name `wasmtime-wasi`'s types for the two resources. The table holds our own under the same numbers, and
//! checks the type at each use.

pub(crate) mod tree;

use std::hash::{DefaultHasher, Hasher};

use bytes::Bytes;
use wasmtime::component::{HasSelf, Linker, Resource};
use wasmtime_wasi::p2::bindings::filesystem::preopens;
use wasmtime_wasi::p2::bindings::filesystem::types::{
    self, Advice, Descriptor, DescriptorFlags, DescriptorStat, DescriptorType, DirectoryEntry, DirectoryEntryStream,
    ErrorCode, MetadataHashValue, NewTimestamp, OpenFlags, PathFlags,
};
use wasmtime_wasi::p2::pipe::MemoryInputPipe;
use wasmtime_wasi::p2::{DynInputStream, DynOutputStream, FsError, FsResult};

use self::tree::{Node, PATH_BYTES_MAX, Tree, joined};
use super::Capability;
use crate::store::StoreData;

pub(super) struct Filesystem;

impl Capability for Filesystem {
    fn link(&self, linker: &mut Linker<StoreData>) -> wasmtime::Result<()> {
        types::add_to_linker::<_, HasSelf<StoreData>>(linker, |data| data)?;
        preopens::add_to_linker::<_, HasSelf<StoreData>>(linker, |data| data)
    }
}

type Handle = Resource<Descriptor>;

/// An open file or folder, by its path.
struct Opened(String);

/// A folder that is being listed, and its last entry so far.
struct Listing {
    folder: String,
    last: String,
}

fn cast<T: 'static, U: 'static>(resource: &Resource<T>) -> Resource<U> {
    Resource::new_own(resource.rep())
}

impl StoreData {
    fn path_at(&self, folder: &Handle, path: &str) -> FsResult<String> {
        if path.len() > PATH_BYTES_MAX {
            return Err(ErrorCode::NameTooLong.into());
        }
        Ok(joined(&self.resources.get::<Opened>(&cast(folder))?.0, path))
    }

    fn node_at(&self, folder: &Handle, path: &str) -> FsResult<Node> {
        Tree(self.files.as_ref()).node(&self.path_at(folder, path)?).ok_or_else(|| ErrorCode::NoEntry.into())
    }

    fn bytes_from(&self, file: &Handle, offset: u64) -> FsResult<Bytes> {
        match self.node_at(file, "")? {
            Node::File(bytes) => Ok(bytes.slice(usize::try_from(offset).unwrap_or(usize::MAX).min(bytes.len())..)),
            Node::Folder => Err(ErrorCode::IsDirectory.into()),
        }
    }
}

impl preopens::Host for StoreData {
    fn get_directories(&mut self) -> wasmtime::Result<Vec<(Handle, String)>> {
        Ok(vec![(cast(&self.resources.push(Opened(String::new()))?), "/".to_owned())])
    }
}

impl types::Host for StoreData {
    fn convert_error_code(&mut self, error: FsError) -> wasmtime::Result<ErrorCode> {
        error.downcast()
    }

    fn filesystem_error_code(&mut self, _: Resource<wasmtime::Error>) -> wasmtime::Result<Option<ErrorCode>> {
        Ok(None)
    }
}

/// Methods that all give the same answer.
macro_rules! answering {
    ($answer:expr; $($method:ident($($argument:ty),*) -> $result:ty;)*) => {$(
        async fn $method(&mut self, _: Handle, $(_: $argument),*) -> FsResult<$result> {
            $answer
        }
    )*};
}

impl types::HostDescriptor for StoreData {
    answering! {
        Err(ErrorCode::ReadOnly.into());
        set_size(u64) -> ();
        set_times(NewTimestamp, NewTimestamp) -> ();
        set_times_at(PathFlags, String, NewTimestamp, NewTimestamp) -> ();
        write(Vec<u8>, u64) -> u64;
        create_directory_at(String) -> ();
        remove_directory_at(String) -> ();
        link_at(PathFlags, String, Handle, String) -> ();
        rename_at(String, Handle, String) -> ();
        symlink_at(String, String) -> ();
        unlink_file_at(String) -> ();
    }
    answering! { Ok(()); advise(u64, u64, Advice) -> (); sync() -> (); sync_data() -> (); }
    answering! { Ok(DescriptorFlags::READ); get_flags() -> DescriptorFlags; }
    answering! { Err(ErrorCode::Invalid.into()); readlink_at(String) -> String; }

    fn write_via_stream(&mut self, _: Handle, _: u64) -> FsResult<Resource<DynOutputStream>> {
        Err(ErrorCode::ReadOnly.into())
    }

    fn append_via_stream(&mut self, _: Handle) -> FsResult<Resource<DynOutputStream>> {
        Err(ErrorCode::ReadOnly.into())
    }

    async fn open_at(
        &mut self,
        folder: Handle,
        _: PathFlags,
        path: String,
        how: OpenFlags,
        flags: DescriptorFlags,
    ) -> FsResult<Handle> {
        if how.intersects(OpenFlags::CREATE | OpenFlags::TRUNCATE) || flags.contains(DescriptorFlags::WRITE) {
            return Err(ErrorCode::ReadOnly.into());
        }
        if matches!(self.node_at(&folder, &path)?, Node::File(_)) && how.contains(OpenFlags::DIRECTORY) {
            return Err(ErrorCode::NotDirectory.into());
        }
        let path = self.path_at(&folder, &path)?;
        Ok(cast(&self.resources.push(Opened(path))?))
    }

    async fn read(&mut self, file: Handle, length: u64, offset: u64) -> FsResult<(Vec<u8>, bool)> {
        let rest = self.bytes_from(&file, offset)?;
        let length = usize::try_from(length).unwrap_or(usize::MAX).min(rest.len());
        Ok((rest[..length].to_vec(), rest.is_empty()))
    }

    fn read_via_stream(&mut self, file: Handle, offset: u64) -> FsResult<Resource<DynInputStream>> {
        let stream: DynInputStream = Box::new(MemoryInputPipe::new(self.bytes_from(&file, offset)?));
        Ok(self.resources.push(stream)?)
    }

    async fn read_directory(&mut self, folder: Handle) -> FsResult<Resource<DirectoryEntryStream>> {
        let Node::Folder = self.node_at(&folder, "")? else { return Err(ErrorCode::NotDirectory.into()) };
        let listing = Listing { folder: self.path_at(&folder, "")?, last: String::new() };
        Ok(cast(&self.resources.push(listing)?))
    }

    async fn get_type(&mut self, opened: Handle) -> FsResult<DescriptorType> {
        Ok(self.stat(opened).await?.type_)
    }

    async fn stat(&mut self, opened: Handle) -> FsResult<DescriptorStat> {
        self.stat_at(opened, PathFlags::empty(), String::new()).await
    }

    async fn stat_at(&mut self, folder: Handle, _: PathFlags, path: String) -> FsResult<DescriptorStat> {
        let (type_, size) = match self.node_at(&folder, &path)? {
            Node::File(bytes) => (DescriptorType::RegularFile, bytes.len() as u64),
            Node::Folder => (DescriptorType::Directory, 0),
        };
        Ok(DescriptorStat {
            type_,
            link_count: 1,
            size,
            data_access_timestamp: None,
            data_modification_timestamp: None,
            status_change_timestamp: None,
        })
    }

    async fn is_same_object(&mut self, one: Handle, other: Handle) -> wasmtime::Result<bool> {
        Ok(self.resources.get::<Opened>(&cast(&one))?.0 == self.resources.get::<Opened>(&cast(&other))?.0)
    }

    async fn metadata_hash(&mut self, opened: Handle) -> FsResult<MetadataHashValue> {
        self.metadata_hash_at(opened, PathFlags::empty(), String::new()).await
    }

    async fn metadata_hash_at(&mut self, folder: Handle, _: PathFlags, path: String) -> FsResult<MetadataHashValue> {
        self.node_at(&folder, &path)?;
        let mut hasher = DefaultHasher::new();
        hasher.write(self.path_at(&folder, &path)?.as_bytes());
        Ok(MetadataHashValue { lower: hasher.finish(), upper: 0 })
    }

    fn drop(&mut self, opened: Handle) -> wasmtime::Result<()> {
        self.resources.delete::<Opened>(cast(&opened))?;
        Ok(())
    }
}

impl types::HostDirectoryEntryStream for StoreData {
    async fn read_directory_entry(
        &mut self,
        stream: Resource<DirectoryEntryStream>,
    ) -> FsResult<Option<DirectoryEntry>> {
        let listing = self.resources.get_mut::<Listing>(&cast(&stream))?;
        let Some(entry) = Tree(self.files.as_ref()).entry_after(&listing.folder, &listing.last) else {
            return Ok(None);
        };
        listing.last.clone_from(&entry);
        Ok(Some(match entry.strip_suffix('/') {
            Some(name) => DirectoryEntry { type_: DescriptorType::Directory, name: name.to_owned() },
            None => DirectoryEntry { type_: DescriptorType::RegularFile, name: entry },
        }))
    }

    fn drop(&mut self, stream: Resource<DirectoryEntryStream>) -> wasmtime::Result<()> {
        self.resources.delete::<Listing>(cast(&stream))?;
        Ok(())
    }
}
