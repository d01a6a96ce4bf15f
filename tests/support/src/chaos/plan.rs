//! The plan of a round, derived from its seed alone.

use std::fmt;

use millrace_types::{CrashAt, CrashPoint};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// Number of TaskManagers at the start.
pub const TASK_MANAGERS: usize = 3;

/// Slots of each TaskManager: every parallelism used still fits with one TaskManager missing.
pub const SLOTS: u32 = 2;

/// The queries and their input rates in records per second.
const QUERIES: [(&str, u64); 5] = [("wc", 3_000), ("q1", 15_000), ("q5", 20_000), ("q7", 20_000), ("q8", 20_000)];

/// Events per second of event time: sparse, so that a short run has many windows.
pub const EVENTS_PER_SECOND: u64 = 2_000;

/// Rate multiplier of a heavy round. It overloads the job, so that barriers meet full channels.
const HEAVY: u64 = 5;

/// One seed in this many has certificates, tokens and a second tenant.
const SECURED_EACH: u64 = 4;

/// A process dies after it has reached its crash point at most this many times.
const PASSES_MAX: u32 = 6;

/// Size of a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Size {
    /// For the regular test suite.
    Short,
    /// For `just chaos`.
    Full,
}

#[derive(Debug, Clone)]
pub struct Plan {
    pub seed: u64,
    pub job: JobPlan,
    /// The faults, in order.
    pub faults: Vec<Fault>,
}

/// The job of a round.
#[derive(Debug, Clone)]
pub struct JobPlan {
    /// Query of the example `nexmark`.
    pub query: &'static str,
    /// Records offered per second, until after the last fault.
    pub rate: u64,
    /// Parallelism at the start.
    pub parallelism: u32,
    /// `hashmap` or `disk`.
    pub backend: &'static str,
    /// Time that barriers wait before they overtake records; `None`: they never overtake.
    pub unaligned_after_ms: Option<u64>,
    /// Checkpoint interval; `None`: no checkpoints, so every failure restarts the job from the beginning.
    pub interval_ms: Option<u64>,
    /// Number of consecutive checkpoint failures that the job tolerates.
    pub tolerated: u32,
    /// Number of JobManagers in the cluster.
    pub job_managers: usize,
    /// Whether all connections use TLS, clients send tokens, and another tenant keeps a processor busy.
    pub secured: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fault {
    /// When the fault happens, relative to the previous fault.
    pub when: Moment,
    pub harm: Harm,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    /// After this many milliseconds.
    After(u64),
    /// As soon as this many more checkpoints are complete: some tasks may not have been notified of the commits.
    Completed(u64),
    /// While a checkpoint is in progress.
    InProgress,
    /// While the job restarts.
    Restarting,
}

/// A fault. An index refers to the list of TaskManagers at the time of the fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Harm {
    /// A TaskManager is killed, and another one joins.
    Kill(usize),
    /// All TaskManagers but one are killed and replaced.
    KillMost,
    /// A TaskManager is suspended for this many milliseconds, then continues.
    Freeze(usize, u64),
    /// The JobManager, or the leader of a group, is killed and restarted.
    RestartJobManager,
    /// All JobManagers of a group are killed and restarted, one after the other.
    KillAllJobManagers,
    /// The leading JobManager and this TaskManager are killed at once and restarted.
    KillLeaderAnd(usize),
    /// A JobManager that does not lead is killed and restarted.
    KillFollower,
    /// The leading JobManager is suspended for this many milliseconds, then continues.
    FreezeLeader(u64),
    /// A TaskManager's files cannot grow for this many milliseconds.
    FullDisk(usize, u64),
    /// All TaskManagers are replaced by ones that die at this point; the first that dies is replaced again.
    CrashTaskManager(CrashAt),
    /// The JobManager is replaced by one that dies at this point, and is then replaced again.
    CrashJobManager(CrashAt),
    /// The job stops with a savepoint and resumes from it at this parallelism.
    Rescale(u32),
    /// The same, with a TaskManager killed while the job stops.
    RescaleAndKill(u32, usize),
    /// A TaskManager gets SIGTERM, and is replaced when it has exited.
    Terminate(usize),
    /// Another TaskManager joins, `millrace cluster drain` empties this one, and it is killed.
    Drain(usize),
    /// The leader, or another member, is killed and starts again without its data.
    Wipe { leader: bool },
    /// `millrace cluster backup`.
    BackUp,
    /// All members are killed and lose their data, and the backup is restored.
    Restore,
}

impl Plan {
    /// Returns the plan of a seed for a cluster with this many JobManagers.
    pub fn new(seed: u64, size: Size, job_managers: usize) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let mut job = JobPlan::new(&mut random, size);
        job.secured = seed.is_multiple_of(SECURED_EACH);
        let mut faults = faults(&mut random, &job, size);
        if job_managers > 1 {
            job.job_managers = job_managers;
            let count = if size == Size::Short { 2 } else { random.random_range(2..=4) };
            for _ in 0..count {
                let at = random.random_range(0..=faults.len());
                let harm = fault_of_group(&mut random);
                faults.insert(at, Fault { when: moment(&mut random, job.interval_ms.is_some()), harm });
            }
        }
        if size == Size::Full {
            add_maintenance(&mut random, &job, &mut faults);
        }
        Self { seed, job, faults }
    }
}

