//! Builds the application that a plan describes.

mod stateless;
mod windowed;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

use millrace::bulk::{Link, LinkKind};
use millrace::{Args, Component, Data, Environment, Error, KeyedStream, OutputTag, Result, Stream, Subtask};
use millrace_inspect::tags::canonical;
use serde::Serialize;

use crate::connectors::{Connector, HTTP_LOOKUP};
use crate::formats::{JsonText, Packed, TAGS_LONG_INTEGERS, Text};
use crate::functions::chain::{Head, Runner};
use crate::functions::keep::Shape;
use crate::functions::states::Declared;
use crate::functions::windows::COUNT_WINDOW;
use crate::functions::{connected, fold, keyed, plain, sql};
use crate::json::{self, Json};
use crate::layer::{Function, Layer};
use crate::plan::{Described, Does, Keyed, Offer, Operator, Partitioning, Plan, Records, Step, Windows};
use crate::settings::Test;
use crate::{custom, stored};

/// The input of a language's builder.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Context<'a> {
    /// The values of each argument; `null` for an argument without a value.
    args: BTreeMap<&'a str, Vec<Option<&'a str>>>,
    parallelism: u32,
    has_exact_values: bool,
    /// Tells this bridge from older ones, which accept records only as a field of a reply.
    takes_lines: bool,
    offers: &'a [Offer],
    #[serde(skip_serializing_if = "Option::is_none")]
    edition: Option<u16>,
    /// The component's files that are text.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    files: BTreeMap<String, String>,
}

