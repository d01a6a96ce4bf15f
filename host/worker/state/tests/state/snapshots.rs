//! Tests subtasks with state in memory against a model while they seal, merge, fail and rescale.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use millrace_state::{
    KeyedBackend, LogMerges, MERGE_SEGMENTS_MAX, MergeOptions, Sealed, SegmentInput, SegmentStates, StateLimits, merge,
};
use millrace_task_core::{MergePolicy, MergeTicket, SegmentChain};
use millrace_types::{KeyGroupRange, Timer, TimerClock, TimerUpdate, key_group_for_key};
use proptest::collection::vec;
use proptest::prelude::*;

use crate::common::{
    MAX_PARALLELISM, Model, Row, apply, backend, cost, descriptor, group, plain_rows, put, restore_into, rows,
    scan_all, segment_input,
};

const NAMES: [&str; 2] = ["a", "b"];

#[derive(Debug, Clone)]
enum Step {
    Put(usize, Vec<Row>),
    Timers(Vec<(Timer, bool)>),
    /// Seals for a checkpoint; the JobMaster decides whether it is completed or aborted.
    Seal,
    BeginMerge,
    EndMerge(bool),
    /// Loses the unsealed changes.
    Fail,
    Rescale(u32),
    /// Turns tracking off, writes these rows, and turns it on again.
    Untracked(usize, Vec<Row>),
}

fn timer() -> impl Strategy<Value = Timer> {
    (any::<bool>(), -3i64..3, vec(0u8..3, 0..3), vec(0u8..2, 0..2)).prop_map(|(event, timestamp, key, namespace)| {
        let clock = if event { TimerClock::EventTime } else { TimerClock::ProcessingTime };
        Timer::new(clock, timestamp, &key, &namespace)
    })
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => (0usize..2, rows()).prop_map(|(state, rows)| Step::Put(state, rows)),
        9 => (0usize..2, plain_rows()).prop_map(|(state, rows)| Step::Put(state, rows)),
        3 => vec((timer(), any::<bool>()), 0..5).prop_map(Step::Timers),
        6 => Just(Step::Seal),
        3 => Just(Step::BeginMerge),
        3 => any::<bool>().prop_map(Step::EndMerge),
        1 => Just(Step::Fail),
        2 => (1u32..4).prop_map(Step::Rescale),
        1 => (0usize..2, rows()).prop_map(|(state, rows)| Step::Untracked(state, rows)),
    ]
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct World {
    states: [Model; 2],
    timers: BTreeSet<Timer>,
}

struct Subtask {
    range: KeyGroupRange,
    backend: KeyedBackend,
    states: SegmentStates,
    chain: SegmentChain<Bytes>,
    merging: Option<MergeTicket<Bytes>>,
    /// Changes since the last seal.
    timers: Vec<TimerUpdate>,
}

fn fingerprints() -> BTreeMap<String, String> {
    NAMES.iter().map(|name| ((*name).to_owned(), "u64".to_owned())).collect()
}

/// The segments to restore, by earlier subtask.
type Earlier = Vec<Vec<SegmentInput>>;

fn inputs(chain: &SegmentChain<Bytes>) -> Vec<SegmentInput> {
    chain.segments().map(|s| segment_input(s.handle.clone(), s.key_groups)).collect()
}

fn restored(range: KeyGroupRange, earlier: Earlier) -> (KeyedBackend, Vec<Timer>) {
    let mut backend = backend(range, MAX_PARALLELISM, StateLimits::default());
    backend.set_tracking(true);
    let timers = restore_into(&mut backend, &fingerprints(), earlier, None).unwrap();
    (backend, timers)
}

impl Subtask {
    fn new(subtask: u32, parallelism: u32, earlier: &[SegmentChain<Bytes>]) -> (Self, Vec<Timer>) {
        let range = KeyGroupRange::of_subtask(subtask, parallelism, MAX_PARALLELISM);
        let (mut backend, timers) = restored(range, earlier.iter().map(inputs).collect());
        let states = backend.open_segment(NAMES.map(|name| descriptor(name, "u64"))).unwrap();
        let chain = SegmentChain::restored(range, earlier.iter().map(|chain| chain.segments().cloned().collect()));
        (Self { range, backend, states, chain, merging: None, timers: Vec::new() }, timers)
    }

    fn seal(&mut self, all_timers: &BTreeSet<Timer>) {
        let changes = std::mem::take(&mut self.timers);
        let timers = if self.backend.base_due() { self.own(all_timers) } else { changes };
        let sealed = self.backend.seal(BTreeMap::from([("op".to_owned(), timers)])).unwrap();
        for (bytes, base) in encoded(sealed) {
            let len = bytes.len() as u64;
            self.chain.push(bytes, len, base);
        }
    }

    /// Returns all pending timers of the subtask, for a base.
    fn own(&self, timers: &BTreeSet<Timer>) -> Vec<TimerUpdate> {
        let own = timers.iter().filter(|timer| self.range.contains(key_group_for_key(timer.key(), MAX_PARALLELISM)));
        own.map(|timer| TimerUpdate { timer: timer.clone(), set: true }).collect()
    }

    fn put(&mut self, state: usize, rows: &[Row]) {
        let mine: Vec<_> = rows.iter().filter(|(key, _, _)| self.range.contains(group(key))).cloned().collect();
        put(&mut self.backend, self.states.resolve(state as u32).unwrap(), &mine);
    }

