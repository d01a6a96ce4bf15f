//! The choices of a seed: the job, the cluster, and its faults.

use std::collections::BTreeMap;

use millrace_job_core::{AdaptiveOptions, CheckpointMode, CheckpointOptions, JobOptions, RestartStrategy, Retention};
use millrace_task_core::MergePolicy;

use crate::rng::Rng;
use crate::rows::Record;
use crate::work::{PATIENT_MS, Plan, Work};

/// How the operators are connected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    /// `source -hash-> count -> sink`, the last two chained.
    Chained,
    /// `source -hash-> count -rebalance-> sink`.
    Spread,
    /// `source -rebalance-> relay -hash-> count -> sink`.
    Relayed,
    /// Two sources feed one `count`.
    TwoSources,
}

/// The kind of job that runs while a test crashes the leader at each step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    /// Checkpoints of keyed state and windows, on two TaskManagers.
    Checkpoints,
    /// Two sources of many small splits.
    Splits,
    /// The job is stopped with a savepoint and restarted at another parallelism.
    Rescale,
    /// A TaskManager dies, and the job runs with fewer subtasks until a new one arrives.
    Adaptive,
    /// Sinks in a separate vertex that commit often, and a second region.
    Commits,
    /// A TaskManager gets SIGTERM, and the job, which has no periodic checkpoints, moves.
    Move,
}

/// Probabilities of faults, per thousand.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Chances {
    /// A write to the metadata store fails.
    pub(crate) write_fails: u64,
    /// A write to the metadata store is applied and reported as failed.
    pub(crate) write_unknown: u64,
    /// A checkpoint's description cannot be written.
    pub(crate) store_fails: u64,
    /// A task's part of a checkpoint cannot be written.
    pub(crate) upload_fails: u64,
    /// A message about checkpoints is lost.
    pub(crate) loss: u64,
    /// A message about checkpoints is delivered twice.
    pub(crate) duplicate: u64,
    /// A message about checkpoints overtakes others or is overtaken.
    pub(crate) reorder: u64,
    /// An operator fails on a row.
    pub(crate) operator_fails: u64,
}

/// Minimum suspension after which a TaskManager counts as lost when it resumes, in milliseconds.
pub(crate) const ZOMBIE_MS_MIN: u64 = 160;

/// A fault at a planned time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// A TaskManager's process ends, and a new one starts later.
    CrashTaskManager,
    /// A TaskManager is suspended for this many milliseconds.
    StopTaskManager(u64),
    /// A connection breaks; the two sides notice independently.
    BreakConnection,
    /// The JobManager's process ends, and a new one starts later.
    CrashJobManager,
    /// A file or the description of the newest checkpoint is damaged.
    DamageCheckpoint,
    /// A running TaskManager's disk is gone.
    LoseDisk,
    /// A TaskManager forgets its slots and their tasks, and stays connected.
    LoseSlots,
    /// The leader ends, and the next one has lost its disk before.
    WipeJobManager,
    /// A backup of the metadata is taken.
    BackUp,
    /// All JobManagers are lost with their disks, and the backup is restored.
    Restore,
}

/// A user's request at a planned time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UserAction {
    Checkpoint,
    Savepoint,
    /// Upgrade the code at a barrier.
    Upgrade,
    /// Stop with a savepoint, and restart from it at another parallelism.
    Rescale,
    /// End the sources, then stop with a savepoint.
    Drain,
}

