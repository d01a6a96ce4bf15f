//! Tests that no record is lost, despite late records, discarded instances and restores. Each record appears in a
//! result or in the late output, and in neither twice.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use millrace::prelude::*;
use millrace::testing::OperatorHarness;
use proptest::prelude::*;

/// A key, and the numbers of the records that were reduced to this item.
type Item = (u8, Vec<u32>);

#[derive(Clone, Debug, PartialEq, Data)]
struct Row {
    /// The window's bounds. Both are `i64::MAX` for a row without a window.
    start: i64,
    end: i64,
    numbers: Vec<u32>,
    is_late: bool,
}

#[derive(Clone, Copy, Debug)]
enum Windows {
    /// Size and slide.
    Grid(u64, u64),
    Session(u64),
}

#[derive(Clone, Copy, Debug)]
enum Operator {
    Reduce,
    List,
    /// Sets the default trigger explicitly, which disables pane sharing.
    WithTrigger,
    Purging,
    All,
    /// Windows of the wall clock.
    WallClock,
    CoGroup,
    /// Holds each record until its timer fires.
    Timers,
}

#[derive(Clone, Debug)]
enum Command {
    /// Key and time, relative to the watermark.
    Records(Vec<(u8, i64)>),
    Watermark(i64),
    /// Advances the wall clock.
    Clock(i64),
    Discard,
    /// Restores from a savepoint and sets the input's watermark back by this much.
    Restore(i64),
    /// Only sets the input's watermark back.
    Rewind(i64),
}

fn commands() -> impl Strategy<Value = Vec<Command>> {
    let command = prop_oneof![
        4 => proptest::collection::vec((0..3u8, -25..25i64), 1..5).prop_map(Command::Records),
        3 => (0..20i64).prop_map(Command::Watermark),
        1 => (0..20i64).prop_map(Command::Clock),
        1 => Just(Command::Discard),
        1 => (0..30i64).prop_map(Command::Restore),
    ];
    proptest::collection::vec(command, 1..40)
}

fn row(window: TimeWindow, numbers: Vec<u32>) -> Row {
    Row { start: window.start, end: window.end, numbers, is_late: false }
}

fn late(item: Item) -> Row {
    Row { start: i64::MAX, end: i64::MAX, numbers: item.1, is_late: true }
}

fn add(a: Item, b: Item) -> Item {
    (a.0, a.1.into_iter().chain(b.1).collect())
}

fn emit(_: &u8, window: &TimeWindow, item: Item, ctx: &mut WindowContext<'_, Row>) -> Result<()> {
    ctx.collect(row(*window, item.1));
    Ok(())
}

fn emit_all(_: &u8, window: &TimeWindow, items: Vec<Item>, ctx: &mut WindowContext<'_, Row>) -> Result<()> {
    ctx.collect(row(*window, items.into_iter().flat_map(|item| item.1).collect()));
    Ok(())
}

fn with_late(rows: &Stream<Row>, tags: &[OutputTag<Item>]) -> Stream<Row> {
    tags.iter().fold(rows.clone(), |rows_so_far, tag| rows_so_far.union(&rows.side_output(tag).map(late)))
}

fn keyed<A>(items: &Stream<Item>, windows: A, lateness: Duration, operator: Operator) -> Stream<Row>
where
    A: WindowAssigner<Item, Window = TimeWindow>,
{
    let tag = OutputTag::<Item>::new("late");
    let windowed = items.key_by(|item| item.0).window(windows).allowed_lateness(lateness).side_output_late_data(&tag);
    let rows = match operator {
        Operator::Reduce => windowed.reduce_with(add, emit),
        Operator::List => windowed.process(emit_all),
        Operator::Purging => windowed.trigger(PurgingTrigger::of(EventTimeTrigger)).process(emit_all),
        _ => windowed.trigger(EventTimeTrigger).reduce_with(add, emit),
    };
    with_late(&rows, &[tag])
}

fn all<A>(items: &Stream<Item>, windows: A, lateness: Duration) -> Stream<Row>
where
    A: WindowAssigner<Item, Window = TimeWindow>,
{
    let tag = OutputTag::<Item>::new("late");
    let windowed = items.window_all(windows).allowed_lateness(lateness).side_output_late_data(&tag);
    with_late(&windowed.reduce_with(add, |window, item, ctx| emit(&0, window, item, ctx)), &[tag])
}

