//! The core that replaces jobs, in a model of a cluster. Each of its steps meets a dead leader, a dead TaskManager and a
//! refusal: alone, in all pairs, and by seed. `MILLRACE_SEED=N` replays one.
//!
//! A job counts. Its state is its position, and a checkpoint commits the output up to there.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use millrace_job_core::declared::{Change, Declaration, Goal, Origin, Run, Stage, Upgrade, Verdict, Version};
use millrace_job_core::replacing::{Handover, JobFacts, Jobs, Refusal, Replacer, Step};
use millrace_types::{BundleId, Digest, JobId, JobStatus, SnapshotKind, Timestamp, TriggerId};

const OLD: JobId = JobId::from_bytes([1; 16]);
const NEW: JobId = JobId::from_bytes([2; 16]);
const SPARE: JobId = JobId::from_bytes([3; 16]);

const STEP_MS: u64 = 2_500;
const STEPS_MAX: usize = 500;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verb {
    Upgrade,
    FromCheckpoint,
    ApplyAtBarrier,
    ApplyByRestart,
    ApplyToFailingJob,
    /// A mirror gets a further exclusion.
    OneWay,
    UpgradeAtBarrier,
    RollBack,
    Pause,
    Resume,
    Remove,
}

/// What a version does. It is also the version's only argument.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Code {
    Old,
    OldAndFailing,
    Good,
    Unfit,
    Failing,
    Waiting,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    LeaderDiesBefore,
    /// A stop has then taken its savepoint, but its job has not ended yet. Any other step is complete.
    LeaderDiesDuring,
    LeaderDiesAfter,
    TaskManagerDies,
    Refused,
}

/// The verbs that bring new code, and those that do not.
const VERBS: [Verb; 8] = [
    Verb::Upgrade,
    Verb::FromCheckpoint,
    Verb::ApplyAtBarrier,
    Verb::ApplyByRestart,
    Verb::ApplyToFailingJob,
    Verb::OneWay,
    Verb::UpgradeAtBarrier,
    Verb::RollBack,
];
const PLAIN_VERBS: [Verb; 3] = [Verb::Pause, Verb::Resume, Verb::Remove];
const CODES: [Code; 6] = [Code::Good, Code::Unfit, Code::Failing, Code::Waiting, Code::Old, Code::OldAndFailing];
const FAULTS: [Fault; 5] =
    [Fault::LeaderDiesBefore, Fault::LeaderDiesDuring, Fault::LeaderDiesAfter, Fault::TaskManagerDies, Fault::Refused];

/// How many steps a job takes to finish if a new leader finds it with the savepoint of a stop.
const STEPS_TO_FINISH: u32 = 3;

impl Fault {
    fn kills_leader(self) -> bool {
        matches!(self, Self::LeaderDiesBefore | Self::LeaderDiesDuring | Self::LeaderDiesAfter)
    }
}

fn version(code: Code, parallelism: u32) -> Version {
    Version {
        bundle: BundleId::new(Digest::from_bytes([0; 32]), "a.mrb"),
        content: None,
        rebinds: false,
        args: vec![format!("{code:?}")],
        env: Default::default(),
        parallelism: Some(parallelism),
        options: BTreeMap::new(),
        generation: 0,
        start_from: None,
        allow_non_restored_state: false,
        timeout_ms: 20_000,
        definition: None,
        deployed_at: None,
    }
}

fn code_of(version: &Version) -> Code {
    CODES.into_iter().find(|code| version.args == [format!("{code:?}")]).unwrap()
}

struct Job {
    code: Code,
    status: JobStatus,
    /// The position that it would restart from, and the kind of its own checkpoint there.
    base: u64,
    kind: Option<SnapshotKind>,
    restarts: u32,
    is_down: bool,
    /// The steps until it finishes by itself. Its tasks run meanwhile, but it takes no further checkpoint.
    finishes_in: Option<u32>,
}

impl Job {
    fn is_healthy(&self) -> bool {
        !self.status.is_terminal() && !self.is_down && matches!(self.code, Code::Old | Code::Good)
    }
}

#[derive(Default)]
struct Cluster {
    jobs: BTreeMap<JobId, Job>,
    committed: u64,
    was_running: bool,
    is_checked: bool,
    is_way_back_refused: bool,
    /// Whether the current leader has passed an upgrade to the JobMaster.
    is_upgrade_requested: bool,
    is_released: bool,
    is_removed: bool,
}

