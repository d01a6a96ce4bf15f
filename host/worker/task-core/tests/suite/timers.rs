//! Tests timers against a model: a list.

use std::collections::{BTreeMap, BTreeSet};

use millrace_task_core::{TIMER_CHUNK_BYTES_MAX, TimerError, TimerLimits, TimerService};
use millrace_types::{EventTime, Failure, FailureKind, NodeId, TIMERS_OPTION, Timer, TimerClock, TimerUpdate};
use proptest::collection::vec;
use proptest::prelude::*;

const CLOCKS: [TimerClock; 2] = [TimerClock::EventTime, TimerClock::ProcessingTime];

type Key = (u32, usize, EventTime, Vec<u8>, Vec<u8>);

#[derive(Debug, Clone)]
enum Step {
    Set(Key),
    Delete(Key),
    Due { node: u32, clock: usize, upto: EventTime, count_max: usize },
    Close(u32),
    Take,
    TakeAll,
}

fn key() -> impl Strategy<Value = Key> {
    (0u32..2, 0usize..2, -3i64..6, vec(0u8..2, 0..3), vec(0u8..2, 0..2))
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => key().prop_map(Step::Set),
        4 => key().prop_map(Step::Delete),
        4 => (0u32..2, 0usize..2, -4i64..8, 0usize..5)
            .prop_map(|(node, clock, upto, count_max)| Step::Due { node, clock, upto, count_max }),
        1 => (0u32..2).prop_map(Step::Close),
        3 => Just(Step::Take),
        1 => Just(Step::TakeAll),
    ]
}

fn set(service: &mut TimerService, (node, clock, timestamp, key, namespace): &Key) {
    service.set(NodeId(*node), CLOCKS[*clock], *timestamp, key, namespace).unwrap();
}

fn flat(timer: &Timer) -> (EventTime, Vec<u8>, Vec<u8>) {
    (timer.timestamp(), timer.key().to_vec(), timer.namespace().to_vec())
}

fn stored_key(node: NodeId, timer: &Timer) -> Key {
    let (timestamp, key, namespace) = flat(timer);
    (node.0, usize::from(timer.clock() == TimerClock::ProcessingTime), timestamp, key, namespace)
}

fn flatten(updates: BTreeMap<NodeId, Vec<TimerUpdate>>) -> impl Iterator<Item = (NodeId, TimerUpdate)> {
    updates.into_iter().flat_map(|(node, updates)| updates.into_iter().map(move |update| (node, update)))
}

fn check_due(service: &mut TimerService, model: &mut Vec<Key>, node: u32, clock: usize, upto: EventTime, max: usize) {
    let mut due: Vec<Key> =
        model.iter().filter(|timer| timer.0 == node && timer.1 == clock && timer.2 <= upto).cloned().collect();
    due.sort();
    due.truncate(max.max(1));
    let chunk = service.due(NodeId(node), CLOCKS[clock], upto, max);
    let expected: Vec<_> = due.iter().map(|timer| (timer.2, timer.3.clone(), timer.4.clone())).collect();
    assert_eq!(chunk.iter().map(flat).collect::<Vec<_>>(), expected);
    model.retain(|timer| !due.contains(timer));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn timers_are_their_model(steps in vec(step(), 0..60)) {
        let mut service = TimerService::new(TimerLimits::default());
        service.set_tracking(true);
        // The timers according to the base and the changes.
        let mut stored: BTreeSet<Key> = BTreeSet::new();
        let mut model: Vec<Key> = Vec::new();
        let mut closed = Vec::new();
        for step in steps {
            match step {
                Step::Set(key) => {
                    set(&mut service, &key);
                    if !closed.contains(&key.0) && !model.contains(&key) {
                        model.push(key);
                    }
                }
                Step::Delete(key) => {
                    service.delete(NodeId(key.0), CLOCKS[key.1], key.2, &key.3, &key.4);
                    model.retain(|timer| *timer != key);
                }
                Step::Due { node, clock, upto, count_max } => {
                    check_due(&mut service, &mut model, node, clock, upto, count_max);
                }
                Step::Close(node) => {
                    service.close(NodeId(node));
                    closed.push(node);
                    model.retain(|timer| timer.0 != node);
                }
                Step::Take => {
                    for (node, TimerUpdate { timer, set }) in flatten(service.take_changes()) {
                        let key = stored_key(node, &timer);
                        // Only actual changes are reported.
                        let changed = if set { stored.insert(key) } else { stored.remove(&key) };
                        prop_assert!(changed);
                    }
                    prop_assert_eq!(&stored, &model.iter().cloned().collect::<BTreeSet<_>>());
                }
                Step::TakeAll => {
                    let all = flatten(service.take_all());
                    stored = all.map(|(node, update)| stored_key(node, &update.timer)).collect();
                    prop_assert_eq!(&stored, &model.iter().cloned().collect::<BTreeSet<_>>());
                    prop_assert!(service.take_changes().is_empty());
                }
            }
            prop_assert_eq!(service.len(), model.len());
            prop_assert_eq!(service.is_empty(), model.is_empty());
            let next = model.iter().filter(|timer| timer.1 == 1).map(|timer| (timer.2, timer.0)).min();
            prop_assert_eq!(service.next_processing_time(), next.map(|(time, node)| (NodeId(node), time)));
        }
    }
}

