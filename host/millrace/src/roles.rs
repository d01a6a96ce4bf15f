//! The roles that a process can have, one per file, and their shared code.

pub(crate) mod application;
mod folder;
pub(crate) mod jobmanager;
mod kubernetes;
mod log_fields;
mod machine;
mod members;
mod native;
mod own_key;
mod reserved;
mod sandbox;
mod setup;
pub(crate) mod standalone;
pub(crate) mod taskmanager;
mod tokens;
pub(crate) mod yarn;

use std::sync::LazyLock;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use log_fields::log_fields;
pub(crate) use members::parse_addresses;
use millrace_types::{LogTail, Timestamp};
pub(crate) use native::worker_options;
pub(crate) use own_key::KEY_FILE;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// Number of control plane threads. Tasks have their own runtime, so that no guest can delay these threads.
const CONTROL_THREADS: usize = 2;

/// Time limit for requests and tasks in progress when the process is told to stop.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs a role to its end on the control plane threads.
fn block_on<T>(role: impl Future<Output = Result<T>>) -> Result<T> {
    limit_heaps();
    allow_open_files();
    start_logging();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(CONTROL_THREADS)
        .thread_name("millrace-control")
        .enable_all()
        .build()
        .context("cannot start the control threads")?;
    let outcome = runtime.block_on(async {
        survive_full_disks()?;
        role.await
    });
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    outcome
}

/// Raises the limit on open files, which is often only 1,024. Each file of state on disk stays open.
fn allow_open_files() {
    const OPEN_FILES_MAX: u64 = 262_144;

    let limit = getrlimit(Resource::Nofile);
    let allowed = limit.maximum.unwrap_or(u64::MAX).min(OPEN_FILES_MAX);
    let current = limit.current.map(|current| current.max(allowed));
    let _optional = setrlimit(Resource::Nofile, Rlimit { current, ..limit });
}

/// Limits glibc's malloc arenas. By default nearly every thread gets its own arena. After large blocks are freed, the
/// arenas also hold blocks of up to 32 MiB. A process with large state then uses up to twice the memory.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn limit_heaps() {
    /// Minimum size of blocks that are returned to the system when they are freed, in bytes. Checkpoints use such
    /// blocks.
    const LARGE_BLOCK_BYTES: libc::c_int = 256 * 1024;
    /// Maximum free memory at the end of a heap, in bytes.
    const FREE_BYTES_MAX: libc::c_int = 4 * 1024 * 1024;

    // The user has configured the allocator.
    if std::env::vars_os().any(|(name, _)| name.to_string_lossy().starts_with("MALLOC_")) {
        return;
    }
    let heaps = libc::c_int::try_from(machine::cores().max(2)).unwrap_or(libc::c_int::MAX);
    let limits = [
        (libc::M_ARENA_MAX, heaps),
        (libc::M_MMAP_THRESHOLD, LARGE_BLOCK_BYTES),
        (libc::M_TRIM_THRESHOLD, FREE_BYTES_MAX),
    ];
    for (limit, value) in limits {
        #[expect(unsafe_code, reason = "only C has a function for it")]
        // SAFETY: `mallopt` only sets an allocator parameter, and this process has no other threads yet.
        unsafe {
            libc::mallopt(limit, value);
        }
    }
}

/// Other allocators do not need limits.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
fn limit_heaps() {}

/// Starts logging to standard error. Standard output is reserved for output that scripts read.
fn start_logging() {
    // openraft logs each call to an unreachable member. Relevant errors are logged where they are handled.
    let filter = tracing_subscriber::EnvFilter::try_from_env("MILLRACE_LOG")
        .unwrap_or_else(|_| tracing_subscriber::EnvFilter::new("info,openraft=off"));
    let ansi = std::io::IsTerminal::is_terminal(&std::io::stderr());
    let to_people = tracing_subscriber::fmt::layer().fmt_fields(log_fields());
    let to_people = to_people.with_writer(std::io::stderr).with_ansi(ansi);
    let to_clients = tracing_subscriber::fmt::layer().fmt_fields(log_fields());
    let to_clients = to_clients.with_writer(|| ToTail).with_ansi(false);
    tracing_subscriber::registry().with(filter).with(to_people).with(to_clients).init();
}

/// The newest lines of this process's log, which the REST API shows.
pub(crate) static PROCESS_LOG: LazyLock<LogTail> = LazyLock::new(LogTail::default);

/// Writes lines into [`PROCESS_LOG`]. Each line arrives in one call.
struct ToTail;

impl std::io::Write for ToTail {
    #[allow(clippy::disallowed_methods, reason = "lines are stamped as those on standard error are")]
    fn write(&mut self, line: &[u8]) -> std::io::Result<usize> {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        PROCESS_LOG.push(line, Timestamp(u64::try_from(since.as_millis()).unwrap_or(u64::MAX)));
        Ok(line.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Handles SIGXFSZ, which would otherwise kill the process. A write beyond the file size limit then fails with EFBIG,
/// much like a write to a full disk.
fn survive_full_disks() -> Result<()> {
    use tokio::signal::unix::{SignalKind, signal};
    // The handler stays installed for the life of the process, even without a listener.
    let kind = SignalKind::from_raw(rustix::process::Signal::XFSZ.as_raw());
    signal(kind).map(drop).context("cannot handle SIGXFSZ")
}

/// Completes when the process is told to stop.
pub(crate) fn stop_signal() -> Result<impl Future<Output = ()> + Send + 'static> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut terminate = signal(SignalKind::terminate()).context("cannot handle SIGTERM")?;
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => (),
            _ = tokio::signal::ctrl_c() => (),
        }
    })
}
