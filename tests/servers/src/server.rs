//! The process of a server, with its log.

use std::ffi::OsStr;
use std::fs::File;
use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};

/// How long a server may take to start or stop. Generous: machines are slow and busy.
const PATIENCE: Duration = Duration::from_secs(120);

const POLL: Duration = Duration::from_millis(50);

/// Number of the log's last lines that an error shows.
const SHOWN_LINES_MAX: usize = 20;

/// Returns a command whose process dies with the thread that starts it, however that thread ends. Not all machines have
/// `setpriv`: without it, processes outlive a killed test.
pub fn bound_to_this_thread(program: impl AsRef<OsStr>) -> Command {
    let setpriv = Path::new("/usr/bin/setpriv");
    if !setpriv.exists() {
        return Command::new(program);
    }
    let mut command = Command::new(setpriv);
    command.args(["--pdeathsig", "KILL", "--"]).arg(program);
    command
}

pub(crate) fn is_listening(port: u16) -> bool {
    TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok()
}

/// Killed when dropped.
pub(crate) struct Server {
    child: Child,
    log: PathBuf,
}

impl Server {
    /// Starts a command, and appends what it prints to a file.
    pub(crate) fn spawn(command: &mut Command, log: PathBuf) -> Result<Self> {
        let file = File::options().create(true).append(true).open(&log)?;
        let child = command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).spawn();
        let child = child.with_context(|| format!("cannot run {command:?}: `scripts/setup --tests` installs it"))?;
        Ok(Self { child, log })
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    pub(crate) fn is_alive(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    pub(crate) fn wait_until(&mut self, mut is_ready: impl FnMut() -> bool) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        while !is_ready() {
            ensure!(self.is_alive(), "the server has ended; has `scripts/setup --tests` run?\n{}", self.last_lines());
            ensure!(Instant::now() < deadline, "the server is not ready after {PATIENCE:?}:\n{}", self.last_lines());
            std::thread::park_timeout(POLL);
        }
        Ok(())
    }

    pub(crate) fn signal(&self, signal: Signal) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// Sends a signal unless the process has ended, and waits for its end.
    pub(crate) fn end(&mut self, signal: Signal) -> Result<()> {
        if self.is_alive() {
            self.signal(signal)?;
        }
        let deadline = Instant::now() + PATIENCE;
        while self.is_alive() {
            ensure!(Instant::now() < deadline, "the server has not stopped after {PATIENCE:?}:\n{}", self.last_lines());
            std::thread::park_timeout(POLL);
        }
        Ok(())
    }

    fn last_lines(&self) -> String {
        let log = std::fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(SHOWN_LINES_MAX)..].join("\n")
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
