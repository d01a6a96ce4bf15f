//! The terminal while `millrace top` uses it.
//!
//! Invariant: only SIGKILL can prevent the terminal from being restored. A drop guard restores it, even after an error
//! or a panic. The command catches stop signals, so that the guard runs.

use std::io::{Stdout, stdout};

use anyhow::{Context, Result};
use crossterm::cursor::Show;
use crossterm::execute;
use crossterm::terminal::{EnterAlternateScreen, LeaveAlternateScreen, disable_raw_mode, enable_raw_mode};
use ratatui::Terminal;
use ratatui::backend::CrosstermBackend;

/// The terminal, restored when this value is dropped.
pub(super) struct Taken {
    pub(super) terminal: Terminal<CrosstermBackend<Stdout>>,
    _guard: Guard,
}

struct Guard;

impl Drop for Guard {
    fn drop(&mut self) {
        // Errors do not matter: the terminal may be gone.
        let _ = execute!(stdout(), LeaveAlternateScreen, Show);
        let _ = disable_raw_mode();
    }
}

impl Taken {
    pub(super) fn new() -> Result<Self> {
        enable_raw_mode().context("the terminal does not support raw mode: use --once")?;
        let guard = Guard;
        execute!(stdout(), EnterAlternateScreen).context("cannot draw on this terminal: use --once")?;
        let terminal =
            Terminal::new(CrosstermBackend::new(stdout())).context("cannot determine the terminal size: use --once")?;
        Ok(Self { terminal, _guard: guard })
    }
}
