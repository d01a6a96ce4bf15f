//! Reading, writing and seeking.

use wasmtime::Linker;

use super::abi::{Errno, Memory, WASI, WASI_UNSTABLE, WasiResult, errno_of, item_addresses};
use super::data::{Descriptor, Guest, ModuleData, memory_and_data, serve};
use crate::capability::filesystem::inode::Inode;
use crate::error::Stop;

const IOVEC_BYTES: u64 = 8;

/// A write to stderr is cut short after the buffer that exceeds this many bytes.
const STDERR_CALL_BYTES: usize = 64 * 1024;

/// Where a seek counts from.
#[derive(Clone, Copy)]
enum Whence {
    Start,
    Current,
    End,
}

/// An array of `iovec`s.
#[derive(Clone, Copy)]
struct Buffers {
    array: u32,
    count: u32,
}

impl Buffers {
    fn iovecs(self) -> WasiResult<impl Iterator<Item = u64>> {
        item_addresses(self.array, self.count, IOVEC_BYTES)
    }

    /// Returns their total size. Fails if any of them is outside the memory.
    fn capacity(self, memory: &mut Memory<'_>) -> WasiResult<usize> {
        self.iovecs()?.map(|iovec| Ok(memory.buffer(iovec)?.len())).sum()
    }

    /// Copies as much as fits, and returns the number of bytes.
    fn fill(self, memory: &mut Memory<'_>, bytes: &[u8]) -> WasiResult<usize> {
        let mut copied = 0;
        for iovec in self.iovecs()? {
            let buffer = memory.buffer(iovec)?;
            let length = buffer.len().min(bytes.len() - copied);
            buffer[..length].copy_from_slice(&bytes[copied..][..length]);
            copied += length;
        }
        Ok(copied)
    }

    /// Writes all of them to a file, or none if there is no space. Returns the number of bytes.
    fn write_to(self, memory: &mut Memory<'_>, file: &Inode, offset: u64) -> WasiResult<usize> {
        file.allocate(offset, self.capacity(memory)? as u64)?;

        let mut written = 0;
        for iovec in self.iovecs()? {
            let bytes = memory.buffer(iovec)?;
            file.write_at(offset + written as u64, bytes)?;
            written += bytes.len();
        }
        Ok(written)
    }
}

pub(super) fn link(linker: &mut Linker<ModuleData>) -> wasmtime::Result<()> {
    linker.func_wrap_async(
        WASI,
        "fd_read",
        |mut guest: Guest<'_>, (fd, array, count, result): (u32, u32, u32, u32)| {
            Box::new(async move {
                let (mut memory, data) = memory_and_data(&mut guest)?;
                let wants_bytes = Buffers { array, count }.capacity(&mut memory).is_ok_and(|capacity| capacity > 0);
                if wants_bytes && matches!(data.descriptor(fd), Ok(Descriptor::Stdin)) {
                    data.pipes.readable().await;
                }

                serve(guest, |memory, data| {
                    let length = read(memory, data, fd, Buffers { array, count })?;
                    memory.write_size(result, length)
                })
            })
        },
    )?;

    linker.func_wrap(
        WASI,
        "fd_pread",
        |guest: Guest<'_>, fd: u32, array: u32, count: u32, offset: u64, result: u32| {
            serve(guest, |memory, data| {
                let Descriptor::File { opened, .. } = data.descriptor(fd)? else { return Err(Errno::NotSeekable) };
                let length = opened.read_from(offset, |rest| Buffers { array, count }.fill(memory, rest))?;
                memory.write_size(result, length)
            })
        },
    )?;

    linker.func_wrap(
        WASI,
        "fd_pwrite",
        |guest: Guest<'_>, fd: u32, array: u32, count: u32, offset: u64, result: u32| {
            serve(guest, |memory, data| {
                let opened = data.descriptor(fd)?.opened();
                let file = opened.and_then(|opened| opened.writable().ok()).ok_or(Errno::NotSeekable)?;
                let length = Buffers { array, count }.write_to(memory, file, offset)?;
                memory.write_size(result, length)
            })
        },
    )?;

    linker.func_wrap(WASI, "fd_write", |mut guest: Guest<'_>, fd: u32, array: u32, count: u32, result: u32| {
        let (mut memory, data) = memory_and_data(&mut guest)?;
        let outcome = match write(&mut memory, data, fd, Buffers { array, count }) {
            Ok(within_limit) => memory.write_size(result, within_limit?),
            Err(errno) => Err(errno),
        };
        Ok(errno_of(outcome))
    })?;

    linker.func_wrap(WASI, "fd_tell", |guest: Guest<'_>, fd: u32, result: u32| {
        serve(guest, |memory, data| memory.write_words(result, &[seek(data, fd, 0, Whence::Current)?]))
    })?;
    Ok(())
}

