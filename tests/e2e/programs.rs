//! WASI programs as operators.

mod batches;
mod curl;
mod event_time;
mod failures;
mod filters;
mod interpreters;
mod languages;
mod named_commands;
mod previews;
mod shell;
mod topics;
mod uploads;
mod variables;
mod wasi;
mod wiring;

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_tests::repository;

/// Runs a command that has to succeed, and returns its standard output.
fn output_of(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("cannot run {command:?}"))?;
    let printed = String::from_utf8(output.stdout)?;
    ensure!(output.status.success(), "{command:?}: {printed}{}", String::from_utf8_lossy(&output.stderr));
    Ok(printed)
}

/// Compiles a program of `guest-examples/programs`, and returns the path of its module.
fn example(name: &str) -> Result<PathBuf> {
    output_of(Command::new(repository::root().join("guest-examples/programs/build")).arg(name))?;
    Ok(repository::root().join(format!("target/programs/{name}.wasm")))
}
