//! The capabilities of guests, one per file. Each is linked once per engine, identically for all guests. It is then
//! prepared for each instance and phase. Functions that are not granted stay linked, but calls to them fail.
//!
//! Absent on purpose: the machine's files, arguments and sockets.

mod clocks;
mod files;
pub(crate) mod filesystem;
mod http;
mod io;
mod operator_host;
pub(crate) mod outgoing;
mod outside;
mod process;
mod random;
mod sockets;
mod stdio;
mod stored_tables;

use wasmtime::component::Linker;
use wasmtime_wasi::WasiCtxBuilder;

use crate::log_gate::SharedLog;
use crate::store::{Phase, StoreData};

pub(crate) use clocks::stop_clock_at;
pub(crate) use http::link_refusals;

trait Capability {
    /// Links the functions, identically for all guests.
    fn link(&self, linker: &mut Linker<StoreData>) -> wasmtime::Result<()>;

    /// Sets up the functions' state for one instance and phase. Without that state, the functions refuse calls.
    fn prepare(&self, _phase: Phase, _log: &SharedLog, _wasi: &mut WasiCtxBuilder) {}
}

const ALL: [&dyn Capability; 12] = [
    &operator_host::MillraceHost,
    &files::Files,
    &io::Io,
    &clocks::Clocks,
    &random::Random,
    &stdio::Stdio,
    &filesystem::Filesystem,
    &sockets::Sockets,
    &http::Http,
    &outside::Outside,
    &process::Process,
    &stored_tables::StoredTables,
];

/// Links all capabilities.
pub(crate) fn link_all(linker: &mut Linker<StoreData>) -> wasmtime::Result<()> {
    ALL.iter().try_for_each(|capability| capability.link(linker))
}

/// Prepares WASI's state for one instance and phase, without environment variables.
pub(crate) fn wasi_builder(phase: Phase, log: &SharedLog) -> WasiCtxBuilder {
    let mut wasi = WasiCtxBuilder::new();
    for capability in ALL {
        capability.prepare(phase, log, &mut wasi);
    }
    wasi
}
