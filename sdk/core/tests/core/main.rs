//! Tests the core natively, with a layer whose functions are Rust closures on JSON.
#![allow(clippy::unwrap_used, reason = "tests")]

mod chains;
mod language;
mod timers;

use std::rc::Rc;

use millrace::graph::Partitioning;
use millrace::testing::{PipelineOptions, PipelineOutput, run_pipeline};
use millrace_core::application;
use millrace_core::layer::Layer;
use serde_json::{Value, json};

/// A function, from JSON to JSON.
type Function = fn(Value) -> Value;

/// An application with a fixed plan.
struct Written {
    plan: Value,
    functions: Vec<Function>,
}

impl Layer for Written {
    fn build(&self, _: &str) -> Result<String, String> {
        Ok(self.plan.to_string())
    }

    fn call(&self, function: u32, input: &str) -> Result<String, String> {
        Ok(self.functions[function as usize](serde_json::from_str(input).unwrap()).to_string())
    }
}

fn run(plan: &Value, functions: &[Function], options: &PipelineOptions) -> PipelineOutput {
    let plan = plan.clone();
    let functions = functions.to_vec();
    let builder = move |env: &millrace::Environment, args: &millrace::Args| {
        let layer: Rc<dyn Layer> = Rc::new(Written { plan: plan.clone(), functions: functions.clone() });
        application::build(&layer, env, args)
    };
    run_pipeline(builder, options).unwrap()
}

fn list(value: &Value) -> &Vec<Value> {
    value.as_array().unwrap()
}

fn each(input: &Value, function: impl Fn(&Value) -> Value) -> Value {
    list(input).iter().map(function).collect()
}

fn split(records: Value) -> Value {
    each(&records, |line| line.as_str().unwrap().split_whitespace().collect())
}

fn count(folded: Value) -> Value {
    let records = list(&folded[1]).len() as u64;
    json!(folded[0].as_u64().unwrap_or(0) + records)
}

/// Emits `word,count` for each window that has ended.
fn counted(windows: Value) -> Value {
    let outputs = each(&windows, |window| {
        let total = count(json!([window[2], window[3]]));
        json!([[format!("{},{total}", window[0].as_str().unwrap())]])
    });
    json!({ "outputs": outputs })
}

/// Returns options for two runs: one keeps its instances, the other discards them.
fn options() -> [PipelineOptions; 2] {
    [PipelineOptions::new(), PipelineOptions::new().parallelism(3).discard_instances(7)]
}

#[test]
fn words_are_counted() {
    let plan = json!({"steps": [
        {"does": {"source": {"connector": "file", "options": {"paths": ["in"]}, "records": "text"}}, "name": "lines"},
        {"does": {"flatMap": {"of": 0, "function": 0}}, "uid": "split"},
        {"does": {"window": {"of": {"of": 1}, "windows": {"endOfInput": {}}, "fold": 1, "function": 2}}, "uid": "count"},
        {"does": {"sink": {"of": 2, "connector": "file", "options": {"path": "out"}, "records": "text"}}, "name": "rows"},
    ]});
    let many = "to ".repeat(600);
    for options in options() {
        let options = options.lines("lines", ["to be or not", "to \"be\"", &many]);
        let output = run(&plan, &[split, count, counted], &options);
        assert_eq!(output.sorted_lines("rows").unwrap(), ["\"be\",1", "be,1", "not,1", "or,1", "to,602"]);
    }
}

/// State is found by its uid in later versions of an application.
#[test]
fn uids_are_those_of_the_operators_that_have_the_state() {
    let source = json!({"connector": "file", "options": {"columns": ["a"]}, "records": "csv"});
    for windows in [json!({"endOfInput": {}}), json!({"tumbling": {"sizeMs": 1}})] {
        let plan = json!({"steps": [
            {"does": {"source": source}, "uid": "read"},
            {"does": {"window": {"of": {"of": 0}, "windows": windows, "function": 0}}, "uid": "count"},
        ]});
        let builder = move |env: &millrace::Environment, args: &millrace::Args| {
            let layer: Rc<dyn Layer> = Rc::new(Written { plan, functions: Vec::new() });
            application::build(&layer, env, args)
        };
        let program = millrace::Program::build(builder, &[], 1).unwrap();
        let graph = program.graph();
        let keyed = graph.edges.iter().find(|edge| edge.partitioning == Partitioning::Hash).unwrap();
        assert_eq!((graph.nodes[0].uid.as_str(), graph.nodes[keyed.target as usize].uid.as_str()), ("read", "count"));
    }
}

