//! Runs models of programs on simulated time.

use std::ops::Range;

use super::*;

const DEADLINE: Duration = Duration::from_secs(10);

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

struct Program {
    sizes: BatchSize,
    startup: Duration,
    per_record: Duration,
    failures: usize,
    notices: usize,
    time: Duration,
}

impl Program {
    fn new(startup: Duration, per_record: Duration) -> Self {
        let sizes = BatchSize::new(usize::MAX, DEADLINE);
        Self { sizes, startup, per_record, failures: 0, notices: 0, time: Duration::ZERO }
    }

    /// Processes a batch, and returns the records that have failed alone.
    fn process(&mut self, records: usize, fails: impl Fn(Range<usize>) -> bool) -> Vec<usize> {
        let mut bad = Vec::new();
        let mut next = 0;
        while next < records {
            let size = self.sizes.limit().min(records - next);
            let time = DEADLINE.min(self.startup + self.per_record * size as u32);
            self.time += time;

            if time < DEADLINE && !fails(next..next + size) {
                let cost = CallCost { time, startup: self.startup, runs: 1, is_resident: false };
                self.notices += usize::from(self.sizes.succeeded(size, cost));
                next += size;
            } else if size == 1 {
                self.sizes.searched(1);
                bad.push(next);
                next += 1;
            } else {
                self.failures += 1;
                self.sizes.failed(size, time);
                assert!((1..size).contains(&self.sizes.limit()));
            }
        }
        bad
    }
}

#[test]
fn a_slow_program_wastes_little_time_on_a_backlog() {
    for startup in [ms(0), ms(400)] {
        let mut program = Program::new(startup, ms(20));
        for _ in 0..100 {
            assert!(program.process(1000, |_| false).is_empty());
        }

        assert!(program.notices > 0 && program.failures <= 6, "{} failures", program.failures);
        assert!(program.time < ms(23) * 100_000, "{:?}", program.time);
        assert!((900..=1001).contains(&program.sizes.tolerable()), "{}", program.sizes.tolerable());
    }
}

#[test]
fn a_program_for_one_document_is_given_more_ever_more_rarely() {
    let mut program = Program::new(ms(400), ms(0));
    for _ in 0..100 {
        assert!(program.process(100, |part| part.len() > 1).is_empty());
    }

    assert!(program.failures <= 12, "{} failures", program.failures);
    assert_eq!((program.sizes.wanted(ms(0)), program.sizes.tolerable()), (1, 50));
}

#[test]
fn the_limit_grows_again_when_the_failures_stop() {
    let mut program = Program::new(ms(1), ms(0));
    program.process(20, |part| part.len() > 2);
    assert!(program.sizes.limit() <= 4);

    program.process(10_000, |_| false);
    assert!(program.sizes.limit() > 1000 && !program.sizes.is_reduced());
}

#[test]
fn bad_records_are_isolated_and_leave_the_limit_as_it_was() {
    for bad in [vec![0], vec![999], vec![3, 4, 500, 998]] {
        let mut program = Program::new(ms(1), ms(0));
        assert_eq!(program.process(1000, |part| bad.iter().any(|record| part.contains(record))), bad);
        assert_eq!((program.sizes.limit(), program.notices), (usize::MAX, 0));
    }
}

#[test]
fn a_slow_start_asks_for_a_larger_batch_that_fits_the_deadline() {
    for (startup, expected) in [(ms(400), 1600), (ms(8000), 1200)] {
        let mut program = Program::new(startup, ms(1));
        program.process(100, |_| false);
        assert!(program.sizes.wanted(ms(0)).abs_diff(expected) <= 1);

        program.sizes.last_cost.is_resident = true;
        assert_eq!(program.sizes.wanted(ms(0)), 0);
    }
}
