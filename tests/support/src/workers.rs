//! The processes that a JobManager in native mode has started, found in the machine's process table.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};

use crate::process::{PATIENCE, POLL};

/// The processes of one role in one cluster. Dropping this kills the remaining ones.
pub struct Workers {
    role: &'static str,
    /// Parent of the data folders of the processes.
    folder: PathBuf,
}

impl Workers {
    /// Finds the TaskManagers of the JobManager with this data folder, which need not exist yet.
    pub fn of(data_dir: &Path) -> Self {
        Self { role: "taskmanager", folder: data_dir.join("taskmanagers") }
    }

    /// Finds the JobManagers whose data folders are in this folder.
    pub fn job_managers(folder: &Path) -> Self {
        Self { role: "jobmanager", folder: folder.to_owned() }
    }

    /// Returns the process ids by name.
    pub fn processes(&self) -> Result<BTreeMap<String, i32>> {
        let mut found = BTreeMap::new();
        let Ok(folder) = self.folder.canonicalize() else { return Ok(found) };
        for entry in std::fs::read_dir("/proc")? {
            let entry = entry?;
            let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
            // A process that ends meanwhile has no arguments.
            let arguments = std::fs::read_to_string(entry.path().join("cmdline")).unwrap_or_default();
            let mut arguments = arguments.split('\0').skip(1);
            if arguments.next() != Some(self.role) {
                continue;
            }
            let value = arguments.skip_while(|argument| *argument != "--data-dir").nth(1);
            let own = value.map(Path::new).filter(|data| data.parent() == Some(&folder));
            if let Some(name) = own.and_then(Path::file_name) {
                found.insert(name.to_string_lossy().into_owned(), pid);
            }
        }
        Ok(found)
    }

    /// Waits until the processes satisfy a condition.
    pub async fn wait_for(&self, condition: impl Fn(&BTreeMap<String, i32>) -> bool) -> Result<BTreeMap<String, i32>> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let processes = self.processes()?;
            if condition(&processes) {
                return Ok(processes);
            }
            if Instant::now() > deadline {
                bail!("after {PATIENCE:?} there are the processes {processes:?}");
            }
            tokio::time::sleep(POLL).await;
        }
    }
}

/// Sends a process a signal.
pub fn signal(pid: i32, signal: Signal) -> Result<()> {
    let pid = Pid::from_raw(pid).context("a process id")?;
    Ok(kill_process(pid, signal)?)
}

impl Drop for Workers {
    fn drop(&mut self) {
        for pid in self.processes().unwrap_or_default().into_values() {
            // It may have ended already.
            let _ = signal(pid, Signal::KILL);
        }
    }
}
