//! Another Kafka client: librdkafka, in a Python process that runs the code that it is sent.

use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tempfile::NamedTempFile;

use crate::repository;

/// Ends the output of a piece of code.
const END: u8 = 0;

/// A Python process with the functions of `tests/oracles/kafka/client.py`; killed when dropped. Variables outlive a call.
pub struct OtherClient {
    child: Child,
    output: BufReader<ChildStdout>,
    errors: NamedTempFile,
}

impl OtherClient {
    /// Starts a client of the broker at `HOST:PORT`.
    pub fn start(address: &str) -> Result<Self> {
        let errors = NamedTempFile::new()?;
        let mut child = Command::new(repository::root().join("scripts/python"))
            .arg(repository::root().join("tests/oracles/kafka/client.py"))
            .arg(address)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(errors.path())?)
            .spawn()?;
        let output = BufReader::new(child.stdout.take().context("Python's standard output")?);
        Ok(Self { child, output, errors })
    }

    /// Runs code. Returns the JSON that it prints, or null if it prints nothing. An exception ends the process.
    pub fn run(&mut self, code: &str) -> Result<Value> {
        let input = self.child.stdin.as_mut().context("Python's standard input")?;
        // If Python has ended, its message says more than the pipe's.
        let _ = input.write_all(format!("{}\n", Value::from(code)).as_bytes());
        let mut printed = Vec::new();
        self.output.read_until(END, &mut printed)?;
        ensure!(printed.pop() == Some(END), "librdkafka: {}", std::fs::read_to_string(self.errors.path())?);
        if printed.trim_ascii().is_empty() {
            return Ok(Value::Null);
        }
        serde_json::from_slice(&printed)
            .with_context(|| format!("Python printed {}", String::from_utf8_lossy(&printed)))
    }
}

impl Drop for OtherClient {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