pub(super) fn link_seek(linker: &mut Linker<ModuleData>, version: &str) -> wasmtime::Result<()> {
    let by_number = if version == WASI_UNSTABLE {
        [Whence::Current, Whence::End, Whence::Start]
    } else {
        [Whence::Start, Whence::Current, Whence::End]
    };

    linker.func_wrap(version, "fd_seek", move |guest: Guest<'_>, fd: u32, offset: i64, whence: u32, result: u32| {
        serve(guest, |memory, data| {
            let whence = *by_number.get(whence as usize).ok_or(Errno::Invalid)?;
            memory.write_words(result, &[seek(data, fd, offset, whence)?])
        })
    })?;
    Ok(())
}

fn read(memory: &mut Memory<'_>, data: &mut ModuleData, fd: u32, buffers: Buffers) -> WasiResult<usize> {
    match data.descriptor(fd)? {
        Descriptor::Stdin => {
            let input = data.pipes.read(buffers.capacity(memory)?).unwrap_or_default();
            buffers.fill(memory, &input)
        }
        Descriptor::File { opened, position, .. } => {
            let length = opened.read_from(*position, |rest| buffers.fill(memory, rest))?;
            *position += length as u64;
            Ok(length)
        }
        Descriptor::Directory { .. } => Err(Errno::IsDirectory),
        Descriptor::Stdout | Descriptor::Stderr => Err(Errno::BadDescriptor),
    }
}

/// Returns the number of bytes written, or why the program has to stop. A write to stdout is never partial, because
/// programs that ignore the result would lose output.
fn write(memory: &mut Memory<'_>, data: &mut ModuleData, fd: u32, buffers: Buffers) -> WasiResult<Result<usize, Stop>> {
    let is_stdout = match data.descriptor(fd)? {
        Descriptor::Stdout => true,
        Descriptor::Stderr => false,
        Descriptor::File { opened, position, appends } => {
            let file = opened.writable().map_err(|_| Errno::BadDescriptor)?;
            let offset = if *appends { file.size() } else { *position };
            let length = buffers.write_to(memory, file, offset)?;
            *position = offset + length as u64;
            return Ok(Ok(length));
        }
        _ => return Err(Errno::BadDescriptor),
    };

    let mut written = 0;
    for iovec in buffers.iovecs()? {
        let bytes = memory.buffer(iovec)?;
        if is_stdout {
            if let Err(stop) = data.pipes.write_stdout(bytes) {
                return Ok(Err(stop));
            }
        } else if written < STDERR_CALL_BYTES {
            data.pipes.write_stderr(bytes);
        } else {
            break;
        }
        written += bytes.len();
    }
    Ok(Ok(written))
}

fn seek(data: &mut ModuleData, fd: u32, offset: i64, whence: Whence) -> WasiResult<u64> {
    let Descriptor::File { opened, position, .. } = data.descriptor(fd)? else { return Err(Errno::NotSeekable) };
    let base = match whence {
        Whence::Start => 0,
        Whence::Current => *position,
        Whence::End => opened.size(),
    };

    *position = base.checked_add_signed(offset).ok_or(Errno::Invalid)?;
    Ok(*position)
}
