//! PostgreSQL. `MILLRACE_TEST_POSTGRES` names the folder of its programs, if it is not Debian's.

mod psql;

use std::fs;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use rustix::process::{Signal, geteuid};

pub use self::psql::Psql;
use crate::ports::free_port;
use crate::server::{Server, is_listening};

/// The server refuses to run as root.
const NOBODY: u32 = 65_534;

/// A server with the superuser `test`, who needs no password. Dropping it stops it and deletes its data.
pub struct PostgresServer {
    process: Option<Server>,
    folder: tempfile::TempDir,
    programs: PathBuf,
    settings: Vec<String>,
    port: u16,
}

impl PostgresServer {
    /// Starts a new server with these settings, each `NAME=VALUE`.
    pub fn start(settings: &[&str]) -> Result<Self> {
        let debian = fs::read_dir("/usr/lib/postgresql")
            .into_iter()
            .flatten()
            .flatten()
            .map(|version| version.path().join("bin"));
        let programs = std::env::var_os("MILLRACE_TEST_POSTGRES").map(PathBuf::from);
        let programs = programs.or_else(|| debian.filter(|folder| folder.join("initdb").exists()).max());
        let programs = programs.context("there is no PostgreSQL to test with: run scripts/setup --tests")?;
        let own = [
            "wal_level=logical",
            "fsync=off",
            "shared_buffers=32MB",
            "unix_socket_directories=",
            "listen_addresses=127.0.0.1",
        ];
        let settings = own.iter().chain(settings).map(|setting| format!("--{setting}")).collect();
        let mut server = Self { process: None, folder: tempfile::tempdir()?, programs, settings, port: free_port()? };
        hand_over(server.folder.path())?;
        let arguments = ["--username=test", "--auth=trust", "--no-sync", "--encoding=UTF8", "--locale=C"];
        let initialised = server.as_owner("initdb").args(arguments).output()?;
        ensure!(initialised.status.success(), "initdb: {}", String::from_utf8_lossy(&initialised.stderr));
        server.start_again()?;
        Ok(server)
    }

    /// Returns a command that runs as the owner of the data, and ends with the thread that starts it.
    pub(crate) fn as_owner(&self, program: &str) -> Command {
        let mut command = Command::new("setpriv");
        if geteuid().is_root() {
            command.args([&format!("--reuid={NOBODY}"), &format!("--regid={NOBODY}"), "--clear-groups"]);
        }
        command.args(["--pdeathsig=QUIT", "--"]).arg(self.programs.join(program));
        command.env("PGDATA", self.folder.path().join("data")).current_dir(self.folder.path()).stdin(Stdio::null());
        command
    }

    pub fn start_again(&mut self) -> Result<()> {
        let mut command = self.as_owner("postgres");
        command.arg(format!("--port={}", self.port)).args(&self.settings);
        let mut process = Server::spawn(&mut command, self.folder.path().join("log"))?;
        let is_recovering = || self.psql("postgres")?.run("SELECT pg_is_in_recovery()");
        process.wait_until(|| is_listening(self.port) && is_recovering().is_ok_and(|answer| answer == "f"))?;
        self.process = Some(process);
        Ok(())
    }

    /// Stops the server without a checkpoint, as a crash would.
    pub fn crash(&mut self) -> Result<()> {
        self.end(Signal::QUIT)
    }

    /// Stops the server as `pg_ctl stop` does.
    pub fn shut_down(&mut self) -> Result<()> {
        self.end(Signal::INT)
    }

    fn end(&mut self, signal: Signal) -> Result<()> {
        self.process.take().map_or(Ok(()), |mut process| process.end(signal))
    }

    /// Copies the data of a stopped server.
    pub fn back_up(&self) -> Result<PathBuf> {
        let copy = self.folder.path().join("copy");
        ensure!(
            Command::new("cp").arg("--archive").arg(self.folder.path().join("data")).arg(&copy).status()?.success()
        );
        Ok(copy)
    }

    /// Replaces the data of a stopped server with a copy.
    pub fn restore(&self, copy: &Path) -> Result<()> {
        let data = self.folder.path().join("data");
        fs::remove_dir_all(&data)?;
        Ok(fs::rename(copy, data)?)
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    pub fn url(&self, database: &str) -> String {
        format!("postgres://test@127.0.0.1:{}/{database}", self.port())
    }

    /// Returns a command for one of the server's clients, such as `pgbench`.
    pub fn client(&self, program: &str, database: &str) -> Command {
        let mut command = Command::new(self.programs.join(program));
        command.envs([("PGHOST", "127.0.0.1"), ("PGUSER", "test"), ("PGDATABASE", database)]);
        command.env("PGPORT", self.port().to_string());
        command
    }

    pub fn psql(&self, database: &str) -> Result<Psql> {
        Psql::start(self.client("psql", database))
    }

    /// Writes a file of the server's data folder.
    pub fn write(&self, name: &str, contents: &str) -> Result<()> {
        let path = self.folder.path().join("data").join(name);
        fs::write(&path, contents)?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
        hand_over(&path)
    }

    pub fn log(&self) -> Result<String> {
        Ok(fs::read_to_string(self.folder.path().join("log"))?)
    }
}

impl Drop for PostgresServer {
    fn drop(&mut self) {
        let _has_ended = self.crash();
    }
}

fn hand_over(path: &Path) -> Result<()> {
    if geteuid().is_root() {
        chown(path, Some(NOBODY), Some(NOBODY))?;
    }
    Ok(())
}
