//! Runs an application for a test in another language. The application's functions stay in the test's process, where a
//! debugger can reach them; this process does everything else. Both processes write one JSON value per line.
//!
//! The test first sends a [`Run`]. This process then sends requests: `{"build": context}` or
//! `{"call": [function, input]}`. The test answers each with `{"ok": text}` or `{"error": text}`. Finally, this process
//! sends `{"done": …}` or `{"failed": text}`.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{BufRead, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use millrace::testing::{PipelineOptions, PipelineOutput, run_pipeline};
use millrace::{Args, Environment, Error, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::application;
use crate::layer::Layer;

/// A test's request to run the application.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Run {
    #[serde(default)]
    args: Vec<String>,
    /// The records of each source, by its name.
    #[serde(default)]
    inputs: BTreeMap<String, Input>,
    #[serde(default = "one")]
    parallelism: u32,
    /// A seed for discarding instances at random. Discarding must not change the results.
    #[serde(default)]
    discard_instances: Option<u64>,
    /// The names of the sinks whose rows the test wants.
    sinks: Vec<String>,
}

const fn one() -> u32 {
    1
}

/// The records of a source.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Input {
    Text(Vec<String>),
    Json(Vec<Value>),
    Csv(Vec<Vec<String>>),
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
enum Question<'a> {
    Build(&'a str),
    Call(u32, &'a str),
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum Answer {
    Ok(String),
    Error(String),
}

/// The test's process.
struct Test<R, W> {
    ends: RefCell<(R, W)>,
}

impl<R: BufRead, W: Write> Test<R, W> {
    fn ask(&self, question: &Question<'_>) -> Result<Answer> {
        let (answers, questions) = &mut *self.ends.borrow_mut();
        say(questions, question)?;
        let mut line = String::new();
        if answers.read_line(&mut line)? == 0 {
            return Err(Error::msg("the test has ended"));
        }
        Ok(serde_json::from_str(&line)?)
    }

    fn answer(&self, question: &Question<'_>) -> Result<String, String> {
        match self.ask(question) {
            Ok(Answer::Ok(text)) => Ok(text),
            Ok(Answer::Error(text)) => Err(text),
            Err(error) => Err(error.to_string()),
        }
    }
}

impl<R: BufRead + 'static, W: Write + 'static> Layer for Test<R, W> {
    fn build(&self, context: &str) -> Result<String, String> {
        self.answer(&Question::Build(context))
    }

    fn call(&self, function: u32, input: &str) -> Result<String, String> {
        self.answer(&Question::Call(function, input))
    }
}

fn say(to: &mut impl Write, what: &impl Serialize) -> Result<()> {
    serde_json::to_writer(&mut *to, what)?;
    to.write_all(b"\n")?;
    Ok(to.flush()?)
}

fn options_of(run: &Run) -> PipelineOptions {
    let mut options = PipelineOptions::new().args(&run.args).parallelism(run.parallelism);
    for (source, input) in &run.inputs {
        options = match input {
            Input::Text(lines) => options.lines(source, lines),
            Input::Json(values) => options.json(source, values),
            Input::Csv(rows) => options.csv(source, rows),
        };
    }
    match run.discard_instances {
        Some(seed) => options.discard_instances(seed),
        None => options,
    }
}

fn outcome(output: &PipelineOutput, run: &Run) -> Result<Value> {
    let sinks = run.sinks.iter().map(|sink| Ok((sink.clone(), json!(output.lines(sink)?))));
    Ok(json!({ "done": { "sinks": sinks.collect::<Result<serde_json::Map<_, _>>>()? } }))
}

/// Runs one application for the test's process.
///
/// # Errors
/// Communication with the test's process fails. Errors of the application are sent to that process instead.
pub fn serve(mut answers: impl BufRead + 'static, questions: impl Write + 'static) -> Result<()> {
    let mut line = String::new();
    answers.read_line(&mut line)?;
    let run: Run = serde_json::from_str(&line)?;
    let test = Rc::new(Test { ends: RefCell::new((answers, questions)) });
    let layer: Rc<dyn Layer> = Rc::clone(&test) as Rc<dyn Layer>;
    let builder = move |env: &Environment, args: &Args| application::build(&layer, env, args);
    // A fold can report a failure only by panicking.
    let ran = catch_unwind(AssertUnwindSafe(|| run_pipeline(builder, &options_of(&run))));
    let ran = ran.unwrap_or_else(|panic| {
        Err(Error::msg(panic.downcast_ref::<String>().map_or("the core has panicked: see its output", String::as_str)))
    });
    let told = ran.and_then(|output| outcome(&output, &run));
    let told = told.unwrap_or_else(|error| json!({ "failed": error.to_string() }));
    say(&mut test.ends.borrow_mut().1, &told)
}