#[test]
fn states_and_timers_belong_to_keys() {
    /// Counts records of each key, and emits the count when its timer fires at the end.
    fn process(call: Value) -> Value {
        let mut states: Vec<Value> = each(&call["keys"], |key| key[1].clone()).as_array().unwrap().clone();
        let mut outputs = Vec::new();
        let mut timers = Vec::new();
        for event in list(&call["events"]) {
            let place = event[0].as_u64().unwrap() as usize;
            if event[3] == "event" {
                outputs.push(json!([[[call["keys"][place][0], states[place], event[2]]]]));
                states[place] = Value::Null;
                continue;
            }
            if states[place].is_null() {
                timers.push(json!([place, "event", 1_000, true]));
            }
            states[place] = json!(states[place].as_u64().unwrap_or(0) + 1);
            outputs.push(json!([]));
        }
        let states: Vec<_> = states.into_iter().enumerate().collect();
        json!({"states": states, "outputs": outputs, "timers": timers, "accumulated": [["seen", "count", 1]]})
    }
    let plan = json!({"steps": [
        {"does": {"source": {"connector": "file", "options": {}, "records": "json"}}, "name": "numbers"},
        {"does": {"processKeyed": {"of": {"of": 0, "by": 0}, "function": 1}}},
        {"does": {"sink": {"of": 1, "connector": "file", "options": {}, "records": "json"}}, "name": "rows"},
    ]});
    let parity: Function = |records| each(&records, |number| json!(number.as_u64().unwrap() % 2));
    for options in options() {
        let output = run(&plan, &[parity, process], &options.json("numbers", 0..101));
        assert_eq!(output.sorted_lines("rows").unwrap(), ["[0,51,1000]", "[1,50,1000]"]);
        assert!(output.accumulated("seen").is_some());
    }
}

#[test]
fn windows_fold_or_keep_their_records() {
    let time: Function = |records| each(&records, |record| record["at"].clone());
    let key: Function = |records| each(&records, |record| record["of"].clone());
    /// Emits each window's key, start and number of records.
    fn sized(windows: Value) -> Value {
        let total = |window: &Value| window[2].as_u64().unwrap_or(0) + list(&window[3]).len() as u64;
        json!({"outputs": each(&windows, |window| json!([[[window[0], window[1][0], total(window)]]]))})
    }
    let sliding = ["[\"a\",-500,2]", "[\"a\",0,3]", "[\"a\",1000,1]", "[\"a\",500,2]", "[\"b\",0,1]", "[\"b\",500,1]"];
    let cases = [
        (json!({"tumbling": {"sizeMs": 1_000}}), vec!["[\"a\",0,3]", "[\"a\",1000,1]", "[\"b\",0,1]"]),
        (json!({"sliding": {"sizeMs": 1_000, "slideMs": 500}}), sliding.to_vec()),
        (json!({"session": {"gapMs": 300}}), vec!["[\"a\",100,3]", "[\"a\",1000,1]", "[\"b\",900,1]"]),
    ];
    let rows =
        [("a", 100), ("a", 300), ("a", 500), ("b", 900), ("a", 1_000)].map(|(of, at)| json!({"of": of, "at": at}));
    for (windows, expected) in cases {
        for fold in [None, Some(2)] {
            let plan = json!({"steps": [
                {"does": {"source": {"connector": "file", "options": {}, "records": "json"}}, "name": "events"},
                {"does": {"timestamps": {"of": 0, "function": 0, "delayMs": 0, "idleMs": null}}},
                {"does": {"window": {"of": {"of": 1, "by": 1}, "windows": windows, "fold": fold, "function": 3}}},
                {"does": {"sink": {"of": 2, "connector": "file", "options": {}, "records": "json"}}, "name": "rows"},
            ]});
            for options in options() {
                let output = run(&plan, &[time, key, count, sized], &options.json("events", rows.clone()));
                assert_eq!(output.sorted_lines("rows").unwrap(), expected, "{windows} {fold:?}");
            }
        }
    }
}

