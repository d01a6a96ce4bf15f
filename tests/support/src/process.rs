//! A Millrace process that reports its address on standard output.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use millrace_test_servers::bound_to_this_thread;

use crate::repository;

/// Time after which a test gives up waiting. Generous: machines are slow and busy.
pub const PATIENCE: Duration = Duration::from_secs(120);

/// Polling interval for conditions.
pub const POLL: Duration = Duration::from_millis(20);

/// The variable by which the processes of all tests share compiled code. A test of compiling sets it to nothing.
pub const COMPILE_WRAPPER: &str = "MILLRACE_TASKMANAGER_SANDBOX_COMPILE_WRAPPER";
/// The variable that decides whether a process compiles the built-in runtimes at startup.
pub const PREPARE_RUNTIMES: &str = "MILLRACE_TASKMANAGER_SANDBOX_COMPILE_PREPARE_RUNTIMES";

/// Runs `millrace` with these arguments to its end. Returns whether it succeeded, and its output.
pub fn run_to_end(arguments: &[&str]) -> Result<(bool, String)> {
    let output = Command::new(repository::millrace()?).args(arguments).stdin(Stdio::null()).output()?;
    let text = [output.stdout, output.stderr].concat();
    Ok((output.status.success(), String::from_utf8_lossy(&text).into_owned()))
}

/// A process; killed when dropped.
pub struct Process {
    child: Child,
    output: PathBuf,
    log: PathBuf,
    secrets: Vec<String>,
    /// The line that the process printed when it became ready.
    pub announcement: String,
}

impl Process {
    /// Starts `millrace` with these arguments and waits until it reports that it is ready. Its output and log go to
    /// files in `folder` that begin with `name`.
    pub fn start(folder: &Path, name: &str, arguments: &[String]) -> Result<Self> {
        Self::start_in(folder, name, arguments, &[])
    }

    /// Like [`Self::start`], with additional environment variables.
    pub fn start_in(folder: &Path, name: &str, arguments: &[String], environment: &[(String, String)]) -> Result<Self> {
        let mut process = Self::launch_in(folder, name, &repository::millrace()?, arguments, environment)?;
        process.wait_until_ready(|| Ok(())).map_err(|error| anyhow!("{arguments:?}: {error:#}"))?;
        Ok(process)
    }

