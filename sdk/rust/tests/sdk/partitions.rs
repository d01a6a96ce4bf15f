//! Partitioning for readers without keys, count windows, `min_by`, `on_open`, and a test that moves on step by step.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;

use millrace::prelude::*;
use millrace::testing::{OperatorHarness, PipelineHarness, PipelineOptions, run_pipeline};

/// Returns the subtask that has got each number, in the order of the numbers.
fn subtasks(parallelism: u32, partition: fn(Stream<u32>) -> Stream<u32>) -> Result<Vec<u32>> {
    let builder = move |env: &Environment, _: &Args| {
        let subtask = Rc::new(Cell::new(u32::MAX));
        let own = Rc::clone(&subtask);
        partition(env.from_source(FileSource::lines(["in"]), "in").try_map(|line| line.parse::<u32>()))
            .map(move |number| format!("{number:03} {}", own.get()))
            .on_open(move |opened| {
                subtask.set(opened.index);
                Ok(())
            })
            .set_parallelism(parallelism)
            .sink_to(FileSink::lines("out"), "out");
        Ok(())
    };
    let options =
        PipelineOptions::new().parallelism(2).discard_instances(5).lines("in", (0..200).map(|it| it.to_string()));
    run_pipeline(builder, &options)?.sorted_lines("out")?.iter().map(|row| Ok(row[4..].parse()?)).collect()
}

#[test]
fn one_subtask_of_the_reader_gets_all_records_of_a_key() {
    let found = subtasks(5, |numbers| numbers.key_by(|number| number % 20).partitioned()).unwrap();
    assert_eq!(found, found[..20].repeat(10));
    assert!(BTreeSet::from_iter(found).len() > 2);
}

#[test]
fn a_partitioner_chooses_the_subtask() {
    for parallelism in [1, 2, 7, 100] {
        let found = subtasks(parallelism, |numbers| numbers.partition_custom(|number, count| number % count)).unwrap();
        assert_eq!(found, Vec::from_iter((0..200).map(|number| number % parallelism)));
    }
    let error = subtasks(3, |numbers| numbers.partition_custom(|_, count| count)).unwrap_err();
    assert!(error.to_string().contains("subtask 3: choose one from 0 to 2"), "{error}");
}

#[test]
fn a_count_window_slides() {
    for (size, slide, expected) in
        [(3, 2, vec![vec![1, 2], vec![2, 3, 4], vec![4, 5, 6]]), (1, 3, vec![vec![3], vec![6]])]
    {
        let mut harness = OperatorHarness::new(move |numbers: Stream<u8>| {
            numbers.key_by(|_| ()).count_window(size, slide, |records, ctx| {
                ctx.collect(records.to_vec());
                Ok(())
            })
        })
        .unwrap();
        for number in 1..8 {
            harness.push(number).unwrap();
            harness.discard_instance().unwrap();
        }
        assert_eq!(harness.take_outputs().unwrap(), expected);
    }
}

#[test]
fn a_test_moves_time_and_sees_state_and_timers() {
    let builder = |env: &Environment, _: &Args| {
        let words = env.from_source(FileSource::lines(["in"]), "in").key_by(|word| word.len() as u8);
        words.min_by(|word| word.chars().next()).uid("least").sink_to(FileSink::lines("out"), "least");
        let windows = words.window(TumblingEventTimeWindows::of(std::time::Duration::from_millis(10)));
        windows.max_by(|word| word.chars().next()).uid("most").sink_to(FileSink::lines("out"), "most");
        Ok(())
    };
    let mut harness = PipelineHarness::new(builder, &PipelineOptions::new()).unwrap();
    for word in ["be", "by", "to", "at", "ta"] {
        harness.push("in", word, Some(3)).unwrap();
    }
    assert_eq!(harness.take_lines("least").unwrap(), ["be", "be", "be", "at", "at"]);
    let (least, timers) = (harness.state().unwrap().remove(0), harness.timers().unwrap());
    assert_eq!((&*least.uid, least.key.as_deref(), &*least.value), ("least", Some("2"), "\"at\""));
    assert_eq!(Vec::from_iter(timers.iter().map(|it| (&*it.uid, &*it.key, it.time_ms))), [("most", "2", 9)]);
    harness.watermark(9).unwrap();
    assert_eq!((harness.take_lines("most").unwrap(), harness.timers().unwrap()), (vec!["to".to_owned()], vec![]));
}
