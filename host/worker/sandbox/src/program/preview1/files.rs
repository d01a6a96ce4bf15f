//! Opening, describing and listing the read-only files that components also see.

use std::hash::{DefaultHasher, Hasher};

use wasmtime::Linker;

use super::abi::{Errno, Memory, WASI, WASI_UNSTABLE, WasiResult};
use super::data::{Descriptor, Guest, ModuleData, ROOT_DESCRIPTOR, serve};
use crate::capability::filesystem::tree::{Node, PATH_BYTES_MAX, Tree, joined};

const DESCRIPTORS_MAX: usize = 1024;

/// Pipes have no file type of their own. C would take a character device for a terminal, and flush every line.
const TYPE_UNKNOWN: u8 = 0;
const TYPE_DIRECTORY: u8 = 3;
const TYPE_FILE: u8 = 4;

const OPEN_CREATE: u32 = 1;
const OPEN_DIRECTORY: u32 = 2;
const OPEN_TRUNCATE: u32 = 8;

const RIGHT_READ: u64 = 1 << 1;
const RIGHT_WRITE: u64 = 1 << 6;
const ALL_RIGHTS: u64 = (1 << 30) - 1;

const ROOT_NAME: &[u8] = b"/";

pub(super) fn link(linker: &mut Linker<ModuleData>) -> wasmtime::Result<()> {
    linker.func_wrap(WASI, "fd_prestat_get", |guest: Guest<'_>, fd: u32, result: u32| {
        serve(guest, |memory, _| {
            check_is_root(fd)?;
            // The first field is a tag, and 0 means a directory.
            memory.write_size(result, 0)?;
            memory.write_size(u64::from(result) + 4, ROOT_NAME.len())
        })
    })?;

    linker.func_wrap(WASI, "fd_prestat_dir_name", |guest: Guest<'_>, fd: u32, result: u32, capacity: u32| {
        serve(guest, |memory, _| {
            check_is_root(fd)?;
            if capacity == 0 { Err(Errno::NameTooLong) } else { memory.write(result, ROOT_NAME) }
        })
    })?;

    let path_open =
        |guest: Guest<'_>, fd: u32, _: u32, path: u32, length: u32, flags: u32, _: u64, _: u64, _: u32, result: u32| {
            serve(guest, |memory, data| {
                let found = look_up(data, fd, memory.bytes(path, length as usize)?);
                let is_output = matches!(found, Ok(Descriptor::Stdout | Descriptor::Stderr));
                if flags & (OPEN_CREATE | OPEN_TRUNCATE) != 0 && !is_output {
                    return Err(Errno::ReadOnly);
                }

                let found = found?;
                if flags & OPEN_DIRECTORY != 0 && file_type(&found) != TYPE_DIRECTORY {
                    return Err(Errno::NotDirectory);
                }
                memory.write_size(result, insert(data, found)?)
            })
        };
    linker.func_wrap(WASI, "path_open", path_open)?;

    linker.func_wrap(WASI, "fd_close", |guest: Guest<'_>, fd: u32| {
        serve(guest, |_, data| {
            data.descriptors.get_mut(fd as usize).and_then(Option::take).map(drop).ok_or(Errno::BadDescriptor)
        })
    })?;

    linker.func_wrap(WASI, "fd_renumber", |guest: Guest<'_>, from: u32, to: u32| {
        serve(guest, |_, data| {
            data.descriptor(from)?;
            data.descriptor(to)?;
            data.descriptors[to as usize] = data.descriptors[from as usize].take();
            Ok(())
        })
    })?;

    // C's `freopen(NULL, "rb", stdin)` clears the flags, which are never set.
    linker.func_wrap(WASI, "fd_fdstat_set_flags", |guest: Guest<'_>, fd: u32, flags: u32| {
        serve(guest, |_, data| {
            data.descriptor(fd)?;
            if flags == 0 { Ok(()) } else { Err(Errno::NotSupported) }
        })
    })?;

    linker.func_wrap(WASI, "fd_fdstat_get", |guest: Guest<'_>, fd: u32, result: u32| {
        serve(guest, |memory, data| {
            let descriptor = data.descriptor(fd)?;
            let rights = match descriptor {
                Descriptor::Stdin => RIGHT_READ,
                Descriptor::Stdout | Descriptor::Stderr => RIGHT_WRITE,
                Descriptor::File { .. } | Descriptor::Directory { .. } => ALL_RIGHTS & !RIGHT_WRITE,
            };
            memory.write_words(result, &[file_type(descriptor).into(), rights, rights])
        })
    })?;

    linker.func_wrap(
        WASI,
        "fd_readdir",
        |guest: Guest<'_>, fd: u32, buffer: u32, capacity: u32, cookie: u64, result: u32| {
            serve(guest, |memory, data| {
                let entries = list(data, fd, cookie, capacity as usize)?;
                memory.write(buffer, &entries)?;
                memory.write_size(result, entries.len())
            })
        },
    )?;
    Ok(())
}

