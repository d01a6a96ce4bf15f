//! Runs commands on a real terminal.

use std::io::{Read, Write};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use anyhow::{Context, Result, bail};
use millrace_tests::process::{PATIENCE, POLL};

/// A shell on its own terminal, which util-linux's `script` creates.
pub(crate) struct Terminal {
    script: Child,
    shown: Arc<Mutex<String>>,
}

impl Terminal {
    /// Runs commands in a terminal of 100 by 30 characters.
    pub(crate) fn run(commands: &str) -> Result<Self> {
        let commands = format!("stty cols 100 rows 30; {commands}");
        let mut script = Command::new("script")
            .args(["--quiet", "--flush", "--return", "--command", &commands, "/dev/null"])
            .env("TERM", "xterm-256color")
            .env("SHELL", "/bin/sh")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .context("`script` of util-linux cannot be run")?;
        let mut output = script.stdout.take().context("its output")?;
        let shown = Arc::<Mutex<String>>::default();
        let text = shown.clone();
        std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(length @ 1..) = output.read(&mut bytes) {
                text.lock().unwrap().push_str(&String::from_utf8_lossy(&bytes[..length]));
            }
        });
        Ok(Self { script, shown })
    }

    /// Waits until this text is shown, and returns everything shown so far.
    pub(crate) fn wait_for(&self, text: &str) -> Result<String> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let shown = self.shown.lock().unwrap().clone();
            if shown.contains(text) {
                return Ok(shown);
            }
            if Instant::now() > deadline {
                bail!("\"{text}\" is not shown: {shown:?}");
            }
            std::thread::park_timeout(POLL);
        }
    }

    /// Waits until this text is shown, and forgets everything up to its end.
    pub(crate) fn skip_to(&self, text: &str) -> Result<()> {
        let end = self.wait_for(text)?.find(text).unwrap_or_default() + text.len();
        self.shown.lock().unwrap().drain(..end);
        Ok(())
    }

    pub(crate) fn press(&mut self, keys: &str) -> Result<()> {
        let input = self.script.stdin.as_mut().context("its input")?;
        input.write_all(keys.as_bytes())?;
        Ok(input.flush()?)
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.script.kill();
        let _ = self.script.wait();
    }
}
