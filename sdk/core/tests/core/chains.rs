//! Chains, decoded state and the end of the input (`PROTOCOL.md`).

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use millrace::bulk::{Care, set_care};
use millrace::testing::{PipelineHarness, PipelineOptions, run_pipeline};
use millrace::{Args, Environment, Result};
use millrace_core::application;
use millrace_core::layer::Layer;
use millrace_core::settings::{Settings, Test};
use serde_json::{Value, json};

use crate::language::{
    APPEND_ZERO, CHAIN, CHANGE_TWO, COUNT, COUNT_PADDED, FAIL, INCREMENT, IS_EVEN, LAST_DIGIT, Language, Log,
    PADDING_BYTES, SAME, SIZE, TWICE,
};

/// An application whose step 0 is the source `numbers`, and whose last step feeds the sink `rows`.
struct Job {
    plan: Value,
    settings: Settings,
    log: Rc<RefCell<Log>>,
}

impl Job {
    fn new(steps: &[Value]) -> Self {
        let source = json!({"source": {"connector": "file", "options": {}, "records": "json"}});
        let sink = json!({"sink": {"of": steps.len(), "connector": "file", "options": {}, "records": "json"}});
        let mut all = vec![json!({"does": source, "name": "numbers"})];
        all.extend_from_slice(steps);
        all.push(json!({"does": sink, "name": "rows"}));
        Self { plan: json!({"chain": CHAIN, "steps": all}), settings: Settings::default(), log: Rc::default() }
    }

    fn builder(&self) -> impl Fn(&Environment, &Args) -> Result<()> + use<> {
        let (plan, settings, log) = (self.plan.clone(), self.settings.clone(), Rc::clone(&self.log));
        move |env, args| {
            let (plan, settings, log) = (plan.clone(), settings.clone(), Rc::clone(&log));
            let layer: Rc<dyn Layer> = Rc::new(Language { plan, settings, log, entries: RefCell::default() });
            application::build(&layer, env, args)
        }
    }

    fn run(&self, options: PipelineOptions, numbers: impl IntoIterator<Item = u64>) -> Result<Vec<String>> {
        run_pipeline(self.builder(), &options.json("numbers", numbers))?.sorted_lines("rows")
    }

    fn chains(&self) -> Vec<String> {
        self.log.borrow().chains.iter().cloned().collect::<BTreeSet<_>>().into_iter().collect()
    }
}

fn step(kind: &str, of: usize, function: u32) -> Value {
    json!({"does": {kind: {"of": of, "function": function}}})
}

fn timestamps(of: usize) -> Value {
    json!({"does": {"timestamps": {"of": of, "function": SAME, "delayMs": 0}}})
}

fn window_sizes(of: usize, windows: &Value) -> Value {
    let window = json!({"of": {"of": of, "by": LAST_DIGIT}, "windows": windows, "function": SIZE});
    json!({"does": {"window": window}, "startsChain": true})
}

fn counts(by: u32, function: u32) -> Value {
    json!({"does": {"processKeyed": {"of": {"of": 0, "by": by}, "function": function}}, "startsChain": true, "hasEnd": true})
}

/// Returns options that must not change any result. Discarding instances also divides chains at random.
fn variations() -> impl Iterator<Item = PipelineOptions> {
    [1, 7, 1_000].into_iter().flat_map(|rows| crate::options().map(|options| options.rows_per_batch(rows)))
}

#[test]
fn the_functions_between_two_exchanges_share_a_call() {
    let windows = window_sizes(3, &json!({"tumbling": {"sizeMs": 100}}));
    let steps =
        [step("flatMap", 0, TWICE), timestamps(1), step("filter", 2, IS_EVEN), windows, step("map", 4, INCREMENT)];
    for options in variations() {
        assert_eq!(Job::new(&steps).run(options, 0..200).unwrap(), ["21"; 10]);
    }

    let job = Job::new(&steps);
    job.run(PipelineOptions::new(), 0..200).unwrap();
    assert_eq!(job.chains(), ["flatMap timestamps filter key", "map"]);
}

#[test]
fn a_record_that_the_chain_drops_still_advances_the_watermark() {
    let windows = window_sizes(2, &json!({"tumbling": {"sizeMs": 100}}));
    let job = Job::new(&[timestamps(0), step("filter", 1, IS_EVEN), windows]);
    let mut harness = PipelineHarness::new(job.builder(), &PipelineOptions::new()).unwrap();
    harness.push("numbers", b"2", None).unwrap();
    assert!(harness.take_lines("rows").unwrap().is_empty());

    harness.push("numbers", b"101", None).unwrap();
    assert_eq!(harness.take_lines("rows").unwrap(), ["1"]);
}

#[test]
fn a_chain_ends_at_a_fork_and_before_a_second_flat_map_or_timestamp_function() {
    let union = json!({"does": {"union": {"of": [2, 3]}}});
    let forked = Job::new(&[step("map", 0, INCREMENT), step("filter", 1, IS_EVEN), step("flatMap", 1, TWICE), union]);
    assert_eq!(forked.run(PipelineOptions::new(), [1, 2]).unwrap(), ["2", "2", "2", "3", "3"]);
    assert_eq!(forked.chains(), ["filter", "flatMap", "map"]);

    let repeated = Job::new(&[step("flatMap", 0, TWICE), step("flatMap", 1, TWICE), timestamps(2), timestamps(3)]);
    assert_eq!(repeated.run(PipelineOptions::new(), [1]).unwrap(), ["1"; 4]);
    assert_eq!(repeated.chains(), ["flatMap", "flatMap timestamps", "timestamps"]);
}