/// All choices that a seed makes in advance.
#[derive(Debug, Clone)]
pub(crate) struct Scenario {
    pub(crate) shape: Shape,
    /// The parallelism of all operators; `None`: each has a small random one.
    pub(crate) width: Option<u32>,
    /// Number of key groups of every operator.
    pub(crate) max_parallelism: u32,
    /// A second pipeline, whose tasks are source and sink at once.
    pub(crate) second_region: bool,
    pub(crate) exactly_once: bool,
    /// Whether each key sees the records of each split in order.
    pub(crate) ordered: bool,
    pub(crate) keys: u16,
    pub(crate) splits: u16,
    pub(crate) split_rows: u16,
    /// Whether splits stay open until reading has begun on all of them.
    pub(crate) endless: bool,
    /// Earliest end of a split, in milliseconds.
    pub(crate) open_until: u64,
    pub(crate) task_managers: u32,
    pub(crate) slots: u32,
    pub(crate) checkpoints: CheckpointOptions,
    pub(crate) options: JobOptions,
    /// Maximum delay of a message in milliseconds.
    pub(crate) delay_ms: u64,
    /// Maximum duration of a write in milliseconds.
    pub(crate) write_ms: u64,
    /// Maximum time between two steps of a task in milliseconds.
    pub(crate) pace_ms: u64,
    /// Number of items that a channel accepts before its producer waits.
    pub(crate) credit: usize,
    /// Probability, per thousand, that a segment is sent inline with the acknowledgement.
    pub(crate) inline: u64,
    /// When an operator's segments are merged.
    pub(crate) merges: MergePolicy,
    /// Whether the counter has operator state beside its keyed state.
    pub(crate) operator_state: bool,
    /// Whether every acknowledgement is compared with the state at its barrier, which takes time.
    pub(crate) audits: bool,
    /// Whether a source without a split reports that it is idle.
    pub(crate) idles: bool,
    /// Whether the job claims the savepoint from which it is restored.
    pub(crate) claim: bool,
    /// Time that a leader waits for its predecessor's tasks; `None`: it restarts the job at once.
    pub(crate) adoption_ms: Option<u64>,
    /// Time that tasks continue without a leader.
    pub(crate) orphan_ms: u64,
    pub(crate) chances: Chances,
    pub(crate) faults: Vec<(u64, Fault)>,
    pub(crate) user_actions: Vec<(u64, UserAction)>,
    pub(crate) plan: Plan,
    /// Whether there is planned work and no fault. Then no record may be read twice, and no restart may be counted.
    pub(crate) quiet: bool,
    /// Time after which no more faults occur.
    pub(crate) calm_at: u64,
    windows: BTreeMap<(u16, i64), u32>,
}

