//! Builds the operators of steps.
//!
//! Each step lies between a source and a sink that stand for the rest of the job. Its operators get the ids that they
//! have in the job's graph, so the host's calls need no translation.

use std::cell::RefCell;
use std::time::Duration;

use millrace::raw::{self, RawFactory};
use millrace::{
    Args, Clock, Environment, Error, KeyedStream, NativeSink, NativeSource, Raw, Result, Stream, WatermarkStrategy,
};

use super::calls::{Rules, no_timestamp};
use super::encoding::{Encoding, Utf8};
use super::fields;
use super::keyed::{self, Keyed};
use super::lines::{Lines, Output};
use super::options::{EventTime, Mode, Options, Time};
use super::process::{Command, Launcher, Process};
use super::records::RecordForm;
use super::sql::{Convention, SqlFunction};
use super::step::Step;
use super::unkeyed::Stateless;
use crate::functions::keep::{Keep, Shape};
use crate::functions::windows::{Ended, Firing, Lateness, by_time, time_windows};
use crate::json::{self, Json};
use crate::plan::Windows;
use crate::stored;

/// The connector of the nodes that stand for the rest of the job.
const OUTSIDE: &str = "outside";

/// Builds the steps that the arguments `--step=JSON` describe.
pub fn build(launcher: &Launcher, env: &Environment, args: &Args) -> Result<()> {
    stored::forget_operators();
    let mut ids = Vec::new();

    for step in args.all("step")? {
        let step: Step = serde_json::from_str(&step)?;
        let options = Options::parse(&step.options)?;

        let source = raw::node_count(env);
        Builder { env, step: &step, options: &options }.add_nodes(launcher)?;
        let sink = raw::node_count(env) - 1;

        let ids_in_job = [step.first_node].into_iter().chain(step.second_node..);
        ids.extend((source + 1..sink).zip(ids_in_job));
    }

    raw::renumber(env, &ids);
    Ok(())
}

struct Builder<'a> {
    env: &'a Environment,
    step: &'a Step,
    options: &'a Options,
}

