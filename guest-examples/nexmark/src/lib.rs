//! The workloads of `just bench`: Nexmark's auction queries, a word count and a chain of trivial operators.
//!
//! All input is generated: an event is a pure function of its index, so that any two engines can be given the same
//! events and must give the same results.

pub mod copy;
pub mod events;
pub mod generator;
pub mod keys;
pub mod latency;
pub mod numbers;
pub mod queries;
pub mod sentences;
pub mod source;
pub mod windows;

use std::time::Duration;

use millrace::ToFields;
use millrace::prelude::*;

use events::{Bid, Event};
use generator::Generator;
use keys::{Keys, Order, PaddedCount, Remind};
use numbers::Integers;
use sentences::Sentences;
use source::{Generate, Generated};

/// Valid values of `--query`.
const QUERIES: &str =
    "q0, q0x, q1, q2, q5, q7, q8, wc, wc-twice, keys, timers, chain, copy, copy-bytes, copy-json, copy-records";

/// Maximum drift for watermark alignment. At full speed one second covers a minute of event time, so without alignment
/// a slightly faster subtask would soon open many windows.
const DRIFT_MAX: Duration = Duration::from_secs(5);
const ALIGNMENT_INTERVAL: Duration = Duration::from_millis(25);

/// The run's arguments other than the query.
struct Run {
    events: Option<u64>,
    rate: Option<u64>,
    /// Events per second of event time.
    events_per_second: u64,
    /// A topic with bids, as q0 writes them, instead of generated events.
    input: Option<KafkaTopic>,
    /// Keep reading new records from that topic.
    follow: bool,
    output: Option<String>,
    /// Write latencies instead of rows.
    latency: bool,
    /// Whether subtasks of the generator wait for those that are behind in event time.
    aligned: bool,
}

/// Runs the query that `--query` names. Rows go to `--output`; without it they are dropped.
#[millrace::application]
pub fn build(env: &Environment, args: &Args) -> Result<()> {
    let query: String = args.require("query")?;
    let run = Run {
        events: args.get("events")?,
        rate: args.get("rate")?,
        events_per_second: args.get("events-per-second")?.unwrap_or(generator::EVENTS_PER_SECOND),
        input: args.get::<String>("input")?.map(|input| topic("input", &input)).transpose()?,
        follow: args.has("follow")?,
        output: args.get("output")?,
        latency: args.has("latency")?,
        aligned: args.has("aligned")?,
    };
    if run.events_per_second == 0 {
        return Err(Error::msg("argument --events-per-second is 0: give events in a second of event time"));
    }
    if run.rate == Some(0) {
        return Err(Error::msg("argument --rate is 0: give records a second"));
    }
    if run.latency && (run.output.is_none() || run.rate.is_none()) {
        return Err(Error::msg("argument --latency needs --output, a folder, and --rate, records a second"));
    }
    env.name(format!("nexmark {query}"));
    match query.as_str() {
        "q0" => run.write(&bids(env, &run), Bid::row),
        "q0x" => run.write(&bids(env, &run).rebalance().map(|bid| bid).name("receive"), Bid::row),
        "q1" => run.write(&bids(env, &run).map(queries::in_euros).name("convert"), Bid::row),
        "q2" => {
            let found = bids(env, &run).filter(queries::is_watched).name("watched");
            run.write(&found.map(|bid| (bid.auction, bid.price)).name("project"), |row| *row);
        }
        "q5" => {
            let bids = bids_in_time(env, &run, |bid| (bid.auction, 1));
            let bids = if args.has("send-each-bid")? { bids } else { windows::counted_locally(&bids) };
            run.write(&windows::hot_auctions(&bids), |row| *row);
        }
        "q7" => {
            let bids = bids_in_time(env, &run, |bid| (bid.auction, bid.price, bid.bidder, bid.time));
            run.write(&windows::highest_bids(&bids), |row| *row);
        }
        "q8" => run.write(&windows::new_sellers(&events_in_time(env, &run)), Clone::clone),
        "wc" => {
            let words = source(env, &run, Sentences::default(), "sentences").flat_map(queries::split).name("split");
            let counts = words.key_by_self().process(queries::Count).name("count");
            run.write(&counts, Clone::clone);
        }
        "wc-twice" => {
            let output: String = args.require("output")?;
            let words = source(env, &run, Sentences::default(), "sentences").flat_map(queries::split).name("split");
            let folder = |name| format!("{output}/{name}");
            words.map(|word| (word,).to_fields()).name("word").sink_to(FileSink::csv(folder("words")), "words");
            let counts = words.key_by_self().process(queries::Count).name("count");
            let rows = counts.map(|count| count.to_fields()).name("row");
            rows.sink_to(FileSink::csv(folder("counts")), "counts");
            let again = rows.rebalance().map(|row| row).name("receive");
            again.sink_to(FileSink::csv(folder("again")), "again");
        }
        "keys" => {
            let all: u64 = args.require("keys")?;
            let again: u64 = args.require("again")?;
            if again == 0 {
                return Err(Error::msg("argument --again is 0: give the number of keys that come again"));
            }
            let order = args.get_or("order", Order::Ascending)?;
            let keys = source(env, &run, Keys { all, again, order }, "keys").key_by_self();
            let counts = match args.get("padding")? {
                Some(bytes) => keys.process(PaddedCount(bytes)),
                None => keys.process(queries::Count),
            };
            run.write(&counts.name("count"), Clone::clone);
        }
        "timers" => {
            let fired = source(env, &run, Integers, "integers").key_by_self().process(Remind).name("remind");
            run.write(&fired, |number| (*number,));
        }
        "chain" => {
            let mapped = source(env, &run, Integers, "integers").map(numbers::first).map(numbers::second);
            run.write(&mapped.map(numbers::third).filter(numbers::passes), |number| (*number,));
        }
        "copy" | "copy-bytes" | "copy-json" | "copy-records" => {
            let input = run.input.as_ref().ok_or_else(|| Error::msg("argument --input is missing"))?;
            copy::copy(env, args, &query, input, &topic("output", &args.require::<String>("output")?)?)?;
        }
        other => {
            return Err(Error::msg(format_args!("argument --query is '{other}'; the queries are {QUERIES}")));
        }
    }
    Ok(())
}