impl Scenario {
    pub(crate) fn new(rng: &mut Rng) -> Self {
        let shape = rng.one_of(&[Shape::Chained, Shape::Spread, Shape::Relayed, Shape::TwoSources]);
        let exactly_once = !rng.chance(120);
        let unaligned = exactly_once && rng.chance(300);
        let calm_at = rng.between(150, 700);
        let task_managers = rng.between(2, 3) as u32;
        let mut scenario = Self {
            shape,
            width: None,
            max_parallelism: 16,
            second_region: rng.chance(200),
            exactly_once,
            ordered: exactly_once && shape != Shape::Relayed,
            keys: rng.between(1, 12) as u16,
            splits: rng.between(1, 6) as u16,
            split_rows: rng.between(3, 30) as u16,
            endless: rng.chance(400),
            // Some jobs run out of input for a while, so that faults meet unchanged checkpoints.
            open_until: if rng.chance(150) { 900 } else { 0 },
            task_managers,
            slots: rng.between(u64::from(task_managers == 2) + 1, 3) as u32,
            checkpoints: checkpoint_options(rng, exactly_once, unaligned),
            options: job_options(rng),
            delay_ms: rng.one_of(&[0, 1, 3, 8]),
            write_ms: rng.one_of(&[1, 4, 15]),
            pace_ms: rng.between(1, 5),
            credit: rng.between(1, 12) as usize,
            inline: rng.one_of(&[0, 300, 1_000]),
            merges: MergePolicy {
                changes_max: rng.between(0, 3) as usize,
                small_bytes: rng.one_of(&[0, 10, 1_000]),
                inputs_max: rng.one_of(&[2, 64]),
            },
            operator_state: rng.chance(200),
            audits: rng.chance(150),
            idles: rng.chance(300),
            claim: rng.chance(500),
            adoption_ms: if rng.chance(850) { Some(rng.one_of(&[30, 100, 100, 250])) } else { None },
            orphan_ms: rng.one_of(&[40, 400, 400]),
            chances: chances(rng),
            faults: Vec::new(),
            user_actions: Vec::new(),
            plan: Plan::default(),
            quiet: false,
            calm_at,
            windows: BTreeMap::new(),
        };
        let within = calm_at - 20;
        for _ in 0..rng.one_of(&[0, 1, 1, 2, 3]) {
            let at = rng.between(20, within);
            let fault = fault(rng);
            scenario.faults.push((at, fault));
            if fault == Fault::DamageCheckpoint && rng.chance(500) {
                // Forces the tasks back to a checkpoint before the upgrade; the next leader has to detect this.
                scenario.faults.push((at + 5, Fault::CrashTaskManager));
                scenario.faults.push((at + rng.between(60, 200), Fault::CrashJobManager));
            }
        }
        if rng.chance(750) {
            let stopped = Fault::StopTaskManager(rng.between(ZOMBIE_MS_MIN, 400));
            scenario.faults.push((rng.between(10, within), stopped));
        }
        for _ in 0..rng.one_of(&[0, 0, 1, 1, 2]) {
            scenario.faults.push((rng.between(20, within), Fault::CrashJobManager));
        }
        for _ in 0..rng.one_of(&[0, 0, 1, 2]) {
            let user_action = rng.one_of(&[
                UserAction::Checkpoint,
                UserAction::Savepoint,
                UserAction::Upgrade,
                UserAction::Upgrade,
                UserAction::Rescale,
                UserAction::Rescale,
                UserAction::Drain,
            ]);
            // After a lost message nobody would stop the job.
            let stops = matches!(user_action, UserAction::Rescale | UserAction::Drain);
            if !(stops && scenario.chances.loss > 0) {
                scenario.user_actions.push((rng.between(15, within), user_action));
            }
        }
        scenario.add_lost_disks(rng, within);
        if rng.chance(300) {
            scenario.add_work(rng);
        }
        scenario.windows = scenario.sizes();
        scenario
    }

    fn add_lost_disks(&mut self, rng: &mut Rng, within_ms: u64) {
        let at = rng.between(10, within_ms);
        match rng.below(25) {
            0 => self.faults.push((at, Fault::LoseDisk)),
            1 => self.faults.push((at, Fault::LoseSlots)),
            2 => self.faults.push((at, Fault::WipeJobManager)),
            3 => self.faults.extend([(rng.below(at), Fault::BackUp), (at, Fault::Restore)]),
            _ => {}
        }
    }

    fn add_work(&mut self, rng: &mut Rng) {
        if rng.chance(200) {
            self.options.adaptive = Some(adaptive_options(rng));
        }
        if rng.chance(250) {
            self.checkpoints.interval_ms = None;
        }
        self.plan = Plan::new(rng, (self.calm_at - 20).min(250), self.options.adaptive.is_some());
        self.quiet = rng.chance(300);
        if !self.quiet {
            // One fault meets the work at any of its steps.
            let meets = self.faults.first_mut().filter(|(_, fault)| *fault != Fault::BackUp);
            if let (Some((at, _)), Some((begins_at, _))) = (meets, self.plan.work.first()) {
                *at = begins_at + rng.below(60);
            }
            return;
        }
        (self.faults, self.chances) = Default::default();
        // By design, a move that takes too long gives way to a restart.
        self.plan.drain_timeout_ms = PATIENT_MS;
        self.checkpoints.timeout_ms = PATIENT_MS;
        self.options.adaptive.iter_mut().for_each(|adaptive| adaptive.max_delay_ms = Some(PATIENT_MS));
        (self.adoption_ms, self.orphan_ms) = (Some(250), 1_000);
        if self.plan.mixes_releases() {
            // A leader that hands over while tasks start or stop leaves a restart to its successor.
            (self.options.adaptive, self.user_actions) = Default::default();
        }
    }

    /// Returns whether output waits for checkpoints, and so is never taken back.
    pub(crate) fn is_transactional(&self) -> bool {
        self.checkpoints.interval_ms.is_some()
    }

