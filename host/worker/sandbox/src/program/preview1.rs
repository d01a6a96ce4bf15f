//! WASI preview 1 for core modules: standard streams, arguments, clocks, random numbers and read-only files in memory.
//!
//! `docs/decisions/090-wasi-programs.md` explains why neither Wasmtime's implementation nor its adapter is used.

mod abi;
mod data;
mod files;
mod poll;
mod streams;
mod system;

use wasmtime::{Engine, FuncType, Linker, Val, ValType};

use self::abi::{Errno, WASI};
pub(super) use self::data::ModuleData;

/// Functions that always give the same result. In their parameters, `i` is an `i32` and `I` an `i64`.
const CONSTANT: [(&str, &str, Errno); 22] = [
    ("fd_advise", "iIIi", Errno::Success),
    ("fd_allocate", "iII", Errno::ReadOnly),
    ("fd_datasync", "i", Errno::Success),
    ("fd_fdstat_set_rights", "iII", Errno::NotSupported),
    ("fd_filestat_set_size", "iI", Errno::ReadOnly),
    ("fd_filestat_set_times", "iIIi", Errno::ReadOnly),
    ("fd_pwrite", "iiiIi", Errno::NotSeekable),
    ("fd_sync", "i", Errno::Success),
    ("path_create_directory", "iii", Errno::ReadOnly),
    ("path_filestat_set_times", "iiiiIIi", Errno::ReadOnly),
    ("path_link", "iiiiiii", Errno::ReadOnly),
    ("path_readlink", "iiiiii", Errno::Invalid),
    ("path_remove_directory", "iii", Errno::ReadOnly),
    ("path_rename", "iiiiii", Errno::ReadOnly),
    ("path_symlink", "iiiii", Errno::ReadOnly),
    ("path_unlink_file", "iii", Errno::ReadOnly),
    ("proc_raise", "i", Errno::NotSupported),
    ("sched_yield", "", Errno::Success),
    ("sock_accept", "iii", Errno::NotSocket),
    ("sock_recv", "iiiiii", Errno::NotSocket),
    ("sock_send", "iiiii", Errno::NotSocket),
    ("sock_shutdown", "ii", Errno::NotSocket),
];

/// Returns a linker with everything that a module may import.
pub(super) fn linker(engine: &Engine) -> wasmtime::Result<Linker<ModuleData>> {
    let mut linker = Linker::new(engine);
    files::link(&mut linker)?;
    poll::link(&mut linker)?;
    streams::link(&mut linker)?;
    system::link(&mut linker)?;

    for (name, parameters, errno) in CONSTANT {
        let parameters = parameters.chars().map(|letter| if letter == 'I' { ValType::I64 } else { ValType::I32 });
        linker.func_new(WASI, name, FuncType::new(engine, parameters, [ValType::I32]), move |_, _, results| {
            results.fill(Val::I32(errno as i32));
            Ok(())
        })?;
    }
    Ok(linker)
}
