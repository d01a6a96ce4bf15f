//! The output that readers see while a job runs: none of it may be taken back.
//!
//! Rows that were visible too early leave no trace: an attempt that resumes from an earlier checkpoint removes and
//! rewrites them. So the folder is checked again and again.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, ensure};

/// Longest time from the resumption of a TaskManager until it has learnt that it was declared lost.
const UNAWARE_MAX: Duration = Duration::from_secs(1);

/// The kernel takes file timestamps from a coarse clock, which lags by up to this much.
const TICK: Duration = Duration::from_millis(20);

/// The folder of a job's rows, and the files that were ever visible in it.
#[derive(Debug)]
pub struct Output {
    folder: PathBuf,
    seen: BTreeSet<PathBuf>,
    /// When suspended TaskManagers were resumed.
    resumptions: Vec<SystemTime>,
}

impl Output {
    pub fn new(folder: PathBuf) -> Self {
        Self { folder, seen: BTreeSet::new(), resumptions: Vec::new() }
    }

    /// Records which files are visible now.
    pub fn look(&mut self) -> Result<()> {
        let entries = match fs::read_dir(&self.folder) {
            // The first sink creates the folder.
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            entries => entries.with_context(|| self.folder.display().to_string())?,
        };
        for entry in entries {
            let path = entry?.path();
            let hidden = path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.'));
            if !hidden {
                self.seen.insert(path);
            }
        }
        Ok(())
    }

    pub fn note_resumption(&mut self, at: SystemTime) {
        self.resumptions.push(at);
    }

    /// Removes the hidden files that a resumed TaskManager may have prepared after its successor had cleaned up
    /// (decision 008). No other hidden file may outlast the job.
    pub fn remove_leftovers_of_resumptions(&self) -> Result<()> {
        for entry in fs::read_dir(&self.folder).with_context(|| self.folder.display().to_string())? {
            let entry = entry?;
            let metadata = entry.metadata()?;
            let since_epoch = Duration::new(metadata.ctime().try_into()?, metadata.ctime_nsec().try_into()?);
            let renamed = SystemTime::UNIX_EPOCH + since_epoch;
            let is_suspect = self.resumptions.iter().any(|&at| (at - TICK..at + UNAWARE_MAX).contains(&renamed));
            if is_suspect && entry.file_name().to_string_lossy().starts_with('.') {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    }

    /// Checks that everything that was ever visible still is.
    pub fn check(&self) -> Result<()> {
        let gone: Vec<_> = self.seen.iter().filter(|path| !path.exists()).collect();
        ensure!(
            gone.is_empty(),
            "{} of {} files were visible before a checkpoint that covers them was complete, such as {}",
            gone.len(),
            self.seen.len(),
            gone[0].display()
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn only_hidden_files_from_the_moment_of_a_resumption_are_excused() {
        let folder = tempfile::tempdir().unwrap();
        let mut output = Output::new(folder.path().to_owned());
        let [hidden, visible] = [".part.pending", "part"].map(|name| folder.path().join(name));
        fs::write(&visible, "").unwrap();
        fs::write(&hidden, "").unwrap();
        let written = fs::metadata(&hidden).unwrap().modified().unwrap();
        for (resumed, stays) in [(written - 2 * UNAWARE_MAX, true), (written + UNAWARE_MAX, true), (written, false)] {
            output.note_resumption(resumed);
            output.remove_leftovers_of_resumptions().unwrap();
            assert_eq!((hidden.exists(), visible.exists()), (stays, true));
        }
    }

    #[test]
    fn a_file_that_is_taken_back_is_named_and_a_hidden_one_is_nobodys() {
        let folder = tempfile::tempdir().unwrap();
        let mut output = Output::new(folder.path().join("rows"));
        output.look().unwrap();
        fs::create_dir(folder.path().join("rows")).unwrap();
        for name in [".hidden", "kept", "taken"] {
            fs::write(folder.path().join("rows").join(name), "").unwrap();
        }
        output.look().unwrap();
        fs::remove_file(folder.path().join("rows/.hidden")).unwrap();
        output.check().unwrap();
        fs::remove_file(folder.path().join("rows/taken")).unwrap();
        let error = output.check().unwrap_err().to_string();
        assert!(error.contains("1 of 2") && error.contains("rows/taken"), "{error}");
    }
}
