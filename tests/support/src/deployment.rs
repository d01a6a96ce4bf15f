//! Checks of `deploy/`: whether the binary accepts the command lines in it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::repository;

pub fn folder(name: &str) -> PathBuf {
    repository::root().join("deploy").join(name)
}

/// Checks that the binary accepts these arguments: its own parser reads them all, and a final `--help` prevents any
/// action.
pub fn check_arguments(arguments: &[String]) -> Result<()> {
    let output = Command::new(repository::millrace()?).args(arguments).arg("--help").stdin(Stdio::null()).output()?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "millrace does not take {arguments:?}: {stderr}");
    Ok(())
}

/// Returns the effective options as `millrace config` prints them, with an optional configuration file.
pub fn effective_options(file: Option<&str>) -> Result<BTreeMap<String, String>> {
    let place = tempfile::tempdir()?;
    let mut command = Command::new(repository::millrace()?);
    command.arg("config").stdin(Stdio::null());
    if let Some(text) = file {
        let path = place.path().join("millrace.toml");
        std::fs::write(&path, text)?;
        command.arg("--config").arg(path);
    }
    let output = command.output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout)?;
    let option = |line: &str| -> Result<(String, String)> {
        let (key, value) = line.split_once(" = ").with_context(|| format!("no option: {line}"))?;
        // A comment follows the value.
        let value = serde_json::Deserializer::from_str(value).into_iter().next().context("a value")??;
        Ok((key.to_owned(), value))
    };
    text.lines().map(option).collect()
}

/// Returns the value after a flag.
pub fn value_of<'a>(arguments: &'a [String], flag: &str) -> Result<&'a str> {
    let at = arguments.iter().position(|argument| argument == flag);
    let value = at.and_then(|at| arguments.get(at + 1));
    value.map(String::as_str).with_context(|| format!("{arguments:?} has no {flag}"))
}
