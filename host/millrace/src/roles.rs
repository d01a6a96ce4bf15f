//! The roles that a process can have, one per file, and their shared code.

pub(crate) mod application;
mod data_address;
mod folder;
pub(crate) mod jobmanager;
mod kubernetes;
mod log_fields;
mod machine;
mod members;
mod mounts;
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
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// Number of control plane threads. Tasks have their own runtime, so that no guest can delay these threads.
const CONTROL_THREADS: usize = 2;

/// Time limit for requests and tasks in progress when the process is told to stop.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs a role to its end on the control plane threads.
fn block_on<T>(role: impl Future<Output = Result<T>>) -> Result<T> {
    millrace_os::memory::limit_heaps();
    // Each file of state on disk stays open.
    millrace_os::process::raise_open_file_limit();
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
