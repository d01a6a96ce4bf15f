//! The compile child: limits itself, reads a component, rewrites and compiles it, writes the code and exits.

use std::fs::File;
use std::io::{Read, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::sync::mpsc::{self, RecvTimeoutError};

use rustix::process::{Resource, Rlimit, nice, setrlimit};

use super::request::{Request, VARIABLE};
use super::rewrite::rewrite;
use super::usage;
use crate::engine::compile_engine;
use crate::inspect::{InspectLimits, check_size};
use crate::program::wrapper::wrap;
use crate::validate::validate;

/// The stack of each thread that compiles: deeply nested code makes the compiler recurse deeply.
const STACK_BYTES: usize = 64 * 1024 * 1024;

/// Address space that the limit must offer for each thread. A thread's stack and allocator arena reserve an eighth of it.
const ADDRESS_SPACE_PER_THREAD_BYTES: u64 = 1024 * 1024 * 1024;

/// The entry point of the hidden subcommand. Call it first thing in a dedicated process. It compiles the component on
/// standard input as the environment specifies, and returns the exit code.
///
/// It sets resource limits for the whole process, so do not call it in a process with other work.
#[must_use]
pub fn compile_child_main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            // The parent reads this; if it is gone, nobody needs the message.
            let _ = writeln!(std::io::stderr(), "{message}");
            ExitCode::from(super::parent::REFUSED_EXIT_CODE)
        }
    }
}

fn run() -> Result<(), String> {
    let request = request()?;
    // The limits count all threads together, and threads inherit the priority only if they start after this call.
    limit(&request)?;

    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let threads_max =
        usize::try_from(request.address_space_bytes_max / ADDRESS_SPACE_PER_THREAD_BYTES).unwrap_or(cores);
    let pool = rayon_core::ThreadPoolBuilder::new()
        .num_threads(threads_max.clamp(1, cores))
        .stack_size(STACK_BYTES)
        .build()
        .map_err(|error| format!("cannot start a thread: {error}"))?;

    // Wasmtime spreads a component's functions over the pool in which it is called.
    let (done, outcome) = mpsc::sync_channel(1);
    pool.spawn(move || drop(done.send(catch_unwind(AssertUnwindSafe(|| compile(&request))))));

    loop {
        let received = outcome.recv_timeout(usage::REPORT_INTERVAL);
        usage::report();
        match received {
            Ok(Ok(compiled)) => return compiled,
            Ok(Err(_)) | Err(RecvTimeoutError::Disconnected) => return Err("the compiler panicked".to_owned()),
            Err(RecvTimeoutError::Timeout) => {}
        }
    }
}

fn request() -> Result<Request, String> {
    let value =
        std::env::var(VARIABLE).map_err(|_| format!("{VARIABLE} is not set: this command is for internal use only"))?;
    Request::from_value(&value).ok_or_else(|| format!("{VARIABLE} is not readable"))
}

fn limit(request: &Request) -> Result<(), String> {
    let limits = [
        (Resource::Core, 0, 0),
        // The soft limit's signal tells the parent what happened; the hard limit ends a child that ignores it.
        (Resource::Cpu, request.cpu_seconds_max, request.cpu_seconds_max.saturating_add(1)),
        (Resource::Fsize, request.artifact_bytes_max, request.artifact_bytes_max),
    ];
    for (resource, soft, hard) in limits {
        let limit = Rlimit { current: Some(soft), maximum: Some(hard) };
        setrlimit(resource, limit).map_err(|error| format!("the limit {resource:?} cannot be set: {error}"))?;
    }
    millrace_os::memory::limit_address_space(request.address_space_bytes_max)
        .map_err(|error| format!("its address space cannot be limited: {error}"))?;

    if request.niceness > 0 {
        nice(request.niceness).map_err(|error| format!("its priority cannot be lowered: {error}"))?;
    }
    Ok(())
}

fn compile(request: &Request) -> Result<(), String> {
    let mut component = Vec::new();
    let mut input = std::io::stdin().lock().take(request.component_bytes_max.saturating_add(1));
    input.read_to_end(&mut component).map_err(|error| format!("the component cannot be read: {error}"))?;
    let limits = InspectLimits { component_bytes_max: request.component_bytes_max };
    check_size(&component, &limits).and_then(|()| validate(&component)).map_err(|error| error.to_string())?;
    if wasmparser::Parser::is_core_wasm(&component) {
        component = wrap(&component).map_err(|error| error.to_string())?;
    }

    let engine = compile_engine().map_err(|error| format!("cannot create the Wasm engine: {error:#}"))?;
    let component = rewrite(&component).map_err(|error| format!("it cannot be made interruptible: {error}"))?;
    let artifact = engine.precompile_component(&component).map_err(|error| format!("{error:#}"))?;

    write(request, &artifact).map_err(|error| format!("{}: {error}", request.output.display()))
}

/// Writes the file under another name first, so that the parent never sees a partial one.
fn write(request: &Request, artifact: &[u8]) -> std::io::Result<()> {
    let temporary = request.output.with_extension("tmp");
    let mut file = File::create(&temporary)?;
    file.write_all(artifact)?;
    file.sync_all()?;
    std::fs::rename(&temporary, &request.output)
}