impl JobPlan {
    fn new(random: &mut StdRng, size: Size) -> Self {
        let (query, rate) = QUERIES[random.random_range(0..QUERIES.len())];
        let heavy = size == Size::Full && random.random_ratio(1, 4);
        let interval_ms = (!random.random_ratio(1, 12)).then(|| random.random_range(100..=500));
        let rate = if heavy { rate * HEAVY } else { rate };
        Self {
            query,
            rate,
            parallelism: random.random_range(2..=4),
            backend: if random.random_ratio(1, 2) { "disk" } else { "hashmap" },
            unaligned_after_ms: random.random_ratio(1, 2).then(|| [0, 20, 100][random.random_range(0..3)]),
            interval_ms,
            tolerated: if random.random_ratio(1, 2) { 0 } else { 10 },
            job_managers: 1,
            secured: false,
        }
    }
}

fn faults(random: &mut StdRng, job: &JobPlan, size: Size) -> Vec<Fault> {
    let count = if size == Size::Short { 3 } else { random.random_range(4..=8) };
    let mut faults: Vec<Fault> = (0..count).map(|_| fault(random, job.interval_ms.is_some())).collect();
    if job.interval_ms.is_some() && random.random_ratio(1, 3) {
        // Adds rescales to 4 and then to 1 among the other faults. This also tests having fewer readers than splits.
        for parallelism in [4, 1] {
            let at = random.random_range(0..=faults.len());
            let victim = random.random_range(0..TASK_MANAGERS);
            let harm = match random.random_ratio(1, 3) {
                true => Harm::RescaleAndKill(parallelism, victim),
                false => Harm::Rescale(parallelism),
            };
            faults.insert(at, Fault { when: Moment::Completed(1), harm });
        }
    }
    faults
}

/// Adds an operator's work among the other faults. It is drawn last, so it changes nothing else of a seed's plan.
fn add_maintenance(random: &mut StdRng, job: &JobPlan, faults: &mut Vec<Fault>) {
    let mut insert = |random: &mut StdRng, from: usize, harm: Harm| {
        let at = random.random_range(from..=faults.len());
        faults.insert(at, Fault { when: moment(random, job.interval_ms.is_some()), harm });
        at
    };
    for _ in 0..random.random_range(1..=2) {
        let victim = random.random_range(0..TASK_MANAGERS);
        let harm = if random.random_ratio(1, 2) { Harm::Terminate(victim) } else { Harm::Drain(victim) };
        insert(random, 0, harm);
    }
    // In a smaller group, the others are no majority.
    if job.job_managers >= 3 && random.random_ratio(2, 3) {
        let leader = random.random_ratio(1, 2);
        insert(random, 0, Harm::Wipe { leader });
    }
    if job.job_managers > 1 && random.random_ratio(1, 2) {
        let at = insert(random, 0, Harm::BackUp);
        insert(random, at + 1, Harm::Restore);
    }
}

fn moment(random: &mut StdRng, checkpoints: bool) -> Moment {
    match random.random_range(0..8) {
        0..3 if checkpoints => Moment::Completed(random.random_range(1..4)),
        3..5 if checkpoints => Moment::InProgress,
        5 => Moment::Restarting,
        _ => Moment::After(random.random_range(100..1_500)),
    }
}

/// Returns a fault that only a group of JobManagers can have.
fn fault_of_group(random: &mut StdRng) -> Harm {
    match random.random_range(0..8) {
        0..3 => Harm::RestartJobManager,
        3 | 4 => Harm::KillLeaderAnd(random.random_range(0..TASK_MANAGERS)),
        5 => Harm::KillFollower,
        6 => Harm::FreezeLeader(random.random_range(300..2_500)),
        _ => Harm::KillAllJobManagers,
    }
}

fn fault(random: &mut StdRng, checkpoints: bool) -> Fault {
    let when = moment(random, checkpoints);
    let victim = random.random_range(0..TASK_MANAGERS);
    let harm = match random.random_range(0..14) {
        10..13 if checkpoints => Harm::CrashTaskManager(crash(random, &CrashPoint::OF_TASK_MANAGERS)),
        13 if checkpoints => Harm::CrashJobManager(crash(random, &CrashPoint::OF_JOB_MANAGERS)),
        0..4 => Harm::Kill(victim),
        4 => Harm::KillMost,
        5 | 6 => Harm::Freeze(victim, random.random_range(300..2_500)),
        7 | 8 => Harm::FullDisk(victim, random.random_range(300..2_000)),
        _ => Harm::RestartJobManager,
    };
    Fault { when, harm }
}

fn crash(random: &mut StdRng, points: &[CrashPoint]) -> CrashAt {
    CrashAt { point: points[random.random_range(0..points.len())], passes: random.random_range(1..=PASSES_MAX) }
}

