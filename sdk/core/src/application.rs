//! Builds the application that a plan describes.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use millrace::{
    Args, Component, CsvFields, Data, Encode, Environment, Error, Fields, KeyedStream, NativeSink, NativeSource,
    OutputTag, Result, Stream, WatermarkStrategy,
};
use serde::Serialize;
use serde_json::Value;

use crate::formats::{Csv, JsonText, Packed, Text};
use crate::functions::windows::{HasEnded, Lateness, by_time, finish, time_windows, to_the_end};
use crate::functions::{joins, keyed, plain};
use crate::json::{self, Json};
use crate::layer::{Function, Layer};
use crate::plan::{Does, Keyed, Operator, Plan, Records, Step};

/// The input of a language's builder.
#[derive(Serialize)]
struct Context<'a> {
    /// The values of each argument; `null` for an argument without a value.
    args: BTreeMap<&'a str, Vec<Option<&'a str>>>,
    parallelism: u32,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    files: BTreeMap<String, String>,
}

/// The result of building a step.
enum Built {
    Stream(Stream<Json>),
    /// The output of a window or join function, plus the late records from the preceding operator.
    Joined {
        records: Stream<Json>,
        late: Option<Late>,
    },
    /// A step without output.
    End,
}

/// Late records, and the tag of their side output.
struct Late {
    tag: String,
    records: Stream<Json>,
}

impl Late {
    fn of<T: Data>(operator: &Stream<T>, tag: Option<String>) -> Option<Self> {
        tag.map(|tag| Self { records: operator.side_output(&OutputTag::new(tag.clone())), tag })
    }
}

/// Runs the builder of a layer, and builds the application from the returned plan.
pub fn build(layer: &Rc<dyn Layer>, env: &Environment, args: &Args) -> Result<()> {
    let mut given: BTreeMap<&str, Vec<Option<&str>>> = BTreeMap::new();
    for (name, value) in args.given() {
        given.entry(name).or_default().push(value);
    }
    let context = Context { args: given, parallelism: env.parallelism(), files: layer.files() };
    let plan = layer.build(&serde_json::to_string(&context)?).map_err(Error::msg)?;
    let plan: Plan = json::read(&plan)?;
    for name in &plan.args {
        // Marks the argument as known. The builder itself reports invalid values.
        drop(args.all(name));
    }
    if let Some(name) = plan.name {
        env.name(name);
    }
    Builder { env, layer, built: Vec::new() }.steps(plan.steps)?;
    for Operator { name, records, steps, output } in plan.operators {
        let build = |records: &Stream<Json>| {
            let mut builder = Builder { env, layer, built: vec![Built::Stream(records.clone())] };
            builder.steps(steps)?;
            builder.stream(output).cloned()
        };
        match records {
            Records::Json => env.operator(&name, JsonText, build),
            Records::Msgpack => env.operator(&name, Packed, build),
            Records::Text => env.operator(&name, Text, build),
            Records::Csv => Err(no_csv()),
        }?;
    }
    Ok(())
}

fn no_csv() -> Error {
    Error::msg("records sent to another component must be \"json\", \"msgpack\" or \"text\"")
}

fn no_message_pack(connector: &str) -> Error {
    Error::msg(format_args!("the connector '{connector}' requires the format \"text\", \"json\" or \"csv\""))
}

struct Builder<'a> {
    env: &'a Environment,
    layer: &'a Rc<dyn Layer>,
    built: Vec<Built>,
}

/// Sets an operator's uid, name and parallelism, where the step gives them.
fn describe<T: Data>(mut stream: Stream<T>, step: &Described) -> Stream<T> {
    if let Some(uid) = &step.uid {
        stream = stream.uid(uid);
    }
    if let Some(name) = &step.name {
        stream = stream.name(name);
    }
    if let Some(parallelism) = step.parallelism {
        stream = stream.set_parallelism(parallelism);
    }
    stream
}

/// The settings of a step's operator.
struct Described {
    uid: Option<String>,
    name: Option<String>,
    parallelism: Option<u32>,
}

impl Described {
    /// Returns the settings for a step's second operator. The first operator has the state, so it keeps the uid.
    const fn without_state(&self) -> Self {
        Self { uid: None, name: None, parallelism: self.parallelism }
    }
}

