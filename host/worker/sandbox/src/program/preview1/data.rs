//! The data in the store of a core module.

use std::time::Instant;

use bytes::Bytes;
use wasmtime::{Caller, Extern};

use super::abi::{Errno, Memory, WasiResult, errno_of};
use crate::files::Files;
use crate::limiter::Limiter;
use crate::program::pipes::Pipes;
use crate::program::start::Start;

/// The descriptor of `/`, which is open from the start.
pub(super) const ROOT_DESCRIPTOR: u32 = 3;

pub(crate) struct ModuleData {
    pub limiter: Limiter,
    pub pipes: Pipes,
    pub(super) args: Vec<String>,
    /// Each variable as `NAME=VALUE`.
    pub(super) environment: Vec<String>,
    pub(super) files: Option<Files>,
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
    File { path: String, content: Bytes, position: u64 },
    Directory { path: String },
}

impl ModuleData {
    pub(in crate::program) fn new(start: Start<'_>) -> Self {
        let root = Descriptor::Directory { path: String::new() };
        let variables = start.variables();

        Self {
            limiter: start.adapter.limiter.for_program(start.limits),
            args: start.command_line(),
            pipes: start.pipes,
            environment: variables.iter().map(|(name, value)| format!("{name}={value}")).collect(),
            files: start.adapter.files.clone(),
            descriptors: [Descriptor::Stdin, Descriptor::Stdout, Descriptor::Stderr, root].map(Some).into(),
            started: Instant::now(),
            memory: None,
        }
    }

    pub(super) fn descriptor(&mut self, number: u32) -> WasiResult<&mut Descriptor> {
        self.descriptors.get_mut(number as usize).and_then(Option::as_mut).ok_or(Errno::BadDescriptor)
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
