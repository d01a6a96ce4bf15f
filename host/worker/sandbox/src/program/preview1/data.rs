//! The data in the store of a core module.

use std::time::Instant;

use wasmtime::{Caller, Extern};

use super::abi::{Errno, Memory, WasiResult, errno_of};
use crate::capability::filesystem::opened::Opened;
use crate::capability::filesystem::tree::{PATH_BYTES_MAX, Tree, joined};
use crate::limiter::Limiter;
use crate::program::pipes::Pipes;
use crate::program::start::Start;

/// The descriptor of `/`, which is open from the start. Any other such folders follow it.
pub(super) const ROOT_DESCRIPTOR: u32 = 3;

pub(crate) struct ModuleData {
    pub limiter: Limiter,
    pub pipes: Pipes,
    pub(super) args: Vec<String>,
    /// Each variable as `NAME=VALUE`.
    pub(super) environment: Vec<String>,
    pub(super) tree: Tree,
    /// Indexed by descriptor number. A closed descriptor is `None`.
    pub(super) descriptors: Vec<Option<Descriptor>>,
    pub(super) started: Instant,
    /// Looked up at the first WASI call.
    memory: Option<wasmtime::Memory>,
}

pub(super) enum Descriptor {
    Stdin,
    Stdout,
    Stderr,
    File { opened: Opened, position: u64, appends: bool },
    Directory { opened: Opened, cursor: Cursor },
}

/// Where the last listing of a directory has ended. Counting entries instead would skip some after a removal.
#[derive(Default)]
pub(super) struct Cursor {
    pub cookie: u64,
    pub entry: String,
}

impl Descriptor {
    pub(super) fn new(opened: Opened, appends: bool) -> Self {
        if opened.is_folder() {
            Self::Directory { opened, cursor: Cursor::default() }
        } else {
            Self::File { appends: appends && opened.writable().is_ok(), opened, position: 0 }
        }
    }

    /// Returns `None` for a standard stream.
    pub(super) fn opened(&self) -> Option<&Opened> {
        match self {
            Self::File { opened, .. } | Self::Directory { opened, .. } => Some(opened),
            Self::Stdin | Self::Stdout | Self::Stderr => None,
        }
    }
}

impl ModuleData {
    pub(in crate::program) fn new(start: Start<'_>) -> Self {
        let limiter = start.adapter.limiter.for_program(start.limits);
        let tree = start.tree(&limiter);
        let variables = start.variables();

        let streams = [Descriptor::Stdin, Descriptor::Stdout, Descriptor::Stderr];
        let folders = tree.preopens.iter().map(|name| Descriptor::new(Opened::preopened(name), false));

        Self {
            limiter,
            args: start.command_line(),
            pipes: start.pipes,
            environment: variables.iter().map(|(name, value)| format!("{name}={value}")).collect(),
            descriptors: streams.into_iter().chain(folders).map(Some).collect(),
            tree,
            started: Instant::now(),
            memory: None,
        }
    }

    pub(super) fn descriptor(&mut self, number: u32) -> WasiResult<&mut Descriptor> {
        self.descriptors.get_mut(number as usize).and_then(Option::as_mut).ok_or(Errno::BadDescriptor)
    }

    /// Resolves a path that is relative to an open directory.
    pub(super) fn path_at(&mut self, directory: u32, relative: &[u8]) -> WasiResult<String> {
        if relative.len() > PATH_BYTES_MAX {
            return Err(Errno::NameTooLong);
        }
        let relative = std::str::from_utf8(relative).map_err(|_| Errno::IllegalBytes)?;

        match self.descriptor(directory)? {
            Descriptor::Directory { opened, .. } => Ok(joined(&opened.path, relative)),
            _ => Err(Errno::NotDirectory),
        }
    }
}

/// The module that has called a WASI function.
pub(super) type Guest<'a> = Caller<'a, ModuleData>;

pub(super) fn memory_and_data<'a>(guest: &'a mut Guest<'_>) -> wasmtime::Result<(Memory<'a>, &'a mut ModuleData)> {
    if guest.data().memory.is_none() {
        guest.data_mut().memory = guest.get_export("memory").and_then(Extern::into_memory);
    }
    let Some(memory) = guest.data().memory else {
        wasmtime::bail!("the program calls WASI, but does not export its memory under the name `memory`");
    };

    let (bytes, data) = memory.data_and_store_mut(guest);
    Ok((Memory(bytes), data))
}

/// Runs the body of a WASI function, and returns its error number.
pub(super) fn serve(
    mut guest: Guest<'_>,
    body: impl FnOnce(&mut Memory<'_>, &mut ModuleData) -> WasiResult,
) -> wasmtime::Result<i32> {
    let (mut memory, data) = memory_and_data(&mut guest)?;
    Ok(errno_of(body(&mut memory, data)))
}
