//! A program as a SQL function. `docs/sql/user-functions.md` has the requests and responses of the SQL runtime.

use millrace::batch::BatchReader;
use millrace::raw::RawOperator;
use millrace::{Clock, Error, Result};
use serde::de::IgnoredAny;

use super::calls::{Calls, Rules, read_answers};
use super::encoding::Encoding;
use super::lines::Output;
use super::process::Process;
use super::records::RecordForm;
use crate::json::{self, Json, Raw};

/// How SQL calls a program.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Convention {
    Lines,
    Scalar,
    Table,
    NumericExport,
}

impl Convention {
    pub fn of(function: &str) -> Self {
        match function {
            "lines" => Self::Lines,
            "scalar" => Self::Scalar,
            "table" => Self::Table,
            _ => Self::NumericExport,
        }
    }
}

pub(super) struct SqlFunction {
    pub process: Process,
    pub output: Output,
    pub convention: Convention,
    pub batch_size: usize,
}

/// The rest of a row, the argument list of each call, and the arguments' types.
type Request<'a> = (Raw<'a>, Vec<Raw<'a>>, IgnoredAny);

impl SqlFunction {
    /// Returns the result for each argument list.
    fn results(&self, calls: &[Raw<'_>]) -> Result<Vec<Json>> {
        match self.convention {
            Convention::Scalar | Convention::Table => self.results_of_calls(calls),
            Convention::Lines | Convention::NumericExport => self.results_of_lines(calls),
        }
    }

    fn results_of_calls(&self, calls: &[Raw<'_>]) -> Result<Vec<Json>> {
        let mut input = Calls::default();
        for arguments in calls {
            input.begin("null", "null", [arguments.get()]);
            input.end();
        }

        let output = input.send(&self.process)?;
        let form = RecordForm { encoding: Encoding::Json, fields: Vec::new() };
        let answers = read_answers(&output, &Rules { form, writes_lines: false, has_timers: false })?;

        let results = answers.iter().map(|answer| match &answer.records[..] {
            rows if self.convention == Convention::Table => {
                Ok(json::array(rows.iter().map(|(row, _)| String::from_utf8_lossy(row))))
            }
            [] => Ok("null".to_owned()),
            [(value, _)] => Ok(String::from_utf8_lossy(value).into_owned()),
            _ => Err(Error::msg("a scalar function emitted several values: use RETURNS TABLE(…) AS 'COMPONENT.table'")),
        });
        results.collect()
    }

    fn results_of_lines(&self, calls: &[Raw<'_>]) -> Result<Vec<Json>> {
        let mut input = String::new();
        let mut asked = Vec::new();
        for (index, arguments) in calls.iter().enumerate() {
            let arguments: Vec<Raw<'_>> = json::read(arguments.get())?;
            if arguments.iter().all(|argument| argument.get() != "null") {
                input.push_str(&self.line_of(&arguments)?);
                input.push('\n');
                asked.push(index);
            }
        }

        let output = self.process.ask(&input, asked.len())?;

        let mut results = vec!["null".to_owned(); calls.len()];
        for (index, line) in asked.into_iter().zip(output.split('\n')) {
            let is_text = self.convention == Convention::Lines;
            results[index] = if is_text { serde_json::to_string(line)? } else { line.to_owned() };
        }
        Ok(results)
    }

    fn line_of(&self, arguments: &[Raw<'_>]) -> Result<String> {
        if self.convention == Convention::NumericExport {
            return Ok(arguments.iter().map(|argument| argument.get()).collect::<Vec<_>>().join(","));
        }

        let [argument] = arguments else {
            return Err(Error::msg("a function declared AS 'COMPONENT.lines' takes exactly one argument"));
        };
        let line = json::text_of(argument.get())?;
        if line.contains('\n') {
            return Err(Error::msg("the argument contains a line feed: remove it, or use AS 'COMPONENT.scalar'"));
        }
        Ok(line.into_owned())
    }
}

impl RawOperator for SqlFunction {
    fn process(&mut self, _port: u32, batch: &BatchReader<'_>) -> Result<()> {
        let requests: serde_json::Result<Vec<Request<'_>>> =
            batch.rows().map(|row| serde_json::from_slice(row.payload)).collect();
        let requests =
            requests.map_err(|_| Error::msg("only SQL may name a function of a program: leave the name empty"))?;

        let calls: Vec<Raw<'_>> = requests.iter().flat_map(|(_, calls, _)| calls).copied().collect();
        let mut results = Vec::with_capacity(calls.len());
        for calls in calls.chunks(self.batch_size) {
            results.extend(self.results(calls)?);
        }

        let mut results = results.iter();
        for (row, (context, calls, _)) in batch.rows().zip(&requests) {
            let response = format!("[{context},{}]", json::array(results.by_ref().take(calls.len())));
            self.output.push(row.timestamp, response.as_bytes());
        }
        self.output.emit();
        Ok(())
    }

    fn timers(&mut self, _: Clock, _: &BatchReader<'_>) -> Result<()> {
        Ok(())
    }

    fn watermark(&mut self, _: i64) -> Result<()> {
        Ok(())
    }

    fn set_watermark(&mut self, _: i64) {}

    fn flush(&mut self) {}
}