pub(super) fn link_filestat(linker: &mut Linker<ModuleData>, version: &'static str) -> wasmtime::Result<()> {
    linker.func_wrap(version, "fd_filestat_get", move |guest: Guest<'_>, fd: u32, result: u32| {
        serve(guest, |memory, data| write_filestat(memory, version, result, data.descriptor(fd)?))
    })?;

    linker.func_wrap(
        version,
        "path_filestat_get",
        move |guest: Guest<'_>, fd: u32, _: u32, path: u32, length: u32, result: u32| {
            serve(guest, |memory, data| {
                let found = look_up(data, fd, memory.bytes(path, length as usize)?)?;
                write_filestat(memory, version, result, &found)
            })
        },
    )?;
    Ok(())
}

fn check_is_root(fd: u32) -> WasiResult {
    if fd == ROOT_DESCRIPTOR { Ok(()) } else { Err(Errno::BadDescriptor) }
}

fn directory_path(data: &mut ModuleData, fd: u32) -> WasiResult<String> {
    match data.descriptor(fd)? {
        Descriptor::Directory { path } => Ok(path.clone()),
        _ => Err(Errno::NotDirectory),
    }
}

fn look_up(data: &mut ModuleData, directory: u32, relative: &[u8]) -> WasiResult<Descriptor> {
    if relative.len() > PATH_BYTES_MAX {
        return Err(Errno::NameTooLong);
    }
    let relative = std::str::from_utf8(relative).map_err(|_| Errno::IllegalBytes)?;
    let path = joined(&directory_path(data, directory)?, relative);

    match Tree(data.files.as_ref()).node(&path) {
        Some(Node::File(content)) => Ok(Descriptor::File { path, content, position: 0 }),
        Some(Node::Folder) => Ok(Descriptor::Directory { path }),
        None if path == "dev/stdin" => Ok(Descriptor::Stdin),
        None if path == "dev/stdout" => Ok(Descriptor::Stdout),
        None if path == "dev/stderr" => Ok(Descriptor::Stderr),
        None => Err(Errno::NoEntry),
    }
}

/// Stores a descriptor under the lowest free number, and returns that number.
fn insert(data: &mut ModuleData, descriptor: Descriptor) -> WasiResult<usize> {
    if let Some(free) = data.descriptors.iter().position(Option::is_none) {
        data.descriptors[free] = Some(descriptor);
        return Ok(free);
    }
    if data.descriptors.len() == DESCRIPTORS_MAX {
        return Err(Errno::TooManyFiles);
    }

    data.descriptors.push(Some(descriptor));
    Ok(data.descriptors.len() - 1)
}

fn file_type(descriptor: &Descriptor) -> u8 {
    match descriptor {
        Descriptor::File { .. } => TYPE_FILE,
        Descriptor::Directory { .. } => TYPE_DIRECTORY,
        Descriptor::Stdin | Descriptor::Stdout | Descriptor::Stderr => TYPE_UNKNOWN,
    }
}

fn inode_of(path: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(path.as_bytes());
    hasher.finish()
}

fn write_filestat(memory: &mut Memory<'_>, version: &str, address: u32, descriptor: &Descriptor) -> WasiResult {
    // Some filters refuse to run if their input and output have the same inode.
    let (inode, size) = match descriptor {
        Descriptor::Stdin => (1, 0),
        Descriptor::Stdout => (2, 0),
        Descriptor::Stderr => (3, 0),
        Descriptor::File { path, content, .. } => (inode_of(path), content.len() as u64),
        Descriptor::Directory { path } => (inode_of(path), 0),
    };

    let (device, links, time) = (1, 1, 0);
    let file_type = u64::from(file_type(descriptor));
    if version == WASI_UNSTABLE {
        // The number of links has only 32 bits, and shares a word with the type.
        return memory.write_words(address, &[device, inode, file_type | (links << 32), size, time, time, time]);
    }
    memory.write_words(address, &[device, inode, file_type, links, size, time, time, time])
}

/// Returns a directory's `dirent`s after the first `cookie`. A full buffer tells the program that more may follow.
fn list(data: &mut ModuleData, fd: u32, cookie: u64, capacity: usize) -> WasiResult<Vec<u8>> {
    let directory = directory_path(data, fd)?;
    let tree = Tree(data.files.as_ref());
    let entries = std::iter::successors(tree.entry_after(&directory, ""), |last| tree.entry_after(&directory, last));

    let mut listing = Vec::new();
    for (next_cookie, entry) in (1u64..).zip(entries).skip_while(|(next_cookie, _)| *next_cookie <= cookie) {
        let (name, entry_type) = match entry.strip_suffix('/') {
            Some(name) => (name, TYPE_DIRECTORY),
            None => (entry.as_str(), TYPE_FILE),
        };

        listing.extend(next_cookie.to_le_bytes());
        listing.extend(inode_of(&joined(&directory, name)).to_le_bytes());
        listing.extend((name.len() as u32).to_le_bytes());
        listing.extend(u32::from(entry_type).to_le_bytes());
        listing.extend(name.as_bytes());

        if listing.len() >= capacity {
            listing.truncate(capacity);
            break;
        }
    }
    Ok(listing)
}
