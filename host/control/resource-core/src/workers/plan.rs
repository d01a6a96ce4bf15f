//! Decides how many workers there should be: a pure function of the missing and the available slots.

use crate::workers::WorkerOptions;

/// The slots that a job lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shortage {
    pub slots: u32,
    /// Whether the job can run with fewer slots.
    pub partly: bool,
}

/// The input of [`wanted`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Situation {
    /// The missing slots of each job, in the order in which jobs are served.
    pub lacking: Vec<Shortage>,
    /// Slots that no job holds, and those that are being freed.
    pub free: u32,
    /// Slots of workers that have yet to register.
    pub expected: u32,
    pub registered: u32,
}

/// The result of [`wanted`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Wanted {
    /// Number of workers to start.
    pub start: u32,
    /// Number of slots that may be given up.
    pub releasable: u32,
}

/// The remaining capacity while jobs are served in order.
struct Balance {
    slots_each: u32,
    /// Number of workers that may still be started.
    room: u32,
    start: u32,
    /// Slots that no job has been promised yet.
    unclaimed: u32,
}

impl Balance {
    fn workers_for(&self, slots: u32) -> u32 {
        slots.div_ceil(self.slots_each)
    }

    /// Starts workers for missing slots, as far as the limit allows.
    fn add(&mut self, missing: u32) {
        let more = self.workers_for(missing).min(self.room);
        self.room -= more;
        self.start += more;
        self.unclaimed = self.unclaimed.saturating_add(more.saturating_mul(self.slots_each));
    }
}

/// Decides how many workers to start, or else how many slots may be given up.
pub(crate) fn wanted(situation: &Situation, options: &WorkerOptions) -> Wanted {
    let slots_each = options.slots_per_worker.max(1);
    let total = situation.registered.saturating_add(situation.expected);
    let room = options.slots_max.saturating_sub(total) / slots_each;
    let unclaimed = situation.free.saturating_add(situation.expected);
    let mut balance = Balance { slots_each, room, start: 0, unclaimed };
    for lacking in &situation.lacking {
        let missing = lacking.slots.saturating_sub(balance.unclaimed);
        if balance.workers_for(missing) > balance.room && !lacking.partly {
            // Even with new workers the job would lack slots, and the workers would sit idle.
            continue;
        }
        balance.add(missing);
        balance.unclaimed = balance.unclaimed.saturating_sub(lacking.slots);
    }
    let in_use = !situation.lacking.is_empty() || situation.free < situation.registered;
    let spare = if in_use { options.redundant_workers.saturating_mul(slots_each) } else { 0 };
    balance.add(spare.saturating_sub(balance.unclaimed));
    let started = balance.start.saturating_mul(slots_each);
    balance.add(options.slots_min.saturating_sub(total.saturating_add(started)));
    if balance.start > 0 {
        return Wanted { start: balance.start, releasable: 0 };
    }
    let beyond_least = total.saturating_sub(options.slots_min);
    Wanted { start: 0, releasable: balance.unclaimed.saturating_sub(spare).min(beyond_least) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPTIONS: WorkerOptions = WorkerOptions {
        slots_per_worker: 2,
        slots_max: 8,
        slots_min: 0,
        redundant_workers: 0,
        idle_timeout_ms: 30_000,
        registration_timeout_ms: 300_000,
        failures_per_minute_max: 10,
        retry_interval_ms: 3_000,
    };

    fn whole(slots: u32) -> Shortage {
        Shortage { slots, partly: false }
    }

    #[track_caller]
    fn check(situation: &Situation, options: &WorkerOptions, start: u32, releasable: u32) {
        assert_eq!(wanted(situation, options), Wanted { start, releasable });
    }

    #[test]
    fn missing_slots_are_rounded_up_to_whole_workers() {
        check(&Situation { lacking: vec![whole(3)], ..Situation::default() }, &OPTIONS, 2, 0);
        // The slot left over serves the next job.
        check(&Situation { lacking: vec![whole(3), whole(1)], ..Situation::default() }, &OPTIONS, 2, 0);
        check(&Situation { lacking: vec![whole(3), whole(2)], ..Situation::default() }, &OPTIONS, 3, 0);
        let some = Situation { lacking: vec![whole(5)], free: 1, expected: 2, registered: 2 };
        check(&some, &OPTIONS, 1, 0);
    }

    #[test]
    fn no_worker_starts_for_a_job_that_exceeds_the_slot_limit() {
        check(&Situation { lacking: vec![whole(9)], ..Situation::default() }, &OPTIONS, 0, 0);
        check(&Situation { lacking: vec![whole(9), whole(2)], ..Situation::default() }, &OPTIONS, 1, 0);
        let partly = Shortage { slots: 9, partly: true };
        check(&Situation { lacking: vec![partly], ..Situation::default() }, &OPTIONS, 4, 0);
        let taken = Situation { lacking: vec![whole(4)], free: 0, expected: 0, registered: 6 };
        check(&taken, &OPTIONS, 0, 0);
    }

    #[test]
    fn idle_slots_above_the_minimum_and_the_spares_are_released() {
        let idle = Situation { lacking: vec![], free: 6, expected: 0, registered: 6 };
        check(&idle, &OPTIONS, 0, 6);
        check(&idle, &WorkerOptions { slots_min: 4, ..OPTIONS }, 0, 2);
        check(&idle, &WorkerOptions { redundant_workers: 1, ..OPTIONS }, 0, 6);
        let half = Situation { lacking: vec![], free: 4, expected: 0, registered: 6 };
        check(&half, &WorkerOptions { redundant_workers: 1, ..OPTIONS }, 0, 2);
        check(&half, &WorkerOptions { redundant_workers: 3, ..OPTIONS }, 1, 0);
        let none = Situation::default();
        check(&none, &WorkerOptions { slots_min: 3, redundant_workers: 1, ..OPTIONS }, 2, 0);
    }

    #[test]
    fn slots_that_waiting_jobs_need_are_not_released() {
        let waiting = Situation { lacking: vec![whole(4)], free: 2, expected: 2, registered: 2 };
        check(&waiting, &OPTIONS, 0, 0);
        let more = Situation { lacking: vec![whole(4)], free: 4, expected: 2, registered: 4 };
        check(&more, &OPTIONS, 0, 2);
    }
}