    fn begin_merge(&mut self) {
        if self.merging.is_none() {
            self.merging = self.chain.begin_merge(&MergePolicy {
                changes_max: 2,
                small_bytes: 100,
                inputs_max: MERGE_SEGMENTS_MAX,
            });
        }
    }

    fn end_merge(&mut self, works: bool) {
        let Some(ticket) = self.merging.take() else { return };
        let options = MergeOptions {
            key_groups: self.range,
            max_parallelism: MAX_PARALLELISM,
            expired_at: Some(i64::MAX),
            base: ticket.base,
        };
        let segments = ticket.segments.iter();
        let segments = segments.map(|s| segment_input(s.handle.clone(), s.key_groups)).collect();
        let mut out = Vec::new();
        merge(segments, &options, &mut |chunk| {
            out.extend_from_slice(&chunk);
            Ok(())
        })
        .unwrap();
        let len = out.len() as u64;
        self.chain.end_merge(&ticket, works.then(|| (out.into(), len)));
    }
}

fn encoded(sealed: Sealed) -> Vec<(Bytes, bool)> {
    let operators = sealed.into_values();
    operators
        .filter_map(|operator| {
            assert_eq!(operator.fingerprints, fingerprints());
            assert_eq!(operator.operator_state, None);
            operator.segment
        })
        .map(|segment| {
            let (bytes, summary) = segment.encode().unwrap();
            let is_base = segment.is_base();
            // Other threads do the merges only sometimes.
            let merges = segment.into_merges().filter(|_| summary.entries % 3 > 0);
            merges.iter().for_each(LogMerges::run);
            (bytes, is_base)
        })
        .collect()
}

/// Starts subtasks from the segments of earlier subtasks.
fn start(parallelism: u32, earlier: &[SegmentChain<Bytes>], expected: &World) -> Vec<Subtask> {
    let (mut subtasks, timers): (Vec<_>, Vec<_>) =
        (0..parallelism).map(|subtask| Subtask::new(subtask, parallelism, earlier)).unzip();
    let timers: Vec<_> = timers.into_iter().flatten().collect();
    assert_eq!(timers.iter().cloned().collect::<BTreeSet<_>>(), expected.timers);
    assert_eq!(timers.len(), expected.timers.len(), "each timer in one subtask");
    check(&mut subtasks, expected);
    subtasks
}

fn check(subtasks: &mut [Subtask], world: &World) {
    for (state, expected) in (0u32..).zip(&world.states) {
        let mut found = Model::new();
        for subtask in subtasks.iter_mut() {
            found.extend(scan_all(&mut subtask.backend, subtask.states.resolve(state).unwrap()));
        }
        assert_eq!(found, *expected);
    }
    let bytes: u64 = subtasks.iter().map(|subtask| subtask.backend.total_bytes()).sum();
    assert_eq!(bytes, cost(&world.states));
}

fn chains(subtasks: Vec<Subtask>) -> Vec<SegmentChain<Bytes>> {
    subtasks.into_iter().map(|subtask| subtask.chain).collect()
}

fn run(steps: Vec<(Step, bool)>) {
    let mut now = World::default();
    let mut sealed = World::default();
    let mut subtasks = start(1, &[], &now);
    for (step, is_looked_at) in steps {
        match step {
            Step::Put(state, rows) => {
                subtasks.iter_mut().for_each(|subtask| subtask.put(state, &rows));
                rows.iter().for_each(|row| apply(&mut now.states[state], row));
            }
            Step::Timers(changes) => {
                for (timer, set) in changes {
                    let group = key_group_for_key(timer.key(), MAX_PARALLELISM);
                    let owner = subtasks.iter_mut().find(|subtask| subtask.range.contains(group)).unwrap();
                    owner.timers.push(TimerUpdate { timer: timer.clone(), set });
                    if set {
                        now.timers.insert(timer)
                    } else {
                        now.timers.remove(&timer)
                    };
                }
            }
            Step::Seal => {
                subtasks.iter_mut().for_each(|subtask| subtask.seal(&now.timers));
                sealed = now.clone();
            }
            Step::BeginMerge => subtasks.iter_mut().for_each(Subtask::begin_merge),
            Step::EndMerge(works) => subtasks.iter_mut().for_each(|subtask| subtask.end_merge(works)),
            Step::Fail => {
                let parallelism = subtasks.len() as u32;
                now = sealed.clone();
                subtasks = start(parallelism, &chains(subtasks), &now);
            }
            Step::Rescale(parallelism) => {
                subtasks.iter_mut().for_each(|subtask| subtask.seal(&now.timers));
                sealed = now.clone();
                subtasks = start(parallelism, &chains(subtasks), &now);
            }
            Step::Untracked(state, rows) => {
                subtasks.iter_mut().for_each(|subtask| subtask.backend.set_tracking(false));
                subtasks.iter_mut().for_each(|subtask| subtask.put(state, &rows));
                rows.iter().for_each(|row| apply(&mut now.states[state], row));
                subtasks.iter_mut().for_each(|subtask| subtask.backend.set_tracking(true));
            }
        }
        // Unread state stays in the logs, so it takes a different code path.
        if is_looked_at {
            check(&mut subtasks, &now);
        }
    }
    now = sealed;
    start(subtasks.len() as u32, &chains(subtasks), &now);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn nothing_sealed_is_lost_and_nothing_else_comes_back(steps in vec((step(), prop::bool::weighted(0.3)), 1..60)) {
        run(steps);
    }
}
