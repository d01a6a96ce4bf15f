//! Reductions before an exchange: they send fewer records, and change no result.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace::prelude::*;
use millrace::testing::OperatorHarness;
use proptest::prelude::*;

/// A key, and the numbers of the records that were reduced to this one.
type Listed = (u16, Vec<u32>);

const WINDOW_MS: i64 = 10;

/// Associative but not commutative, so the results show the order of their records.
fn concatenate(mut one: Listed, other: Listed) -> Listed {
    one.1.extend(other.1);
    one
}

fn harness(is_keyed: bool) -> OperatorHarness<Listed, Listed> {
    let windows = TumblingEventTimeWindows::of(Duration::from_millis(WINDOW_MS as u64));
    OperatorHarness::new(move |records: Stream<Listed>| match is_keyed {
        true => records.local_reduce_by(|record| record.0, windows, concatenate),
        false => records.local_reduce(windows, concatenate),
    })
    .unwrap()
}

/// An idle subtask gets no watermark. If it held records back, the downstream window would fire without them.
#[test]
fn results_leave_without_waiting_for_a_watermark() {
    for is_keyed in [false, true] {
        let mut harness = harness(is_keyed);
        harness.push_batch([((7, vec![1]), 4), ((7, vec![2]), 3), ((7, vec![3]), 10)]).unwrap();
        assert_eq!(harness.take_outputs_at().unwrap(), [((7, vec![1, 2]), Some(4)), ((7, vec![3]), Some(10))]);
    }
}

#[test]
fn late_records_stay_as_they_are() {
    for is_keyed in [false, true] {
        let mut harness = harness(is_keyed);
        harness.watermark(9).unwrap();
        harness.push_batch([((7, vec![1]), 4), ((7, vec![2]), 9)]).unwrap();
        assert_eq!(harness.take_outputs().unwrap(), [(7, vec![1]), (7, vec![2])]);
    }
}

#[test]
fn a_record_without_a_timestamp_is_refused() {
    for is_keyed in [false, true] {
        let error = harness(is_keyed).push((7, vec![1])).unwrap_err().to_string();
        assert!(error.contains("assign_timestamps_and_watermarks"), "{error}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn each_key_and_window_keeps_its_records_in_order(
        is_keyed: bool,
        keys in prop_oneof![Just(3), Just(u16::MAX)],
        disorder in prop_oneof![Just(1), Just(30)],
        records in proptest::collection::vec((any::<u16>(), 0..30_i64), 1..5_000),
    ) {
        let mut expected: BTreeMap<_, Vec<u32>> = BTreeMap::new();
        let mut batch = Vec::new();
        for (number, (key, delay)) in (0..).zip(records) {
            let key = if is_keyed { key % keys } else { 0 };
            let at = i64::from(number / 50) - delay % disorder;
            expected.entry((key, at.div_euclid(WINDOW_MS))).or_default().push(number);
            batch.push(((key, vec![number]), at));
        }
        let mut harness = harness(is_keyed);
        harness.push_batch(batch.clone()).unwrap();
        let mut found: BTreeMap<_, Vec<u32>> = BTreeMap::new();
        for ((key, numbers), at) in harness.take_outputs_at().unwrap() {
            prop_assert_eq!(at, numbers.iter().map(|number| batch[*number as usize].1).max());
            found.entry((key, at.unwrap().div_euclid(WINDOW_MS))).or_default().extend(numbers);
        }
        prop_assert_eq!(found, expected);
    }
}
