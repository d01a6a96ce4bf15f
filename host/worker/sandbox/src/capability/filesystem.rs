//! `wasi:filesystem`: a [`tree::Tree`] in memory. No call reaches the machine's own files.
//!
//! The bindings name `wasmtime-wasi`'s types for the two resources. The table holds our own under the same numbers, and
//! checks the type at each use.

pub(crate) mod inode;
pub(crate) mod opened;
mod streams;
pub(crate) mod tree;

use std::sync::Arc;
use std::time::Duration;

use wasmtime::component::{HasSelf, Linker, Resource};
use wasmtime_wasi::p2::bindings::clocks::wall_clock::Datetime;
use wasmtime_wasi::p2::bindings::filesystem::preopens;
use wasmtime_wasi::p2::bindings::filesystem::types::{
    self, Advice, Descriptor, DescriptorFlags, DescriptorStat, DescriptorType, DirectoryEntry, DirectoryEntryStream,
    ErrorCode, MetadataHashValue, NewTimestamp, OpenFlags, PathFlags,
};
use wasmtime_wasi::p2::{DynInputStream, DynOutputStream, FsError, FsResult};

use self::inode::since_1970;
use self::opened::Opened;
use self::streams::{Reader, Writer, read_at};
use self::tree::{OpenOptions, PATH_BYTES_MAX, joined};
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
        Ok(joined(&self.opened(folder)?.path, path))
    }

    fn opened(&self, handle: &Handle) -> FsResult<&Opened> {
        Ok(self.resources.get::<Opened>(&cast(handle))?)
    }

    fn opened_file(&self, handle: &Handle) -> FsResult<&Opened> {
        let opened = self.opened(handle)?;
        if opened.is_folder() { Err(ErrorCode::IsDirectory.into()) } else { Ok(opened) }
    }

    fn find_at(&self, folder: &Handle, path: &str) -> FsResult<Opened> {
        Ok(self.tree.find(&self.path_at(folder, path)?)?)
    }

    fn writer(&mut self, file: &Handle, position: Option<u64>) -> FsResult<Resource<DynOutputStream>> {
        let file = Arc::clone(self.opened(file)?.writable()?);
        let stream: DynOutputStream = Box::new(Writer { file, position });
        Ok(self.resources.push(stream)?)
    }
}

fn stat_of(opened: &Opened) -> DescriptorStat {
    let time = opened.modified().map(|time| Datetime { seconds: time.as_secs(), nanoseconds: time.subsec_nanos() });
    DescriptorStat {
        type_: if opened.is_folder() { DescriptorType::Directory } else { DescriptorType::RegularFile },
        link_count: 1,
        size: opened.size(),
        data_access_timestamp: time,
        data_modification_timestamp: time,
        status_change_timestamp: time,
    }
}

fn time_of(timestamp: NewTimestamp) -> Option<Duration> {
    match timestamp {
        NewTimestamp::NoChange => None,
        NewTimestamp::Now => Some(since_1970()),
        NewTimestamp::Timestamp(time) => {
            Some(Duration::from_secs(time.seconds).saturating_add(Duration::from_nanos(time.nanoseconds.into())))
        }
    }
}

impl preopens::Host for StoreData {
    fn get_directories(&mut self) -> wasmtime::Result<Vec<(Handle, String)>> {
        let mut folders = Vec::new();
        for &name in self.tree.preopens {
            folders.push((cast(&self.resources.push(Opened::preopened(name))?), name.to_owned()));
        }
        Ok(folders)
    }
}

impl types::Host for StoreData {
    fn convert_error_code(&mut self, error: FsError) -> wasmtime::Result<ErrorCode> {
        error.downcast()
    }

    fn filesystem_error_code(&mut self, error: Resource<wasmtime::Error>) -> wasmtime::Result<Option<ErrorCode>> {
        Ok(self.resources.get(&error)?.downcast_ref::<ErrorCode>().copied())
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
        link_at(PathFlags, String, Handle, String) -> ();
        symlink_at(String, String) -> ();
    }
    answering! { Ok(()); advise(u64, u64, Advice) -> (); sync() -> (); sync_data() -> (); }
    answering! { Err(ErrorCode::Invalid.into()); readlink_at(String) -> String; }

    async fn get_flags(&mut self, opened: Handle) -> FsResult<DescriptorFlags> {
        let opened = self.opened(&opened)?;
        let mut flags = DescriptorFlags::READ;
        if opened.writable().is_ok() {
            flags |= DescriptorFlags::WRITE;
        }
        if opened.is_folder() && self.tree.has_tmp() {
            flags |= DescriptorFlags::MUTATE_DIRECTORY;
        }
        Ok(flags)
    }

    async fn set_size(&mut self, file: Handle, size: u64) -> FsResult<()> {
        Ok(self.opened(&file)?.writable()?.set_size(size)?)
    }

    async fn set_times(&mut self, opened: Handle, _: NewTimestamp, modified: NewTimestamp) -> FsResult<()> {
        Ok(self.opened(&opened)?.set_modified(time_of(modified))?)
    }

