//! Passes batches through a program.

use std::cell::Cell;
use std::rc::Rc;

use millrace::{Error, Result};

/// How much of a line an error quotes, in bytes.
const QUOTED_BYTES_MAX: usize = 200;

/// The record `command` of `sdk/wit/program/process.wit`.
#[derive(Debug)]
pub struct Command {
    pub id: u32,
    pub args: Vec<String>,
    pub function: String,
    pub ok_statuses: Vec<u8>,
    pub must_read_all: bool,
}

/// The host's function `process.run`, or a test's replacement.
pub type Launcher = Rc<dyn Fn(&Command, &[u8], bool) -> Vec<u8>>;

/// The program of one step.
pub(super) struct Process {
    launcher: Launcher,
    command: Command,
    is_resident: bool,
    is_running: Cell<bool>,
}

impl Process {
    pub fn new(launcher: &Launcher, command: Command, is_resident: bool) -> Self {
        Self { launcher: Rc::clone(launcher), command, is_resident, is_running: Cell::new(false) }
    }

    /// Returns the program's output for a batch.
    pub fn run(&self, input: &[u8]) -> Result<Vec<u8>> {
        if input.is_empty() {
            return Ok(Vec::new());
        }

        let output = (self.launcher)(&self.command, input, !self.is_resident);
        self.is_running.set(self.is_resident);

        if self.is_resident && output.last().is_some_and(|last| *last != b'\n') {
            self.close();
            return Err(Error::msg(
                "the program's output ends in the middle of a line\nEnd each line with a line feed.",
            ));
        }
        Ok(output)
    }

    /// Like [`Self::run`], for a program that has to answer each of `calls` lines with one line of text.
    pub fn ask(&self, input: &str, calls: usize) -> Result<String> {
        let output = String::from_utf8(self.run(input.as_bytes())?);
        let output = output.map_err(|_| Error::msg("the program's answers are not UTF-8"))?;

        let answers = output.lines().count();
        if answers == calls {
            return Ok(output);
        }

        let (problem, remedy) = if answers < calls {
            self.close();
            ("an answer is missing", "Answer every line, and flush stdout.")
        } else {
            ("there is an extra answer", "Write each answer on a single line, and log to stderr.")
        };
        Err(Error::msg(format_args!(
            "{problem}: the program must write exactly one line for each line that it gets\n\
             It got {calls} and wrote {answers}: {}\n{remedy}",
            quoted(output.as_bytes())
        )))
    }

    /// Ends a resident program. If it then writes output of earlier batches, the host fails the job and blames no record.
    pub fn close(&self) {
        if self.is_running.replace(false) {
            (self.launcher)(&self.command, &[], true);
        }
    }
}

/// Returns the beginning of a text, for an error. Keep it out of the error's first line: the host compares that line
/// between runs to decide whether a record is to blame.
pub(super) fn quoted(text: &[u8]) -> String {
    let shown = String::from_utf8_lossy(&text[..text.len().min(QUOTED_BYTES_MAX)]).replace('\n', "\\n");
    let ellipsis = if text.len() > QUOTED_BYTES_MAX { "…" } else { "" };
    format!("`{shown}{ellipsis}`")
}
