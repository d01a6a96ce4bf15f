//! Tests Flink's timer semantics. The watermark advances first. Then all due timers fire in timestamp order, regardless
//! of when they were set.

use std::time::Duration;

use millrace::prelude::*;
use millrace::testing::OperatorHarness;

/// (key, time).
type Event = (u8, i64);

/// Holds events back until the watermark has passed them, and emits them in the order of their times.
struct Sorter;

fn let_go(held: &ValueState<Vec<i64>>, ctx: &mut KeyedContext<u8, Event>) {
    let key = *ctx.key();
    let watermark = ctx.current_watermark();
    held.modify(|held| {
        let held = held.get_or_insert_default();
        held.sort_unstable();
        let passed = held.partition_point(|at| *at <= watermark);
        held.drain(..passed).for_each(|at| ctx.collect((key, at)));
    });
}

impl KeyedProcessFunction<u8, Event> for Sorter {
    type Output = Event;
    type States = ValueState<Vec<i64>>;

    fn open(&self, states: &mut States) -> Result<Self::States> {
        states.value("held")
    }

    fn process(&self, held: &Self::States, (_, at): Event, ctx: &mut KeyedContext<u8, Event>) -> Result<()> {
        held.modify(|held| held.get_or_insert_default().push(at));
        ctx.register_event_time_timer(at);
        Ok(())
    }

    fn on_timer(&self, held: &Self::States, _: Clock, _: i64, ctx: &mut KeyedContext<u8, Event>) -> Result<()> {
        let_go(held, ctx);
        Ok(())
    }
}

impl KeyedCoProcessFunction<u8, Event, Event> for Sorter {
    type Output = Event;
    type States = ValueState<Vec<i64>>;

    fn open(&self, states: &mut States) -> Result<Self::States> {
        states.value("held")
    }

    fn process1(&self, held: &Self::States, event: Event, ctx: &mut KeyedContext<u8, Event>) -> Result<()> {
        KeyedProcessFunction::process(self, held, event, ctx)
    }

    fn process2(&self, held: &Self::States, event: Event, ctx: &mut KeyedContext<u8, Event>) -> Result<()> {
        KeyedProcessFunction::process(self, held, event, ctx)
    }

    fn on_timer(&self, held: &Self::States, _: Clock, _: i64, ctx: &mut KeyedContext<u8, Event>) -> Result<()> {
        let_go(held, ctx);
        Ok(())
    }
}

/// A key's first timer already sees the new watermark. It releases all of the key's events up to that watermark, so
/// they do not wait for their own timers.
#[test]
fn on_timer_sees_the_watermark_that_has_made_it_fire() {
    let one: fn(Stream<Event>) -> Stream<Event> = |events| events.key_by(|event| event.0).process(Sorter);
    let two: fn(Stream<Event>) -> Stream<Event> = |events| {
        let odd = events.filter(|event| event.1 % 2 != 0);
        let even = events.filter(|event| event.1 % 2 == 0);
        odd.key_by(|event| event.0).connect(&even.key_by(|event| event.0)).process(Sorter)
    };
    for operators in [one, two] {
        for discard in [false, true] {
            let mut harness = OperatorHarness::new(operators).unwrap();
            for event in [(1, 5), (2, 6), (1, 3), (1, 8), (2, 4), (1, 11)] {
                harness.push(event).unwrap();
            }
            if discard {
                harness.discard_instance().unwrap();
            }
            harness.watermark(10).unwrap();
            assert_eq!(harness.take_outputs().unwrap(), [(1, 3), (1, 5), (1, 8), (2, 4), (2, 6)]);
            harness.watermark(11).unwrap();
            assert_eq!(harness.take_outputs().unwrap(), [(1, 11)]);
        }
    }
}

