//! Python with the packages of `tests/oracles/clients/requirements.txt`: the other implementations that tests compare with.

use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::repository;

/// Returns the folder of the packages.
pub fn packages() -> Result<PathBuf> {
    let folder = PathBuf::from(String::from_utf8(run(&["--packages"], b"")?)?.trim_end());
    ensure!(folder.is_dir(), "{} is not there: `scripts/setup --tests` fetches it", folder.display());
    Ok(folder)
}

/// Runs Python with these arguments and this standard input. Returns its standard output.
pub fn run(arguments: &[&str], input: &[u8]) -> Result<Vec<u8>> {
    let mut command = Command::new(repository::root().join("scripts/python"));
    let mut child =
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let mut pipe = child.stdin.take().context("Python's standard input")?;
    // Python may write before it has read everything. If it fails before that, its own message says more than the pipe's.
    let output = std::thread::scope(|scope| {
        scope.spawn(move || pipe.write_all(input));
        child.wait_with_output()
    })?;
    ensure!(output.status.success(), "python {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(output.stdout)
}