impl Jobs for Cluster {
    fn job(&self, job: JobId) -> Option<JobFacts> {
        let job = self.jobs.get(&job)?;
        let Version { bundle, args, .. } = version(job.code, 1);
        Some(JobFacts {
            status: job.status,
            ended_at: None,
            bundle,
            args,
            env: Default::default(),
            is_healthy: job.is_healthy(),
            is_periodic: true,
            is_checkpointing: false,
            progressed_at: None,
            restarts: job.restarts,
            newest: job.kind.map(|kind| (kind, format!("at-{}", job.base))),
            scaled: BTreeMap::new(),
            trouble: None,
            remedies: Default::default(),
        })
    }

    fn has_requested_upgrade(&self, _: JobId, _: TriggerId) -> bool {
        self.is_upgrade_requested
    }
}

impl Cluster {
    fn start(&mut self, job: JobId, code: Code, base: u64, kind: Option<SnapshotKind>) {
        assert_eq!(self.running(), [], "two jobs run");
        assert_eq!(base, self.committed, "the job would lose or repeat output");
        self.jobs.insert(
            job,
            Job { code, status: JobStatus::Running, base, kind, restarts: 0, is_down: false, finishes_in: None },
        );
    }

    fn running(&self) -> Vec<JobId> {
        self.jobs.iter().filter(|(_, job)| !job.status.is_terminal()).map(|(id, _)| *id).collect()
    }

    fn checkpoint(&mut self, job: JobId, kind: SnapshotKind) -> Result<&mut Job, &'static str> {
        let job = self.jobs.get_mut(&job).filter(|job| job.is_healthy()).ok_or("its tasks do not run")?;
        if job.finishes_in.is_some() {
            return Err("it is being stopped");
        }
        assert_eq!(job.base, self.committed);
        self.committed += 1;
        (job.base, job.kind) = (self.committed, Some(kind));
        Ok(job)
    }

    /// Lets time pass.
    fn tick(&mut self, takes_checkpoint: bool) {
        for id in self.running() {
            let job = self.jobs.get_mut(&id).unwrap();
            job.restarts += u32::from(matches!(job.code, Code::Failing | Code::OldAndFailing));
            job.is_down = false;
            job.finishes_in = job.finishes_in.map(|steps| steps - 1);
            if job.finishes_in == Some(0) {
                job.status = JobStatus::Finished;
            }
            if takes_checkpoint {
                let _unless_unhealthy = self.checkpoint(id, SnapshotKind::Checkpoint);
            }
        }
    }

    fn execute(&mut self, step: &Step) -> Result<(), &'static str> {
        match step {
            Step::Store | Step::Remove | Step::Wait => {}
            Step::Release => {
                assert_eq!(self.running(), [], "a running job would lose its slot");
                self.is_released = true;
            }
            Step::Check { to, .. } | Step::Upgrade { to, .. } if code_of(to) == Code::Unfit => {
                return Err("the state does not fit");
            }
            Step::Check { job, to, handover, .. } => {
                match handover {
                    Handover::Barrier => self.checkpoint(*job, SnapshotKind::Upgrade)?.code = code_of(to),
                    Handover::Savepoint => drop(self.checkpoint(*job, SnapshotKind::Checkpoint)?),
                    Handover::Checkpoint => {}
                }
                self.is_checked = true;
            }
            Step::Upgrade { job, to } => {
                assert_eq!(self.jobs[job].code, Code::Old, "a job is upgraded twice");
                self.checkpoint(*job, SnapshotKind::Upgrade)?.code = code_of(to);
            }
            Step::Stop(job) => {
                assert!(self.is_checked, "a job is stopped before the check");
                self.checkpoint(*job, SnapshotKind::Savepoint { stop: true })?.status = JobStatus::Finished;
            }
            Step::Abandon(job) => {
                assert!(self.is_checked, "a job is ended before the check");
                self.jobs.get_mut(job).unwrap().status = JobStatus::Failed;
            }
            Step::Submit { run, .. } if self.jobs.contains_key(&run.job) => {}
            Step::Submit { run, replaces } => {
                assert_eq!(*replaces, self.was_running.then_some(OLD));
                let base = run.from.as_ref().and_then(|from| from.strip_prefix("at-")?.parse().ok()).unwrap();
                self.start(run.job, code_of(&run.version), base, None);
            }
            Step::Checkpoint(job) => drop(self.checkpoint(*job, SnapshotKind::Checkpoint)?),
        }
        Ok(())
    }
}

