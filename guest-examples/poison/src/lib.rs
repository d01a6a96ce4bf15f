//! Sums up amounts by user, and fails on the records that ask for it. See the README.

use std::hint::black_box;
use std::time::Duration;

use millrace::prelude::*;

/// Gets the name of a place in the application, and the line that passes it.
pub type Check = fn(&str, &str) -> Result<()>;

fn fail_if_asked(place: &str, line: &str) -> Result<()> {
    match line.split_once('!').filter(|(before, _)| before.ends_with(place)) {
        None => Ok(()),
        Some((_, "trap")) => panic!("a bad record"),
        Some((_, "memory")) => loop {
            black_box(Vec::<u8>::with_capacity(8 << 20).leak());
        },
        Some((_, "loop")) => loop {
            black_box(line);
        },
        Some(_) => Err(Error::msg("a bad record")),
    }
}

fn field(line: &str, at: usize) -> &str {
    line.split(',').nth(at).unwrap_or_default()
}

fn number(line: &str, at: usize) -> i64 {
    field(line, at).parse().unwrap_or_default()
}

struct Total(Check);

impl KeyedProcessFunction<String, String> for Total {
    type Output = String;
    type States = ValueState<i64>;

    fn open(&self, states: &mut States) -> Result<Self::States> {
        states.value("total")
    }

    /// Fails only after it has changed its state, set a timer and emitted the line.
    fn process(&self, total: &Self::States, line: String, ctx: &mut KeyedContext<String, String>) -> Result<()> {
        total.set(total.get().unwrap_or(0) + number(&line, 2));
        ctx.register_event_time_timer(number(&line, 3));
        ctx.collect(line.clone());
        self.0("total", &line)
    }

    fn on_timer(&self, _: &Self::States, _: Clock, at: i64, ctx: &mut KeyedContext<String, String>) -> Result<()> {
        ctx.collect(format!("timer,{},{at}", ctx.key()));
        self.0("timer", ctx.key())
    }
}

struct Sum(Check);

impl AggregateFunction<String> for Sum {
    type Accumulator = i64;
    type Output = i64;

    fn create(&self) -> i64 {
        0
    }

    fn add(&self, sum: &mut i64, line: String) {
        *sum += number(&line, 2);
        assert!(self.0("window", &line).is_ok(), "a bad record");
    }

    fn merge(&self, sum: &mut i64, other: i64) {
        *sum += other;
    }

    fn result(&self, sum: i64) -> i64 {
        sum
    }
}

/// Describes the application. With a check that never fails, it is the repaired release.
pub fn describe(env: &Environment, check: Check) {
    let out = || NativeSink::<Raw>::new("stream").option("name", "out");
    let passing = |place| move |line: String| check(place, &line).map(|()| line);
    let lines = env
        .from_source(NativeSource::<String, Raw>::new("stream").option("name", "in"), "in")
        .try_map(passing("parse"))
        .uid("parse")
        .assign_timestamps_and_watermarks(WatermarkStrategy::bounded_out_of_orderness(0, |line: &String| {
            number(line, 0)
        }));
    lines
        .key_by(|line| field(line, 1).to_owned())
        .process(Total(check))
        .uid("total")
        .try_map(passing("format"))
        .uid("format")
        .sink_to(out(), "lines");
    lines
        .key_by(move |line| {
            assert!(check("key", line).is_ok(), "a bad record");
            field(line, 1).to_owned()
        })
        .window(TumblingEventTimeWindows::of(Duration::from_secs(1)))
        .aggregate_with(Sum(check), |user, window, sum, ctx: &mut WindowContext<'_, String>| {
            ctx.collect(format!("window,{user},{},{sum}", window.start));
            Ok(())
        })
        .uid("window")
        .sink_to(out(), "sums");
    lines
        .filter(|line| field(line, 1) == "pairs")
        .key_by(|_| 0u8)
        .window(GlobalWindows::create())
        .trigger(PurgingTrigger::of(CountTrigger::of(2)))
        .process(move |_, _, pair: Vec<String>, ctx: &mut WindowContext<'_, String>| {
            ctx.collect(pair.join(" "));
            pair.iter().try_for_each(|line| check("pair", line))
        })
        .sink_to(out(), "pairs");
}

/// Reads the stream `in`, and writes the stream `out`.
#[millrace::application]
pub fn build(env: &Environment, _: &Args) -> Result<()> {
    describe(env, fail_if_asked);
    Ok(())
}
