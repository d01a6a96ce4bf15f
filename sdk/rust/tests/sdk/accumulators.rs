//! Tests accumulators: their totals when instances are discarded, and the errors for invalid use.

use std::time::Duration;

use millrace::prelude::*;
use millrace::testing::{OperatorHarness, PipelineOptions, run_pipeline};
use millrace::{Accumulated, Accumulator};

/// Passes numbers on and counts the odd ones.
struct Odd;

impl ProcessFunction<i64> for Odd {
    type Output = i64;
    type States = (LongCounter, DoubleMaximum);

    fn open(&self, states: &mut States) -> Result<Self::States> {
        Ok((states.accumulator("odd")?, states.accumulator("largest")?))
    }

    fn process(&self, (odd, largest): &Self::States, number: i64, ctx: &mut ProcessContext<i64>) -> Result<()> {
        odd.add(number & 1);
        largest.add(number as f64);
        ctx.collect(number);
        Ok(())
    }
}

/// Sums up by key, and counts the keys.
struct Sums;

impl KeyedProcessFunction<i64, i64> for Sums {
    type Output = i64;
    type States = (ValueState<i64>, LongCounter);

    fn open(&self, states: &mut States) -> Result<Self::States> {
        Ok((states.value("sum")?, states.accumulator("keys")?))
    }

    fn process(&self, (sum, keys): &Self::States, number: i64, ctx: &mut KeyedContext<i64, i64>) -> Result<()> {
        keys.add(i64::from(sum.get().is_none()));
        sum.modify(|sum| *sum = Some(sum.unwrap_or(0) + number));
        ctx.accumulator::<AverageAccumulator>("average")?.add(number as f64);
        Ok(())
    }
}

#[test]
fn what_was_added_is_seen_over_all_instances_and_subtasks() {
    let build = |env: &Environment, _: &Args| {
        env.from_source(FileSource::lines(["in"]), "lines")
            .try_map(|line| line.parse::<i64>())
            .process_function(Odd)
            .key_by(|number| number % 7)
            .process(Sums)
            .map(|sum: i64| sum.to_string())
            .sink_to(FileSink::lines("out"), "rows");
        Ok(())
    };
    for seed in 0..20 {
        let options = PipelineOptions::new().lines("lines", (0..100).map(|number| number.to_string()));
        let options = options.parallelism(1 + (seed % 3) as u32).discard_instances(seed);
        let output = run_pipeline(build, &options).unwrap();
        assert_eq!(output.accumulated("odd"), Some(Accumulated::LongCounter(50)), "seed {seed}");
        assert_eq!(output.accumulated("largest"), Some(Accumulated::DoubleMaximum(99.0)));
        assert_eq!(output.accumulated("keys"), Some(Accumulated::LongCounter(7)));
        assert_eq!(output.accumulated("average"), Some(Accumulated::Average(4950.0, 100)));
        assert_eq!(output.accumulated("nothing"), None);
    }
}

#[test]
fn windows_and_closures_have_them_too() {
    let mut harness = OperatorHarness::new(|numbers: Stream<i64>| {
        numbers
            .process(|number, ctx: &mut ProcessContext<i64>| {
                ctx.accumulator::<DoubleMinimum>("least")?.add(number as f64);
                ctx.accumulator::<DoubleCounter>("halves")?.add(number as f64 / 2.0);
                ctx.collect(number);
                Ok(())
            })
            .key_by_self()
            .window(TumblingEventTimeWindows::of(Duration::from_secs(1)))
            .process(|_, _, numbers, ctx: &mut WindowContext<'_, i64>| {
                ctx.accumulator::<LongCounter>("windows")?.add(1);
                ctx.collect(numbers.into_iter().sum());
                Ok(())
            })
    })
    .unwrap();
    harness.push_batch([(3, 10), (3, 20), (5, 30), (3, 2_000)]).unwrap();
    assert_eq!(harness.accumulated("windows"), None);
    harness.watermark(i64::MAX).unwrap();
    assert_eq!(harness.accumulated("windows"), Some(Accumulated::LongCounter(3)));
    assert_eq!(harness.accumulated("least"), Some(Accumulated::DoubleMinimum(3.0)));
    assert_eq!(harness.accumulated("halves"), Some(Accumulated::DoubleCounter(7.0)));
}

/// Opens an operator that declares the named accumulators and then calls `more`.
fn opened<A: Accumulator>(names: Vec<String>, more: fn(&mut States) -> Result<()>) -> Result<Option<Accumulated>> {
    struct Names<A>(Vec<String>, fn(&mut States) -> Result<()>, std::marker::PhantomData<A>);

    impl<A: Accumulator> ProcessFunction<i64> for Names<A> {
        type Output = i64;
        type States = ();

        fn open(&self, states: &mut States) -> Result<()> {
            self.0.iter().try_for_each(|name| states.accumulator::<A>(name).map(drop))?;
            (self.1)(states)
        }

        fn process(&self, (): &(), _: i64, _: &mut ProcessContext<i64>) -> Result<()> {
            Ok(())
        }
    }

    let last = names.last().cloned().unwrap_or_default();
    let function = move || Names::<A>(names.clone(), more, std::marker::PhantomData);
    let harness = OperatorHarness::new(move |numbers: Stream<i64>| numbers.process_function(function()))?;
    Ok(harness.accumulated(&last))
}

#[test]
fn one_without_additions_is_there_and_too_much_is_refused() {
    let names = |count: usize| (0..count).map(|number| format!("a{number}")).collect::<Vec<_>>();
    assert_eq!(opened::<LongCounter>(names(32), |_| Ok(())).unwrap(), Some(Accumulated::LongCounter(0)));
    let refused = |names, more| opened::<LongCounter>(names, more).unwrap_err().to_string();
    let error = refused(names(33), |_| Ok(()));
    assert!(error.ends_with("accumulator 'a32' exceeds the limit: an operator may have 32"), "{error}");
    assert!(refused(vec!["x".repeat(101)], |_| Ok(())).contains("has a name of 101 bytes"));
    let error = refused(names(1), |states| states.accumulator::<DoubleCounter>("a0").map(drop));
    assert!(error.contains("accumulator 'a0' is used as two kinds"), "{error}");
}
