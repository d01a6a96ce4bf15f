//! Finds workers in the machine's process table.
//!
//! A worker's process leads its process group, is called `… taskmanager …`, and has the worker's folder as
//! `--data-dir`. A process that it forks has the same arguments for a moment, but leads no group.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;

use millrace_os::process_table::{self, Pid};
use millrace_resource_core::WorkerId;

/// The first argument of a worker's process.
pub(crate) const ROLE: &str = "taskmanager";

/// The argument before a worker's folder.
pub(crate) const FOLDER_FLAG: &str = "--data-dir";

/// Returns the processes of the workers whose folders are in `root`, an absolute path without symbolic links.
pub(crate) fn workers(root: &Path) -> io::Result<BTreeMap<WorkerId, Pid>> {
    let mut found = BTreeMap::new();
    for pid in process_table::list()? {
        if let Some(worker) = worker_of(pid, root) {
            found.insert(worker, pid);
        }
    }
    Ok(found)
}

/// Returns a pidfd for a worker's process, if the PID still belongs to the worker.
pub(crate) fn handle(pid: Pid, worker: &WorkerId, root: &Path) -> Option<OwnedFd> {
    let handle = process_table::open(pid).ok()?;
    // Checks after opening, since another process may have reused the PID.
    (worker_of(pid, root).as_ref() == Some(worker)).then_some(handle)
}

/// Returns the worker that a process belongs to; `None` if it has ended, is no worker, or may not be inspected.
fn worker_of(pid: Pid, root: &Path) -> Option<WorkerId> {
    let worker = worker_among(&process_table::arguments(pid)?, root)?;
    process_table::is_live_group_leader(pid).then_some(worker)
}

/// Returns the worker that the arguments name.
fn worker_among(arguments: &[String], root: &Path) -> Option<WorkerId> {
    if arguments.get(1)? != ROLE {
        return None;
    }
    let at = arguments.iter().position(|argument| argument == FOLDER_FLAG)?;
    let folder = Path::new(arguments.get(at + 1)?);
    let name = folder.file_name()?.to_str()?;
    (folder.parent() == Some(root)).then(|| WorkerId(name.to_owned()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn worker(arguments: &[&str]) -> Option<String> {
        let arguments: Vec<String> = arguments.iter().map(|text| (*text).to_owned()).collect();
        worker_among(&arguments, Path::new("/data/taskmanagers")).map(|worker| worker.0)
    }

    #[test]
    fn a_worker_is_known_by_its_role_and_folder() {
        let folder = "/data/taskmanagers/taskmanager-1-2";
        let there = worker(&["millrace", "taskmanager", "--jobmanager", "a:1", "--data-dir", folder, "-D", "x=y"]);
        assert_eq!(there.unwrap(), "taskmanager-1-2");
        assert_eq!(worker(&["millrace", "jobmanager", "--data-dir", folder]), None);
        assert_eq!(worker(&["tail", "-f", folder]), None);
        assert_eq!(worker(&["millrace", "taskmanager", "--data-dir"]), None);
        assert_eq!(worker(&["millrace", "taskmanager", "--data-dir", "/data/others/taskmanager-1-2"]), None);
        assert_eq!(worker(&["millrace", "taskmanager", "--data-dir", "/data/taskmanagers"]), None);
        assert_eq!(worker(&[]), None);
    }
}
