//! The program adapter gives the same windows and timers as the Rust SDK. A closure stands in for the program.

use std::rc::Rc;
use std::time::Duration;

use millrace::prelude::*;
use millrace::testing::{PipelineOptions, run_pipeline};
use millrace_core::programs::{self, Launcher};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

const SEEDS: u64 = 4;
const DELAY_MS: i64 = 20;

/// A key and a timestamp.
type Event = (i64, i64);

/// Returns events that are out of order, some by more than the watermark's delay.
fn events(seed: u64) -> Vec<Value> {
    let mut random = StdRng::seed_from_u64(seed);
    (0..300)
        .map(|step| json!({ "k": random.random_range(0..5), "at": step * 3 - 100 - random.random_range(0..45) }))
        .collect()
}

fn number(value: &Value) -> i64 {
    value.as_i64().unwrap_or_default()
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn run_program(options: &str, answer: fn(&Value) -> Value, pipeline: PipelineOptions) -> Result<Vec<String>> {
    let launcher: Launcher = Rc::new(move |_, input, _| {
        let calls = serde_json::Deserializer::from_slice(input).into_iter().map(Result::unwrap);
        calls.flat_map(|call| format!("{}\n", answer(&call)).into_bytes()).collect()
    });
    run_with(options, launcher, pipeline)
}

fn run_with(options: &str, launcher: Launcher, pipeline: PipelineOptions) -> Result<Vec<String>> {
    let step = json!({
        "name": "test", "uid": "test", "options": options.split_whitespace().collect::<Vec<_>>(), "function": "",
        "writesJson": false, "writesLines": true, "hasWatermarks": false, "firstNode": 1, "secondNode": 3,
    });

    let pipeline = pipeline.args([format!("--step={step}")]);
    run_pipeline(move |env, args| programs::build(&launcher, env, args), &pipeline)?.sorted_lines("Output")
}

fn run_sdk(
    operators: fn(KeyedStream<i64, Event>) -> Stream<String>,
    pipeline: &PipelineOptions,
) -> Result<Vec<String>> {
    let build = move |env: &Environment, _: &Args| {
        let keyed = env
            .from_source(NativeSource::<String, Raw>::new("test"), "Input")
            .try_map(|line| serde_json::from_str(&line).map(|event: Value| (number(&event["k"]), number(&event["at"]))))
            .assign_timestamps_and_watermarks(WatermarkStrategy::bounded_out_of_orderness(DELAY_MS, |it: &Event| it.1))
            .key_by(|event| event.0);
        operators(keyed).sink_to(NativeSink::<Raw>::new("test"), "Output");
        Ok(())
    };
    run_pipeline(build, pipeline)?.sorted_lines("Output")
}

fn compare(
    options: &str,
    answer: fn(&Value) -> Value,
    operators: fn(KeyedStream<i64, Event>) -> Stream<String>,
) -> Result<()> {
    for seed in 0..SEEDS {
        for (rows, batch_size) in [(1, 1000), (7, 2), (64, 1), (64, 1000), (1000, 13), (1000, 1000)] {
            let parallelism = 1 + seed as u32 % 2;
            let pipeline =
                || PipelineOptions::new().parallelism(parallelism).rows_per_batch(rows).json("Input", events(seed));
            let expected = run_sdk(operators, &pipeline())?;
            assert!(expected.len() > 20);

            let options = format!("--key k --time at --max-delay {DELAY_MS}ms --batch-size {batch_size} {options}");
            // Discarding also cuts larger batches, which would change which records are late.
            let pipeline = if rows == 1 { pipeline().discard_instances(seed).rows_per_batch(1) } else { pipeline() };
            let found = run_program(&options, answer, pipeline)?;
            assert_eq!(found, expected, "seed {seed}, {rows} rows in a batch, {options}");
        }
    }
    Ok(())
}

fn list_window(call: &Value) -> Value {
    let times: Vec<i64> = items(&call["records"]).iter().map(|record| number(&record["at"])).collect();
    json!({ "emit": [format!("{} {} {} {times:?}", call["key"], call["window"]["start"], call["window"]["end"])] })
}

fn list_windows(
    keyed: &KeyedStream<i64, Event>,
    windows: impl WindowAssigner<Event, Window = TimeWindow>,
) -> Stream<String> {
    keyed.window(windows).process(|key, window, events, out| {
        let times: Vec<i64> = events.iter().map(|event| event.1).collect();
        out.collect(format!("{key} {} {} {times:?}", window.start, window.end));
        Ok(())
    })
}

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

#[test]
fn tumbling_windows_equal_the_sdks() -> Result<()> {
    compare("--window tumbling:50ms", list_window, |keyed| list_windows(&keyed, TumblingEventTimeWindows::of(ms(50))))
}

#[test]
fn sliding_windows_equal_the_sdks() -> Result<()> {
    compare("--window sliding:50ms:20ms", list_window, |keyed| {
        list_windows(&keyed, SlidingEventTimeWindows::of(ms(50), ms(20)))
    })
}

#[test]
fn session_windows_equal_the_sdks() -> Result<()> {
    compare("--window session:15ms", list_window, |keyed| {
        list_windows(&keyed, EventTimeSessionWindows::with_gap(ms(15)))
    })
}

/// Each record sets a timer. Some timers set or delete others nearby. The state depends on the order of all of these.
struct Timers;

fn next_state(state: i64, time: i64) -> i64 {
    (state * 31 + time).rem_euclid(1_000_003)
}

/// Returns the timers that a timer deletes, and the one that it sets.
fn timer_changes(time: i64) -> (Vec<i64>, Option<i64>) {
    match time.rem_euclid(20) {
        0 => ((time + 1..time + 25).collect(), None),
        1 => (Vec::new(), Some(time + 2)),
        2 => (Vec::new(), Some(time - 7)),
        _ => (Vec::new(), None),
    }
}

impl KeyedProcessFunction<i64, Event> for Timers {
    type Output = String;
    type States = ValueState<i64>;

    fn open(&self, states: &mut States) -> Result<Self::States> {
        states.value("state")
    }

    fn process(&self, state: &Self::States, (_, at): Event, context: &mut KeyedContext<i64, String>) -> Result<()> {
        state.set(next_state(state.get().unwrap_or_default(), at));
        context.register_event_time_timer(at + 30);
        Ok(())
    }

    fn on_timer(
        &self,
        state: &Self::States,
        _: Clock,
        time: i64,
        context: &mut KeyedContext<i64, String>,
    ) -> Result<()> {
        let (deleted, set) = timer_changes(time);
        deleted.into_iter().for_each(|time| context.delete_event_time_timer(time));
        set.into_iter().for_each(|time| context.register_event_time_timer(time));

        let next = next_state(state.get().unwrap_or_default(), time);
        state.set(next);
        context.collect(format!("{} {time} {next}", context.key()));
        Ok(())
    }
}

fn answer_with_timers(call: &Value) -> Value {
    let state = number(&call["state"]);
    let Some(time) = call["timer"].as_i64() else {
        let times = items(&call["times"]).iter().map(number);
        return json!({ "state": times.clone().fold(state, next_state), "timers": times.map(|at| at + 30).collect::<Value>() });
    };

    let (deleted, set) = timer_changes(time);
    let next = next_state(state, time);
    json!({ "state": next, "cancel": deleted, "timers": set.as_slice(), "emit": [format!("{} {time} {next}", call["key"])] })
}

#[test]
fn timers_equal_the_sdks() -> Result<()> {
    compare("", answer_with_timers, |keyed| keyed.process(Timers))
}

/// Returns the answer that the call's record contains, and emits the state unless that answer emits something else.
fn dictated(call: &Value) -> Value {
    let mut answer = call["records"][0]["answer"].clone();
    if let Some(fields) = answer.as_object_mut() {
        fields.entry("emit").or_insert_with(|| json!([call["state"]]));
    }
    answer
}

fn run_dictated(options: &str, answers: &[Value]) -> Result<Vec<String>> {
    let records = answers.iter().map(|answer| format!("{:#}", json!({ "k": 1, "answer": answer })));
    run_program(options, dictated, PipelineOptions::new().parallelism(1).rows_per_batch(1).lines("Input", records))
}

#[test]
fn null_deletes_the_state_and_an_absent_field_keeps_it() -> Result<()> {
    let answers = json!([{ "state": [1], "emit": {} }, { "emit": null }, { "state": null }, { "state": "a" }, {}]);
    assert_eq!(run_dictated("--key k", items(&answers))?, ["[1]", "a", "null"]);
    Ok(())
}

#[test]
fn mistakes_in_options_and_answers_are_named() {
    for (options, answer, expected) in [
        ("--key k", json!([1, []]), "expected a JSON object"),
        ("--key k", json!({ "stat": 1 }), "unknown field `stat`"),
        ("--key k", json!({ "emit": "a" }), "expected a list"),
        ("--key k", json!({ "emit": { "a": 1 } }), "expected a list"),
        ("--key k", json!({ "emit": ["a\nb"] }), "would become two records"),
        ("--key k", json!({ "times": [1, 2] }), "as long as `emit`"),
        ("--key k", json!({ "timers": [1] }), "--time or --processing-time"),
        ("--key k --time k", json!({ "timers": [1.5] }), "whole number"),
        ("--key user", json!({}), "no field 'user'"),
        ("--key k --time @record", json!({}), "no timestamp"),
        ("--key k --window tumbling:1s", json!({}), "needs a clock"),
        ("--time k --window tumbling:60", json!({}), "ms, s, min, h or d"),
        ("--time k --window session:0s", json!({}), "at least 1ms"),
        ("--key k --binary-out", json!({ "emit": ["?"] }), "not base64"),
        ("--key k --binary-out", json!({ "emit": ["Cg=="] }), "would become two records"),
        ("--protocol 2", json!({}), "only --protocol 1"),
        ("-v", json!({}), "after `--`"),
    ] {
        let error = run_dictated(options, &[answer]).unwrap_err().to_string();
        assert!(error.contains(expected), "{options}: {error}");
    }
}

#[test]
fn one_run_answers_a_whole_batch_of_calls_or_windows() -> Result<()> {
    // Answers each call with the number of calls in its run.
    let launcher: Launcher = Rc::new(|_, input, _| {
        let calls = input.iter().filter(|byte| **byte == b'\n').count();
        format!("{{\"emit\":[{calls}]}}\n").repeat(calls).into_bytes()
    });

    for options in ["--calls", "--key k --time k --window tumbling:1s"] {
        let records = (0..300).map(|key| json!({ "k": key }));
        let pipeline = PipelineOptions::new().parallelism(1).rows_per_batch(300).json("Input", records);
        assert_eq!(run_with(options, Rc::clone(&launcher), pipeline)?, ["300"; 300], "{options}");
    }
    Ok(())
}
