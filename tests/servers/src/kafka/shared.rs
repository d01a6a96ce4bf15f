//! The broker that all test processes share, since a broker takes many seconds to start.
//!
//! The first test that needs it starts `millrace-test-server shared-kafka`, which runs the broker until no test has used
//! it for a while. Three file locks order them, and the kernel releases each when its process dies: the server holds
//! `serving`, each test shares `using`, and either holds `deciding` while it looks at the other's lock.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::server::{KafkaServer, Listeners, Speed, version};
use crate::paths;

/// How long the broker waits for another test.
const IDLE_SECONDS_MAX: u32 = 30;

/// Keeps the shared broker running. Its users must not kill it, and must give their topics names of their own.
pub struct SharedKafka {
    pub listeners: Listeners,
    _using: File,
}

fn path(name: &str) -> Result<PathBuf> {
    let folder = paths::shared(&format!("kafka-{}", version()));
    fs::create_dir_all(&folder)?;
    Ok(folder.join(name))
}

fn lock_file(name: &str) -> Result<File> {
    Ok(File::create(path(name)?)?)
}

impl SharedKafka {
    /// Starts the broker unless it runs.
    pub fn join() -> Result<Self> {
        let deciding = lock_file("deciding")?;
        deciding.lock()?;
        let using = lock_file("using")?;
        using.lock_shared()?;
        let is_down = lock_file("serving")?.try_lock().is_ok();
        if is_down {
            start_server()?;
        }
        let [open, secured, authority] = serde_json::from_slice(&fs::read(path("listeners")?)?)?;
        Ok(Self { listeners: Listeners { open, secured, authority }, _using: using })
    }
}

fn start_server() -> Result<()> {
    let program = paths::programs()?.join("millrace-test-server");
    let mut command = Command::new(&program);
    // In a group of its own, it outlives a test that is interrupted.
    command.arg("shared-kafka").process_group(0);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(File::create(path("errors")?)?);
    let mut child = command.spawn().with_context(|| format!("cannot run {}: `just compile`", program.display()))?;
    let mut line = String::new();
    BufReader::new(child.stdout.take().context("its output")?).read_line(&mut line)?;
    ensure!(!line.is_empty(), "the shared broker did not start: {}", fs::read_to_string(path("errors")?)?);
    Ok(())
}

/// Runs the shared broker, and calls `announce` when it listens. Returns when no test needs it any more.
pub fn serve_shared(announce: impl FnOnce()) -> Result<()> {
    let serving = lock_file("serving")?;
    serving.lock()?;
    let data = path("data")?;
    // A server that was killed leaves its data.
    if data.exists() {
        fs::remove_dir_all(&data)?;
    }
    let mut broker = KafkaServer::start(&data, "", Speed::QuickStart)?;
    let Listeners { open, secured, authority } = &broker.listeners;
    fs::write(path("listeners")?, serde_json::to_vec(&[open, secured, authority])?)?;
    announce();
    let mut idle_seconds = 0;
    loop {
        std::thread::park_timeout(Duration::from_secs(1));
        let deciding = lock_file("deciding")?;
        deciding.lock()?;
        let is_idle = lock_file("using")?.try_lock().is_ok();
        idle_seconds = if is_idle { idle_seconds + 1 } else { 0 };
        if idle_seconds >= IDLE_SECONDS_MAX || !broker.is_alive() {
            drop(broker);
            fs::remove_dir_all(&data)?;
            drop(serving);
            return Ok(());
        }
    }
}
