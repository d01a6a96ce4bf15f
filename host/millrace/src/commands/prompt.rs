//! Asks for a text that the terminal must not show.

use std::io::{BufRead, IsTerminal, Write};

use anyhow::{Context, Result};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

/// Reads a line, with its line break, from standard input. On a terminal it shows `label`, and turns off the echo.
pub(super) fn hidden_line(label: &str) -> Result<String> {
    let input = std::io::stdin();
    let shown = if input.is_terminal() { tcgetattr(&input).ok() } else { None };
    if let Some(shown) = &shown {
        let mut hidden = shown.clone();
        hidden.local_modes.remove(LocalModes::ECHO);
        tcsetattr(&input, OptionalActions::Now, &hidden).context("cannot turn off terminal echo")?;
        let _ = write!(std::io::stderr(), "{label}: ");
    }
    let mut line = String::new();
    let read = input.lock().read_line(&mut line);
    if let Some(shown) = &shown {
        // Further lines of a pasted text are discarded: the shell would show them, and run them.
        tcsetattr(&input, OptionalActions::Flush, shown)
            .context("cannot turn terminal echo back on: run `stty echo`")?;
        eprintln!();
    }
    read?;
    Ok(line)
}