fn begin(verb: Verb, code: Code) -> (Cluster, Declaration) {
    let old = match verb {
        Verb::FromCheckpoint | Verb::ApplyToFailingJob => Code::OldAndFailing,
        Verb::Pause | Verb::Resume | Verb::Remove => code,
        _ => Code::Old,
    };
    let was_running = verb != Verb::Resume;
    let mut cluster = Cluster {
        was_running,
        is_checked: PLAIN_VERBS.contains(&verb),
        is_upgrade_requested: true,
        ..Cluster::default()
    };
    cluster.start(OLD, old, 0, Some(SnapshotKind::Checkpoint));
    if !was_running {
        cluster.execute(&Step::Stop(OLD)).unwrap();
    }

    let mut declaration = Declaration { current: Some(Run::new(OLD, version(old, 1), None)), ..Declaration::default() };
    let is_upgrade = matches!(verb, Verb::Upgrade | Verb::FromCheckpoint | Verb::UpgradeAtBarrier);
    if is_upgrade {
        declaration.upgrade = Some(Upgrade {
            jobs: [OLD, NEW, SPARE].into(),
            is_from_checkpoint: verb == Verb::FromCheckpoint,
            keeps_job: verb == Verb::UpgradeAtBarrier,
            ..Upgrade::new(TriggerId::from_bytes([0; 16]), String::new())
        });
    } else {
        // A rollback returns to the first of these.
        declaration.history.adopt(OLD, &version(code, 2), Timestamp(0));
        declaration.history.adopt(OLD, &version(old, 1), Timestamp(0));
        declaration.history.is_paused = !was_running;
    }

    let goal = match verb {
        Verb::RollBack => Goal::RollBack { number: None, allow_non_restored_state: false },
        Verb::Pause => Goal::Pause,
        Verb::Resume => Goal::Resume,
        Verb::Remove => Goal::Remove,
        Verb::ApplyAtBarrier | Verb::UpgradeAtBarrier => Goal::Run(Box::new(version(code, 1))),
        _ => Goal::Run(Box::new(version(code, 2))),
    };
    let to = declaration.version_for(&goal).unwrap();
    let stage = if verb == Verb::UpgradeAtBarrier { Stage::Upgrading } else { Stage::Accepted };
    let removes = verb == Verb::Remove;
    let change = Change {
        id: NEW,
        spare: SPARE,
        to,
        was_running,
        removes,
        is_one_way: verb == Verb::OneWay,
        restarts: false,
        stage,
    };
    declaration.begin(change, (!is_upgrade).then(Origin::default));
    (cluster, declaration)
}

/// Carries out a replacement as the leaders would. Returns its error, and its number of steps.
fn replace(
    verb: Verb,
    code: Code,
    period: usize,
    fault_at: impl Fn(usize) -> Option<Fault>,
) -> (Option<String>, usize) {
    let (mut cluster, mut stored) = begin(verb, code);
    let (mut replacer, mut declaration, mut refusal) = (Replacer::default(), stored.clone(), None);
    for number in 0..STEPS_MAX {
        if stored.change.is_none() {
            return (judge(&cluster, &stored, verb, code), number);
        }
        let step = replacer.step(Timestamp(number as u64 * STEP_MS), &mut declaration, refusal.take(), &cluster);
        let fault = fault_at(number);
        if fault == Some(Fault::TaskManagerDies) {
            cluster.jobs.values_mut().for_each(|job| (job.is_down, job.restarts) = (true, job.restarts + 1));
        }
        let outcome = match (&step, fault) {
            (_, Some(Fault::LeaderDiesBefore)) => Ok(()),
            (Step::Store | Step::Remove, _) => {
                cluster.is_removed = step == Step::Remove;
                stored = declaration.clone();
                Ok(())
            }
            (step, Some(Fault::Refused)) if *step != Step::Wait => {
                cluster.is_way_back_refused |= matches!(step, Step::Submit { run, .. } if run.job == SPARE);
                Err("a quota is reached")
            }
            (Step::Stop(job), Some(Fault::LeaderDiesDuring)) => {
                let stopping = cluster.checkpoint(*job, SnapshotKind::Savepoint { stop: true });
                stopping.map(|job| job.finishes_in = Some(STEPS_TO_FINISH))
            }
            (step, _) => cluster.execute(step),
        };
        refusal = outcome.err().map(|why| Refusal { why: why.to_owned(), failure: None });
        if fault.is_some_and(Fault::kills_leader) {
            (replacer, declaration, refusal) = (Replacer::default(), stored.clone(), None);
            cluster.jobs.values_mut().for_each(|job| job.restarts = 0);
            cluster.is_upgrade_requested = false;
        }
        cluster.tick(number % period == period - 1);
    }
    panic!("the replacement does not end: {stored:#?}");
}