    /// Waits until a launched `millrace` reports that it is ready, and calls `meanwhile` between two looks.
    pub fn wait_until_ready(&mut self, mut meanwhile: impl FnMut() -> Result<()>) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            if let Some((line, _)) = self.output()?.split_once('\n') {
                line.clone_into(&mut self.announcement);
                return Ok(());
            }
            if !self.is_alive() || Instant::now() > deadline {
                bail!("it did not start: {}", self.log()?);
            }
            meanwhile()?;
            std::thread::park_timeout(POLL);
        }
    }

    /// Starts any program in the same way, without waiting for it.
    pub fn launch(folder: &Path, name: &str, program: &Path, arguments: &[String]) -> Result<Self> {
        Self::launch_in(folder, name, program, arguments, &[])
    }

    fn launch_in(
        folder: &Path,
        name: &str,
        program: &Path,
        arguments: &[String],
        environment: &[(String, String)],
    ) -> Result<Self> {
        let output = folder.join(format!("{name}.out"));
        let log = folder.join(format!("{name}.log"));
        let mut command = bound_to_this_thread(program);
        // Unoptimised processes of several tests share the processors, and a leader would lose its lease all the time.
        if cfg!(debug_assertions) {
            command.env("MILLRACE_HIGH_AVAILABILITY_RAFT_ELECTION_TIMEOUT", "1500 ms");
        }
        command
            .args(arguments)
            .env(COMPILE_WRAPPER, repository::root().join("tests/support/compile-once"))
            // Most tests never use the built-in runtimes, and some count compilations.
            .env(PREPARE_RUNTIMES, "false")
            .envs(environment.iter().cloned())
            .stdin(Stdio::null())
            .stdout(File::create(&output)?)
            .stderr(File::options().create(true).append(true).open(&log)?);
        let child = command.spawn().with_context(|| format!("cannot start {arguments:?}"))?;
        let secrets = secrets_of(arguments.iter().map(String::as_str));
        Ok(Self { child, output, log, secrets, announcement: String::new() })
    }

    /// Returns the word after `before` in the process's ready line.
    pub fn announced(&self, before: &str) -> Result<String> {
        let word = self.announcement.split(before).nth(1).and_then(|rest| rest.split_whitespace().next());
        let word = word.with_context(|| format!("\"{}\" names nothing after \"{before}\"", self.announcement))?;
        Ok(word.trim_end_matches('.').to_owned())
    }

    /// Returns its standard output so far.
    pub fn output(&self) -> Result<String> {
        Ok(std::fs::read_to_string(&self.output)?)
    }

    /// Returns its log so far.
    pub fn log(&self) -> Result<String> {
        Ok(std::fs::read_to_string(&self.log)?)
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the size of its private resident memory in bytes.
    pub fn resident_bytes(&self) -> Result<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.id()))?;
        let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).context("no RssAnon")?;
        Ok(line.trim().trim_end_matches(" kB").parse::<u64>()? * 1024)
    }

    /// Returns the CPU time that it has used, without that of its children. The resolution is 10 ms.
    pub fn cpu_time(&self) -> Result<Duration> {
        const TICK: Duration = Duration::from_millis(10);

        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.id()))?;
        let (_, after_name) = stat.rsplit_once(") ").context("no process name")?;
        let mut fields = after_name.split(' ').skip(11);
        let user_ticks: u32 = fields.next().context("no user time")?.parse()?;
        let system_ticks: u32 = fields.next().context("no system time")?.parse()?;
        Ok(TICK * (user_ticks + system_ticks))
    }

    pub fn is_alive(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// Kills the process, as a power cut would.
    pub fn kill(&mut self) -> Result<()> {
        self.child.kill()?;
        self.child.wait()?;
        Ok(())
    }

    /// Asks the process to exit, and waits for it.
    pub fn terminate(&mut self) -> Result<()> {
        self.ask_to_exit()?;
        self.child.wait()?;
        Ok(())
    }

    /// Sends SIGTERM, and does not wait.
    pub fn ask_to_exit(&self) -> Result<()> {
        self.signal("TERM")
    }

    /// Waits for the process to exit. Returns whether it succeeded.
    pub fn wait(&mut self) -> Result<bool> {
        Ok(self.child.wait()?.success())
    }

    /// Suspends the process. Waits until all its threads have stopped, because signals are asynchronous.
    pub fn freeze(&self) -> Result<()> {
        self.signal("STOP")?;
        let deadline = Instant::now() + PATIENCE;
        while !self.is_stopped()? {
            if Instant::now() > deadline {
                bail!("process {} has not stopped after {PATIENCE:?}", self.id());
            }
            std::thread::park_timeout(POLL);
        }
        Ok(())
    }

    /// Returns whether each of its threads is stopped or has ended.
    fn is_stopped(&self) -> Result<bool> {
        let threads = std::fs::read_dir(format!("/proc/{}/task", self.id()))?;
        Ok(threads.flatten().all(|thread| {
            // A thread that has ended has no file. The state follows the name, which is in parentheses.
            let stat = std::fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
            stat.rsplit_once(") ").is_none_or(|(_, fields)| fields.starts_with(['T', 't', 'Z', 'X']))
        }))
    }

    /// Resumes the suspended process.
    pub fn thaw(&self) -> Result<()> {
        self.signal("CONT")
    }

    /// Limits the size of each of its files in bytes, as a full disk would; `None` removes the limit.
    pub fn limit_files(&self, bytes: Option<u64>) -> Result<()> {
        let soft = bytes.map_or("unlimited".to_owned(), |bytes| bytes.to_string());
        set_limit(self.id(), &format!("--fsize={soft}:unlimited"))
    }

    fn signal(&self, signal: &str) -> Result<()> {
        let sent = Command::new("kill").arg(format!("-{signal}")).arg(self.id().to_string()).status()?;
        if !sent.success() {
            bail!("SIG{signal} could not be sent to process {}", self.id());
        }
        Ok(())
    }
}

impl Drop for Process {
    /// Checks in every test that no log contains a token or a key.
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.kill();
        if !std::thread::panicking()
            && let Ok(log) = self.log()
        {
            let is_secret = |line: &str| self.secrets.iter().any(|secret| line.contains(secret.as_str()));
            let leaked = log.lines().find(|line| is_secret(line) || has_token(line));
            assert_eq!(leaked, None, "a log tells a secret");
        }
    }
}

/// Returns whether a text contains a token of a cluster.
fn has_token(text: &str) -> bool {
    text.split("mrt_").skip(1).any(|rest| rest.starts_with(|first: char| first.is_ascii_hexdigit()))
}

/// Returns the values of secret options.
fn secrets_of<'a>(values: impl Iterator<Item = &'a str>) -> Vec<String> {
    let secret = |text: &str| {
        let (name, value) = text.split_once('=')?;
        let is_secret =
            ["admin-token", "access-key", "secret-key", "secrets.key"].iter().any(|kind| name.ends_with(kind));
        (is_secret && !value.is_empty()).then(|| value.to_owned())
    };
    values.filter_map(secret).collect()
}

/// Changes a resource limit of a running process. `limit` is an option of Linux's `prlimit`, such as `--nofile=1024`.
pub fn set_limit(process_id: u32, limit: &str) -> Result<()> {
    let status = Command::new("prlimit").arg(format!("--pid={process_id}")).arg(limit).status();
    ensure!(status.context("cannot run prlimit")?.success(), "prlimit {limit} failed");
    Ok(())
}
