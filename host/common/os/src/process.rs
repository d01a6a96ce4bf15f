//! The resources, limits and lifetime of this process.

use std::time::Duration;
use std::{fs, io, thread};

use rustix::process::{Resource, Rlimit, Signal, getpid, getrlimit, kill_process, setpriority_process, setrlimit};
use rustix::time::{ClockId, clock_gettime};

use crate::system::is_linux;

/// The limits on open files to try, in order. macOS reports no hard limit, but may reject more than the second.
const OPEN_FILE_LIMITS: [u64; 2] = [262_144, 10_240];

/// How often a process checks that its parent still runs, if the kernel cannot notify it.
const PARENT_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Resource usage of this process, guests included. Values that the system does not report are 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ProcessUse {
    /// Processor time of all its threads, in nanoseconds.
    pub cpu_ns: u64,
    /// Resident memory, in bytes. Only Linux reports it.
    pub resident_bytes: u64,
    /// Number of threads. Only Linux reports it.
    pub threads: u64,
    /// Open files and sockets.
    pub open_files: u64,
    /// Maximum number of open files and sockets.
    pub open_files_max: u64,
}

/// Returns the current resource usage of this process.
pub fn process_use() -> ProcessUse {
    let status = if is_linux() { fs::read_to_string("/proc/self/status").unwrap_or_default() } else { String::new() };
    let cpu = Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();

    ProcessUse {
        cpu_ns: u64::try_from(cpu.as_nanos()).unwrap_or(u64::MAX),
        resident_bytes: number_after(&status, "VmRSS:").saturating_mul(1024),
        threads: number_after(&status, "Threads:"),
        open_files: fs::read_dir("/dev/fd").map_or(0, |files| files.count() as u64),
        open_files_max: getrlimit(Resource::Nofile).current.unwrap_or(0),
    }
}

/// Returns the first number after `name`, at the start of a line, as in `VmRSS: 16384 kB`.
fn number_after(text: &str, name: &str) -> u64 {
    let line = text.lines().find_map(|line| line.strip_prefix(name));
    line.and_then(|rest| rest.split_whitespace().next()).and_then(|number| number.parse().ok()).unwrap_or(0)
}

/// Raises the limit on open files if the system allows that. The default is often 1,024 on Linux and 256 on macOS.
pub fn raise_open_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    for wanted in OPEN_FILE_LIMITS {
        let allowed = limit.maximum.unwrap_or(u64::MAX).min(wanted);
        let current = limit.current.map(|current| current.max(allowed));
        if setrlimit(Resource::Nofile, Rlimit { current, ..limit }).is_ok() {
            return;
        }
    }
}

/// Lowers the calling thread's priority on Linux. Does nothing elsewhere, because it would affect the whole process.
pub fn lower_thread_priority(niceness: i32) {
    if is_linux() {
        let _optional = setpriority_process(None, niceness);
    }
}

/// Arranges for this process to receive SIGINT when its parent exits.
///
/// # Errors
/// If `parent` is not the ID of this process's parent.
pub fn end_with_parent(parent: u32) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if is_linux() {
        rustix::process::set_parent_process_death_signal(Some(Signal::INT))?;
        // The parent may have exited before the signal was set up.
        return check_parent(parent);
    }

    check_parent(parent)?;
    thread::Builder::new().name("parent-watch".to_owned()).spawn(move || {
        while check_parent(parent).is_ok() {
            thread::park_timeout(PARENT_POLL_INTERVAL);
        }
        let _always_allowed = kill_process(getpid(), Signal::INT);
    })?;
    Ok(())
}

fn check_parent(parent: u32) -> io::Result<()> {
    if std::os::unix::process::parent_id() != parent {
        return Err(io::Error::other("that process is not the parent of this one, or has exited"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_found_by_name() {
        let text = "Threads:\t12\nVmRSS:     512 kB\n";
        assert_eq!(["Threads:", "VmRSS:", "VmSwap:"].map(|name| number_after(text, name)), [12, 512, 0]);
    }

    #[test]
    fn this_process_reports_its_usage() {
        let found = process_use();
        assert!(found.cpu_ns > 0 && found.open_files > 0, "{found:?}");
        assert_eq!(found.resident_bytes > 0 && found.threads > 0, is_linux(), "{found:?}");
    }

    #[test]
    fn the_open_file_limit_is_raised() {
        raise_open_file_limit();

        let limit = getrlimit(Resource::Nofile);
        let expected = limit.maximum.unwrap_or(u64::MAX).min(OPEN_FILE_LIMITS[1]);
        assert!(limit.current.is_none_or(|current| current >= expected), "{limit:?}");
    }
}