#[test]
fn restored_timers_are_no_change_and_fire() {
    let mut service = TimerService::new(TimerLimits::default());
    let node = NodeId(0);
    service.set(node, TimerClock::EventTime, 1, b"k", b"").unwrap();
    assert!(service.take_changes().is_empty(), "not tracked");
    service.set_tracking(true);
    let restored = Timer::new(TimerClock::EventTime, 2, b"k", b"");
    service.restore(node, &restored).unwrap();
    assert!(service.take_changes().is_empty());
    assert_eq!(service.due(node, TimerClock::EventTime, 2, 10).len(), 2);
    let gone = &service.take_changes()[&node];
    assert_eq!(gone.len(), 2);
    assert_eq!(gone[1], TimerUpdate { timer: restored, set: false });
    service.set(node, TimerClock::EventTime, 3, b"k", b"").unwrap();
    service.set_tracking(false);
    assert!(service.take_changes().is_empty());
}

#[test]
fn changes_between_chunks_count_for_the_next_chunk() {
    let mut service = TimerService::new(TimerLimits::default());
    let node = NodeId(0);
    for timestamp in [3, 1, 2, 9] {
        service.set(node, TimerClock::EventTime, timestamp, b"k", b"").unwrap();
    }
    let times = |chunk: Vec<Timer>| chunk.iter().map(Timer::timestamp).collect::<Vec<_>>();
    assert_eq!(times(service.due(node, TimerClock::EventTime, 5, 1)), [1]);
    service.delete(node, TimerClock::EventTime, 2, b"k", b"");
    // A timer that is already due, and one set again after it fired: a fired timer is no longer set.
    service.set(node, TimerClock::EventTime, 0, b"k", b"").unwrap();
    service.set(node, TimerClock::EventTime, 1, b"k", b"").unwrap();
    assert_eq!(times(service.due(node, TimerClock::EventTime, 5, 10)), [0, 1, 3]);
    assert!(service.due(node, TimerClock::EventTime, 5, 10).is_empty());
    assert_eq!(service.len(), 1);
}

#[test]
fn many_deletes_keep_the_other_timers_and_their_changes() {
    let mut service = TimerService::new(TimerLimits::default());
    let node = NodeId(0);
    let clock = TimerClock::EventTime;
    service.set_tracking(true);
    service.set(node, clock, 1, b"stays", b"").unwrap();
    service.set(node, clock, 2, b"goes", b"").unwrap();
    service.take_changes();
    service.delete(node, clock, 2, b"goes", b"");
    service.set(node, clock, 3, b"comes", b"").unwrap();
    // A session moves its timer with each record, often enough for several compactions.
    for timestamp in 0..20_000 {
        service.set(node, clock, timestamp, b"session", b"").unwrap();
        service.delete(node, clock, timestamp, b"session", b"");
    }
    let changes = flatten(service.take_changes()).map(|(_, update)| (update.timer.timestamp(), update.set));
    assert_eq!(changes.collect::<Vec<_>>(), [(2, false), (3, true)]);
    let due = service.due(node, clock, EventTime::MAX, 10);
    assert_eq!(due.iter().map(Timer::key).collect::<Vec<_>>(), [b"stays", b"comes"]);
}

#[test]
fn chunks_of_long_keys_are_short() {
    let mut service = TimerService::new(TimerLimits::default());
    let key = vec![0; TIMER_CHUNK_BYTES_MAX / 2];
    for timestamp in 0..5 {
        service.set(NodeId(0), TimerClock::EventTime, timestamp, &key, b"").unwrap();
    }
    let mut chunk = || service.due(NodeId(0), TimerClock::EventTime, 100, usize::MAX).len();
    assert_eq!([chunk(), chunk(), chunk(), chunk()], [2, 2, 1, 0]);
}

#[test]
fn timers_have_limits() {
    let node = NodeId(3);
    let mut small = TimerService::new(TimerLimits { bytes_max: 1000 });
    small.set(node, TimerClock::EventTime, 1, &[0; 800], b"").unwrap();
    small.delete(node, TimerClock::EventTime, 1, &[0; 800], b"");
    small.set(node, TimerClock::EventTime, 1, &[0; 400], &[0; 400]).unwrap();
    let refused = small.set(node, TimerClock::EventTime, 2, &[0; 400], b"").unwrap_err();
    assert_eq!(refused, TimerError::TooLarge { node, max: 1000 });
    let failure = Failure::from(refused);
    assert_eq!(failure.kind, FailureKind::Memory);
    assert!(failure.remedy.unwrap().contains(TIMERS_OPTION));
}
