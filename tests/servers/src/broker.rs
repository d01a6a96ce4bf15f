//! Mosquitto, NATS and Redis. `MILLRACE_TEST_BROKERS` names a folder with other versions than Debian's.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;

use crate::ports::free_port;
use crate::server::{Server, bound_to_this_thread, is_listening};

/// A server; killed when dropped.
pub struct Broker {
    pub port: u16,
    command: Command,
    log: PathBuf,
    server: Server,
}

fn program(name: &str) -> Result<PathBuf> {
    let folders = std::env::var("MILLRACE_TEST_BROKERS").into_iter().chain(["/usr/bin".into(), "/usr/sbin".into()]);
    let found = folders.map(|folder| Path::new(&folder).join(name)).find(|path| path.exists());
    found.with_context(|| format!("there is no {name}: `scripts/setup --tests` installs it"))
}

impl Broker {
    /// Starts Mosquitto with its defaults.
    pub fn mosquitto(folder: &Path, further: &str) -> Result<Self> {
        let port = free_port()?;
        let file = folder.join("mosquitto.conf");
        // Changing the user would cancel the signal that ends the process with its test.
        std::fs::write(&file, format!("listener {port} 127.0.0.1\nallow_anonymous true\nuser root\n{further}"))?;
        Self::start(folder, "mosquitto", port, &["-c", &file.to_string_lossy()])
    }

    /// Starts NATS with JetStream, and these further arguments.
    pub fn nats(folder: &Path, further: &[&str]) -> Result<Self> {
        let port = free_port()?;
        let store = folder.join("nats");
        let own = ["-a", "127.0.0.1", "-p", &port.to_string(), "-js", "-sd", &store.to_string_lossy()];
        Self::start(folder, "nats-server", port, &[&own, further].concat())
    }

    pub fn redis(folder: &Path) -> Result<Self> {
        let port = free_port()?;
        Self::start(folder, "redis-server", port, &["--bind", "127.0.0.1", "--port", &port.to_string(), "--save", ""])
    }

    /// Runs a server's own client, and returns what it prints.
    pub fn client(name: &str, arguments: &[&str]) -> Result<String> {
        let output = Command::new(program(name)?).args(arguments).output()?;
        ensure!(output.status.success(), "{name}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }

    fn start(folder: &Path, name: &str, port: u16, arguments: &[&str]) -> Result<Self> {
        let mut command = bound_to_this_thread(program(name)?);
        let log = folder.join("broker.log");
        let mut server = Server::spawn(command.args(arguments), log.clone())?;
        server.wait_until(|| is_listening(port))?;
        Ok(Self { port, command, log, server })
    }

    /// Stops the server, and starts it again on the same port and folder.
    pub fn restart(&mut self) -> Result<()> {
        self.server.end(Signal::TERM)?;
        self.server = Server::spawn(&mut self.command, self.log.clone())?;
        self.server.wait_until(|| is_listening(self.port))
    }
}