fn source<G: Generate>(env: &Environment, run: &Run, generate: G, name: &str) -> Stream<G::Record> {
    env.from_source(Generated { generate, records: run.events, rate: run.rate }, name)
}

fn events(env: &Environment, run: &Run) -> Stream<Event> {
    source(env, run, Generator::with_density(run.events_per_second), "events")
}

/// All events, with timestamps.
fn events_in_time(env: &Environment, run: &Run) -> Stream<Event> {
    let mut watermarks = WatermarkStrategy::monotonous(Event::time);
    if run.aligned {
        watermarks = watermarks.with_watermark_alignment("events", DRIFT_MAX, ALIGNMENT_INTERVAL);
    }
    events(env, run).assign_timestamps_and_watermarks(watermarks)
}

/// The bids, for queries without windows. The source stamps each record with its due time, from which latency is
/// measured.
fn bids(env: &Environment, run: &Run) -> Stream<Bid> {
    let events = if run.latency { events(env, run) } else { events_in_time(env, run) };
    events
        .flat_map(|event, out: &mut Collector<Bid>| {
            if let Event::Bid(bid) = event {
                out.collect(bid);
            }
        })
        .name("bids")
}

/// The bids, with timestamps.
/// `project` selects the fields that a query needs, so that the others are not moved.
fn bids_in_time<T: Data>(env: &Environment, run: &Run, project: impl Fn(&Bid) -> T + 'static) -> Stream<T> {
    let Some(KafkaTopic { brokers, topic }) = &run.input else {
        let bid = move |event: &Event| if let Event::Bid(bid) = event { Some(project(bid)) } else { None };
        return events_in_time(env, run).filter_map(bid).name("bids");
    };
    let rows = KafkaSource::lines(brokers, [topic]).property("group.id", "nexmark");
    let rows = if run.follow { rows } else { rows.option("stop", "latest") };
    let bids = env.from_source(rows, "bids").try_map(|row| Bid::from_row(&row)).name("parse");
    bids.assign_timestamps_and_watermarks(WatermarkStrategy::monotonous(|bid: &Bid| bid.time))
        .map(move |bid| project(&bid))
        .name("project")
}

fn topic(argument: &str, value: &str) -> Result<KafkaTopic> {
    let reason = || Error::msg(format_args!("argument --{argument} is '{value}': write kafka://HOST:PORT/TOPIC"));
    KafkaTopic::parse(value).ok_or_else(reason)
}

impl Run {
    /// Connects the last operator to the output that the arguments select.
    fn write<T: Data, R: ToFields>(&self, stream: &Stream<T>, row: impl Fn(&T) -> R + 'static) {
        match &self.output {
            None => stream.sink_to(DiscardSink::new(), "discard"),
            Some(output) if self.latency => {
                stream.process(latency::sampled()).name("latency").sink_to(FileSink::csv(output), "latencies")
            }
            Some(output) => {
                let rows = stream.map(move |record| row(&record).to_fields()).name("row");
                match KafkaTopic::parse(output) {
                    // Consumers expect the records of a partition in timestamp order.
                    Some(KafkaTopic { brokers, topic }) => {
                        rows.sink_to(KafkaSink::csv(brokers, topic).option("partitioner", "fixed"), "rows")
                    }
                    None => rows.sink_to(FileSink::csv(output), "rows"),
                }
            }
        };
    }
}