fn sides(items: &Stream<Item>) -> [Stream<Item>; 2] {
    [0, 1].map(|side| items.filter(move |item| item.1[0] % 2 == side))
}

fn grouped<A, W>(items: &Stream<Item>, windows: W, lateness: Duration) -> Stream<Row>
where
    W: Fn() -> A,
    A: WindowAssigner<millrace::Either<Item, Item>, Window = TimeWindow>,
{
    let tags = ["left", "right"].map(OutputTag::<Item>::new);
    let [first, second] = sides(items);
    let grouped = first
        .co_group(&second)
        .where_(|item| item.0)
        .equal_to(|item| item.0)
        .window(windows())
        .allowed_lateness(lateness)
        .side_output_left_late_data(&tags[0])
        .side_output_right_late_data(&tags[1]);
    let rows = grouped.apply(|first, second, out: &mut Collector<Row>| {
        let numbers = first.into_iter().chain(second).flat_map(|item: Item| item.1).collect();
        out.collect(row(TimeWindow { start: 0, end: 0 }, numbers));
    });
    with_late(&rows, &tags)
}

/// Emits each record when the watermark reaches its timestamp.
struct Delay;

impl KeyedProcessFunction<u8, Item> for Delay {
    type Output = Row;
    type States = MapState<i64, Vec<u32>>;

    fn open(&self, states: &mut States) -> Result<Self::States> {
        states.map("waiting")
    }

    fn process(&self, waiting: &Self::States, item: Item, ctx: &mut KeyedContext<u8, Row>) -> Result<()> {
        let at = ctx.timestamp().unwrap();
        let mut numbers = waiting.get(&at)?.unwrap_or_default();
        numbers.extend(item.1);
        waiting.put(&at, numbers);
        ctx.register_event_time_timer(at);
        Ok(())
    }

    fn on_timer(&self, waiting: &Self::States, _: Clock, at: i64, ctx: &mut KeyedContext<u8, Row>) -> Result<()> {
        let numbers = waiting.get(&at)?.unwrap_or_default();
        waiting.remove(&at);
        ctx.collect(row(TimeWindow { start: at, end: at }, numbers));
        Ok(())
    }
}

fn harness(operator: Operator, windows: Windows, lateness_ms: u64, cache: u32) -> OperatorHarness<Item, Row> {
    let ms = Duration::from_millis;
    let lateness = Duration::from_millis(lateness_ms);
    let build = move |items: Stream<Item>| match (operator, windows) {
        (Operator::Timers, _) => items.key_by(|item| item.0).process(Delay),
        (Operator::WallClock, Windows::Grid(size, slide)) => {
            keyed(&items, SlidingProcessingTimeWindows::of(ms(size), ms(slide)), lateness, Operator::List)
        }
        (Operator::WallClock, Windows::Session(gap)) => {
            keyed(&items, ProcessingTimeSessionWindows::with_gap(ms(gap)), lateness, Operator::List)
        }
        (Operator::CoGroup, Windows::Grid(size, slide)) if size == slide => {
            grouped(&items, || TumblingEventTimeWindows::of(ms(size)), lateness)
        }
        (Operator::CoGroup, Windows::Grid(size, slide)) => {
            grouped(&items, || SlidingEventTimeWindows::of(ms(size), ms(slide)), lateness)
        }
        (Operator::CoGroup, Windows::Session(gap)) => {
            grouped(&items, || EventTimeSessionWindows::with_gap(ms(gap)), lateness)
        }
        (Operator::All, Windows::Grid(size, slide)) => {
            all(&items, SlidingEventTimeWindows::of(ms(size), ms(slide)), lateness)
        }
        (Operator::All, Windows::Session(gap)) => all(&items, EventTimeSessionWindows::with_gap(ms(gap)), lateness),
        (_, Windows::Grid(size, slide)) if size == slide => {
            keyed(&items, TumblingEventTimeWindows::of(ms(size)), lateness, operator)
        }
        (_, Windows::Grid(size, slide)) => {
            keyed(&items, SlidingEventTimeWindows::of(ms(size), ms(slide)), lateness, operator)
        }
        (_, Windows::Session(gap)) => keyed(&items, EventTimeSessionWindows::with_gap(ms(gap)), lateness, operator),
    };
    OperatorHarness::with_cache(cache, build).unwrap()
}