impl Builder<'_> {
    /// Adds the source, the operators and the sink, in this order.
    fn add_nodes(&self, launcher: &Launcher) -> Result<()> {
        let Self { step, options, .. } = self;
        let is_plain = matches!(options.mode, Mode::Lines) && options.input.is_plain() && options.output.is_plain();
        if !step.function.is_empty() && !is_plain {
            return Err(Error::msg("a SQL function cannot have --key, --window, --calls or --binary"));
        }

        let process = Process::new(launcher, self.command(), options.is_resident);
        let batch_size = options.batch_size;
        let uid = options.state_uid(&step.uid);

        let clock = match options.time {
            Time::None => None,
            Time::Processing => Some(Clock::ProcessingTime),
            Time::Event(_) => Some(Clock::EventTime),
        };
        let has_timers = clock.is_some() && matches!(options.mode, Mode::Keyed);
        let rules = Rules { form: self.output_form()?, writes_lines: step.writes_lines, has_timers };
        let names = ("program", step.name.as_str());

        let sink = NativeSink::<Raw>::new(OUTSIDE);
        let output = match options.mode {
            Mode::Lines => {
                let input = self.env.from_source(NativeSource::<String, Raw>::new(OUTSIDE), "Input");
                raw::operator(&input, &step.name, self.lines_or_function(process, rules))
                    .uid(uid)
                    .sink_to(sink, "Output");
                return Ok(());
            }
            Mode::Calls => {
                let function = Stateless { process, rules, clock, batch_size };
                self.records()
                    .process_gathered(names, move |records, out| function.call_for_records(records, out))
                    .uid(uid)
            }
            Mode::Keyed => {
                declare_state(&uid, &[keyed::STATE], None);
                let function = Keyed { process, rules, clock, batch_size, due: RefCell::default() };
                self.keyed().process_bulk(names, function, None).uid(uid)
            }
            Mode::Windows(windows) => {
                let function = Stateless { process, rules, clock, batch_size };
                let closed = self.windows(windows, &uid)?;
                closed
                    .process_gathered(names, move |closed, out| function.call_for_windows(closed, out))
                    .uid(self.uid("calls"))
            }
        };
        output.sink_to(sink, "Output");
        Ok(())
    }

    fn output_form(&self) -> Result<RecordForm> {
        let mut form = self.options.output.clone();
        if self.step.writes_json {
            if form.encoding == Encoding::Base64 {
                return Err(Error::msg(
                    "the output takes JSON records, so only the input can be binary: use --binary-in",
                ));
            }
            form.encoding = Encoding::Json;
        }
        Ok(form)
    }

    fn uid(&self, part: &str) -> String {
        format!("{}-{part}", self.step.uid)
    }

    fn command(&self) -> Command {
        let Self { step, options, .. } = self;
        let is_export = Convention::of(&step.function) == Convention::NumericExport;

        Command {
            id: step.first_node,
            args: [&step.name].into_iter().chain(&options.program_args).cloned().collect(),
            function: if is_export { step.function.clone() } else { String::new() },
            ok_statuses: options.ok_statuses.clone(),
            // In all other cases, the number of answers shows whether the program has read everything.
            must_read_all: matches!(options.mode, Mode::Lines) && step.function.is_empty(),
        }
    }

    fn lines_or_function(&self, process: Process, rules: Rules) -> RawFactory {
        let batch_size = self.options.batch_size;
        if !self.step.function.is_empty() {
            let convention = Convention::of(&self.step.function);
            return Box::new(move |context| {
                Ok(Box::new(SqlFunction { process, output: Output::new(&context), convention, batch_size }))
            });
        }

        let input = self.options.input.clone();
        Box::new(move |context| {
            let output = Output::new(&context);
            let record_bytes_max = context.limits.record_bytes_max as usize;
            Ok(Box::new(Lines { process, output, batch_size, record_bytes_max, input, rules, stdin: Vec::new() }))
        })
    }

    /// Returns the input as JSON values that fit on one line.
    fn json_input(&self) -> Stream<Json> {
        let form = self.options.input.clone();
        if !form.is_plain() {
            let input = self.env.from_source(NativeSource::<Vec<u8>, Raw>::new(OUTSIDE), "Input");
            return input.process(move |record: Vec<u8>, context| {
                context.collect(form.to_json(&record)?);
                Ok(())
            });
        }

        let has_key = self.options.key.is_some();
        let input = self.env.from_source(NativeSource::<String, Utf8>::new(OUTSIDE), "Input");
        input.process(move |record: String, context| {
            if form.encoding == Encoding::Text {
                context.collect(form.to_json(record.as_bytes())?);
            } else if !record.trim_ascii_start().is_empty() {
                context.collect(on_one_line(record, has_key)?);
            }
            Ok(())
        })
    }

    /// Returns those values with their event time.
    fn records(&self) -> Stream<Json> {
        let records = self.json_input().name("Records").uid(self.uid("records"));

        match &self.options.time {
            Time::Event(EventTime { field: None, delay_ms: None, idle_ms: None, .. }) if self.step.has_watermarks => {
                records
            }
            Time::Event(time) => records.assign_timestamps_and_watermarks(strategy(time.clone())).uid(self.uid("time")),
            Time::None | Time::Processing => records,
        }
    }

    fn keyed(&self) -> KeyedStream<Json, Json> {
        let keys = self.options.key.iter().flat_map(|key| key.split(','));
        let paths: Vec<String> = keys.map(|path| path.trim().to_owned()).collect();

        self.records().key_by_bulk(move |records| {
            if paths.is_empty() {
                return Ok(vec!["null".to_owned(); records.len()]);
            }
            records.iter().map(|record| fields::key_of(record, &paths)).collect()
        })
    }

    fn windows(&self, windows: Windows, uid: &str) -> Result<Stream<Ended>> {
        let shape = Shape::of(windows, None);
        declare_state(uid, &["window-contents", "passed"], Some(shape));

        let assigner =
            time_windows(windows, |record| record, |_| unreachable!("a program's sessions have a fixed gap"));
        let assigner = assigner.ok_or_else(|| json::fault("a program's windows have times"))?;
        let keep = Keep::new(None, None, shape);
        Ok(by_time(&self.keyed(), assigner, &Lateness::new(0, None), keep, Firing::AtItsEnd).uid(uid))
    }
}

/// Checks a JSON record, unless its key selector will, and removes its line breaks.
fn on_one_line(record: String, has_key: bool) -> Result<Json> {
    if memchr::memchr2(b'\n', b'\r', record.as_bytes()).is_some() {
        // In valid JSON, a line break can only be white space.
        return Ok(fields::checked(&record)?.replace(['\n', '\r'], " "));
    }

    if !has_key {
        fields::checked(&record)?;
    }
    Ok(record)
}

fn strategy(time: EventTime) -> WatermarkStrategy<Json> {
    let delay_ms = time.delay_ms.unwrap_or_default().cast_signed();
    let strategy = WatermarkStrategy::bounded_out_of_orderness(delay_ms, |_: &Json| 0);

    let strategy = strategy.with_bulk_timestamps(move |records| match &time.field {
        Some(field) => records.values.iter().map(|record| fields::time_of(record, field, time.unit_ns)).collect(),
        None if records.times.len() < records.values.len() => Err(no_timestamp()),
        None => Ok(records.times.to_vec()),
    });

    match time.idle_ms {
        Some(idle_ms) => strategy.with_idleness(Duration::from_millis(idle_ms)),
        None => strategy,
    }
}

/// Lets the host look into an operator's state, which it does to skip a bad record that waits in a window.
fn declare_state(uid: &str, own_states: &'static [&'static str], windows: Option<Shape>) {
    let operator = stored::Operator { own_states, keeps_records: windows.is_some(), windows, ..Default::default() };
    stored::add_operator(uid.to_owned(), operator);
}
