//! Opening, describing and listing the files that components also see.

use wasmtime::Linker;

use super::abi::{Errno, Memory, WASI, WASI_UNSTABLE, WasiResult};
use super::data::{Cursor, Descriptor, Guest, ModuleData, ROOT_DESCRIPTOR, serve};
use crate::capability::filesystem::tree::{OpenOptions, Tree, joined};

const DESCRIPTORS_MAX: usize = 1024;

/// Pipes have no file type of their own. C would take a character device for a terminal, and flush every line.
const TYPE_UNKNOWN: u8 = 0;
const TYPE_DIRECTORY: u8 = 3;
const TYPE_FILE: u8 = 4;

const OPEN_CREATE: u32 = 1;
const OPEN_DIRECTORY: u32 = 2;
const OPEN_EXCLUSIVE: u32 = 4;
const OPEN_TRUNCATE: u32 = 8;

const FLAG_APPEND: u32 = 1;

const RIGHT_READ: u64 = 1 << 1;
const RIGHT_WRITE: u64 = 1 << 6;
const ALL_RIGHTS: u64 = (1 << 30) - 1;

pub(super) fn link(linker: &mut Linker<ModuleData>) -> wasmtime::Result<()> {
    linker.func_wrap(WASI, "fd_prestat_get", |guest: Guest<'_>, fd: u32, result: u32| {
        serve(guest, |memory, data| {
            let name = preopened_name(data, fd)?;
            // The first field is a tag, and 0 means a directory.
            memory.write_size(result, 0)?;
            memory.write_size(u64::from(result) + 4, name.len())
        })
    })?;

    linker.func_wrap(WASI, "fd_prestat_dir_name", |guest: Guest<'_>, fd: u32, result: u32, capacity: u32| {
        serve(guest, |memory, data| {
            let name = preopened_name(data, fd)?;
            if name.len() > capacity as usize { Err(Errno::NameTooLong) } else { memory.write(result, name.as_bytes()) }
        })
    })?;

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

    linker.func_wrap(WASI, "fd_fdstat_set_flags", |guest: Guest<'_>, fd: u32, flags: u32| {
        serve(guest, |_, data| match data.descriptor(fd)? {
            Descriptor::File { opened, appends, .. } if opened.writable().is_ok() && flags & !FLAG_APPEND == 0 => {
                *appends = flags == FLAG_APPEND;
                Ok(())
            }
            // C's `freopen(NULL, "rb", stdin)` clears the flags, which are never set.
            _ if flags == 0 => Ok(()),
            _ => Err(Errno::NotSupported),
        })
    })?;

    linker.func_wrap(WASI, "fd_fdstat_get", |guest: Guest<'_>, fd: u32, result: u32| {
        serve(guest, |memory, data| {
            let has_tmp = data.tree.has_tmp();
            write_fdstat(memory, result, data.descriptor(fd)?, has_tmp)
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
                let path = data.path_at(fd, memory.bytes(path, length as usize)?)?;
                let found = match standard_stream(&data.tree, &path) {
                    Some(stream) => stream,
                    None => Descriptor::new(data.tree.find(&path)?, false),
                };
                write_filestat(memory, version, result, &found)
            })
        },
    )?;
    Ok(())
}

fn preopened_name(data: &ModuleData, fd: u32) -> WasiResult<&'static str> {
    let index = fd.checked_sub(ROOT_DESCRIPTOR).ok_or(Errno::BadDescriptor)?;
    data.tree.preopens.get(index as usize).copied().ok_or(Errno::BadDescriptor)
}

#[allow(clippy::too_many_arguments, reason = "WASI defines the signature")]
fn path_open(
    guest: Guest<'_>,
    fd: u32,
    _lookup_flags: u32,
    path: u32,
    length: u32,
    open_flags: u32,
    rights: u64,
    _inherited_rights: u64,
    flags: u32,
    result: u32,
) -> wasmtime::Result<i32> {
    let options = OpenOptions {
        create: open_flags & OPEN_CREATE != 0,
        exclusive: open_flags & OPEN_EXCLUSIVE != 0,
        truncate: open_flags & OPEN_TRUNCATE != 0,
        directory: open_flags & OPEN_DIRECTORY != 0,
        // Some programs ask for every right even to read, so a read-only file fails only at a write.
        write: rights & RIGHT_WRITE != 0,
    };

    serve(guest, |memory, data| {
        let path = data.path_at(fd, memory.bytes(path, length as usize)?)?;
        let descriptor = match standard_stream(&data.tree, &path) {
            Some(Descriptor::Stdin) if options.create || options.truncate => return Err(Errno::ReadOnly),
            Some(_) if options.directory => return Err(Errno::NotDirectory),
            Some(stream) => stream,
            None => Descriptor::new(data.tree.open(&path, options)?, flags & FLAG_APPEND != 0),
        };
        memory.write_size(result, insert(data, descriptor)?)
    })
}