/// Checks that the user has no less than before, and is told what runs. Returns the error.
fn judge(cluster: &Cluster, stored: &Declaration, verb: Verb, code: Code) -> Option<String> {
    let (_, error) = stored.concluded.clone().unwrap();
    let is_stopping = |job: &JobId| cluster.jobs[job].finishes_in.is_some();
    assert!(!cluster.running().iter().any(is_stopping), "the job is about to end, and nothing follows: {error:?}");
    assert_eq!(cluster.is_removed, verb == Verb::Remove && error.is_none());
    assert!(cluster.is_released || !cluster.is_removed, "a removal has left something behind");

    match verb {
        Verb::Remove if error.is_some() && cluster.running().is_empty() => {
            let run = stored.current.as_ref().unwrap();
            assert_eq!(run.saved_state(), Some(&format!("at-{}", cluster.committed)));
        }
        Verb::OneWay => judge_one_way(cluster, stored, code, error.as_deref()),
        Verb::Pause | Verb::Resume | Verb::Remove => judge_stop_or_resume(cluster, stored, verb, error.is_none()),
        Verb::UpgradeAtBarrier => {
            assert_eq!(cluster.running(), [OLD]);
            assert_eq!(cluster.jobs[&OLD].code == code, stored.finished_upgrades()[0].failure.is_none(), "{error:?}");
        }
        _ => judge_replacement(cluster, stored, code, error.as_deref()),
    }
    error
}

fn judge_stop_or_resume(cluster: &Cluster, stored: &Declaration, verb: Verb, has_succeeded: bool) {
    let run = stored.current.as_ref().unwrap();
    let should_run = (verb == Verb::Resume) == has_succeeded;
    if should_run {
        assert_eq!(cluster.running(), [run.job]);
    } else {
        assert_eq!(cluster.running(), []);
        assert_eq!(run.saved_state(), Some(&format!("at-{}", cluster.committed)));
    }

    if !cluster.is_removed {
        assert_eq!(stored.history.is_paused, !should_run);
        assert_eq!(stored.history.entries.len(), 2, "a version was added");
    }
}

fn judge_replacement(cluster: &Cluster, stored: &Declaration, code: Code, error: Option<&str>) {
    let run = stored.current.as_ref().unwrap();
    if stored.upgrade.is_none() {
        judge_history(cluster, stored, error);
    }

    if cluster.running().is_empty() {
        assert!(cluster.is_way_back_refused, "nothing runs: {error:?}");
        assert!(error.unwrap().contains(&format!("saved state is in at-{}.", cluster.committed)), "{error:?}");
        return;
    }
    assert_eq!(cluster.running(), [run.job]);
    let runs = cluster.jobs[&run.job].code;
    assert_eq!((runs, runs == code), (code_of(&run.version), error.is_none()), "{error:?}");
    assert!(error.is_none_or(|error| error.contains(&run.job.to_string())), "{error:?}");
    assert!(error.is_some() || code == Code::Good, "bad code has passed");
}

/// Checks that the old version never runs again once its job has ended, and that no state is lost.
fn judge_one_way(cluster: &Cluster, stored: &Declaration, code: Code, error: Option<&str>) {
    if cluster.running() == [OLD] {
        return judge_replacement(cluster, stored, code, error);
    }

    let run = stored.current.as_ref().unwrap();
    assert_eq!(code_of(&run.version), code);
    judge_history(cluster, stored, error);

    if error.is_none() {
        judge_replacement(cluster, stored, code, error);
    } else {
        assert_eq!(cluster.running(), []);
        assert_eq!(run.saved_state(), Some(&format!("at-{}", cluster.committed)));
    }
}

/// Checks that a change has added one version, and that the history says what has happened.
fn judge_history(cluster: &Cluster, stored: &Declaration, error: Option<&str>) {
    let history = &stored.history;
    let verdict = match cluster.running().first() {
        _ if error.is_none() => Verdict::Succeeded,
        Some(job) if *job == OLD => Verdict::Rejected,
        Some(_) => Verdict::RolledBack,
        None => Verdict::Failed,
    };
    let [_, _, added] = history.entries.as_slice() else { panic!("{history:#?}") };
    assert_eq!((added.verdict, added.error.as_deref()), (verdict, error));

    let run = stored.current.as_ref().unwrap();
    let current = history.entry(history.current.unwrap()).unwrap();
    assert_eq!((&current.version, current.jobs.last()), (&run.version, Some(&run.job)));
}

