//! Runs `millrace` as a user of SQL does, and reads the tables that it prints.

use std::path::Path;
use std::process::{Command, Output, Stdio};

use anyhow::{Result, ensure};
use millrace_client::api::SqlColumn;
use millrace_tests::process::COMPILE_WRAPPER;
use millrace_tests::repository;
use serde::Deserialize;
use serde_json::value::RawValue;

/// A table that never ends.
pub(super) const TICKS: &str = "CREATE TABLE ticks (n INT) WITH ('connector' = 'datagen', 'rows-per-second' = '20');";

/// Returns a command that runs in a folder, and leaves the user's own files alone.
pub(super) fn millrace(folder: &Path, arguments: &[&str]) -> Result<Command> {
    let mut command = Command::new(repository::millrace()?);
    command.current_dir(folder).args(arguments).env("XDG_CONFIG_HOME", folder);
    command.env("XDG_CACHE_HOME", repository::programs()?.join("cache-for-tests"));
    command.env(COMPILE_WRAPPER, repository::root().join("tests/support/compile-once"));
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    Ok(command)
}

/// Writes a script to a file, and returns the command that runs it.
pub(super) fn script(folder: &Path, address: &str, text: &str) -> Result<Command> {
    std::fs::write(folder.join("script.sql"), text)?;
    millrace(folder, &["sql", "-m", address, "--json", "-f", "script.sql"])
}

/// Returns what a successful command has printed.
pub(super) fn printed(output: Output) -> Result<String> {
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Returns the error of a command that has failed and printed no result.
pub(super) fn error(output: Output) -> Result<String> {
    ensure!(output.status.code() == Some(1) && output.stdout.is_empty(), "{output:?}");
    Ok(String::from_utf8(output.stderr)?)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Table {
    pub(super) columns: Vec<SqlColumn>,
    rows: Vec<Box<RawValue>>,
}

impl Table {
    pub(super) fn of(output: Output) -> Result<Self> {
        Ok(serde_json::from_str(&printed(output)?)?)
    }

    /// Returns the rows as they were printed, digit for digit.
    pub(super) fn rows(&self) -> Vec<&str> {
        self.rows.iter().map(|row| row.get()).collect()
    }
}
