//! A standalone cluster in its own process.

use std::ops::Deref;
use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::jobs::Jobs;
pub use crate::jobs::Run;
use crate::process::Process;

/// A cluster; killed when dropped.
pub struct Cluster {
    process: Process,
    folder: PathBuf,
    arguments: Vec<String>,
    environment: Vec<(String, String)>,
    jobs: Jobs,
}

impl Deref for Cluster {
    type Target = Jobs;

    fn deref(&self) -> &Jobs {
        &self.jobs
    }
}

impl Cluster {
    /// Starts a cluster with its data below `folder` and these additional arguments.
    pub fn start(folder: &Path, arguments: &[&str]) -> Result<Self> {
        Self::start_in(folder, arguments, Vec::new())
    }

    /// Like [`Self::start`], with additional environment variables.
    pub fn start_in(folder: &Path, arguments: &[&str], environment: Vec<(String, String)>) -> Result<Self> {
        let arguments: Vec<String> = arguments.iter().map(ToString::to_string).collect();
        let (process, jobs) = spawn(folder, &arguments, &environment)?;
        Ok(Self { process, folder: folder.to_owned(), arguments, environment, jobs })
    }

    /// Kills the process, as a power cut would, and starts a new one on the same data.
    pub fn kill_and_restart(&mut self) -> Result<()> {
        self.kill()?;
        self.start_again()
    }

    /// Asks the process to end, waits for it, and starts a new one on the same data.
    pub fn restart(&mut self) -> Result<()> {
        self.process.terminate()?;
        self.start_again()
    }

    fn start_again(&mut self) -> Result<()> {
        (self.process, self.jobs) = spawn(&self.folder, &self.arguments, &self.environment)?;
        Ok(())
    }

    /// Kills the process.
    pub fn kill(&mut self) -> Result<()> {
        self.process.kill()
    }

    /// Suspends the process while a future runs.
    pub async fn suspended<T>(&self, meanwhile: impl Future<Output = Result<T>>) -> Result<T> {
        self.process.freeze()?;
        let result = meanwhile.await;
        self.process.thaw()?;
        result
    }

    /// Returns whether the process still runs.
    pub fn is_alive(&mut self) -> bool {
        self.process.is_alive()
    }

    /// Returns the log of the process and of its predecessors.
    pub fn log(&self) -> Result<String> {
        self.process.log()
    }

    pub fn process_id(&self) -> u32 {
        self.process.id()
    }
}

/// Starts the process and waits until it reports its address.
fn spawn(folder: &Path, arguments: &[String], environment: &[(String, String)]) -> Result<(Process, Jobs)> {
    let data = folder.join("data");
    let own = ["standalone", "--listen", "127.0.0.1:0", "--data-dir", &data.to_string_lossy()].map(str::to_owned);
    let arguments: Vec<String> = own.into_iter().chain(arguments.iter().cloned()).collect();
    let process = Process::start_in(folder, "standalone", &arguments, environment)?;
    let jobs = Jobs::at(&process.announced("http://")?)?;
    Ok((process, jobs))
}
