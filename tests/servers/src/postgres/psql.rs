//! One session of `psql`.

use std::io::{BufRead, BufReader, PipeReader, Write};
use std::process::{Child, ChildStdin, Command, Stdio};

use anyhow::{Context, Result, bail, ensure};

const END: &str = "end of the answer, with error: ";

pub struct Psql {
    process: Child,
    input: ChildStdin,
    output: BufReader<PipeReader>,
}

impl Psql {
    pub(crate) fn start(mut command: Command) -> Result<Self> {
        let (output, writer) = std::io::pipe()?;
        command.args(["--no-psqlrc", "--quiet", "--no-align", "--tuples-only", "--set", "ON_ERROR_STOP=1"]);
        command.env("PGOPTIONS", "-c client_min_messages=error").env("PGCLIENTENCODING", "UTF8");
        let mut process = command.stdin(Stdio::piped()).stdout(writer.try_clone()?).stderr(writer).spawn()?;
        let input = process.stdin.take().context("psql has no input")?;
        Ok(Self { process, input, output: BufReader::new(output) })
    }

    /// Runs statements, and returns what they print. An error ends the session.
    pub fn run(&mut self, sql: &str) -> Result<String> {
        writeln!(self.input, "{sql};\n\\echo '{END}':ERROR")?;
        let mut printed = String::new();
        loop {
            let mut line = String::new();
            if self.output.read_line(&mut line)? == 0 {
                bail!("psql has ended on {sql}: {printed}");
            }
            if let Some(has_failed) = line.strip_prefix(END) {
                ensure!(has_failed.trim() != "true", "{sql}: {printed}");
                printed.pop();
                return Ok(printed);
            }
            printed += &line;
        }
    }

    /// Returns the number of a table's rows and a hash of them.
    pub fn digest(&mut self, table: &str) -> Result<String> {
        self.run(&format!("SELECT count(*), md5(string_agg(t::text, '' ORDER BY t::text)) FROM {table} t"))
    }
}

impl Drop for Psql {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