fn scenarios() -> impl Iterator<Item = (Verb, Code)> {
    let with_code = VERBS.into_iter().flat_map(|verb| CODES[..4].iter().map(move |code| (verb, *code)));
    with_code.chain(PLAIN_VERBS.map(|verb| (verb, Code::Good)))
}

#[test]
fn good_code_replaces_a_job_and_other_code_leaves_the_old_running() {
    for (verb, code) in scenarios() {
        let expected = match code {
            Code::Good => None,
            Code::Unfit => Some("was not changed"),
            // An upgrade by the job's id ends at its barrier.
            _ if verb == Verb::UpgradeAtBarrier => None,
            _ if verb == Verb::OneWay => Some("no job is running"),
            _ => Some("rolling back"),
        };
        let (error, _) = replace(verb, code, usize::MAX, |_| None);
        assert_eq!(error.is_some(), expected.is_some(), "{verb:?} to {code:?}: {error:?}");
        assert!(error.unwrap_or_default().contains(expected.unwrap_or_default()), "{verb:?} to {code:?}");
    }
}

#[test]
fn each_step_survives_each_fault_and_each_second_one() {
    for (verb, code) in scenarios() {
        let faults = |steps: std::ops::Range<usize>| steps.flat_map(|at| FAULTS.map(|fault| (at, fault)));
        for first in faults(0..replace(verb, code, 7, |_| None).1) {
            println!("{verb:?} to {code:?} with {first:?}");
            let (error, steps) = replace(verb, code, 7, |at| (at == first.0).then_some(first.1));
            let is_leader = first.1.kills_leader();
            assert!(error.is_none() || code != Code::Good || !is_leader, "the next leader has given up: {error:?}");
            for second in faults(first.0 + 1..steps) {
                replace(verb, code, 7, |at| [first, second].into_iter().find(|it| it.0 == at).map(|it| it.1));
            }
        }
    }
}

#[test]
fn whatever_breaks_a_replacement_loses_and_repeats_nothing() {
    let number = |name| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    for seed in number("MILLRACE_SEED").map_or(0..number("MILLRACE_SEEDS").unwrap_or(300), |seed| seed..seed + 1) {
        println!("MILLRACE_SEED={seed}");
        let draw = |what: usize, below: u64| {
            let mut hasher = DefaultHasher::new();
            (seed, what).hash(&mut hasher);
            (hasher.finish() % below) as usize
        };
        for (verb, code) in scenarios() {
            replace(verb, code, 1 + draw(STEPS_MAX, 12), |at| FAULTS.get(draw(at, 12)).copied().filter(|_| at < 60));
        }
    }
}

#[test]
fn a_change_that_is_interrupted_at_any_step_leaves_its_job_and_state_to_the_removal() {
    for (verb, code) in scenarios().filter(|(verb, _)| *verb != Verb::Remove) {
        for interrupted_at in 0..replace(verb, code, 7, |_| None).1 {
            let (mut cluster, mut declaration) = begin(verb, code);
            let (mut replacer, mut refusal) = (Replacer::default(), None);
            let mut number = 0;
            while declaration.change.is_some() {
                assert!(number < interrupted_at + 10, "{verb:?} to {code:?} goes on");
                if number >= interrupted_at {
                    replacer.interrupt();
                }
                let step = replacer.step(Timestamp(number as u64 * STEP_MS), &mut declaration, refusal, &cluster);
                refusal = cluster.execute(&step).err().map(|why| Refusal { why: why.to_owned(), failure: None });
                cluster.tick(number % 7 == 6);
                number += 1;
            }

            let run = declaration.current.as_mut().unwrap();
            run.note_end(&cluster);
            let has_all_state = run.saved_state() == Some(&format!("at-{}", cluster.committed));
            assert!(
                cluster.running() == [run.job] || (cluster.running().is_empty() && has_all_state),
                "{verb:?} to {code:?}"
            );
        }
    }
}

#[test]
fn a_trial_that_has_committed_at_an_upgrade_of_its_own_is_not_taken_back() {
    let (mut cluster, mut declaration) = begin(Verb::ApplyByRestart, Code::Good);
    let mut replacer = Replacer::default();
    for number in 0..STEPS_MAX {
        let step = replacer.step(Timestamp(number as u64 * STEP_MS), &mut declaration, None, &cluster);
        cluster.execute(&step).unwrap();
        if let Ok(trial) = cluster.checkpoint(NEW, SnapshotKind::Upgrade) {
            trial.status = JobStatus::Failed;
        }
        if declaration.change.is_none() {
            break;
        }
    }
    assert_eq!(declaration.current.map(|run| code_of(&run.version)), Some(Code::Good));
}
