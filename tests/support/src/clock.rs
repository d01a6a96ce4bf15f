//! A settable wall clock for a cluster. `clock.c` replaces the clock of a process, without the process noticing.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

/// The clock of one machine.
pub struct Clock {
    library: PathBuf,
    offset: PathBuf,
    offset_ms: i64,
}

impl Clock {
    /// Creates a clock with the correct time and its files in a folder.
    pub fn new(folder: &Path) -> Result<Self> {
        let source = folder.join("clock.c");
        let library = folder.join("clock.so");
        fs::write(&source, include_str!("clock.c"))?;
        let compiled = Command::new("cc").args(["-O2", "-shared", "-fPIC", "-o"]).arg(&library).arg(&source).status();
        ensure!(compiled.context("cc")?.success(), "{} cannot be compiled", source.display());
        let clock = Self { library, offset: folder.join("clock"), offset_ms: 0 };
        fs::write(&clock.offset, clock.offset_ms.to_ne_bytes())?;
        Ok(clock)
    }

    /// Returns the environment variables that make a process use this clock.
    pub fn environment(&self) -> Vec<(String, String)> {
        let path = |path: &Path| path.to_string_lossy().into_owned();
        vec![("LD_PRELOAD".to_owned(), path(&self.library)), ("MILLRACE_TEST_CLOCK".to_owned(), path(&self.offset))]
    }

    /// Moves the clock forward or back.
    pub fn step(&mut self, seconds: i64) -> Result<()> {
        self.offset_ms += seconds * 1_000;
        // Writes in place: processes have the file mapped into memory.
        Ok(File::options().write(true).open(&self.offset)?.write_all_at(&self.offset_ms.to_ne_bytes(), 0)?)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn processes_go_by_the_clock() {
        let folder = tempfile::tempdir().unwrap();
        let mut clock = Clock::new(folder.path()).unwrap();
        let now = |clock: &Clock| {
            let date = Command::new("date").arg("+%s").envs(clock.environment()).output().unwrap();
            String::from_utf8(date.stdout).unwrap().trim().parse::<i64>().unwrap()
        };
        let before = now(&clock);
        clock.step(-10_000).unwrap();
        assert!(now(&clock) < before);
        clock.step(20_000).unwrap();
        assert!(now(&clock) >= before + 10_000);
    }
}