/// Returns the stream that a path stands for, unless an attached file has that path.
fn standard_stream(tree: &Tree, path: &str) -> Option<Descriptor> {
    let stream = match path {
        "dev/stdin" => Descriptor::Stdin,
        "dev/stdout" => Descriptor::Stdout,
        "dev/stderr" => Descriptor::Stderr,
        _ => return None,
    };
    tree.find(path).is_err().then_some(stream)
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

fn write_fdstat(memory: &mut Memory<'_>, address: u32, descriptor: &Descriptor, has_tmp: bool) -> WasiResult {
    let rights = match descriptor {
        Descriptor::Stdin => RIGHT_READ,
        Descriptor::Stdout | Descriptor::Stderr => RIGHT_WRITE,
        Descriptor::File { opened, .. } if opened.writable().is_ok() => ALL_RIGHTS,
        Descriptor::File { .. } | Descriptor::Directory { .. } => ALL_RIGHTS & !RIGHT_WRITE,
    };
    // C's `open` asks only for rights that the directory passes on.
    let inherited_rights = if has_tmp && file_type(descriptor) == TYPE_DIRECTORY { ALL_RIGHTS } else { rights };

    let flags = if matches!(descriptor, Descriptor::File { appends: true, .. }) { FLAG_APPEND } else { 0 };
    let type_and_flags = u64::from(file_type(descriptor)) | (u64::from(flags) << 16);
    memory.write_words(address, &[type_and_flags, rights, inherited_rights])
}

fn write_filestat(memory: &mut Memory<'_>, version: &str, address: u32, descriptor: &Descriptor) -> WasiResult {
    // Some filters refuse to run if their input and output have the same inode.
    let (inode, size) = match descriptor {
        Descriptor::Stdin => (1, 0),
        Descriptor::Stdout => (2, 0),
        Descriptor::Stderr => (3, 0),
        Descriptor::File { opened, .. } | Descriptor::Directory { opened, .. } => {
            (opened.inode_number(), opened.size())
        }
    };
    let time = descriptor.opened().and_then(|opened| opened.modified()).unwrap_or_default().as_nanos() as u64;

    let (device, links) = (1, 1u64);
    let file_type = u64::from(file_type(descriptor));
    if version == WASI_UNSTABLE {
        // The number of links has only 32 bits, and shares a word with the type.
        return memory.write_words(address, &[device, inode, file_type | (links << 32), size, time, time, time]);
    }
    memory.write_words(address, &[device, inode, file_type, links, size, time, time, time])
}

/// Returns a directory's `dirent`s after the first `cookie`. A full buffer tells the program that more may follow.
fn list(data: &mut ModuleData, fd: u32, cookie: u64, capacity: usize) -> WasiResult<Vec<u8>> {
    let tree = &data.tree;
    let (directory, cursor) = match data.descriptors.get_mut(fd as usize) {
        Some(Some(Descriptor::Directory { opened, cursor })) => (opened.path.as_str(), cursor),
        Some(Some(_)) => return Err(Errno::NotDirectory),
        _ => return Err(Errno::BadDescriptor),
    };
    if cookie < cursor.cookie {
        *cursor = Cursor::default();
    }

    let first = tree.entry_after(directory, &cursor.entry);
    let entries = (cursor.cookie + 1..).zip(std::iter::successors(first, |last| tree.entry_after(directory, last)));

    let mut listing = Vec::new();
    for (next_cookie, entry) in entries.skip_while(|(next_cookie, _)| *next_cookie <= cookie) {
        let (name, entry_type) = match entry.strip_suffix('/') {
            Some(name) => (name, TYPE_DIRECTORY),
            None => (entry.as_str(), TYPE_FILE),
        };
        let inode = tree.find(&joined(directory, name)).map_or(0, |found| found.inode_number());

        listing.extend(next_cookie.to_le_bytes());
        listing.extend(inode.to_le_bytes());
        listing.extend((name.len() as u32).to_le_bytes());
        listing.extend(u32::from(entry_type).to_le_bytes());
        listing.extend(name.as_bytes());

        if listing.len() > capacity {
            listing.truncate(capacity);
            break;
        }
        *cursor = Cursor { cookie: next_cookie, entry };
    }
    Ok(listing)
}