/// Runs the commands and ends the input. Returns each record's key and time, by record number, and the output.
fn play<O: Data>(harness: &mut OperatorHarness<Item, O>, commands: Vec<Command>) -> (Vec<(u8, i64)>, Vec<O>) {
    let mut records = Vec::new();
    let mut now = 0;
    let mut clock = 0;
    for command in commands {
        match command {
            Command::Records(batch) => {
                let batch: Vec<_> = batch.into_iter().map(|(key, offset)| (key, now + offset)).collect();
                let items = (records.len() as u32..).zip(&batch).map(|(number, (key, at))| ((*key, vec![number]), *at));
                harness.push_batch(items.collect::<Vec<_>>()).unwrap();
                records.extend(batch);
            }
            Command::Watermark(step) => {
                now += step;
                harness.watermark(now).unwrap();
            }
            Command::Clock(step) => {
                clock += step;
                harness.set_processing_time(clock).unwrap();
            }
            Command::Rewind(back) => now -= back,
            Command::Discard => harness.discard_instance().unwrap(),
            Command::Restore(back) => {
                harness.restore().unwrap();
                now -= back;
            }
        }
    }
    harness.watermark(i64::MAX).unwrap();
    (records, harness.take_outputs().unwrap())
}

fn without_restores(commands: &[Command]) -> Vec<Command> {
    let replace = |command: &Command| match command {
        Command::Restore(back) => Command::Rewind(*back),
        other => other.clone(),
    };
    commands.iter().map(replace).collect()
}

