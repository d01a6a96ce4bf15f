//! Mosquitto, NATS and Redis, each on a free port of its own.

use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::ports::free_port;
use crate::process::Process;
use crate::wait;

/// A server; killed when dropped.
pub struct Broker {
    pub port: u16,
    folder: PathBuf,
    program: PathBuf,
    arguments: Vec<String>,
    process: Process,
}

/// Returns Debian's program, or the one in the folder that `MILLRACE_TEST_BROKERS` names.
fn program(name: &str) -> Result<PathBuf> {
    let folders = std::env::var("MILLRACE_TEST_BROKERS").into_iter().chain(["/usr/bin".into(), "/usr/sbin".into()]);
    let found = folders.map(|folder| Path::new(&folder).join(name)).find(|path| path.exists());
    found.with_context(|| format!("there is no {name}: `scripts/setup --tests` installs it"))
}

/// Runs a server's own client, and returns what it prints.
pub fn client(name: &str, arguments: &[&str]) -> Result<String> {
    let output = Command::new(program(name)?).args(arguments).output()?;
    ensure!(output.status.success(), "{name}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

impl Broker {
    /// Starts Mosquitto with its defaults.
    pub async fn mosquitto(folder: &Path) -> Result<Self> {
        let (port, file) = (free_port()?, folder.join("mosquitto.conf"));
        // Changing the user would cancel the signal that ends the process with its test.
        std::fs::write(&file, format!("listener {port} 127.0.0.1\nallow_anonymous true\nuser root\n"))?;
        Self::start(folder, "mosquitto", port, &["-c", &file.to_string_lossy()]).await
    }

    /// Starts NATS with JetStream, and these further arguments.
    pub async fn nats(folder: &Path, further: &[&str]) -> Result<Self> {
        let (port, store) = (free_port()?, folder.join("nats"));
        let own = ["-a", "127.0.0.1", "-p", &port.to_string(), "-js", "-sd", &store.to_string_lossy()];
        Self::start(folder, "nats-server", port, &[&own, further].concat()).await
    }

    pub async fn redis(folder: &Path) -> Result<Self> {
        let port = free_port()?;
        Self::start(folder, "redis-server", port, &["--bind", "127.0.0.1", "--port", &port.to_string(), "--save", ""])
            .await
    }

    async fn start(folder: &Path, name: &str, port: u16, arguments: &[&str]) -> Result<Self> {
        let (program, arguments) = (program(name)?, arguments.iter().map(ToString::to_string).collect::<Vec<_>>());
        let process = Process::launch(folder, "broker", &program, &arguments)?;
        let mut broker = Self { port, folder: folder.to_owned(), program, arguments, process };
        broker.listening().await.map(|()| broker)
    }

    /// Stops the server, and starts it again on the same port and folder.
    pub async fn restart(&mut self) -> Result<()> {
        self.process.ask_to_exit()?;
        self.process.wait()?;
        self.process = Process::launch(&self.folder, "broker", &self.program, &self.arguments)?;
        self.listening().await
    }

    async fn listening(&mut self) -> Result<()> {
        wait::until("the server to listen", async || {
            ensure!(self.process.is_alive(), "the server has ended: {}", self.process.log()?);
            Ok(TcpStream::connect(("127.0.0.1", self.port)).ok().map(drop))
        })
        .await
    }
}
