//! Watches, stops and cleans up the processes of workers.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::fd::OwnedFd;
use std::process::Child;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use millrace_os::process_table::{self, Pid, Signal};
use millrace_resource_core::WorkerId;

use crate::processes::folders::Folders;
use crate::processes::table;

/// How long a process may take to end on request before it is killed.
const STOP_GRACE: Duration = Duration::from_secs(10);

/// The processes that run, and the folders of those that have ended.
#[derive(Debug)]
pub(super) struct Workers {
    folders: Folders,
    running: Mutex<BTreeMap<WorkerId, Running>>,
    /// When each folder without a process was first seen.
    left: Mutex<BTreeMap<WorkerId, Instant>>,
}

/// A worker's process.
#[derive(Debug)]
struct Running {
    handle: OwnedFd,
    /// Set if this JobManager started the process.
    child: Option<Child>,
    /// When to kill the process. Set after it was asked to exit.
    kill_at: Option<Instant>,
}

impl Workers {
    pub(super) fn new(folders: Folders) -> Self {
        Self { folders, running: Mutex::default(), left: Mutex::default() }
    }

    fn running(&self) -> std::sync::MutexGuard<'_, BTreeMap<WorkerId, Running>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts to watch a child.
    pub(super) fn started(&self, worker: WorkerId, child: Child) -> io::Result<()> {
        match process_table::open(Pid::from_child(&child)) {
            Ok(handle) => {
                self.running().insert(worker, Running { handle, child: Some(child), kill_at: None });
                Ok(())
            }
            Err(error) => {
                end(child);
                Err(error)
            }
        }
    }

    /// Returns all workers that have a process. First cleans up after exited workers, and kills workers that did not
    /// exit in time.
    pub(super) fn list(&self) -> io::Result<BTreeSet<WorkerId>> {
        let mut running = self.running();
        let there = table::workers(self.folders.root())?;
        for (worker, process) in running.extract_if(.., |worker, process| process.has_ended(there.contains_key(worker)))
        {
            process.reap(&worker, &self.folders);
        }
        for (worker, pid) in &there {
            if !running.contains_key(worker)
                && let Some(handle) = table::handle(*pid, worker, self.folders.root())
            {
                tracing::info!(%worker, pid = pid.as_raw_pid(), "found a TaskManager started by an earlier JobManager");
                running.insert(worker.clone(), Running { handle, child: None, kill_at: None });
            }
        }
        let now = Instant::now();
        for (worker, process) in running.iter_mut() {
            process.kill_if_due(worker, now);
            self.folders.trim_log(worker);
        }
        let mut left = self.left.lock().unwrap_or_else(PoisonError::into_inner);
        self.folders.delete_leftovers(&mut left, now, |worker| running.contains_key(worker));
        Ok(running.keys().cloned().collect())
    }

    pub(super) fn stop(&self, worker: &WorkerId) -> io::Result<()> {
        let mut running = self.running();
        let Some(process) = running.get_mut(worker) else { return Ok(()) };
        if process.kill_at.is_none() {
            process_table::signal(&process.handle, Signal::TERM)?;
            process.kill_at = Some(Instant::now() + STOP_GRACE);
        }
        Ok(())
    }

    /// Returns a pidfd for each process, and the earliest kill deadline.
    pub(super) fn watched(&self) -> (Vec<OwnedFd>, Option<Instant>) {
        let running = self.running();
        let handles = running.values().filter_map(|process| process.handle.try_clone().ok()).collect();
        (handles, running.values().filter_map(|process| process.kill_at).min())
    }
}

impl Running {
    /// Returns whether the process has ended. Reads a child's exit status, so that it leaves the process table.
    fn has_ended(&mut self, is_in_table: bool) -> bool {
        match self.child.as_mut().map(Child::try_wait) {
            Some(Ok(status)) => status.is_some(),
            // The child of another process, or one whose status was read elsewhere.
            Some(Err(_)) | None => !is_in_table,
        }
    }

    fn kill_if_due(&mut self, worker: &WorkerId, now: Instant) {
        if self.kill_at.is_some_and(|at| at <= now) {
            tracing::warn!(%worker, "a TaskManager did not exit within {} s; killing it", STOP_GRACE.as_secs());
            if let Err(error) = process_table::signal(&self.handle, Signal::KILL) {
                tracing::error!(%worker, %error, "a TaskManager could not be killed");
            }
            self.kill_at = Some(now + STOP_GRACE);
        }
    }

    /// Logs how the process ended, and cleans up its folder.
    fn reap(mut self, worker: &WorkerId, folders: &Folders) {
        let status = self.child.as_mut().and_then(|child| child.try_wait().ok().flatten());
        let status = status.map_or_else(|| "unknown".to_owned(), |status| status.to_string());
        let last_log_line = folders.last_log_line(worker);
        folders.retire(worker);
        if self.kill_at.is_some() {
            tracing::info!(%worker, %status, "a TaskManager was stopped");
        } else {
            tracing::warn!(%worker, %status, last_words = last_log_line, "a TaskManager exited unexpectedly");
        }
    }
}

/// Ends a child that cannot be watched.
fn end(mut child: Child) {
    // It may have ended already.
    let _ = child.kill();
    let _ = child.wait();
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::os::unix::process::CommandExt;
    use std::process::Command;

    use super::*;

    /// The process table briefly shows a new process without arguments. To simulate that, this test's child never has a
    /// worker's arguments.
    #[test]
    fn a_child_is_there_until_it_ends_whatever_the_table_shows() {
        let place = tempfile::tempdir().unwrap();
        let workers = Workers::new(Folders::open(place.path()).unwrap());
        let worker = WorkerId("taskmanager-1-1".to_owned());
        let prepared = workers.folders.prepare(&worker, "").unwrap();
        let child = Command::new("sleep").arg("600").process_group(0).spawn().unwrap();
        workers.started(worker.clone(), child).unwrap();
        assert_eq!(workers.list().unwrap(), BTreeSet::from([worker.clone()]));
        assert!(prepared.folder.exists());

        workers.stop(&worker).unwrap();
        workers.running().get_mut(&worker).unwrap().child.as_mut().unwrap().wait().unwrap();
        assert_eq!(workers.list().unwrap(), BTreeSet::new());
        assert!(!prepared.folder.exists());
    }
}