    /// Returns a small job in a cluster without random faults.
    pub(crate) fn of(protocol: Protocol, rng: &mut Rng) -> Self {
        let any = Self::new(rng);
        let shape = match protocol {
            Protocol::Checkpoints | Protocol::Rescale | Protocol::Adaptive | Protocol::Move => Shape::Chained,
            Protocol::Splits => Shape::TwoSources,
            Protocol::Commits => Shape::Spread,
        };
        let (splits, split_rows) = if protocol == Protocol::Splits { (8, 3) } else { (3, 10) };
        let unaligned = protocol == Protocol::Checkpoints && rng.chance(300);
        let mut checkpoints = checkpoint_options(rng, true, unaligned);
        checkpoints.interval_ms = Some(if protocol == Protocol::Commits { 12 } else { 20 });
        let mut plan = Plan::default();
        if protocol == Protocol::Move {
            checkpoints.interval_ms = None;
            plan = Plan { work: vec![(35, Work::Terminate)], holds_input: true, drain_timeout_ms: PATIENT_MS };
        }
        let adaptive = AdaptiveOptions {
            wait_timeout_ms: None,
            stabilization_ms: 5,
            executing_stabilization_ms: 5,
            cooldown_ms: 5,
            max_delay_ms: Some(20),
        };
        let adaptive = Some(adaptive).filter(|_| protocol == Protocol::Adaptive);
        let mut scenario = Self {
            options: JobOptions { adaptive, commits_cheaply: false, ..any.options },
            shape,
            second_region: protocol == Protocol::Commits,
            exactly_once: true,
            ordered: true,
            splits,
            split_rows,
            checkpoints,
            adoption_ms: Some(150),
            orphan_ms: 1_000,
            chances: Chances::default(),
            faults: if adaptive.is_some() { vec![(30, Fault::CrashTaskManager)] } else { Vec::new() },
            user_actions: if protocol == Protocol::Rescale { vec![(35, UserAction::Rescale)] } else { Vec::new() },
            // The job has to stop before the end of its input.
            open_until: if protocol == Protocol::Rescale { 200 } else { 0 },
            plan,
            quiet: false,
            calm_at: 0,
            ..any
        };
        scenario.windows = scenario.sizes();
        scenario
    }

    /// Returns a job with one shuffle, whose input stays open for a few checkpoints.
    pub(crate) fn wide(parallelism: u16, rng: &mut Rng) -> Self {
        const SLOTS: u32 = 5;

        let small = Self::of(Protocol::Checkpoints, rng);
        let width = u32::from(parallelism);
        let mut scenario = Self {
            width: Some(width),
            max_parallelism: 4 * width,
            task_managers: width.div_ceil(SLOTS),
            slots: SLOTS,
            keys: 5 * parallelism,
            splits: parallelism,
            split_rows: 2,
            endless: true,
            idles: false,
            open_until: 140,
            checkpoints: CheckpointOptions { interval_ms: Some(40), ..CheckpointOptions::default() },
            // Work takes no time, so a checkpoint ends before the next one is due, however wide the job is.
            delay_ms: 0,
            write_ms: 1,
            pace_ms: 1,
            credit: 8,
            ..small
        };
        scenario.windows = scenario.sizes();
        scenario
    }

    /// Returns the number of sources whose records are counted. These sources come first.
    pub(crate) fn counted_sources(&self) -> u8 {
        if self.shape == Shape::TwoSources { 2 } else { 1 }
    }

    fn sources(&self) -> u8 {
        self.counted_sources() + u8::from(self.second_region)
    }

    /// Returns all records of the input.
    pub(crate) fn records(&self) -> impl Iterator<Item = Record> {
        let splits = self.splits;
        let rows = self.split_rows;
        (0..self.sources()).flat_map(move |source| {
            (0..splits).flat_map(move |split| (0..rows).map(move |sequence| Record { source, split, sequence }))
        })
    }