impl Builder<'_> {
    fn steps(&mut self, steps: Vec<Step>) -> Result<()> {
        for step in steps {
            let built = self.step(step)?;
            self.built.push(built);
        }
        Ok(())
    }

    fn function(&self, number: u32) -> Function {
        Function { layer: Rc::clone(self.layer), number }
    }

    fn stream(&self, step: usize) -> Result<&Stream<Json>> {
        match self.built.get(step) {
            Some(Built::Stream(stream) | Built::Joined { records: stream, .. }) => Ok(stream),
            _ => Err(json::fault(format_args!("step {step} has no records"))),
        }
    }

    fn keyed(&self, keyed: Keyed) -> Result<KeyedStream<Json, Json>> {
        let stream = self.stream(keyed.of)?;
        Ok(match keyed.by {
            Some(function) => stream.key_by_bulk(plain::keys(self.function(function))),
            None => stream.key_by_bulk(|records: &[Json]| records.iter().map(|key| json::canonical(key)).collect()),
        })
    }

    /// Adds an operator that calls a function for each window that has ended.
    fn finished<E: HasEnded + Data>(
        &self,
        windows: Stream<E>,
        late: Option<String>,
        function: u32,
        described: &Described,
    ) -> Built {
        let windows = describe(windows, described);
        let records = windows.process_bulk(("window-function", "Window Function"), finish(self.function(function)));
        Built::Joined { records: describe(records, &described.without_state()), late: Late::of(&windows, late) }
    }

    fn side(&self, step: usize, tag: String) -> Result<Stream<Json>> {
        Ok(match self.built.get(step) {
            Some(Built::Joined { late: Some(late), .. }) if late.tag == tag => late.records.clone(),
            _ => self.stream(step)?.side_output(&OutputTag::new(tag)),
        })
    }

    fn step(&self, step: Step) -> Result<Built> {
        let Step { does, uid, name, parallelism } = step;
        let described = Described { uid, name, parallelism };
        let stream = match does {
            Does::Source { connector, options, records } => {
                return self.source(connector, options, records, &described).map(Built::Stream);
            }
            Does::Map { of, function } => {
                self.stream(of)?.process_bulk(("map", "Map"), plain::map(self.function(function)))
            }
            Does::FlatMap { of, function } => {
                self.stream(of)?.process_bulk(("flat-map", "Flat Map"), plain::flat_map(self.function(function)))
            }
            Does::Filter { of, function } => {
                self.stream(of)?.process_bulk(("filter", "Filter"), plain::filter(self.function(function)))
            }
            Does::Process { of, function } => {
                self.stream(of)?.process_bulk(("process", "Process"), plain::process(self.function(function)))
            }
            Does::Side { of, tag } => return Ok(Built::Stream(self.side(of, tag)?)),
            Does::Union { of } => return Ok(Built::Stream(self.union(&of)?)),
            Does::Timestamps { of, function, delay_ms, idle_ms } => {
                let mut strategy = WatermarkStrategy::bounded_out_of_orderness(delay_ms, |_: &Json| 0)
                    .with_bulk_timestamps(plain::timestamps(self.function(function)));
                if let Some(idle_ms) = idle_ms {
                    strategy = strategy.with_idleness(Duration::from_millis(idle_ms));
                }
                self.stream(of)?.assign_timestamps_and_watermarks(strategy)
            }
            Does::Fold { of, function } => {
                self.keyed(of)?.process_bulk(("fold", "Fold"), keyed::Fold(self.function(function)))
            }
            Does::ProcessKeyed { of, function, ttl_ms } => {
                let function = keyed::Process { function: self.function(function), ttl_ms };
                self.keyed(of)?.process_bulk(("keyed-process", "KeyedProcess"), function)
            }
            Does::Window { of, windows, lateness_ms, late, fold, function } => {
                let keyed = self.keyed(of)?;
                let lateness = Lateness::new(lateness_ms, late.as_deref());
                let fold = fold.map(|function| self.function(function));
                return Ok(match time_windows(windows) {
                    Some(windows) => {
                        self.finished(by_time(&keyed, windows, &lateness, fold), late, function, &described)
                    }
                    None => self.finished(to_the_end(&keyed, fold), None, function, &described),
                });
            }
            Does::CoGroup { of, with, windows, lateness_ms, late, function } => {
                let one = self.keyed(of)?;
                let other = self.keyed(with)?;
                let lateness = Lateness::new(lateness_ms, late.as_deref());
                return Ok(match time_windows(windows) {
                    Some(windows) => {
                        self.finished(joins::by_time(&one, &other, windows, &lateness), late, function, &described)
                    }
                    None => self.finished(joins::to_the_end(&one, &other), None, function, &described),
                });
            }
            Does::IntervalJoin { of, with, from_ms, to_ms, late, function } => {
                let one = self.keyed(of)?;
                let other = self.keyed(with)?;
                let pairs = joins::pairs(&one, &other, (from_ms, to_ms), late.as_deref());
                let pairs = describe(pairs, &described);
                let records = pairs.process_bulk(("map", "Map"), plain::map(self.function(function)));
                let records = describe(records, &described.without_state());
                return Ok(Built::Joined { records, late: Late::of(&pairs, late) });
            }
            Does::Via { of, component, function, config, records } => {
                let component = Component::named(component).function(function).config(config);
                match records {
                    Records::Json => self.stream(of)?.via(component, JsonText),
                    Records::Text => self.stream(of)?.via(component, Text),
                    Records::Msgpack => self.stream(of)?.via(component, Packed),
                    Records::Csv => return Err(no_csv()),
                }
            }
            Does::Sink { of, connector, options, records } => {
                self.sink(of, connector, options, records, described)?;
                return Ok(Built::End);
            }
        };
        Ok(Built::Stream(describe(stream, &described)))
    }

    fn source(
        &self,
        connector: String,
        options: BTreeMap<String, Value>,
        records: Records,
        described: &Described,
    ) -> Result<Stream<Json>> {
        let name = described.name.clone().unwrap_or_else(|| connector.clone());
        let names: Vec<String> = match options.get("columns") {
            Some(Value::Array(names)) => names.iter().filter_map(|name| name.as_str().map(str::to_owned)).collect(),
            _ => Vec::new(),
        };
        Ok(match records {
            Records::Text => {
                let source = NativeSource::<Json, Text>::new(connector);
                let source = options.into_iter().fold(source, |source, (name, value)| source.option(&name, value));
                describe(self.env.from_source(source, &name), described)
            }
            Records::Json => {
                let source = NativeSource::<Json, JsonText>::new(connector);
                let source = options.into_iter().fold(source, |source, (name, value)| source.option(&name, value));
                describe(self.env.from_source(source, &name), described)
            }
            Records::Csv => {
                let source = NativeSource::<Fields, CsvFields>::new(connector);
                let source = options.into_iter().fold(source, |source, (name, value)| source.option(&name, value));
                let rows = describe(self.env.from_source(source, &name), described);
                rows.map(move |row| row_of(&names, &row)).name("Columns")
            }
            Records::Msgpack => return Err(no_message_pack(&connector)),
        })
    }

    fn union(&self, steps: &[usize]) -> Result<Stream<Json>> {
        let mut streams = steps.iter().map(|step| self.stream(*step));
        let first = streams.next().unwrap_or_else(|| Err(Error::msg("a union needs at least one stream")))?.clone();
        streams.try_fold(first, |all, stream| Ok(all.union(stream?)))
    }

    fn sink(
        &self,
        of: usize,
        connector: String,
        options: BTreeMap<String, Value>,
        records: Records,
        described: Described,
    ) -> Result<()> {
        let stream = self.stream(of)?;
        match records {
            Records::Text => write::<Text>(stream, connector, options, described),
            Records::Json => write::<JsonText>(stream, connector, options, described),
            Records::Csv => write::<Csv>(stream, connector, options, described),
            Records::Msgpack => return Err(no_message_pack(&connector)),
        }
        Ok(())
    }
}

fn write<E: Encode<Json>>(
    stream: &Stream<Json>,
    connector: String,
    options: BTreeMap<String, Value>,
    Described { uid, name, parallelism }: Described,
) {
    let name = name.unwrap_or_else(|| connector.clone());
    let sink =
        options.into_iter().fold(NativeSink::<E>::new(connector), |sink, (name, value)| sink.option(&name, value));
    let mut handle = stream.sink_to(sink, &name);
    if let Some(uid) = uid {
        handle = handle.uid(uid);
    }
    if let Some(parallelism) = parallelism {
        handle.set_parallelism(parallelism);
    }
}

/// Converts a CSV row to an object, or to a list of fields if the columns have no names.
fn row_of(names: &[String], row: &Fields) -> Json {
    let mut out = String::from(if names.is_empty() { "[" } else { "{" });
    for (index, field) in row.iter().enumerate() {
        if index > 0 {
            out.push(',');
        }
        if let Some(name) = names.get(index) {
            json::quote(name, &mut out);
            out.push(':');
        }
        json::quote(field, &mut out);
    }
    out.push(if names.is_empty() { ']' } else { '}' });
    out
}
