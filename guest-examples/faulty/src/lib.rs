//! A guest without an SDK that breaks the contract on purpose. The run's first argument names the fault. Builder faults
//! occur in `build`, operator faults in `process`.

#![cfg(target_arch = "wasm32")]

mod fetch;
mod floods;

use std::cell::Cell;

wit_bindgen::generate!({ path: "../../sdk/wit", world: "application" });

use exports::millrace::app::operator::{self, OpenContext, PollStatus, Polled, StateDescriptor, StateKind};
use exports::millrace::app::program::{self, BuildContext};
use millrace::app::graph::{
    Chaining, Edge, Format, GuestCode, NativeConnector, Node, NodeKind, Partitioning, StreamGraph,
};
use millrace::app::host::{self, Clock};

struct Faulty;
export!(Faulty);

/// Rows of the source; the operator fails long before the last one.
const ROWS: u32 = 100_000;

/// Offset of the row count in a batch.
const ROW_COUNT_AT: usize = 8;

/// A batch without rows.
const EMPTY_BATCH: &[u8] = b"MRB1\0\0\0\0\0\0\0\0\x10\0\0\0";

thread_local! {
    static FAULT: Cell<&'static str> = const { Cell::new("") };
    /// The URL that `fetches` requests; cleared after the request.
    static URL: Cell<Option<String>> = const { Cell::new(None) };
}

fn fault(args: &[String]) -> &'static str {
    FAULT.set(args.first().cloned().unwrap_or_default().leak());
    URL.set(args.get(1).cloned());
    FAULT.get()
}

fn node(name: &str, kind: NodeKind) -> Node {
    Node {
        uid: name.to_owned(),
        name: name.to_owned(),
        kind,
        parallelism: None,
        max_parallelism: None,
        slot_sharing_group: None,
        chaining: Chaining::Always,
        generates_watermarks: false,
        periodic_watermarks: false,
        idle_timeout_ms: None,
        alignment: None,
    }
}

fn edge(source: u32, target: u32) -> Edge {
    Edge { source, source_port: 0, target, target_port: 0, partitioning: Partitioning::Forward, format: Format::Raw }
}

fn native(connector: &str, options: String) -> NativeConnector {
    NativeConnector { connector: connector.to_owned(), options }
}