impl fmt::Display for JobPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { query, rate, parallelism, backend, tolerated, .. } = self;
        write!(f, "{query} at parallelism {parallelism} on {backend}, {rate} records/s, ")?;
        if self.job_managers > 1 {
            write!(f, "{} JobManagers, ", self.job_managers)?;
        }
        if self.secured {
            write!(f, "by TLS beside another tenant, ")?;
        }
        match self.interval_ms {
            None => return write!(f, "no checkpoints"),
            Some(interval_ms) => write!(f, "checkpoints each {interval_ms} ms, {tolerated} may fail, ")?,
        }
        match self.unaligned_after_ms {
            None => write!(f, "aligned"),
            Some(after_ms) => write!(f, "unaligned after {after_ms} ms"),
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.when {
            Moment::After(ms) => write!(f, "after {ms} ms: "),
            Moment::Completed(more) => write!(f, "when {more} more checkpoints are complete: "),
            Moment::InProgress => write!(f, "while a checkpoint is under way: "),
            Moment::Restarting => write!(f, "while the job restarts: "),
        }?;
        match self.harm {
            Harm::Kill(victim) => write!(f, "kill TaskManager {victim}"),
            Harm::KillMost => write!(f, "kill all TaskManagers but one"),
            Harm::Freeze(victim, ms) => write!(f, "stop TaskManager {victim} for {ms} ms"),
            Harm::RestartJobManager => write!(f, "kill the JobManager"),
            Harm::KillAllJobManagers => write!(f, "kill all JobManagers"),
            Harm::KillLeaderAnd(victim) => write!(f, "kill the JobManager and TaskManager {victim}"),
            Harm::KillFollower => write!(f, "kill a JobManager that does not lead"),
            Harm::FreezeLeader(ms) => write!(f, "stop the JobManager for {ms} ms"),
            Harm::FullDisk(victim, ms) => write!(f, "fill the disk of TaskManager {victim} for {ms} ms"),
            Harm::CrashTaskManager(at) => write!(f, "let a TaskManager die at {at}"),
            Harm::CrashJobManager(at) => write!(f, "let the JobManager die at {at}"),
            Harm::Rescale(parallelism) => write!(f, "rescale to {parallelism}"),
            Harm::RescaleAndKill(parallelism, victim) => {
                write!(f, "rescale to {parallelism}, and kill TaskManager {victim} meanwhile")
            }
            Harm::Terminate(victim) => write!(f, "send SIGTERM to TaskManager {victim}"),
            Harm::Drain(victim) => write!(f, "drain TaskManager {victim}"),
            Harm::Wipe { leader: true } => write!(f, "wipe the disk of the leader"),
            Harm::Wipe { leader: false } => write!(f, "wipe the disk of a JobManager that does not lead"),
            Harm::BackUp => write!(f, "back up the cluster"),
            Harm::Restore => write!(f, "lose all JobManagers, and restore the backup"),
        }
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "seed {}: {}", self.seed, self.job)?;
        self.faults.iter().try_for_each(|fault| write!(f, "\n    {fault}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_gives_the_same_plan_again_and_others_give_other_plans() {
        assert_eq!(Plan::new(7, Size::Full, 3).to_string(), Plan::new(7, Size::Full, 3).to_string());
        let plans: Vec<String> = (0..200).map(|seed| Plan::new(seed, Size::Full, 1).to_string()).collect();
        let seen = |text: &str| plans.iter().any(|plan| plan.contains(text));
        for text in ["wc", "q1", "q5", "q7", "q8", "disk", "hashmap", " aligned", "unaligned", "no checkpoints"] {
            assert!(seen(text), "{text}");
        }
        for text in
            ["kill TaskManager", "but one", "stop", "JobManager", "fill", "rescale to 4", "meanwhile", "under way"]
        {
            assert!(seen(text), "{text}");
        }
        for point in CrashPoint::OF_TASK_MANAGERS.iter().chain(&CrashPoint::OF_JOB_MANAGERS) {
            assert!(seen(&format!("die at {point}:")), "{point}");
        }
    }

    #[test]
    fn groups_get_all_of_an_operators_work_and_a_restore_follows_its_backup() {
        let harms = |seed| Plan::new(seed, Size::Full, 3).faults.iter().map(|fault| fault.harm).collect::<Vec<_>>();
        let plans: Vec<_> = (0..50).map(harms).collect();
        let wipes = [true, false].map(|leader| Harm::Wipe { leader });
        for harm in [Harm::Terminate(0), Harm::Drain(0), Harm::Restore].iter().chain(&wipes) {
            assert!(plans.iter().any(|plan| plan.contains(harm)), "{harm:?}");
        }
        for plan in plans {
            let of_backups: Vec<_> = plan.iter().filter(|harm| matches!(harm, Harm::BackUp | Harm::Restore)).collect();
            assert!(matches!(of_backups[..], [] | [Harm::BackUp, Harm::Restore]), "{plan:?}");
        }
    }
}