/// The result of building a step.
enum Built {
    Stream(Stream<Json>),
    /// The output of a window or join function, plus the late records from the preceding operator.
    Joined {
        /// The operator that has the state. Its records are of another type, so nothing may read this.
        first: Option<Stream<Json>>,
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
    let settings = layer.settings();
    let files = if settings.reads_files { BTreeMap::new() } else { layer.files() };
    let has_exact_values = settings.has_exact_values;
    let context = Context {
        args: given,
        parallelism: env.parallelism(),
        has_exact_values,
        takes_lines: true,
        offers: Offer::ALL,
        edition: settings.edition,
        files,
    };
    let plan = layer.build(&serde_json::to_string(&context)?).map_err(Error::msg)?;
    let plan: Plan = json::read(&plan)?;
    if has_exact_values && !plan.has_exact_values {
        return Err(Error::msg(
            "millrace.toml sets values = \"exact\", which the application's SDK does not support; run `millrace \
             update-sdk` to update the project's copy. The C SDK supports only JSON values",
        ));
    }
    TAGS_LONG_INTEGERS.set(plan.tags_long_integers);
    let builder = |built| Builder {
        env,
        layer,
        test: settings.test.as_ref(),
        tags_folds: plan.tags_folds,
        chain: plan.chain,
        takes: &plan.takes,
        head: Head::new(&settings),
        built,
    };
    stored::forget_operators();
    for name in &plan.args {
        // Marks the argument as known. The builder itself reports invalid values.
        drop(args.all(name));
    }
    if let Some(name) = plan.name {
        env.name(name);
    }
    builder(Vec::new()).steps(plan.steps)?;
    for Operator { name, records, steps, output, sql_function } in plan.operators {
        if let Some(function) = sql_function {
            sql::offer(env, &name, builder(Vec::new()).function(function))?;
            continue;
        }

        let build = |records: &Stream<Json>| {
            let mut builder = builder(vec![Built::Stream(records.clone())]);
            builder.steps(steps)?;
            builder.stream(output).cloned()
        };
        match records {
            Records::Json => env.operator(&name, JsonText, build),
            Records::Msgpack => env.operator(&name, Packed, build),
            Records::Text => env.operator(&name, Text, build),
            _ => Err(cannot_cross()),
        }?;
    }
    Ok(())
}

fn cannot_cross() -> Error {
    Error::msg("records sent to another component must be \"json\", \"msgpack\" or \"text\"")
}

struct Builder<'a> {
    env: &'a Environment,
    layer: &'a Rc<dyn Layer>,
    test: Option<&'a Test>,
    tags_folds: bool,
    chain: Option<u32>,
    takes: &'a [Offer],
    /// Each chain starts with a copy of this.
    head: Head,
    built: Vec<Built>,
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
        let batch = self.test.and_then(|test| test.batch).unwrap_or(usize::MAX).max(1);
        Function { layer: Rc::clone(self.layer), number, batch }
    }

    fn stream(&self, step: usize) -> Result<&Stream<Json>> {
        match self.built.get(step) {
            Some(Built::Stream(stream) | Built::Joined { records: stream, .. }) => Ok(stream),
            _ => Err(json::fault(format_args!("step {step} has no records"))),
        }
    }

    fn runner(&self) -> Option<Runner> {
        self.chain.map(|number| Runner { function: self.function(number), head: self.head.clone() })
    }

    fn selector(&self, function: u32) -> Box<connected::Keys> {
        match self.runner() {
            Some(runner) => Box::new(move |records| runner.keys(function, records)),
            None => Box::new(plain::keys(self.function(function))),
        }
    }

    fn keys(&self, keyed: Keyed) -> impl Fn(&[Json]) -> Result<Vec<Json>> + use<> {
        let select = keyed.by.map(|function| self.selector(function));
        let select_tagged = keyed.tagged_by.map(|function| self.selector(function));
        move |records| match (&select, &select_tagged) {
            _ if keyed.all => Ok(vec!["null".to_owned(); records.len()]),
            (Some(select), _) => select(records),
            (None, Some(select)) => plain::own_keys(records, select),
            (None, None) => records.iter().map(|key| Ok(canonical(key)?)).collect(),
        }
    }

    fn keyed(&self, keyed: Keyed) -> Result<KeyedStream<Json, Json>> {
        let stream = self.stream(keyed.of)?;
        Ok(match keyed.by {
            Some(function) if self.chain.is_some() && !keyed.all => {
                stream.key_by_link(Link { kind: LinkKind::Key, function }, self.keys(keyed))
            }
            _ => stream.key_by_bulk(self.keys(keyed)),
        })
    }

    /// Returns the records of two streams with their keys, as one stream.
    fn connected(&self, first: Keyed, second: Keyed) -> Result<KeyedStream<Json, Json>> {
        let both = self.stream(first.of)?.union(&connected::marked(self.stream(second.of)?));
        Ok(both.key_by_bulk(self.keys_of_both(first, second)))
    }

    fn keys_of_both(&self, first: Keyed, second: Keyed) -> impl Fn(&[Json]) -> Result<Vec<Json>> + use<> {
        connected::keys(Box::new(self.keys(first)), Box::new(self.keys(second)))
    }

    /// Returns what the host may ask about the state of a step, if it has any.
    fn stored(&self, step: &Step) -> Option<stored::Operator> {
        let selector = |keyed: Keyed| -> Box<connected::Keys> {
            // Its key is `null`, which a check takes for a missing value of any type.
            if keyed.all {
                Box::new(|_| Ok(vec![r#"{"all keys":true}"#.to_owned()]))
            } else {
                Box::new(self.keys(keyed))
            }
        };
        let (selectors, windows) = match step.does {
            Does::ProcessKeyed { of, with: Some(with), .. } => {
                (vec![Box::new(self.keys_of_both(of, with)) as Box<connected::Keys>], None)
            }
            Does::Fold { of, .. } | Does::ProcessKeyed { of, .. } => (vec![selector(of)], None),
            Does::Window { of, windows, trigger, .. } => (vec![selector(of)], Some(Shape::of(windows, trigger))),
            Does::CoGroup { of, with, windows, .. } => {
                (vec![selector(of), selector(with)], Some(Shape::of(windows, None)))
            }
            Does::IntervalJoin { of, with, .. } => (vec![selector(of), selector(with)], None),
            Does::CoProcess { .. } => (Vec::new(), None),
            _ => return None,
        };
        let named_states = match &step.does {
            Does::ProcessKeyed { states, .. } | Does::CoProcess { states, .. } => {
                states.iter().map(|state| state.name.clone()).collect()
            }
            _ => Vec::new(),
        };
        let own_states: &[&str] = match step.does {
            Does::Window { windows: Windows::Count { .. }, .. } => &[COUNT_WINDOW],
            Does::Window { .. } | Does::CoGroup { .. } => &["window-contents", "passed"],
            Does::IntervalJoin { .. } => &["left-buffer", "right-buffer", "passed"],
            Does::Fold { .. } | Does::ProcessKeyed { .. } => &["state"],
            _ => &[],
        };
        let fold = match step.does {
            Does::Window { windows: Windows::Count { .. }, .. } => None,
            Does::Window { fold, merge, .. } => {
                fold.filter(|_| windows.is_some_and(|it| it.stores_folded(merge.is_some())))
            }
            _ => None,
        };
        let keeps_records = matches!(step.does, Does::Window { .. }) && fold.is_none();
        let [check, fold] = [step.check, fold].map(|number| number.map(|number| self.function(number)));
        Some(stored::Operator { check, selectors, named_states, own_states, keeps_records, windows, fold })
    }

    fn side(&self, step: usize, tag: String) -> Result<Stream<Json>> {
        Ok(match self.built.get(step) {
            Some(Built::Joined { late: Some(late), .. }) if late.tag == tag => late.records.clone(),
            _ => self.stream(step)?.side_output(&OutputTag::new(tag)),
        })
    }

    fn step(&self, step: Step) -> Result<Built> {
        let stored = self.stored(&step);
        let Step { does, uid, name, parallelism, open, starts_chain, has_end, .. } = step;
        let is_alone = matches!(
            does,
            Does::Window { of, .. } | Does::Fold { of, .. } | Does::ProcessKeyed { of, .. } | Does::CoGroup { of, .. } if of.all
        );
        let described = Described { uid, name, parallelism: if is_alone { Some(1) } else { parallelism } };
        let head = starts_chain.then(|| self.head.clone());
        let built = self.operators(does, &described, head, has_end)?;
        let operators = match &built {
            Built::Stream(only) => vec![only],
            Built::Joined { first, records, .. } => first.iter().chain([records]).collect(),
            Built::End => Vec::new(),
        };
        if let Some((uid, stored)) = operators.first().and_then(|first| first.operator_uid()).zip(stored) {
            stored::add_operator(uid, stored);
        }
        // Both operators of a step usually run in one instance.
        let open = Rc::new(Cell::new(open.map(|open| self.function(open))));
        for operator in operators.into_iter().filter(|_| step.open.is_some()) {
            let open = Rc::clone(&open);
            operator.on_open(move |Subtask { index, parallelism, max_parallelism, .. }| {
                let input =
                    format!(r#"{{"subtask":{index},"parallelism":{parallelism},"maxParallelism":{max_parallelism}}}"#);
                open.take().map_or(Ok(()), |open| open.call(&input).map(drop))
            });
        }
        Ok(built)
    }

    fn operators(&self, does: Does, described: &Described, head: Option<Head>, has_end: bool) -> Result<Built> {
        let connector = |name, options| Connector { name, options, described, test: self.test };
        let stream = match does {
            Does::Source { connector: name, mut options, records, function } => {
                if let Some(function) = function {
                    let own = custom::offer_source(self.env, self.function(function), records)?;
                    options.insert("name".to_owned(), own.into());
                }
                return connector(name, options).source(self.env, records).map(Built::Stream);
            }
            Does::Lookup { of, connector: name, options, records } => {
                let name = name.unwrap_or_else(|| HTTP_LOOKUP.to_owned());
                return connector(name, options).lookup(self.stream(of)?, records).map(Built::Stream);
            }
            Does::Sink { of, connector: name, mut options, records, function } => {
                if let Some(function) = function {
                    let own = custom::offer_sink(self.env, self.function(function), records)?;
                    options.insert("name".to_owned(), own.into());
                }
                return connector(name, options).sink(self.stream(of)?, records).map(|()| Built::End);
            }
            Does::Partition { of, how } => partitioned(self.stream(of)?, how),
            Does::ByKey { of } => self.keyed(of)?.partitioned(),
            Does::PartitionCustom { of, function } => {
                self.stream(of)?.partition_bulk(plain::subtasks(self.function(function)))
            }
            Does::Map { of, function } => self.map(self.stream(of)?, function),
            Does::FlatMap { of, function } => self.flat_map(self.stream(of)?, function),
            Does::Filter { of, function } => self.filter(self.stream(of)?, function),
            Does::Process { of, function } => self.process(self.stream(of)?, function, head, has_end),
            Does::Side { of, tag } => return Ok(Built::Stream(self.side(of, tag)?)),
            Does::Union { of } => return Ok(Built::Stream(self.union(&of)?)),
            Does::Timestamps { of, function, has_times, delay_ms, idle_ms, watermark } => {
                self.timestamps(self.stream(of)?, (function, has_times), watermark, delay_ms, idle_ms)
            }
            Does::Fold { of, function } if head.is_some() => {
                let function = self.function(function);
                let (states, takes) = (Vec::new(), Vec::new());
                let function = keyed::Process { function, head, has_end, ttl_ms: None, states, takes };
                self.keyed(of)?.process_bulk(("fold", "Fold"), function, None)
            }
            Does::Fold { of, function } => {
                let function = fold::Fold { function: self.function(function), is_tagged: self.tags_folds };
                self.keyed(of)?.process_bulk(("fold", "Fold"), function, None)
            }
            Does::ProcessKeyed { of, function, ttl_ms, states, with, broadcast } => {
                let (function, takes) = (self.function(function), self.takes.to_vec());
                let function = keyed::Process { function, head, has_end, ttl_ms, states, takes };
                let keyed = with.map_or_else(|| self.keyed(of), |with| self.connected(of, with))?;
                let broadcast = broadcast.map(|step| self.stream(step)).transpose()?;
                keyed.process_bulk(("keyed-process", "KeyedProcess"), function, broadcast)
            }
            Does::CoProcess { of, with, function, is_broadcast, states } => {
                let mut both = self.stream(of)?.clone();
                if let Some(with) = with {
                    let second = connected::marked(self.stream(with)?);
                    // The records reach the mark as they have to reach the function.
                    let second = if is_broadcast { second.broadcast() } else { second.beside_its_reader() };
                    both = both.union(&second);
                }
                let (function, takes) = (self.function(function), self.takes.to_vec());
                both.process_bulk_to_end(("co-process", "Co-Process"), move |declared| {
                    let states = Declared::open(&states, &takes, declared)?;
                    Ok(connected::Process {
                        function,
                        head,
                        has_end,
                        cache: states.cache_number(),
                        states,
                        is_broadcast,
                    })
                })
            }
            Does::Via { of, component, function, config, records } => {
                let component = Component::named(component).function(function).config(config);
                match records {
                    Records::Json => self.stream(of)?.via(component, JsonText),
                    Records::Text => self.stream(of)?.via(component, Text),
                    Records::Msgpack => self.stream(of)?.via(component, Packed),
                    _ => return Err(cannot_cross()),
                }
            }
            windowed => return self.windowed(windowed, described, head.as_ref()),
        };
        Ok(Built::Stream(described.apply(stream)))
    }

    fn union(&self, steps: &[usize]) -> Result<Stream<Json>> {
        let mut streams = steps.iter().map(|step| self.stream(*step));
        let first = streams.next().unwrap_or_else(|| Err(Error::msg("a union needs at least one stream")))?.clone();
        streams.try_fold(first, |all, stream| Ok(all.union(stream?)))
    }
}

fn partitioned(stream: &Stream<Json>, how: Partitioning) -> Stream<Json> {
    match how {
        Partitioning::Rebalance => stream.rebalance(),
        Partitioning::Rescale => stream.rescale(),
        Partitioning::Shuffle => stream.shuffle(),
        Partitioning::Broadcast => stream.broadcast(),
        Partitioning::Global => stream.global(),
    }
}
