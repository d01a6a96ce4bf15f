//! WASI preview 1 for core modules: standard streams, arguments, clocks, random numbers and files in memory.
//!
//! `docs/decisions/090-wasi-programs.md` explains why neither Wasmtime's implementation nor its adapter is used.

mod abi;
mod changes;
mod data;
mod files;
mod poll;
mod streams;
mod system;

use wasmtime::{Engine, FuncType, Linker, Val, ValType};

use self::abi::{Errno, WASI, WASI_UNSTABLE};
pub(super) use self::data::ModuleData;
use super::provided;

/// Functions that always give the same result.
const CONSTANT: [(&str, Errno); 13] = [
    ("fd_advise", Errno::Success),
    ("fd_datasync", Errno::Success),
    ("fd_fdstat_set_rights", Errno::NotSupported),
    ("fd_sync", Errno::Success),
    ("path_link", Errno::ReadOnly),
    ("path_readlink", Errno::Invalid),
    ("path_symlink", Errno::ReadOnly),
    ("proc_raise", Errno::NotSupported),
    ("sched_yield", Errno::Success),
    ("sock_accept", Errno::NotSocket),
    ("sock_recv", Errno::NotSocket),
    ("sock_send", Errno::NotSocket),
    ("sock_shutdown", Errno::NotSocket),
];

/// Returns a linker with every function that is provided to modules.
pub(super) fn linker(engine: &Engine) -> wasmtime::Result<Linker<ModuleData>> {
    let mut linker = Linker::new(engine);
    changes::link(&mut linker)?;
    files::link(&mut linker)?;
    streams::link(&mut linker)?;
    system::link(&mut linker)?;

    for (name, errno) in CONSTANT {
        let parameters = provided::signature(WASI, name).unwrap_or_default().trim_end_matches(">i");
        let parameters = parameters.chars().map(|letter| if letter == 'I' { ValType::I64 } else { ValType::I32 });
        linker.func_new(WASI, name, FuncType::new(engine, parameters, [ValType::I32]), move |_, _, results| {
            results.fill(Val::I32(errno as i32));
            Ok(())
        })?;
    }
    linker.alias_module(WASI, WASI_UNSTABLE)?;

    // Only these functions differ between the two versions.
    for version in [WASI, WASI_UNSTABLE] {
        files::link_filestat(&mut linker, version)?;
        poll::link(&mut linker, version)?;
        streams::link_seek(&mut linker, version)?;
    }
    Ok(linker)
}
