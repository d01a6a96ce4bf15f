//! Inspects and signals other processes. Requires Linux, whose pidfds identify a process even after its PID is reused.

use std::os::fd::OwnedFd;
use std::{fs, io};

pub use rustix::process::{Pid, Signal};

use crate::system::is_linux;

fn unsupported() -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, "managing other processes requires Linux")
}

/// Returns the IDs of all processes.
///
/// # Errors
/// Without Linux, or if the table cannot be read.
pub fn list() -> io::Result<Vec<Pid>> {
    if !is_linux() {
        return Err(unsupported());
    }

    let mut found = Vec::new();
    for entry in fs::read_dir("/proc")? {
        if let Ok(number @ 1..) = entry?.file_name().to_string_lossy().parse::<i32>() {
            found.extend(Pid::from_raw(number));
        }
    }
    Ok(found)
}

/// Returns a process's command line; `None` if the process has ended or may not be inspected, or the text is not UTF-8.
pub fn arguments(pid: Pid) -> Option<Vec<String>> {
    Some(read(pid, "cmdline")?.split_terminator('\0').map(str::to_owned).collect())
}

/// Returns whether a process has not exited, and leads its process group.
pub fn is_live_group_leader(pid: Pid) -> bool {
    read(pid, "stat").is_some_and(|stat| shows_live_group_leader(&stat, pid))
}

fn read(pid: Pid, name: &str) -> Option<String> {
    if !is_linux() {
        return None;
    }
    fs::read_to_string(format!("/proc/{}/{name}", pid.as_raw_pid())).ok()
}

/// Parses `/proc/PID/stat`: PID, program name in parentheses, state, parent PID, process group.
fn shows_live_group_leader(stat: &str, pid: Pid) -> bool {
    // The name may contain anything, including parentheses.
    let Some((_, after)) = stat.rsplit_once(')') else { return false };
    let mut fields = after.split_whitespace();
    let state = fields.next();
    let group: Option<i32> = fields.nth(1).and_then(|group| group.parse().ok());
    group == Some(pid.as_raw_pid()) && !matches!(state, None | Some("Z" | "X"))
}

/// Opens a handle to a process. It becomes readable when the process exits.
///
/// # Errors
/// Without Linux, or if the process does not exist.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "only Linux has pidfds"))]
pub fn open(pid: Pid) -> io::Result<OwnedFd> {
    #[cfg(target_os = "linux")]
    if is_linux() {
        return Ok(rustix::process::pidfd_open(pid, rustix::process::PidfdFlags::empty())?);
    }
    Err(unsupported())
}

/// Sends a signal through a handle from [`open`]. Also succeeds if the process has already exited.
///
/// # Errors
/// Without Linux, or without permission.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "only Linux has pidfds"))]
pub fn signal(handle: &OwnedFd, signal: Signal) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if is_linux() {
        return match rustix::process::pidfd_send_signal(handle, signal) {
            Ok(()) | Err(rustix::io::Errno::SRCH) => Ok(()),
            Err(error) => Err(error.into()),
        };
    }
    Err(unsupported())
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::{CommandExt, ExitStatusExt};
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn only_a_living_leader_of_its_group_counts() {
        let pid = Pid::from_raw(17).unwrap();
        let counts = |stat: &str| shows_live_group_leader(stat, pid);
        assert!(counts("17 (millrace) S 1 17 17 0 -1"));
        assert!(counts("17 (a) b ) R 1 17 17 0 -1"));
        assert!(!counts("17 (millrace) Z 1 17 17 0 -1"));
        assert!(!counts("17 (millrace) S 9 9 17 0 -1"));
        assert!(!counts("17 (millrace"));
        assert!(!counts(""));
    }

    #[test]
    fn a_child_is_listed_and_signalled_on_linux() {
        if !is_linux() {
            assert_eq!(list().unwrap_err().kind(), io::ErrorKind::Unsupported);
            return;
        }

        let mut child = Command::new("cat").stdin(Stdio::piped()).process_group(0).spawn().unwrap();
        let pid = Pid::from_child(&child);
        assert!(list().unwrap().contains(&pid));

        let handle = open(pid).unwrap();
        signal(&handle, Signal::KILL).unwrap();
        assert_eq!(child.wait().unwrap().signal(), Some(Signal::KILL.as_raw()));

        // Signalling a process that has exited is no error.
        signal(&handle, Signal::KILL).unwrap();
    }
}