#[test]
fn a_record_that_a_filter_has_changed_replaces_the_input() {
    for edition in [None, Some(2027)] {
        let mut job = Job::new(&[step("filter", 0, CHANGE_TWO)]);
        job.settings.edition = edition;
        assert_eq!(job.run(PipelineOptions::new(), [1, 2, 3]).unwrap(), ["1", "20", "3"]);
    }
}

#[test]
fn a_failure_names_the_operator_of_its_step() {
    for first in [step("map", 0, SAME), counts(SAME, COUNT)] {
        let job = Job::new(&[first, step("filter", 1, FAIL), step("map", 2, SAME)]);
        let error = job.run(PipelineOptions::new(), [1]).unwrap_err().to_string();
        assert!(error.ends_with("operator 'Filter': no good"), "{error}");
    }
}

#[test]
fn a_hot_state_is_decoded_once_and_encoded_after_each_call_only_if_it_can_expire() {
    for (ttl_ms, encoded_states) in [(None, 20), (Some(1_000_000), 500)] {
        let mut counts = counts(LAST_DIGIT, COUNT);
        counts["does"]["processKeyed"]["ttlMs"] = json!(ttl_ms);
        let job = Job::new(&[counts]);
        assert_eq!(job.run(PipelineOptions::new().rows_per_batch(1), 0..500).unwrap(), ["50"; 10]);
        assert_eq!(job.log.borrow().decoded_states, 10);
        assert_eq!(job.log.borrow().encoded_states, encoded_states);
    }
}

#[test]
fn a_decoded_state_expires_also_when_the_cache_is_full() {
    // The padding fills the cache with the first rounds' expired entries.
    let mut counts = counts(SAME, COUNT_PADDED);
    counts["does"]["processKeyed"]["ttlMs"] = json!(100);
    let mut harness = PipelineHarness::new(Job::new(&[counts]).builder(), &PipelineOptions::new()).unwrap();

    let mut now_ms = 0;
    for gap_ms in [100; 8].into_iter().chain([99, 99]) {
        now_ms += gap_ms;
        harness.set_processing_time(now_ms).unwrap();
        for key in ["1", "2", "3", "1"] {
            harness.push("numbers", key, None).unwrap();
        }
    }

    harness.watermark(i64::MAX).unwrap();
    let mut rows = harness.take_lines("rows").unwrap();
    rows.sort();
    assert_eq!(rows, ["3", "3", "6"]);
}

#[test]
fn a_job_that_skips_failed_records_encodes_states_after_each_batch() {
    for (care, encoded_states) in [(Care::Skipping, 100), (Care::None, 10)] {
        set_care(care);
        let job = Job::new(&[counts(LAST_DIGIT, COUNT)]);
        assert_eq!(job.run(PipelineOptions::new().rows_per_batch(1), 0..100).unwrap(), ["10"; 10]);
        assert_eq!(job.log.borrow().encoded_states, encoded_states);
    }
}

#[test]
fn decoded_state_survives_flushes_and_discarded_instances() {
    for options in variations() {
        let job = Job::new(&[counts(LAST_DIGIT, COUNT), step("map", 1, INCREMENT)]);
        assert_eq!(job.run(options, 0..500).unwrap(), ["51"; 10]);
    }
}

#[test]
fn states_that_outgrow_the_cache_are_evicted_without_loss() {
    let job = Job::new(&[counts(SAME, COUNT_PADDED)]);
    let numbers = (0..100).flat_map(|key| [key; 40]).chain(0..100);
    assert_eq!(job.run(PipelineOptions::new().rows_per_batch(200), numbers).unwrap(), ["41"; 100]);
    assert!(job.log.borrow().entries_max * PADDING_BYTES < 8 << 20);

    // These states grow all at once, so the cache is emptied.
    let job = Job::new(&[counts(SAME, COUNT_PADDED)]);
    let numbers = (0..700).map(|number| number % 70);
    assert_eq!(job.run(PipelineOptions::new().rows_per_batch(350), numbers).unwrap(), ["10"; 70]);
    assert!(job.log.borrow().decoded_states >= 140);
}

#[test]
fn records_from_the_end_of_the_input_reach_later_windows() {
    let mut ending = step("process", 0, APPEND_ZERO);
    ending["startsChain"] = json!(true);
    ending["hasEnd"] = json!(true);
    let job = Job::new(&[ending, window_sizes(1, &json!({"endOfInput": {}}))]);
    assert_eq!(job.run(PipelineOptions::new(), [10, 20]).unwrap(), ["3"]);
}

#[test]
fn only_tests_in_edition_2027_have_checks_that_can_fail() {
    let cases = [(None, true, [false, false]), (Some(2027), false, [false, false]), (Some(2027), true, [true, true])];
    for (edition, is_test, expected) in cases {
        let mut job = Job::new(&[step("filter", 0, IS_EVEN)]);
        job.settings = Settings { edition, test: is_test.then(Test::default), ..Settings::default() };
        job.run(PipelineOptions::new().rows_per_batch(100), 0..200).unwrap();
        assert_eq!(job.log.borrow().checks, expected);
    }
}

#[test]
fn edition_2027_does_not_encode_records_between_two_flat_maps() {
    let mut job = Job::new(&[step("flatMap", 0, TWICE), step("flatMap", 1, TWICE)]);
    job.settings.edition = Some(2027);

    for options in variations() {
        assert_eq!(job.run(options.with_whole_chains(), [1]).unwrap(), ["1"; 4]);
    }
    assert_eq!(job.chains(), ["flatMap flatMap"]);
}
