//! Changing the names, sizes and times of files, which succeeds only in `/tmp`.

use std::time::Duration;

use wasmtime::Linker;

use super::abi::{Errno, WASI, WasiResult};
use super::data::{Guest, ModuleData, serve};
use crate::capability::filesystem::inode::{FileResult, since_1970};
use crate::capability::filesystem::opened::Opened;
use crate::capability::filesystem::tree::Tree;

const SET_MODIFIED: u32 = 4;
const SET_MODIFIED_TO_NOW: u32 = 8;

type PathChange = fn(&mut Tree, &str) -> FileResult;

const PATH_CHANGES: [(&str, PathChange); 3] = [
    ("path_create_directory", Tree::create_folder),
    ("path_remove_directory", Tree::remove_folder),
    ("path_unlink_file", Tree::remove_file),
];

pub(super) fn link(linker: &mut Linker<ModuleData>) -> wasmtime::Result<()> {
    for (name, change) in PATH_CHANGES {
        linker.func_wrap(WASI, name, move |guest: Guest<'_>, fd: u32, path: u32, length: u32| {
            serve(guest, |memory, data| {
                let path = data.path_at(fd, memory.bytes(path, length as usize)?)?;
                Ok(change(&mut data.tree, &path)?)
            })
        })?;
    }

    linker.func_wrap(
        WASI,
        "path_rename",
        |guest: Guest<'_>, fd: u32, path: u32, length: u32, new_fd: u32, new_path: u32, new_length: u32| {
            serve(guest, |memory, data| {
                let from = data.path_at(fd, memory.bytes(path, length as usize)?)?;
                let to = data.path_at(new_fd, memory.bytes(new_path, new_length as usize)?)?;
                Ok(data.tree.rename(&from, &to)?)
            })
        },
    )?;

    linker.func_wrap(WASI, "fd_allocate", |guest: Guest<'_>, fd: u32, offset: u64, length: u64| {
        serve(guest, |_, data| Ok(opened(data, fd)?.writable()?.allocate(offset, length)?))
    })?;

    linker.func_wrap(WASI, "fd_filestat_set_size", |guest: Guest<'_>, fd: u32, size: u64| {
        serve(guest, |_, data| Ok(opened(data, fd)?.writable()?.set_size(size)?))
    })?;

    linker.func_wrap(
        WASI,
        "fd_filestat_set_times",
        |guest: Guest<'_>, fd: u32, _: u64, time_ns: u64, flags: u32| {
            serve(guest, |_, data| Ok(opened(data, fd)?.set_modified(modified_time(time_ns, flags))?))
        },
    )?;

    linker.func_wrap(
        WASI,
        "path_filestat_set_times",
        |guest: Guest<'_>, fd: u32, _: u32, path: u32, length: u32, _: u64, time_ns: u64, flags: u32| {
            serve(guest, |memory, data| {
                let path = data.path_at(fd, memory.bytes(path, length as usize)?)?;
                Ok(data.tree.set_modified(&path, modified_time(time_ns, flags))?)
            })
        },
    )?;
    Ok(())
}

fn opened(data: &mut ModuleData, fd: u32) -> WasiResult<&Opened> {
    data.descriptor(fd)?.opened().ok_or(Errno::ReadOnly)
}

fn modified_time(time_ns: u64, flags: u32) -> Option<Duration> {
    if flags & SET_MODIFIED_TO_NOW != 0 {
        return Some(since_1970());
    }
    (flags & SET_MODIFIED != 0).then(|| Duration::from_nanos(time_ns))
}