fn sorted(rows: &[Row]) -> Vec<(i64, i64, BTreeSet<u32>)> {
    let mut rows: Vec<_> = rows.iter().map(|row| (row.start, row.end, row.numbers.iter().copied().collect())).collect();
    rows.sort();
    rows
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn each_record_is_in_a_result_or_late(
        commands in commands(),
        operator in prop_oneof![
            Just(Operator::Reduce), Just(Operator::List), Just(Operator::WithTrigger), Just(Operator::Purging),
            Just(Operator::All), Just(Operator::WallClock), Just(Operator::CoGroup), Just(Operator::Timers),
        ],
        windows in prop_oneof![
            (1..20u64).prop_map(|size| Windows::Grid(size, size)),
            (1..20u64, 1..20u64).prop_map(|(one, other)| Windows::Grid(one.max(other), one.min(other))),
            (1..15u64).prop_map(Windows::Session),
        ],
        lateness in prop_oneof![Just(0), 0..20u64],
        cache in prop_oneof![Just(0u32), Just(1 << 20)],
    ) {
        let (_, uninterrupted) = play(&mut harness(operator, windows, lateness, cache), without_restores(&commands));
        let mut harness = harness(operator, windows, lateness, cache);
        let (records, rows) = play(&mut harness, commands);
        // A timer behind the restored watermark may fire sooner, and so with fewer records.
        if !matches!(operator, Operator::Timers) {
            prop_assert_eq!(sorted(&rows), sorted(&uninterrupted), "a restore changes no result");
        }
        prop_assert_eq!(harness.kept().unwrap(), (0, 0), "nothing is left");
        let mut late = BTreeSet::new();
        // For each record, the windows whose results contain it.
        let mut found: BTreeMap<u32, Vec<(i64, i64)>> = BTreeMap::new();
        for row in &rows {
            let distinct: BTreeSet<_> = row.numbers.iter().collect();
            prop_assert_eq!(distinct.len(), row.numbers.len(), "a record is twice in {:?}", row);
            for number in &row.numbers {
                if row.is_late {
                    prop_assert!(late.insert(*number), "{} is late twice", number);
                } else {
                    found.entry(*number).or_default().push((row.start, row.end));
                }
            }
        }
        // With allowed lateness, a window fires again with all its records.
        let fires_once = lateness == 0 || matches!(operator, Operator::Purging | Operator::WallClock | Operator::Timers);
        for (number, record) in (0..).zip(&records) {
            let windows = found.remove(&number).unwrap_or_default();
            prop_assert_eq!(windows.is_empty(), late.contains(&number), "{} {:?}: {:?}", number, record, rows);
            let distinct: BTreeSet<_> = windows.iter().collect();
            let is_grouped = matches!(operator, Operator::CoGroup);
            prop_assert!(!fires_once || is_grouped || distinct.len() == windows.len(), "{} {:?}", number, rows);
        }
    }

    #[test]
    fn each_pair_is_joined_or_one_of_it_is_late(
        commands in commands(),
        // The size of a window, or else the bounds of an interval.
        window in prop_oneof![Just(None), (1..20u64).prop_map(Some)],
        bounds in (-10..10i64, 0..10i64),
    ) {
        let lower = bounds.0;
        let upper = bounds.0 + bounds.1;
        let mut harness = OperatorHarness::new(move |items: Stream<Item>| {
            let [first, second] = sides(&items);
            let tags = ["left", "right"].map(OutputTag::<Item>::new);
            let pair = |a: &Item, b: &Item| row(TimeWindow { start: 0, end: 0 }, vec![a.1[0], b.1[0]]);
            let rows = match window {
                Some(size) => first
                    .join(&second)
                    .where_(|item| item.0)
                    .equal_to(|item| item.0)
                    .window(TumblingEventTimeWindows::of(Duration::from_millis(size)))
                    .side_output_left_late_data(&tags[0])
                    .side_output_right_late_data(&tags[1])
                    .apply(pair),
                None => first
                    .key_by(|item| item.0)
                    .interval_join(&second.key_by(|item| item.0))
                    .between(lower, upper)
                    .side_output_left_late_data(&tags[0])
                    .side_output_right_late_data(&tags[1])
                    .process(move |a, b, ctx| {
                        ctx.collect(pair(a, b));
                        Ok(())
                    }),
            };
            with_late(&rows, &tags)
        })
        .unwrap();
        let (records, rows) = play(&mut harness, commands);
        prop_assert_eq!(harness.kept().unwrap(), (0, 0), "nothing is left");
        let (late, joined): (Vec<_>, Vec<_>) = rows.iter().partition(|row| row.is_late);
        let late: Vec<u32> = late.into_iter().flat_map(|row| row.numbers.clone()).collect();
        prop_assert_eq!(late.iter().collect::<BTreeSet<_>>().len(), late.len());
        for (a, (key, at)) in (0u32..).zip(&records).filter(|(number, _)| number % 2 == 0) {
            for (b, (other_key, other_at)) in (0u32..).zip(&records).filter(|(number, _)| number % 2 == 1) {
                let meet = match window {
                    Some(size) => at.div_euclid(size as i64) == other_at.div_euclid(size as i64),
                    None => (at + lower..=at + upper).contains(other_at),
                };
                let times = joined.iter().filter(|row| row.numbers == [a, b]).count();
                let is_late = late.contains(&a) || late.contains(&b);
                prop_assert_eq!(times, usize::from(key == other_key && meet && !is_late), "{} {}: {:?}", a, b, rows);
            }
        }
    }
}

#[test]
fn after_a_drain_only_records_behind_the_last_real_watermark_are_late() {
    for windows in [Windows::Grid(10, 10), Windows::Grid(10, 5), Windows::Session(5)] {
        let mut harness = harness(Operator::Reduce, windows, 0, 1 << 20);
        harness.push_batch([((0, vec![1]), 2), ((0, vec![2]), 25)]).unwrap();
        harness.watermark(14).unwrap();
        harness.watermark(i64::MAX).unwrap();
        harness.take_outputs().unwrap();

        harness.restore().unwrap();
        harness.push_batch([((0, vec![3]), 4), ((0, vec![4]), 45)]).unwrap();
        harness.watermark(100).unwrap();

        let rows = harness.take_outputs().unwrap();
        let found: BTreeSet<_> = rows.into_iter().map(|row| (row.numbers, row.is_late)).collect();
        assert_eq!(found, BTreeSet::from([(vec![3], true), (vec![4], false)]));
    }
}
