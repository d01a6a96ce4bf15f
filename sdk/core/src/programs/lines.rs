//! Line mode. It works on the host's batches directly, because a fast filter takes less time than allocating its records.

use std::rc::Rc;

use millrace::batch::{BatchReader, BatchWriter, NO_TIMESTAMP};
use millrace::host::Host;
use millrace::raw::{RawContext, RawOperator};
use millrace::{Clock, Error, Result};

use super::calls::Rules;
use super::encoding::{BINARY_ADVICE, Encoding};
use super::process::{Process, quoted};
use super::records::RecordForm;
use crate::json::Raw;

/// The output port of an operator that works on the host's batches.
pub(super) struct Output {
    host: Rc<dyn Host>,
    node: u32,
    batch_bytes: usize,
    writer: BatchWriter,
}

impl Output {
    pub fn new(context: &RawContext<'_>) -> Self {
        let batch_bytes = context.limits.batch_bytes as usize;
        Self { host: Rc::clone(&context.host), node: context.node, batch_bytes, writer: BatchWriter::new(false, false) }
    }

    pub fn push(&mut self, timestamp: i64, record: &[u8]) {
        let is_timestamped = timestamp != NO_TIMESTAMP;
        if self.writer.size_bytes() + record.len() > self.batch_bytes || is_timestamped != self.writer.is_timestamped()
        {
            self.emit();
            self.writer.reset(is_timestamped, false);
        }
        self.writer.row(timestamp, &[], record);
    }

    pub fn emit(&mut self) {
        if !self.writer.is_empty() {
            self.host.emit(self.node, 0, self.writer.finish());
            self.writer.clear();
        }
    }
}

pub(super) struct Lines {
    pub process: Process,
    pub output: Output,
    pub batch_size: usize,
    pub record_bytes_max: usize,
    pub input: RecordForm,
    pub rules: Rules,
    /// Reused for the input of each batch.
    pub stdin: Vec<u8>,
}

impl Lines {
    fn run<'a>(&mut self, records: impl Iterator<Item = &'a [u8]>) -> Result<()> {
        self.stdin.clear();
        let is_plain = self.input.is_plain();
        for record in records {
            if is_plain {
                append_line(&mut self.stdin, record)?;
            } else {
                append_line(&mut self.stdin, self.input.to_line(record)?.as_bytes())?;
            }
        }

        let mut stdout = self.process.run(&self.stdin)?;
        if stdout.last().is_some_and(|last| *last != b'\n') {
            stdout.push(b'\n');
        }

        if !self.rules.form.is_plain() {
            return self.emit_parsed(&stdout);
        }

        // Nothing is emitted unless all lines are valid.
        if self.writes_json() || stdout.len() > self.record_bytes_max {
            split_lines(&stdout).try_for_each(|line| self.check(line))?;
        }
        for line in split_lines(&stdout) {
            self.output.push(NO_TIMESTAMP, line);
        }
        Ok(())
    }

    fn emit_parsed(&mut self, stdout: &[u8]) -> Result<()> {
        let mut records = Vec::new();
        for line in split_lines(stdout) {
            let record = self.rules.form.parse_line(line)?;
            self.check(&record)?;
            if self.rules.writes_lines {
                self.rules.form.check_is_one_line(&record)?;
            }
            records.push(record);
        }

        for record in records {
            self.output.push(NO_TIMESTAMP, &record);
        }
        Ok(())
    }

    fn writes_json(&self) -> bool {
        self.rules.form.encoding == Encoding::Json
    }

    fn check(&self, line: &[u8]) -> Result<()> {
        if line.len() > self.record_bytes_max {
            let limit = self.record_bytes_max;
            return Err(Error::msg(format_args!("the program wrote a line beyond the record limit of {limit} bytes")));
        }
        if self.writes_json() && !is_json(line) {
            return Err(Error::msg(format_args!(
                "the output takes JSON records, but the program wrote a line that is not JSON\nThe line is {}",
                quoted(line)
            )));
        }
        Ok(())
    }
}

fn is_json(bytes: &[u8]) -> bool {
    serde_json::from_slice::<Raw<'_>>(bytes).is_ok()
}

fn append_line(stdin: &mut Vec<u8>, record: &[u8]) -> Result<()> {
    if memchr::memchr(b'\n', record).is_none() {
        stdin.extend_from_slice(record);
    } else if is_json(record) {
        // In valid JSON, a line break can only be white space.
        stdin.extend(record.iter().map(|byte| if matches!(byte, b'\n' | b'\r') { b' ' } else { *byte }));
    } else {
        let is_text = std::str::from_utf8(record).is_ok();
        let for_text = if is_text { " With --calls --text, it gets each record as a JSON string." } else { "" };
        return Err(Error::msg(format_args!(
            "the record contains a line feed, so the program would read it as two records\n{BINARY_ADVICE}{for_text}"
        )));
    }

    stdin.push(b'\n');
    Ok(())
}

/// Returns the lines of a text that ends with a line feed.
fn split_lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut start = 0;
    memchr::memchr_iter(b'\n', text).map(move |end| {
        let line = &text[start..end];
        start = end + 1;
        line
    })
}

impl RawOperator for Lines {
    fn process(&mut self, _port: u32, batch: &BatchReader<'_>) -> Result<()> {
        let mut rows = batch.rows();
        while rows.len() > 0 {
            self.run(rows.by_ref().take(self.batch_size).map(|row| row.payload))?;
        }

        self.output.emit();
        Ok(())
    }

    fn timers(&mut self, _: Clock, _: &BatchReader<'_>) -> Result<()> {
        Ok(())
    }

    fn watermark(&mut self, timestamp: i64) -> Result<()> {
        if timestamp == i64::MAX {
            self.process.close();
        }
        Ok(())
    }

    fn set_watermark(&mut self, _: i64) {}

    /// A checkpoint must not cover input whose output is still in a resident program's buffer.
    fn pre_barrier(&mut self) -> Result<()> {
        self.process.close();
        Ok(())
    }

    fn flush(&mut self) {}
}