    fn sizes(&self) -> BTreeMap<(u16, i64), u32> {
        let mut sizes = BTreeMap::new();
        for record in self.records().filter(|record| record.source < self.counted_sources()) {
            *sizes.entry((record.key(self.keys), record.window(self.split_rows))).or_default() += 1;
        }
        sizes
    }

    /// Returns the number of records in a window of a key.
    pub(crate) fn window_size(&self, key: u16, window: i64) -> u32 {
        self.windows.get(&(key, window)).copied().unwrap_or(0)
    }
}

fn checkpoint_options(rng: &mut Rng, exactly_once: bool, unaligned: bool) -> CheckpointOptions {
    let timeout_ms = rng.one_of(&[150, 500, 1_500]);
    // A job that restarts whenever the shortest timeout expires may never finish.
    let tolerable = if timeout_ms == 150 { [1_000; 4] } else { [1_000, 1_000, 2, 0] };
    CheckpointOptions {
        interval_ms_min: 5,
        interval_ms: Some(rng.between(10, 60)),
        timeout_ms,
        progress_extends_timeout: true,
        min_pause_ms: rng.one_of(&[0, 0, 20]),
        max_concurrent: if unaligned { 1 } else { rng.one_of(&[1, 1, 2, 3]) },
        tolerable_failures: rng.one_of(&tolerable),
        mode: if exactly_once { CheckpointMode::ExactlyOnce } else { CheckpointMode::AtLeastOnce },
        unaligned,
        aligned_timeout_ms: rng.one_of(&[0, 5, 20]),
        retained_max: rng.between(1, 3) as u32,
        retention: Retention::NoExternalized,
        after_tasks_finish: true,
        history_max: 2,
    }
}

fn job_options(rng: &mut Rng) -> JobOptions {
    let persist_retry_ms = rng.between(5, 30);
    JobOptions {
        // A draw of its own would change the scenarios whose steps `tests/crashes.rs` counts.
        commits_cheaply: persist_retry_ms.is_multiple_of(3),
        exceptions_max: 1,
        cancel_retry_ms: 40,
        cancel_timeout_ms: 400,
        persist_retry_ms,
        attempts_max: 2,
        restart_strategy: RestartStrategy::FixedDelay { attempts: 1_000_000, delay_ms: rng.one_of(&[0, 5, 40]) },
        restart_seed: 0,
        adaptive: rng.chance(200).then(|| adaptive_options(rng)),
        ..JobOptions::default()
    }
}

fn adaptive_options(rng: &mut Rng) -> AdaptiveOptions {
    AdaptiveOptions {
        wait_timeout_ms: None,
        stabilization_ms: rng.one_of(&[0, 15, 60]),
        executing_stabilization_ms: 30,
        cooldown_ms: 20,
        max_delay_ms: rng.one_of(&[None, Some(20)]),
    }
}

fn chances(rng: &mut Rng) -> Chances {
    let some = |rng: &mut Rng, of: &[u64]| rng.one_of(of);
    let lossy = rng.chance(250);
    Chances {
        write_fails: some(rng, &[0, 0, 60, 250]),
        write_unknown: some(rng, &[0, 0, 60, 250]),
        store_fails: some(rng, &[0, 0, 100]),
        upload_fails: some(rng, &[0, 0, 50]),
        loss: if lossy { 60 } else { 0 },
        duplicate: if lossy { 150 } else { 0 },
        reorder: if lossy { 200 } else { 0 },
        operator_fails: some(rng, &[0, 0, 0, 4]),
    }
}

fn fault(rng: &mut Rng) -> Fault {
    match rng.below(16) {
        0..=3 => Fault::CrashTaskManager,
        4 => Fault::StopTaskManager(rng.between(20, 400)),
        // Long enough for the tasks to restart elsewhere before the TaskManager resumes.
        5..=8 => Fault::StopTaskManager(rng.between(ZOMBIE_MS_MIN, 500)),
        9 | 10 => Fault::BreakConnection,
        11..=13 => Fault::CrashJobManager,
        _ => Fault::DamageCheckpoint,
    }
}
