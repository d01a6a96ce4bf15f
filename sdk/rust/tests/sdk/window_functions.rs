//! Window functions with state, by the rules of Flink's `WindowOperatorContractTest`.

use std::time::Duration;

use millrace::prelude::*;
use millrace::testing::OperatorHarness;

/// Emits (window end, firings of this window, firings of all the key's windows, record count).
struct Firings;

type Counts = (i64, u32, u32, u32);

impl ProcessWindowFunction<u8, (u8, i64), TimeWindow> for Firings {
    type Output = Counts;
    type States = (MapState<TimeWindow, u32>, ValueState<u32>);

    fn open(&self, states: &mut States) -> Result<Self::States> {
        Ok((states.map("of-window")?, states.value("of-key")?))
    }

    fn process(
        &self,
        (of_window, of_key): &Self::States,
        _: &u8,
        window: &TimeWindow,
        records: Vec<(u8, i64)>,
        ctx: &mut WindowContext<'_, Counts>,
    ) -> Result<()> {
        let firings = of_window.get(window)?.unwrap_or(0) + 1;
        of_window.put(window, firings);
        of_key.modify(|count| *count = Some(count.unwrap_or(0) + 1));
        ctx.collect((window.end, firings, of_key.get().unwrap_or(0), records.len() as u32));
        Ok(())
    }

    fn clear(&self, (of_window, _): &Self::States, window: &TimeWindow) -> Result<()> {
        of_window.remove(window);
        Ok(())
    }
}

#[test]
fn a_window_function_has_state_of_the_key_and_of_the_window() {
    for discard in [false, true] {
        let mut harness = OperatorHarness::new(|events: Stream<(u8, i64)>| {
            let windows =
                events.key_by(|event| event.0).window(TumblingEventTimeWindows::of(Duration::from_millis(10)));
            windows.allowed_lateness(Duration::from_millis(5)).process_with(Firings)
        })
        .unwrap();
        let mut step = |events: &[(u8, i64)], watermark: i64| {
            harness.push_batch(events.iter().map(|event| (*event, event.1))).unwrap();
            harness.watermark(watermark).unwrap();
            if discard {
                harness.discard_instance().unwrap();
            }
            (harness.take_outputs().unwrap(), harness.kept().unwrap())
        };
        // Each key has a clean-up timer and three entries: its windows, the per-window count and the per-key count.
        assert_eq!(step(&[(1, 1), (2, 2)], 9), (vec![(10, 1, 1, 1), (10, 1, 1, 1)], (6, 2)));
        assert_eq!(step(&[(1, 3)], 10), (vec![(10, 2, 2, 2)], (6, 2)));
        // The window has expired, so its state is gone.
        assert_eq!(step(&[], 14), (vec![], (2, 0)));
        assert_eq!(step(&[(1, 15)], i64::MAX), (vec![(20, 1, 3, 1)], (2, 0)));
    }
}

#[test]
fn every_window_fires_although_its_state_overflows_the_cache() {
    for cache_bytes in (0..20_000).step_by(250) {
        let mut harness = OperatorHarness::with_cache(cache_bytes, |events: Stream<(u8, String)>| {
            let windows = TumblingEventTimeWindows::of(Duration::from_millis(10));
            events.key_by(|event| event.0).window(windows).reduce(|first, next| (first.0, first.1 + &next.1))
        })
        .unwrap();
        harness.push_batch((0..12).map(|key| ((key, "x".repeat(3_000)), 1))).unwrap();
        harness.watermark(9).unwrap();
        assert_eq!(harness.take_outputs().unwrap().len(), 12, "a cache of {cache_bytes} bytes");
    }
}
