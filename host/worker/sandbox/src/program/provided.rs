//! Lists the imports that programs get, so that an upload can be checked without an engine. Tests in `stubs` compare
//! these lists with the linkers.

/// The module name of WASI preview 1.
pub(super) const WASI: &str = "wasi_snapshot_preview1";

/// The module name of its predecessor, which differs only in a few constants and layouts.
pub(super) const WASI_UNSTABLE: &str = "wasi_unstable";

/// The functions of preview 1. A signature is `PARAMETERS>RESULTS`, with `i`, `I`, `f` and `F` for `i32` to `f64`.
pub(super) const WASI_FUNCTIONS: &[(&str, &str)] = &[
    ("args_get", "ii>i"),
    ("args_sizes_get", "ii>i"),
    ("clock_res_get", "ii>i"),
    ("clock_time_get", "iIi>i"),
    ("environ_get", "ii>i"),
    ("environ_sizes_get", "ii>i"),
    ("fd_advise", "iIIi>i"),
    ("fd_allocate", "iII>i"),
    ("fd_close", "i>i"),
    ("fd_datasync", "i>i"),
    ("fd_fdstat_get", "ii>i"),
    ("fd_fdstat_set_flags", "ii>i"),
    ("fd_fdstat_set_rights", "iII>i"),
    ("fd_filestat_get", "ii>i"),
    ("fd_filestat_set_size", "iI>i"),
    ("fd_filestat_set_times", "iIIi>i"),
    ("fd_pread", "iiiIi>i"),
    ("fd_prestat_dir_name", "iii>i"),
    ("fd_prestat_get", "ii>i"),
    ("fd_pwrite", "iiiIi>i"),
    ("fd_read", "iiii>i"),
    ("fd_readdir", "iiiIi>i"),
    ("fd_renumber", "ii>i"),
    ("fd_seek", "iIii>i"),
    ("fd_sync", "i>i"),
    ("fd_tell", "ii>i"),
    ("fd_write", "iiii>i"),
    ("path_create_directory", "iii>i"),
    ("path_filestat_get", "iiiii>i"),
    ("path_filestat_set_times", "iiiiIIi>i"),
    ("path_link", "iiiiiii>i"),
    ("path_open", "iiiiiIIii>i"),
    ("path_readlink", "iiiiii>i"),
    ("path_remove_directory", "iii>i"),
    ("path_rename", "iiiiii>i"),
    ("path_symlink", "iiiii>i"),
    ("path_unlink_file", "iii>i"),
    ("poll_oneoff", "iiii>i"),
    ("proc_exit", "i>"),
    ("proc_raise", "i>i"),
    ("random_get", "ii>i"),
    ("sched_yield", ">i"),
    ("sock_accept", "iii>i"),
    ("sock_recv", "iiiiii>i"),
    ("sock_send", "iiiii>i"),
    ("sock_shutdown", "ii>i"),
];

/// The functions of the module `env` that toolchains import even when they compile for WASI.
pub(super) const ENV_FUNCTIONS: &[(&str, &str)] =
    &[("abort", "iiii>"), ("emscripten_notify_memory_growth", "i>"), ("seed", ">F")];

/// The version under which Wasmtime links the interfaces below. It serves imports of any version 0.2.x.
pub(super) const INTERFACE_VERSION: &str = "0.2.12";

pub(super) const INTERFACES: &[&str] = &[
    "wasi:cli/environment",
    "wasi:cli/exit",
    "wasi:cli/stderr",
    "wasi:cli/stdin",
    "wasi:cli/stdout",
    "wasi:cli/terminal-input",
    "wasi:cli/terminal-output",
    "wasi:cli/terminal-stderr",
    "wasi:cli/terminal-stdin",
    "wasi:cli/terminal-stdout",
    "wasi:clocks/monotonic-clock",
    "wasi:clocks/wall-clock",
    "wasi:filesystem/preopens",
    "wasi:filesystem/types",
    "wasi:http/outgoing-handler",
    "wasi:http/types",
    "wasi:io/error",
    "wasi:io/poll",
    "wasi:io/streams",
    "wasi:random/insecure",
    "wasi:random/insecure-seed",
    "wasi:random/random",
    "wasi:sockets/instance-network",
    "wasi:sockets/ip-name-lookup",
    "wasi:sockets/network",
    "wasi:sockets/tcp",
    "wasi:sockets/tcp-create-socket",
    "wasi:sockets/udp",
    "wasi:sockets/udp-create-socket",
];

/// Returns the signature of the function that a core module gets under this name.
pub(super) fn signature(module: &str, name: &str) -> Option<&'static str> {
    let functions = match module {
        WASI | WASI_UNSTABLE => WASI_FUNCTIONS,
        "env" => ENV_FUNCTIONS,
        _ => return None,
    };
    functions.iter().find(|(known, _)| *known == name).map(|(_, signature)| *signature)
}

/// Returns the name of a component's import without its version, if that interface is provided.
pub(super) fn interface(import: &str) -> Option<&str> {
    let (name, patch) = import.split_once("@0.2.")?;
    let is_prerelease = patch.contains('-');
    (INTERFACES.contains(&name) && !is_prerelease).then_some(name)
}