#[test]
fn streams_are_joined_by_window_and_by_interval() {
    let time: Function = |records| each(&records, |record| record[1].clone());
    let key: Function = |records| each(&records, |record| record[0].clone());
    /// Emits each window's key and start, and the timestamps of both streams' records.
    fn grouped(windows: Value) -> Value {
        let times = |records: &Value| each(records, |record| record[1].clone());
        let row = |window: &Value| json!([[[window[0], window[1][0], times(&window[2]), times(&window[3])]]]);
        json!({"outputs": each(&windows, row)})
    }
    let pair: Function = |pairs| each(&pairs, |pair| json!([pair[0][0], pair[0][1], pair[1][1]]));
    let source = json!({"source": {"connector": "file", "options": {}, "records": "json"}});
    let (of, with) = (json!({"of": 2, "by": 1}), json!({"of": 3, "by": 1}));
    let tumbling = json!({"tumbling": {"sizeMs": 1_000}});
    let cases = [
        (
            json!({"coGroup": {"of": of, "with": with, "windows": tumbling, "function": 2}}),
            vec!["[\"a\",0,[100,900],[500]]", "[\"a\",1000,[],[1200]]", "[\"b\",0,[400],[]]"],
        ),
        (
            json!({"coGroup": {"of": of, "with": with, "windows": {"endOfInput": {}}, "function": 2}}),
            vec!["[\"a\",null,[100,900],[500,1200]]", "[\"b\",null,[400],[]]"],
        ),
        (
            json!({"intervalJoin": {"of": of, "with": with, "fromMs": 0, "toMs": 400, "function": 3}}),
            vec!["[\"a\",100,500]", "[\"a\",900,1200]"],
        ),
    ];
    for (join, expected) in cases {
        let plan = json!({"steps": [
            {"does": source, "name": "orders"},
            {"does": source, "name": "payments"},
            {"does": {"timestamps": {"of": 0, "function": 0, "delayMs": 0, "idleMs": null}}},
            {"does": {"timestamps": {"of": 1, "function": 0, "delayMs": 0, "idleMs": null}}},
            {"does": join, "uid": "join"},
            {"does": {"sink": {"of": 4, "connector": "file", "options": {}, "records": "json"}}, "name": "rows"},
        ]});
        for options in options() {
            let options = options.json("orders", [("a", 100), ("b", 400), ("a", 900)]);
            let options = options.json("payments", [("a", 500), ("a", 1_200)]);
            let output = run(&plan, &[time, key, grouped, pair], &options);
            assert_eq!(output.sorted_lines("rows").unwrap(), expected, "{join}");
        }
    }
}

#[test]
fn a_kafka_source_skips_what_is_not_text_also_before_a_union() {
    let source = json!({"connector": "kafka", "options": {"undecodable": "skip"}, "records": "text"});
    let plan = json!({"steps": [
        {"does": {"source": source}, "name": "one"},
        {"does": {"source": source}, "name": "other"},
        {"does": {"union": {"of": [0, 1]}}},
        {"does": {"flatMap": {"of": 2, "function": 0}}},
        {"does": {"sink": {"of": 3, "connector": "file", "options": {"path": "out"}, "records": "text"}}, "name": "rows"},
    ]});
    for options in options() {
        let options = options.input("one", [&b"a b"[..], b"\xff", b"c"]).input("other", [&b"\xc3"[..], b"d"]);
        assert_eq!(run(&plan, &[split], &options).sorted_lines("rows").unwrap(), ["a", "b", "c", "d"]);
    }
}
