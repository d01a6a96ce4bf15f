//! Preview 1's error numbers, and bounds-checked access to a module's memory.

use crate::capability::filesystem::inode::FileError;
pub(super) use crate::program::provided::{WASI, WASI_UNSTABLE};

/// Maximum number of buffers in one read or write, or of subscriptions in one poll. This is POSIX's usual `IOV_MAX`.
const ITEMS_MAX: u32 = 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Errno {
    Success = 0,
    BadDescriptor = 8,
    Exists = 20,
    BadAddress = 21,
    IllegalBytes = 25,
    Invalid = 28,
    Io = 29,
    IsDirectory = 31,
    TooManyFiles = 33,
    NameTooLong = 37,
    NoEntry = 44,
    NoSpace = 51,
    NotDirectory = 54,
    NotEmpty = 55,
    NotSocket = 57,
    NotSupported = 58,
    ReadOnly = 69,
    NotSeekable = 70,
}

impl From<FileError> for Errno {
    fn from(error: FileError) -> Self {
        match error {
            FileError::Exists => Self::Exists,
            FileError::Invalid => Self::Invalid,
            FileError::IsDirectory => Self::IsDirectory,
            FileError::NameTooLong => Self::NameTooLong,
            FileError::NoEntry => Self::NoEntry,
            FileError::NoSpace => Self::NoSpace,
            FileError::NotDirectory => Self::NotDirectory,
            FileError::NotEmpty => Self::NotEmpty,
            FileError::NotOpenForWriting => Self::BadDescriptor,
            FileError::ReadOnly => Self::ReadOnly,
        }
    }
}

pub(super) type WasiResult<T = ()> = Result<T, Errno>;

/// Returns the number that a WASI function gives back.
pub(super) fn errno_of(result: WasiResult) -> i32 {
    result.err().unwrap_or(Errno::Success) as i32
}

/// A module's linear memory. Addresses are 64 bits wide, so that adding an offset to a guest's pointer cannot overflow.
pub(super) struct Memory<'a>(pub &'a mut [u8]);

impl Memory<'_> {
    pub(super) fn bytes(&mut self, address: impl Into<u64>, length: usize) -> WasiResult<&mut [u8]> {
        let start = usize::try_from(address.into()).map_err(|_| Errno::BadAddress)?;
        self.0.get_mut(start..).and_then(|rest| rest.get_mut(..length)).ok_or(Errno::BadAddress)
    }

    pub(super) fn read<const N: usize>(&mut self, address: impl Into<u64>) -> WasiResult<[u8; N]> {
        self.bytes(address, N)?.first_chunk().copied().ok_or(Errno::BadAddress)
    }

    pub(super) fn write(&mut self, address: impl Into<u64>, bytes: &[u8]) -> WasiResult {
        self.bytes(address, bytes.len())?.copy_from_slice(bytes);
        Ok(())
    }

    /// Writes a size, a count or a descriptor, all of which have 32 bits.
    pub(super) fn write_size(&mut self, address: impl Into<u64>, size: usize) -> WasiResult {
        let size = u32::try_from(size).map_err(|_| Errno::Invalid)?;
        self.write(address, &size.to_le_bytes())
    }

    /// Writes a structure whose fields are each padded to 64 bits.
    pub(super) fn write_words(&mut self, address: impl Into<u64>, words: &[u64]) -> WasiResult {
        let target = self.bytes(address, size_of_val(words))?;
        for (bytes, word) in target.chunks_exact_mut(size_of::<u64>()).zip(words) {
            bytes.copy_from_slice(&word.to_le_bytes());
        }
        Ok(())
    }

    /// Returns the buffer that the `iovec` at this address describes.
    pub(super) fn buffer(&mut self, iovec: u64) -> WasiResult<&mut [u8]> {
        let start = u32::from_le_bytes(self.read(iovec)?);
        let length = u32::from_le_bytes(self.read(iovec + 4)?);
        self.bytes(start, length as usize)
    }
}

/// Returns the address of each item of an array.
pub(super) fn item_addresses(array: u32, count: u32, item_bytes: u64) -> WasiResult<impl Iterator<Item = u64>> {
    if count > ITEMS_MAX {
        return Err(Errno::Invalid);
    }
    Ok((0..u64::from(count)).map(move |index| u64::from(array) + index * item_bytes))
}