    async fn set_times_at(
        &mut self,
        folder: Handle,
        _: PathFlags,
        path: String,
        _: NewTimestamp,
        modified: NewTimestamp,
    ) -> FsResult<()> {
        Ok(self.tree.set_modified(&self.path_at(&folder, &path)?, time_of(modified))?)
    }

    async fn create_directory_at(&mut self, folder: Handle, path: String) -> FsResult<()> {
        let path = self.path_at(&folder, &path)?;
        Ok(self.tree.create_folder(&path)?)
    }

    async fn remove_directory_at(&mut self, folder: Handle, path: String) -> FsResult<()> {
        let path = self.path_at(&folder, &path)?;
        Ok(self.tree.remove_folder(&path)?)
    }

    async fn unlink_file_at(&mut self, folder: Handle, path: String) -> FsResult<()> {
        let path = self.path_at(&folder, &path)?;
        Ok(self.tree.remove_file(&path)?)
    }

    async fn rename_at(&mut self, folder: Handle, path: String, new_folder: Handle, new_path: String) -> FsResult<()> {
        let from = self.path_at(&folder, &path)?;
        let to = self.path_at(&new_folder, &new_path)?;
        Ok(self.tree.rename(&from, &to)?)
    }

    async fn write(&mut self, file: Handle, bytes: Vec<u8>, offset: u64) -> FsResult<u64> {
        self.opened(&file)?.writable()?.write_at(offset, &bytes)?;
        Ok(bytes.len() as u64)
    }

    fn write_via_stream(&mut self, file: Handle, offset: u64) -> FsResult<Resource<DynOutputStream>> {
        self.writer(&file, Some(offset))
    }

    fn append_via_stream(&mut self, file: Handle) -> FsResult<Resource<DynOutputStream>> {
        self.writer(&file, None)
    }

    async fn open_at(
        &mut self,
        folder: Handle,
        _: PathFlags,
        path: String,
        how: OpenFlags,
        flags: DescriptorFlags,
    ) -> FsResult<Handle> {
        let options = OpenOptions {
            create: how.contains(OpenFlags::CREATE),
            exclusive: how.contains(OpenFlags::EXCLUSIVE),
            truncate: how.contains(OpenFlags::TRUNCATE),
            directory: how.contains(OpenFlags::DIRECTORY),
            write: flags.contains(DescriptorFlags::WRITE),
        };
        if options.write && !self.tree.has_tmp() {
            return Err(ErrorCode::ReadOnly.into());
        }

        let path = self.path_at(&folder, &path)?;
        let opened = self.tree.open(&path, options)?;
        if options.write {
            opened.writable()?;
        }
        Ok(cast(&self.resources.push(opened)?))
    }

    async fn read(&mut self, file: Handle, length: u64, offset: u64) -> FsResult<(Vec<u8>, bool)> {
        let bytes = read_at(self.opened_file(&file)?, offset, usize::try_from(length).unwrap_or(usize::MAX));
        let is_at_end = bytes.is_none();
        Ok((bytes.unwrap_or_default(), is_at_end))
    }

    fn read_via_stream(&mut self, file: Handle, offset: u64) -> FsResult<Resource<DynInputStream>> {
        let stream: DynInputStream = Box::new(Reader { file: self.opened_file(&file)?.clone(), position: offset });
        Ok(self.resources.push(stream)?)
    }

    async fn read_directory(&mut self, folder: Handle) -> FsResult<Resource<DirectoryEntryStream>> {
        let folder = self.opened(&folder)?;
        if !folder.is_folder() {
            return Err(ErrorCode::NotDirectory.into());
        }

        let listing = Listing { folder: folder.path.clone(), last: String::new() };
        Ok(cast(&self.resources.push(listing)?))
    }

    async fn get_type(&mut self, opened: Handle) -> FsResult<DescriptorType> {
        Ok(stat_of(self.opened(&opened)?).type_)
    }

    async fn stat(&mut self, opened: Handle) -> FsResult<DescriptorStat> {
        Ok(stat_of(self.opened(&opened)?))
    }

    async fn stat_at(&mut self, folder: Handle, _: PathFlags, path: String) -> FsResult<DescriptorStat> {
        Ok(stat_of(&self.find_at(&folder, &path)?))
    }

    async fn is_same_object(&mut self, one: Handle, other: Handle) -> wasmtime::Result<bool> {
        let number = |handle: &Handle| self.resources.get::<Opened>(&cast(handle)).map(Opened::inode_number);
        Ok(number(&one)? == number(&other)?)
    }

    async fn metadata_hash(&mut self, opened: Handle) -> FsResult<MetadataHashValue> {
        Ok(MetadataHashValue { lower: self.opened(&opened)?.inode_number(), upper: 0 })
    }

    async fn metadata_hash_at(&mut self, folder: Handle, _: PathFlags, path: String) -> FsResult<MetadataHashValue> {
        Ok(MetadataHashValue { lower: self.find_at(&folder, &path)?.inode_number(), upper: 0 })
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
        let Some(entry) = self.tree.entry_after(&listing.folder, &listing.last) else {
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
