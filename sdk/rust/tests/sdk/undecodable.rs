//! Tests where the records of a Kafka source are decoded, and what happens to those that do not fit their type.

use std::cell::RefCell;
use std::rc::Rc;

use millrace::batch::{BatchReader, BatchWriter};
use millrace::graph::{Chaining, Format, Partitioning, StreamGraph};
use millrace::host::{Addition, Host};
use millrace::prelude::*;
use millrace::runtime::OpenContext;
use millrace::testing::{PipelineOptions, run_pipeline};
use millrace::{Program, Shown};

/// The ways in which an operator can read a source. It is chained to the source only in the first two.
const SHAPES: [&str; 9] = ["map", "key", "rebalance", "narrow", "alone", "new-chain", "group", "groups", "union"];

fn build(env: &Environment, args: &Args) -> Result<()> {
    let choice: String = args.require("undecodable")?;
    let source = |name| env.from_source(KafkaSource::json::<u32>("a:1", [name]).option("undecodable", &*choice), name);
    let numbers = source("numbers");
    let double = |stream: &Stream<u32>| stream.map(|number| 2 * number);
    let doubled = match args.require::<String>("shape")?.as_str() {
        "map" => double(&numbers),
        "key" => double(&numbers.key_by_self().reduce(|first, _| first)),
        "rebalance" => double(&numbers.rebalance()),
        "narrow" => double(&numbers.set_parallelism(1)),
        "alone" => double(&numbers.disable_chaining()),
        "new-chain" => double(&numbers).start_new_chain(),
        "group" => double(&numbers).slot_sharing_group("other"),
        "groups" => double(&numbers.set_max_parallelism(128)),
        _ => double(&numbers.union(&source("more"))),
    };
    doubled.sink_to(NativeSink::<Shown>::new("print"), "rows");
    Ok(())
}

fn args(shape: &str, choice: &str) -> [String; 4] {
    ["--shape", shape, "--undecodable", choice].map(str::to_owned)
}

fn graph(shape: &str) -> StreamGraph {
    Program::build(build, &args(shape, "fail"), 2).unwrap().graph().clone()
}

#[test]
fn records_that_do_not_fit_are_skipped_or_fail_the_pipeline_in_every_shape() {
    for (shape, seed) in SHAPES.into_iter().flat_map(|shape| (0..8).map(move |seed| (shape, seed))) {
        let run = |choice| {
            let options = PipelineOptions::new().args(args(shape, choice)).parallelism(2).discard_instances(seed);
            let options = options.lines("numbers", ["-1", "1", "2", "\"x\"", "null", "3", "1.5"]);
            run_pipeline(build, &if shape == "union" { options.lines("more", ["[]"]) } else { options })
        };
        assert_eq!(run("skip").unwrap().sorted_lines("rows").unwrap(), ["2", "4", "6"], "{shape}, seed {seed}");
        let error = run("fail").err().unwrap().to_string();
        assert!(error.contains("record 0 of a batch: invalid value: integer `-1`"), "{shape}: {error}");
    }
}

#[test]
fn a_decoder_joins_the_source_only_if_the_reader_does_not() {
    for (number, shape) in SHAPES.into_iter().enumerate() {
        let graph = graph(shape);
        let readers: Vec<_> = graph.edges.iter().filter(|edge| edge.source == 0).collect();
        let [edge] = readers[..] else { panic!("{shape}: {readers:?}") };
        let (source, reader) = (&graph.nodes[0], &graph.nodes[edge.target as usize]);
        assert_eq!(reader.uid == "0-source-numbers-decode", number >= 2, "{shape}");
        assert_eq!((edge.partitioning, edge.format), (Partitioning::Forward, Format::Json), "{shape}");
        assert_eq!((reader.parallelism, reader.max_parallelism), (source.parallelism, source.max_parallelism));
        assert!(source.chaining != Chaining::Never && reader.chaining == Chaining::Always, "{shape}");
    }
    assert_eq!(graph("alone").nodes[1].chaining, Chaining::Head);
}

#[test]
fn a_decoder_changes_no_uid_and_bytes_need_none() {
    let uids = |graph: &StreamGraph| graph.nodes.iter().map(|node| node.uid.clone()).collect::<Vec<_>>();
    assert_eq!(uids(&graph("rebalance"))[..3], uids(&graph("map")));
    let bytes = |env: &Environment, _: &Args| {
        let values = env.from_source(KafkaSource::bytes("a:1", ["values"]), "values");
        values.rebalance().map(|value| value).sink_to(DiscardSink::new(), "none");
        Ok(())
    };
    assert_eq!(Program::build(bytes, &[], 2).unwrap().graph().nodes.len(), 3);
}

/// Keeps the rows that an instance emits.
#[derive(Default)]
struct Rows(RefCell<Vec<Vec<u8>>>);

impl Host for Rows {
    fn emit(&self, _: u32, _: u32, batch: &[u8]) {
        self.0.borrow_mut().extend(BatchReader::new(batch).unwrap().rows().map(|row| row.payload.to_vec()));
    }
    fn emit_watermark(&self, _: u32, _: i64) {}
    fn get(&self, _: u32, _: &[u8]) -> Vec<u8> {
        Vec::new()
    }
    fn scan(&self, _: u32, _: &[u8], _: Option<&[u8]>, _: u32) -> Vec<u8> {
        Vec::new()
    }
    fn put(&self, _: u32, _: &[u8]) {}
    fn set_timers(&self, _: u32, _: Clock, _: &[u8]) {}
    fn accumulate(&self, _: &[Addition<'_>]) {}
    fn now_ms(&self) -> i64 {
        0
    }
    fn log(&self, _: Level, _: &str) {}
}

#[test]
fn a_reader_still_takes_the_records_that_were_in_flight_before_it_had_a_decoder() {
    let program = Program::build(build, &args("rebalance", "fail"), 2).unwrap();
    let host = Rc::new(Rows::default());
    let context = OpenContext { operators: vec![1], batch_bytes: 1_000, record_bytes_max: 1_000, state_cache_bytes: 0 };
    let mut instance = program.open(Rc::clone(&host) as Rc<dyn Host>, &context).unwrap();
    let mut batch = BatchWriter::new(false, false);
    batch.row(0, &[], b"1234");
    instance.process(1, 0, batch.finish()).unwrap();
    assert_eq!(host.0.take(), [b"2468"]);
}

#[test]
fn the_host_checks_json_lines_unless_only_chained_operators_read_them() {
    let is_checked = |read: fn(&Stream<u32>), undecodable: Option<&str>| {
        let build = |env: &Environment, _: &Args| {
            let mut source = FileSource::json_lines::<u32>(["in"]);
            if let Some(choice) = undecodable {
                source = source.option("undecodable", choice);
            }
            let numbers = env.from_source(source, "numbers");
            numbers.map(|number| number + 1).sink_to(DiscardSink::new(), "none");
            read(&numbers);
            Ok(())
        };
        !format!("{:?}", Program::build(build, &[], 2).unwrap().graph().nodes[0]).contains("unchecked")
    };

    assert!(!is_checked(|_| {}, None));
    assert!(is_checked(|_| {}, Some("skip")));
    assert!(is_checked(|numbers| drop(numbers.sink_to(FileSink::json("out"), "copy")), None));
    assert!(is_checked(
        |numbers| drop(numbers.rebalance().map(|number| number).sink_to(DiscardSink::new(), "more")),
        None
    ));
}
