//! Runs an application for a test in another language. The application's functions stay in the test's process, where a
//! debugger can reach them; this process does everything else. Both processes write one JSON value per line.
//!
//! The test first sends a [`Run`]. This process then sends `{"build": context}` or `{"call": [function, input]}`, each with the number of its `"instance"`. The
//! test answers each with `{"ok": text}` or `{"error": text}`. Before that it may send `{"request": text}` about a
//! state or a connection, which this process answers in the same way. Finally, it sends `{"done": …}` or `{"failed": text}`.

mod check;
mod run;
mod steps;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io::{BufRead, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use millrace::host::Host;
use millrace::testing::{PipelineHarness, PipelineOptions, Replayed, replay, run_pipeline};
use millrace::{Args, Environment, Error, Result};
use millrace_services::connections::Connections;
use millrace_services::states::{self, Store};
use serde::{Deserialize, Serialize};
use serde_json::json;

pub use self::run::Run;
use crate::application;
use crate::layer::{Function, Layer};
use crate::settings::{SHARING_EDITION, Settings, Test};

/// The rows of sinks, by their names.
pub type Rows = BTreeMap<String, Vec<String>>;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
enum Call<'a> {
    Build(&'a str),
    Call(u32, &'a str),
}

#[derive(Serialize)]
struct Question<'a> {
    #[serde(flatten)]
    call: Call<'a>,
    instance: u64,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
enum Reply {
    Ok(String),
    Error(String),
    Request(String),
}

/// The test's process.
struct TestProcess<R, W> {
    ends: RefCell<(R, W)>,
    settings: Settings,
    host: RefCell<Option<Rc<dyn Host>>>,
    connections: RefCell<Connections>,
    secrets: BTreeMap<String, String>,
}

struct HostStore(Rc<dyn Host>);

impl Store for HostStore {
    fn get(&self, state: u32, keys: &[u8]) -> Vec<u8> {
        self.0.get(state, keys)
    }

    fn scan(&self, state: u32, prefix: &[u8], after: Option<&[u8]>, bytes_max: u32) -> Vec<u8> {
        self.0.scan(state, prefix, after, bytes_max)
    }

    fn put(&self, state: u32, changes: &[u8]) {
        self.0.put(state, changes);
    }

    fn now_ms(&self) -> i64 {
        self.0.now_ms()
    }
}

impl<R: BufRead, W: Write> TestProcess<R, W> {
    fn ask(&self, question: &Question<'_>) -> Result<String> {
        let (replies, calls) = &mut *self.ends.borrow_mut();
        let host = self.host.take().map(HostStore);
        say(calls, question)?;
        loop {
            let mut line = String::new();
            if replies.read_line(&mut line)? == 0 {
                return Err(Error::msg("the test has ended"));
            }
            let request = match serde_json::from_str(&line)? {
                Reply::Ok(text) => return Ok(text),
                Reply::Error(text) => return Err(Error::msg(text)),
                Reply::Request(request) => request,
            };
            let answer = self.answer(&request, host.as_ref());
            say(calls, &answer.map_or_else(|error| Reply::Error(error.to_string()), Reply::Ok))?;
        }
    }

    /// Reports the outcome of a step, and returns the next one. It is empty once the test has ended.
    fn next_step(&self, done: &str) -> Result<String> {
        let ((steps, calls), mut line) = (&mut *self.ends.borrow_mut(), String::new());
        writeln!(calls, r#"{{"done":{done}}}"#)?;
        calls.flush()?;
        steps.read_line(&mut line)?;
        Ok(line)
    }

    fn answer(&self, request: &str, host: Option<&HostStore>) -> Result<String> {
        if let Ok(request) = serde_json::from_str(request) {
            let missing = |name: &str| Error::msg(format_args!("the test has no secret '{name}': add it to `secrets`"));
            let secret = |name: &str| self.secrets.get(name).cloned().ok_or_else(|| missing(name));
            return Ok(self.connections.borrow_mut().answer(request, secret)?.to_string());
        }
        let host = host.ok_or_else(|| Error::msg("the function has no named states"))?;
        states::answer(host, serde_json::from_str(request)?)
    }
}

/// One instance of the application. The test may keep its functions apart from those of others.
struct Instance<R, W> {
    process: Rc<TestProcess<R, W>>,
    number: u64,
}

impl<R: BufRead + 'static, W: Write + 'static> Layer for Instance<R, W> {
    fn build(&self, context: &str) -> Result<String, String> {
        self.process
            .ask(&Question { call: Call::Build(context), instance: self.number })
            .map_err(|error| error.to_string())
    }

    fn settings(&self) -> Settings {
        self.process.settings.clone()
    }

    fn use_host(&self, host: &Rc<dyn Host>) {
        self.process.host.replace(Some(Rc::clone(host)));
    }

    fn call(&self, function: u32, input: &str) -> Result<String, String> {
        let question = Question { call: Call::Call(function, input), instance: self.number };
        self.process.ask(&question).map_err(|error| error.to_string())
    }
}

fn say(to: &mut impl Write, what: &impl Serialize) -> Result<()> {
    serde_json::to_writer(&mut *to, what)?;
    to.write_all(b"\n")?;
    Ok(to.flush()?)
}

fn options_of(run: &Run) -> Result<PipelineOptions> {
    let mut options = PipelineOptions::new().args(&run.args).parallelism(run.parallelism);
    for (source, rows) in run.rows()? {
        options = options.input(source, rows);
    }
    for (name, answers) in run.lookups.clone() {
        options = options.service(&name, move |record| answers.get(record).cloned().unwrap_or((404, String::new())));
    }
    if let Some(seed) = run.discard_instances {
        options = options.discard_instances(seed);
    }
    if run.edition >= Some(SHARING_EDITION) {
        options = options.with_whole_chains();
    }
    Ok(match run.batch {
        Some(batch) => options.rows_per_batch(batch),
        None => options,
    })
}

/// Sends the last line to the test's process.
///
/// # Errors
/// The process has ended.
pub fn conclude(to: &mut impl Write, outcome: Result<Rows, String>) -> Result<()> {
    say(to, &outcome.map_or_else(|error| json!({ "failed": error }), |sinks| json!({ "done": { "sinks": sinks } })))
}

/// Runs one application for the test's process.
///
/// # Errors
/// Communication with the test's process fails. Errors of the application are sent to that process instead.
pub fn serve(
    run: &Run,
    has_exact_values: bool,
    replies: impl BufRead + 'static,
    calls: impl Write + 'static,
) -> Result<()> {
    let test = Some(Test { batch: run.batch, tables: run.tables.clone(), folders: None });
    // A replay needs the graph that the job had, without stand-ins.
    let test = test.filter(|_| run.capture.is_none());
    let settings = Settings { has_exact_values, edition: run.edition, reads_files: true, test };
    let process = Rc::new(TestProcess {
        ends: RefCell::new((replies, calls)),
        settings,
        host: RefCell::default(),
        connections: RefCell::default(),
        secrets: run.secrets.clone(),
    });
    let (shared, instances) = (Rc::clone(&process), Cell::new(0));
    let new_instance = move || -> Rc<dyn Layer> {
        Rc::new(Instance { process: Rc::clone(&shared), number: instances.replace(instances.get() + 1) })
    };
    if let Some(check) = &run.check {
        let function = Function { layer: new_instance(), number: 0, batch: usize::MAX };
        let checked = check.run(&function, || process.connections.borrow_mut().close_all());
        let outcome = checked.map(|()| Rows::new()).map_err(|error| error.to_string());
        return conclude(&mut process.ends.borrow_mut().1, outcome);
    }
    let builder = move |env: &Environment, args: &Args| application::build(&new_instance(), env, args);
    // A fold can report a failure only by panicking.
    let ran = catch_unwind(AssertUnwindSafe(|| {
        if let Some(file) = &run.capture {
            let Replayed { output, state, timers, .. } = replay(builder, file)?;
            return Ok(Rows::from([("output".into(), output), ("state".into(), state), ("timers".into(), timers)]));
        }
        if run.stepwise {
            return steps::serve(PipelineHarness::new(builder, &options_of(run)?)?, &run.sinks, |done| {
                process.next_step(done)
            });
        }
        let output = run_pipeline(builder, &options_of(run)?)?;
        run.sinks.iter().map(|sink| Ok((sink.clone(), output.lines(sink)?))).collect()
    }));
    let rows = ran.unwrap_or_else(|panic| {
        let message = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
        Err(Error::msg(message.unwrap_or("the SDK's native bridge panicked; see its output")))
    });
    if run.stepwise && rows.is_ok() {
        return Ok(());
    }
    conclude(&mut process.ends.borrow_mut().1, rows.map_err(|error| error.to_string()))
}
