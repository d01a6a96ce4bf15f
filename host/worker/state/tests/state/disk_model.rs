//! State and timers on disk against a map and a set, through checkpoints, merges, crashes and rescales.

use std::collections::{BTreeSet, VecDeque};

use millrace_state::state_key;
use millrace_types::{Timer, TimerClock, key_group_for_key};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::common::{MAX_PARALLELISM, Model, apply, place};
use crate::disk_job::{Job, Start};

const CLOCKS: [TimerClock; 2] = [TimerClock::EventTime, TimerClock::ProcessingTime];

#[derive(Clone, Default)]
struct World {
    entries: Model,
    timers: BTreeSet<Timer>,
}

struct Story {
    random: StdRng,
    job: Job,
    world: World,
    /// Scales the number of keys and changes.
    size: u32,
}

impl Story {
    fn key(&mut self) -> Vec<u8> {
        let number = self.random.random_range(0..4 * self.size);
        // Some keys are longer than a node.
        let key = number.to_string().repeat(if number % 41 == 7 { 2_500 } else { 1 });
        let sub_key: Vec<u8> = (0..self.random.random_range(0..3)).map(|_| self.random.random_range(0..3)).collect();
        state_key(key.as_bytes(), &sub_key)
    }

    fn change(&mut self) {
        let len = if self.random.random_ratio(1, 300) { 70_000 } else { self.random.random_range(0..40) };
        let row =
            (self.key(), [0, 1, 1, 1, 1, 2, 2, 3][self.random.random_range(0..8)], vec![self.random.random(); len]);
        apply(&mut self.world.entries, &row);
        self.job.put(row);
        let (clock, key) =
            (CLOCKS[self.random.random_range(0..2)], self.random.random_range(0..self.size + 8).to_be_bytes());
        let timer = Timer::new(clock, self.random.random_range(-9..9), &key, &[0][..self.random.random_range(0..2)]);
        let is_set = self.random.random_ratio(3, 4);
        self.job.change_timer(&timer, is_set);
        if is_set {
            self.world.timers.insert(timer)
        } else {
            self.world.timers.remove(&timer)
        };
    }

    fn read(&mut self) {
        let (keys, prefix): (Vec<_>, _) = ((0..4 * self.size).map(|_| self.key()).collect(), self.key());
        let expected = keys.iter().filter_map(|key| Some((place(key), self.world.entries.get(&place(key))?.clone())));
        assert!(self.job.get(&keys).unwrap() == expected.collect());
        let expected = self.world.entries.iter().filter(|((_, key), _)| key.starts_with(&prefix));
        assert!(self.job.scan(&prefix).unwrap().iter().eq(expected));
    }

    fn fire(&mut self, subtask: usize, clock: TimerClock, upto: i64, count: usize) {
        let is_own = |timer: &Timer| self.job.owner(key_group_for_key(timer.key(), MAX_PARALLELISM)) == subtask;
        let is_due = |timer: &Timer| timer.clock() == clock && timer.timestamp() <= upto && is_own(timer);
        let expected: Vec<_> = self.world.timers.extract_if(.., is_due).take(count).collect();
        let disk = self.job.subtasks[subtask].0.disk().unwrap();
        assert!(expected.iter().all(|timer| disk.earliest_timer("op", clock).unwrap() <= timer.timestamp()));
        assert_eq!(disk.due_timers("op", clock, upto, count).unwrap(), expected);
    }

    fn restart(&mut self, checkpointed: &World) {
        let start =
            [Start::InPlace, Start::InPlace, Start::Foreign, Start::ThroughMemory][self.random.random_range(0..4)];
        self.job.restart(self.random.random_range(1..6), start).unwrap();
        self.world = checkpointed.clone();
        // A merge that began with a foreign file keeps it open, which this storage cannot imitate.
        self.job.storage.lock().waiting_max = if start == Start::Foreign { 0 } else { 2 };
    }
}

/// Returns the number of writes. If the job does not crash at the failing one, it has to go on.
fn run(seed: u64, size: u32, failing_write: Option<usize>, crashes: bool) -> usize {
    eprintln!("seed {seed}, size {size}, failing write {failing_write:?}, crash {crashes}");
    let job = Job::new(600 * u64::from(size));
    job.storage.lock().failing_write = failing_write;
    let mut story = Story { random: StdRng::seed_from_u64(seed), job, world: World::default(), size };
    let (mut checkpointed, mut pending) = (World::default(), VecDeque::new());
    for _ in 0..120 {
        let has_failed =
            |writes| crashes && story.job.storage.lock().failing_write.take_if(|at| *at <= writes).is_some();
        let writes = story.job.storage.lock().writes;
        match if has_failed(writes) { 0 } else { story.random.random_range(0..20) } {
            0 => {
                pending.clear();
                story.restart(&checkpointed);
            }
            1..4 => pending.push_back((story.job.seal(), story.world.clone())),
            4..8 => match pending.pop_front().map(|(sealed, world)| (story.job.complete(&sealed), world)) {
                Some((Ok(_), world)) => checkpointed = world,
                Some((Err(error), _)) => assert!(error.to_string().contains("is away"), "{error}"),
                None => {}
            },
            8 => _ = story.job.storage.merge(story.random.random_range(0..6)),
            9..11 => story.read(),
            11..14 => {
                let (subtask, clock) =
                    (story.random.random_range(0..story.job.subtasks.len()), story.random.random_range(0..2));
                let (upto, count) = (story.random.random_range(-9..10), story.random.random_range(1..2 * size));
                story.fire(subtask, CLOCKS[clock], upto, count as usize);
            }
            _ => (0..size).for_each(|_| story.change()),
        }
    }
    pending.clear();
    for _ in 0..2 {
        assert!(story.job.scan(&[]).unwrap() == story.world.entries);
        for subtask in 0..story.job.subtasks.len() {
            CLOCKS.into_iter().for_each(|clock| story.fire(subtask, clock, i64::MAX, usize::MAX));
        }
        story.restart(&checkpointed);
    }
    let contents = story.job.storage.lock();
    assert!(contents.warnings.iter().all(|warning| warning.contains("is away")), "{:?}", contents.warnings);
    let writes = contents.writes;
    drop(contents);
    while story.job.storage.merge(0) {}
    writes
}

fn seeds(count: u64) -> std::ops::Range<u64> {
    0..if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 30 * count } else { count }
}

#[test]
fn state_and_timers_on_disk_are_their_model() {
    for seed in seeds(40) {
        run(seed, if seed % 10 == 0 { 300 } else { 6 }, None, false);
    }
}

#[test]
fn nothing_is_lost_whichever_write_fails_or_is_the_last() {
    for seed in seeds(1) {
        for write in 1..=run(seed, 4, None, false) {
            run(seed, 4, Some(write), false);
            run(seed, 4, Some(write), true);
        }
    }
}
