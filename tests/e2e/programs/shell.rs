//! A cluster, and a directory with the program `probe.wasm` in which tests run shell commands as a user would.

use std::process::Command;

use anyhow::{Result, ensure};
use millrace_tests::cluster::Cluster;
use millrace_tests::repository;
use tempfile::TempDir;

/// Ends a command that waits for a result in vain.
const TIMEOUT: &str = "5m";

pub(super) struct Shell {
    cluster: Cluster,
    directory: TempDir,
}

impl Shell {
    pub(super) fn start(cluster_arguments: &[&str]) -> Result<Self> {
        let directory = tempfile::tempdir()?;
        let arguments = [&["--slots", "4", "-D", "restart-strategy.type=none"], cluster_arguments].concat();
        let shell = Self { cluster: Cluster::start(directory.path(), &arguments)?, directory };

        let source = repository::root().join("tests/e2e/programs/probe.go");
        shell.run(&format!("GOOS=wasip1 GOARCH=wasm go build -trimpath -o probe.wasm '{}'", source.display()))?;
        Ok(shell)
    }

    pub(super) fn write(&self, name: &str, content: impl AsRef<[u8]>) -> Result<()> {
        Ok(std::fs::write(self.directory.path().join(name), content)?)
    }

    pub(super) fn kill_and_restart(&mut self) -> Result<()> {
        self.cluster.kill_and_restart()
    }

    fn command(&self, script: &str) -> Result<Command> {
        let script = format!("set -eo pipefail; millrace() {{ \"$BINARY\" \"$@\"; }}\n{script}");
        let mut command = Command::new("timeout");
        command
            .args([TIMEOUT, "bash", "-c", &script])
            .current_dir(self.directory.path())
            .env("BINARY", repository::millrace()?)
            .env("URL", self.cluster.address())
            .env("MILLRACE_JOBMANAGER", self.cluster.address())
            .env("MILLRACE_TASKMANAGER_SANDBOX_COMPILE_WRAPPER", repository::root().join("tests/support/compile-once"));
        Ok(command)
    }

    /// Runs a script that has to succeed, and returns its standard output.
    pub(super) fn run(&self, script: &str) -> Result<String> {
        super::output_of(&mut self.command(script)?)
    }

    /// Runs a script that has to fail with this text in its error.
    pub(super) fn fails(&self, script: &str, expected: &str) -> Result<()> {
        let output = self.command(script)?.output()?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(!output.status.success() && error.contains(expected), "`{script}` lacks {expected:?}: {error}");
        Ok(())
    }
}
