//! How long to wait for a cluster, however slow the machine is.
//!
//! On a slow machine processes are busy for longer, or wait for a processor or a disk, but they sleep no longer than on
//! a fast one. So the limit counts only the time in which all threads of the cluster sleep while the test waits.
//! During that time the cluster is waiting for a timer instead of working.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use crate::process::{PATIENCE, POLL};

/// Maximum time that a cluster may sleep while somebody waits for it. Its own delays are below a second.
const SLEEP_MAX: Duration = Duration::from_secs(6);

/// Interval between checks of whether the cluster sleeps.
const LOOK: Duration = Duration::from_millis(100);

/// Polls until there is a value to return; stops at the first error. `processes` are the cluster and its client.
///
/// # Errors
/// If a poll fails, or the processes and their children have slept for longer than [`SLEEP_MAX`] meanwhile.
pub async fn until<T>(processes: &[u32], what: &str, mut look: impl AsyncFnMut() -> Result<Option<T>>) -> Result<T> {
    let began = Instant::now();
    let mut looked = began;
    let mut slept = Duration::ZERO;
    loop {
        if let Some(found) = look().await? {
            return Ok(found);
        }
        let passed = looked.elapsed();
        if passed >= LOOK {
            looked = Instant::now();
            if sleep(processes) {
                // The test itself may have waited for a processor, too.
                slept += passed.min(2 * LOOK);
            }
        }
        ensure!(
            slept < SLEEP_MAX,
            "the cluster stands still: it slept for {slept:?} of {:?} in which somebody waited for {what}",
            began.elapsed()
        );
        ensure!(began.elapsed() < PATIENCE, "waited {PATIENCE:?} for {what}");
        tokio::time::sleep(POLL).await;
    }
}

/// Returns whether all threads of these processes and their children sleep: none runs, or waits for a processor or a
/// disk.
fn sleep(processes: &[u32]) -> bool {
    let parents: Vec<(u32, u32)> = numbered("/proc").filter_map(|(id, folder)| Some((id, stat(&folder)?.1))).collect();
    let mut family = processes.to_vec();
    let mut next = 0;
    while let Some(parent) = family.get(next).copied() {
        family.extend(parents.iter().filter(|(_, of)| *of == parent).map(|(id, _)| *id));
        next += 1;
    }
    if family.iter().copied().any(waits_for_shared_compiler) {
        return false;
    }

    let threads = family.iter().flat_map(|process| numbered(&format!("/proc/{process}/task")));
    threads.filter_map(|(_, folder)| stat(&folder)).all(|(state, _)| !matches!(state, 'R' | 'D'))
}

/// `tests/support/compile-once` waits in `flock` while another test's cluster compiles the same component.
fn waits_for_shared_compiler(process: u32) -> bool {
    fs::read_to_string(format!("/proc/{process}/comm")).is_ok_and(|name| name.trim_end() == "flock")
}

/// Returns the entries of a folder whose names are numbers.
fn numbered(folder: &str) -> impl Iterator<Item = (u32, PathBuf)> + use<> {
    // A process may end meanwhile.
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some((entry.file_name().to_str()?.parse().ok()?, entry.path())))
}

/// Returns the state of a process or thread, and its parent.
fn stat(folder: &Path) -> Option<(char, u32)> {
    let text = fs::read_to_string(folder.join("stat")).ok()?;
    // The name is in parentheses, and may contain some itself.
    let mut fields = text.rsplit_once(')')?.1.split_whitespace();
    Some((fields.next()?.chars().next()?, fields.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::process::{Child, Command};

    use super::*;

    /// Waits for a program to exit. Returns the error of the wait, or an empty string if there was none.
    async fn wait_for(program: &[&str]) -> String {
        let mut child: Child = Command::new(program[0]).args(&program[1..]).spawn().unwrap();
        let waited = until(&[child.id()], "nothing", async || Ok(child.try_wait()?.map(|_| ()))).await;
        child.kill().unwrap();
        child.wait().unwrap();
        waited.err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[tokio::test]
    async fn who_sleeps_stands_still_and_who_works_does_not() {
        let (sleeps, works) =
            tokio::join!(wait_for(&["sleep", "60"]), wait_for(&["timeout", "8", "sh", "-c", "while :; do :; done"]));
        assert!(sleeps.contains("stands still"), "{sleeps}");
        assert_eq!(works, "");
    }
}
