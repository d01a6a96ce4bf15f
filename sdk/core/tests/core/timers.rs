//! Timers in batches fire as they do with one call for each (`PROTOCOL.md`).

use millrace::testing::PipelineOptions;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::{Function, each, list, run};

/// The number of events after which a key sets no more timers.
const EVENTS_MAX: u64 = 60;

/// A timer that a handler sets (`true`) or deletes.
type Change = (&'static str, i64, bool);

/// Returns the changes of a handler, given its key, its time and the number of the key's events.
type Handler = fn(u64, i64, u64) -> Vec<Change>;

/// Counts the events of each key, and emits each timer with that count.
fn handle(call: &Value, handler: Handler) -> Value {
    let mut counts: Vec<u64> = list(&call["keys"]).iter().map(|row| row[1].as_u64().unwrap_or(0)).collect();
    let (mut outputs, mut timers) = (Vec::new(), Vec::new());
    let mut stop_at = i64::MAX;

    for event in list(&call["events"]) {
        let place = event[0].as_u64().unwrap() as usize;
        let key = call["keys"][place][0].as_u64().unwrap();
        if event[3].is_null() {
            timers.push(json!([place, "event", event[1][1], true]));
            outputs.push(json!([]));
            continue;
        }

        let time = event[2].as_i64().unwrap();
        if time >= stop_at {
            break;
        }

        counts[place] += 1;
        outputs.push(json!([[[key, event[3], time, counts[place]]]]));
        for (clock, at, is_set) in handler(key, time, counts[place]) {
            timers.push(json!([place, clock, at, is_set]));
            if event[3] == clock && (is_set || at > time) {
                stop_at = stop_at.min(at);
            }
        }
    }

    let states: Vec<_> = counts.into_iter().enumerate().collect();
    let accumulated = json!([["calls", "count", 1]]);
    json!({"handled": outputs.len(), "states": states, "outputs": outputs, "timers": timers, "accumulated": accumulated})
}

fn change_at_random(key: u64, time: i64, count: u64) -> Vec<Change> {
    let mut random = StdRng::seed_from_u64(key * 1_000_000 + count);
    let changes = if count < EVENTS_MAX { random.random_range(0..4) } else { 0 };
    (0..changes)
        .map(|_| {
            let is_set = random.random_bool(0.4);
            let clock = if !is_set && random.random_bool(0.2) { "processing" } else { "event" };
            (clock, time + random.random_range(-2..12), is_set)
        })
        .collect()
}

/// Returns the rows in their order, and the number of calls. Each record is a key and the time of a timer.
fn fire(process: Function, takes: &[&str], options: &PipelineOptions) -> (Vec<String>, String) {
    let plan = json!({"takes": takes, "steps": [
        {"does": {"source": {"connector": "file", "options": {}, "records": "json"}}, "name": "timers"},
        {"does": {"processKeyed": {"of": {"of": 0, "by": 0}, "function": 1}}},
        {"does": {"sink": {"of": 1, "connector": "file", "options": {}, "records": "json"}}, "name": "rows"},
    ]});
    let key: Function = |records| each(&records, |record| record[0].clone());
    let output = run(&plan, &[key, process], options);
    (output.lines("rows").unwrap(), format!("{:?}", output.accumulated("calls")))
}

#[test]
fn handlers_that_set_and_delete_due_timers_see_the_same_order() {
    let process: Function = |call| handle(&call, change_at_random);
    for seed in 0..6 {
        let mut random = StdRng::seed_from_u64(seed);
        let timers: Vec<[u64; 2]> = (0..200).map(|_| [random.random_range(0..8), random.random_range(0..60)]).collect();
        let options = PipelineOptions::new().json("timers", timers);

        let (single, single_calls) = fire(process, &[], &options);
        let (batched, batched_calls) = fire(process, &["timerBatches"], &options);
        assert_eq!(batched, single, "seed {seed}");
        assert_ne!(batched_calls, single_calls);
    }
}

#[test]
fn a_long_chain_of_timers_continues_in_the_next_call() {
    const LAST: i64 = 5_000;
    let process: Function = |call| handle(&call, |key, time, _| vec![("event", time + 1, key == 0 && time < LAST)]);
    let options = PipelineOptions::new().json("timers", [[0, 1], [1, LAST - 1], [2, LAST + 1]]);

    let (rows, _) = fire(process, &["timerBatches"], &options);
    let times: Vec<i64> =
        rows.iter().map(|row| serde_json::from_str::<Value>(row).unwrap()[2].as_i64().unwrap()).collect();
    assert_eq!(times, (1..LAST).chain(LAST - 1..=LAST + 1).collect::<Vec<_>>());
}