/// Source → operator → sink, with the faults that a graph can have.
fn graph(fault: &str) -> StreamGraph {
    let component = (fault == "unknown-component").then(|| "nowhere".to_owned());
    let code = GuestCode { component, function: String::new(), config: String::new() };
    let floods = ["floods-the-output", "floods-the-timers", "floods-the-state"];
    let unbounded = matches!(fault, "unbounded" | "full-speed" | "passes" | "slow" | "never-returns" | "waits")
        || floods.contains(&fault);
    let rows = if unbounded { "null".to_owned() } else { ROWS.to_string() };
    // These two are no faults. Many tests run them only to have a job, which should leave the processors to others.
    let rate = match fault {
        "waits" => "1",
        "unbounded" => "1000",
        _ => "null",
    };
    let options = format!(r#"{{"kind": "sequence", "rows": {rows}, "rows-per-second": {rate}}}"#);
    let source = native("datagen", options);
    let mut graph = StreamGraph {
        name: "faulty".to_owned(),
        nodes: vec![
            node("numbers", NodeKind::NativeSource(source)),
            node("breaks", NodeKind::Operator(code)),
            node("nothing", NodeKind::NativeSink(native("discard", "{}".to_owned()))),
        ],
        edges: vec![edge(0, 1), edge(1, 2)],
    };
    if matches!(fault, "passes" | "slow") {
        // Not a fault: two vertices with an exchange between them.
        graph.edges[0].partitioning = Partitioning::Rebalance;
    }
    if matches!(fault, "guest-source" | "rests") {
        // Not a fault: a guest source whose rows go straight to the client. With `rests` it emits no rows.
        let code = GuestCode { component: None, function: String::new(), config: String::new() };
        graph.nodes = vec![
            node("polls", NodeKind::Source(code)),
            node("rows", NodeKind::NativeSink(native("collect", "{}".to_owned()))),
        ];
        graph.edges = vec![edge(0, 1)];
    }
    if fault == "cyclic" {
        graph.edges.push(Edge { target_port: 1, ..edge(1, 1) });
    }
    graph
}

impl program::Guest for Faulty {
    fn build(context: BuildContext) -> Result<StreamGraph, String> {
        match fault(&context.args) {
            "build-loops" => loop {
                std::hint::spin_loop();
            },
            "build-traps" => core::arch::wasm32::unreachable(),
            "build-emits" => host::emit(0, 0, &[]),
            "build-fails" => return Err("the builder has a reason".to_owned()),
            _ => (),
        }
        Ok(graph(FAULT.get()))
    }

    /// Three splits whatever the parallelism: `a`, `b` and `c`.
    fn splits(_: u32, _: u32) -> Result<Vec<Vec<u8>>, String> {
        Ok(vec![b"a".to_vec(), b"b".to_vec(), b"c".to_vec()])
    }
}

/// Keeps a processor busy. A named function, so that a flame graph has something to show.
#[inline(never)]
fn work_for_ms(ms: i64) {
    let until = host::now_ms() + ms;
    while host::now_ms() < until {
        std::hint::spin_loop();
    }
}

/// Allocates 10 GiB, 16 MiB at a time.
fn ask_for_ten_gib() {
    let held: Vec<Vec<u8>> = (0..640).map(|_| vec![1; 16 << 20]).collect();
    host::log(host::Level::Info, &format!("{} pieces were had", held.len()));
}

#[allow(unconditional_recursion, reason = "the fault that is asked for")]
fn recurse(depth: u64) -> u64 {
    std::hint::black_box(recurse(std::hint::black_box(depth + 1)) + depth)
}

/// A named function, so that a backtrace has something to show.
#[inline(never)]
fn fail_at_record_1000(batch: &[u8]) {
    let number = |at: usize| batch[at..].first_chunk().map_or(0, |bytes| u32::from_le_bytes(*bytes));
    let last_end = number(batch.len() - 4);
    let last_start = if number(ROW_COUNT_AT) > 1 { number(batch.len() - 8) } else { EMPTY_BATCH.len() as u32 };

    // The rows are ascending numbers. A count in memory would not do, since smaller batches in a new instance would pass.
    if last_end - last_start >= "1000".len() as u32 {
        host::report_panic("panicked at record 1000");
        core::arch::wasm32::unreachable();
    }
}

impl operator::Guest for Faulty {
    fn open(context: OpenContext) -> Result<Vec<StateDescriptor>, String> {
        match fault(&context.args) {
            "open-fails" => Err("the operator has a reason".to_owned()),
            "floods-the-state" => Ok(vec![StateDescriptor {
                node: context.operators.first().map_or(0, |operator| operator.node),
                name: "flood".to_owned(),
                fingerprint: "bytes".to_owned(),
                kind: StateKind::Keyed,
                expires: false,
            }]),
            _ => Ok(Vec::new()),
        }
    }

    fn process(node: u32, port: u32, batch: Vec<u8>) -> Result<(), String> {
        match FAULT.get() {
            "panic-at-1000" => fail_at_record_1000(&batch),
            "never-returns" => loop {
                std::hint::spin_loop();
            },
            "slow" => work_for_ms(50),
            "ten-gib" => ask_for_ten_gib(),
            "recurses" => drop(recurse(0)),
            "fetches" => {
                if let Some(url) = URL.take() {
                    host::log(host::Level::Info, &format!("{url}: {}", fetch::get(&url)));
                    host::log(host::Level::Info, &format!("greeting: {:?}", fetch::variable("MILLRACE_GREETING")));
                    host::log(host::Level::Info, &format!("path: {:?}", fetch::variable("PATH")));
                }
            }
            "needs-a-service" => return Err(fetch::get(&URL.take().unwrap_or_default())),
            "returns-an-error" => return Err("record 17 is not to my liking".to_owned()),
            "malformed-batch" => host::emit(node, 0, b"MRB1 and then nothing that makes sense"),
            "truncated-batch" => host::emit(node, 0, &batch[..batch.len() - 1]),
            "unknown-port" => host::emit(node, 7, &batch),
            "unknown-node" => host::emit(99, 0, &batch),
            "unknown-state" => drop(host::get(3, &batch)),
            "counts-too-much" => host::accumulate(&[host::Addition {
                node,
                name: "n".repeat(101),
                added: host::Accumulated::LongCounter(1),
            }]),
            "floods-the-log" => (0..100_000).for_each(|line| host::log(host::Level::Info, &format!("line {line}"))),
            "floods-the-output" => floods::output(node, &batch),
            "floods-the-timers" => floods::timers(node),
            "floods-the-state" => floods::state(),
            _ => (),
        }
        host::emit(node, port, &batch);
        Ok(())
    }

    /// Emits five rows per split, one per call: the split's letter and a row number, which is the offset's length.
    fn poll(node: u32, split: Vec<u8>, mut offset: Vec<u8>, _: u32) -> Result<Polled, String> {
        if FAULT.get() == "rests" {
            return Ok(Polled { offset, status: PollStatus::Idle(600_000) });
        }
        let mut batch = EMPTY_BATCH.to_vec();
        batch[8] = 1;
        batch.extend_from_slice(&[split[0], b'0' + offset.len() as u8]);
        batch[12] = 18;
        batch.extend_from_slice(&18u32.to_le_bytes());
        host::emit(node, 0, &batch);
        offset.push(0);
        let status = if offset.len() == 5 { PollStatus::Finished } else { PollStatus::More };
        Ok(Polled { offset, status })
    }

    fn turn(_: u32, _: u32, _: i64) -> Result<(), String> {
        Ok(())
    }

    fn watermark(_: u32, _: i64) -> Result<(), String> {
        Ok(())
    }

    fn timers(_: u32, _: Clock, _: i64, _: Vec<u8>) -> Result<(), String> {
        Ok(())
    }

    fn pre_barrier() -> Result<(), String> {
        Ok(())
    }

    fn flush() -> Result<(), String> {
        if FAULT.get() == "emit-in-flush" {
            host::emit(1, 0, EMPTY_BATCH);
        }
        Ok(())
    }

    fn finish(_: u32) -> Result<(), String> {
        Ok(())
    }
}