/// When one watermark fires several windows, each window sees that watermark.
#[test]
fn window_functions_see_the_watermark_that_has_made_them_fire() {
    fn windows(events: Stream<Event>, trigger: bool) -> Stream<(i64, i64)> {
        let windows = events.key_by(|event| event.0).window(TumblingEventTimeWindows::of(Duration::from_millis(10)));
        let emit = |_: &u8, window: &TimeWindow, _: Vec<Event>, ctx: &mut WindowContext<'_, (i64, i64)>| {
            ctx.collect((window.end, ctx.current_watermark()));
            Ok(())
        };
        // An explicit trigger selects the general window operator.
        if trigger { windows.trigger(EventTimeTrigger).process(emit) } else { windows.process(emit) }
    }
    for trigger in [false, true] {
        for flush in [false, true] {
            let mut harness = OperatorHarness::new(move |events| windows(events, trigger)).unwrap();
            for event in [(1, 5), (2, 6), (1, 13), (2, 24)] {
                harness.push_at(event, event.1).unwrap();
            }
            if flush {
                harness.flush().unwrap();
            }
            harness.watermark(25).unwrap();
            assert_eq!(harness.take_outputs().unwrap(), [(10, 25), (10, 25), (20, 25)], "{trigger} {flush}");
        }
    }
}

/// Each timer sets the next, as often as the plan says.
struct Chained;

/// (first timer, step, how many follow).
type Plan = (i64, i64, i64);

impl KeyedProcessFunction<u8, (u8, Plan)> for Chained {
    type Output = Event;
    type States = ValueState<Plan>;

    fn open(&self, states: &mut States) -> Result<Self::States> {
        states.value("plan")
    }

    fn process(&self, plan: &Self::States, (_, next): (u8, Plan), ctx: &mut KeyedContext<u8, Event>) -> Result<()> {
        plan.set(next);
        ctx.register_event_time_timer(next.0);
        ctx.register_processing_time_timer(next.0);
        Ok(())
    }

    fn on_timer(&self, plan: &Self::States, clock: Clock, at: i64, ctx: &mut KeyedContext<u8, Event>) -> Result<()> {
        let key = *ctx.key();
        ctx.collect((key, at));
        let (first, step, follow) = plan.get().unwrap_or_default();
        if at < first + step * follow {
            match clock {
                Clock::EventTime => ctx.register_event_time_timer(at + step),
                Clock::ProcessingTime => ctx.register_processing_time_timer(at + step),
            }
        }
        Ok(())
    }
}

fn chained(plans: &[(u8, Plan)], clock: Clock, until: i64) -> Vec<Event> {
    let mut harness = OperatorHarness::new(|plans: Stream<(u8, Plan)>| plans.key_by(|plan| plan.0).process(Chained));
    let harness = harness.as_mut().unwrap();
    plans.iter().for_each(|plan| harness.push(*plan).unwrap());
    match clock {
        Clock::EventTime => harness.watermark(until).unwrap(),
        Clock::ProcessingTime => harness.set_processing_time(until).unwrap(),
    }
    harness.take_outputs().unwrap()
}

/// Timers at 10 and 20 are due. The timer at 10 sets another for 15, which fires before the timer at 20.
#[test]
fn a_timer_that_is_set_by_a_timer_fires_in_its_turn() {
    for clock in [Clock::EventTime, Clock::ProcessingTime] {
        let fired = chained(&[(1, (10, 5, 1)), (2, (20, 0, 0)), (3, (14, 10, 2))], clock, 30);
        assert_eq!(fired, [(1, 10), (3, 14), (1, 15), (2, 20), (3, 24)], "{clock:?}");
    }
}

/// The chain has more timers than one call may fire.
#[test]
fn a_long_row_of_timers_that_set_each_other_stays_in_order() {
    const LAST: i64 = 20_000;
    let plans = [(1, (0, 1, LAST)), (2, (5_000, 0, 0)), (3, (LAST, 0, 0)), (4, (LAST, 0, 0))];
    let fired = chained(&plans, Clock::EventTime, LAST);
    assert_eq!(fired.len() as i64, LAST + 1 + 3);
    assert!(fired.is_sorted_by_key(|(_, at)| *at));
}
