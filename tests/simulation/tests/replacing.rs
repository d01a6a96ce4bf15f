//! The core that replaces jobs, in a model of a cluster. Each of its steps meets a dead leader, a dead TaskManager and a
//! refusal: alone, in all pairs, and by seed. `MILLRACE_SEED=N` replays one.
//!
//! A job counts. Its state is its position, and a checkpoint commits the output up to there.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use millrace_job_core::declared::{Change, Declaration, Run, Stage, Upgrade, Version};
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
    LeaderDiesAfter,
    TaskManagerDies,
    Refused,
}

const VERBS: [Verb; 5] =
    [Verb::Upgrade, Verb::FromCheckpoint, Verb::ApplyAtBarrier, Verb::ApplyByRestart, Verb::ApplyToFailingJob];
const CODES: [Code; 6] = [Code::Good, Code::Unfit, Code::Failing, Code::Waiting, Code::Old, Code::OldAndFailing];
const FAULTS: [Fault; 4] = [Fault::LeaderDiesBefore, Fault::LeaderDiesAfter, Fault::TaskManagerDies, Fault::Refused];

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
    is_checked: bool,
    is_way_back_refused: bool,
}

impl Jobs for Cluster {
    fn job(&self, job: JobId) -> Option<JobFacts> {
        let job = self.jobs.get(&job)?;
        let Version { bundle, args, .. } = version(job.code, 1);
        Some(JobFacts {
            status: job.status,
            bundle,
            args,
            env: Default::default(),
            is_healthy: job.is_healthy(),
            is_periodic: true,
            is_checkpointing: false,
            restarts: job.restarts,
            newest: job.kind.map(|kind| (kind, format!("at-{}", job.base))),
            scaled: BTreeMap::new(),
            trouble: None,
        })
    }
}

impl Cluster {
    fn start(&mut self, job: JobId, code: Code, base: u64, kind: Option<SnapshotKind>) {
        assert_eq!(self.running(), [], "two jobs run");
        assert_eq!(base, self.committed, "the job would lose or repeat output");
        self.jobs.insert(job, Job { code, status: JobStatus::Running, base, kind, restarts: 0, is_down: false });
    }

    fn running(&self) -> Vec<JobId> {
        self.jobs.iter().filter(|(_, job)| !job.status.is_terminal()).map(|(id, _)| *id).collect()
    }

    fn checkpoint(&mut self, job: JobId, kind: SnapshotKind) -> Result<&mut Job, &'static str> {
        let job = self.jobs.get_mut(&job).filter(|job| job.is_healthy()).ok_or("its tasks do not run")?;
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
            if takes_checkpoint {
                let _unless_unhealthy = self.checkpoint(id, SnapshotKind::Checkpoint);
            }
        }
    }

    fn execute(&mut self, step: &Step) -> Result<(), &'static str> {
        match step {
            Step::Store | Step::Wait => {}
            Step::Check { to, .. } if code_of(to) == Code::Unfit => return Err("the state does not fit"),
            Step::Check { job, to, handover } => {
                match handover {
                    Handover::Barrier => self.checkpoint(*job, SnapshotKind::Upgrade)?.code = code_of(to),
                    Handover::Savepoint => drop(self.checkpoint(*job, SnapshotKind::Checkpoint)?),
                    Handover::Checkpoint => {}
                }
                self.is_checked = true;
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
                assert_eq!(*replaces, Some(OLD));
                let base = run.from.as_ref().and_then(|from| from.strip_prefix("at-")?.parse().ok()).unwrap();
                self.start(run.job, code_of(&run.version), base, None);
            }
            Step::Checkpoint(job) => drop(self.checkpoint(*job, SnapshotKind::Checkpoint)?),
        }
        Ok(())
    }
}

fn begin(verb: Verb, code: Code) -> (Cluster, Declaration) {
    let old =
        if matches!(verb, Verb::FromCheckpoint | Verb::ApplyToFailingJob) { Code::OldAndFailing } else { Code::Old };
    let mut cluster = Cluster::default();
    cluster.start(OLD, old, 0, Some(SnapshotKind::Checkpoint));
    let to = Some(version(code, if verb == Verb::ApplyAtBarrier { 1 } else { 2 }));
    let upgrade = Upgrade {
        trigger: TriggerId::from_bytes([0; 16]),
        jobs: [OLD, NEW, SPARE].into(),
        reason: String::new(),
        is_from_checkpoint: verb == Verb::FromCheckpoint,
        target: None,
        refusal: None,
    };
    let declaration = Declaration {
        current: Some(Run { job: OLD, version: version(old, 1), from: None, scaled: BTreeMap::new(), end: None }),
        change: Some(Change { id: NEW, spare: SPARE, to, was_running: true, stage: Stage::Accepted }),
        concluded: None,
        unverified: Vec::new(),
        upgrade: matches!(verb, Verb::Upgrade | Verb::FromCheckpoint).then_some(upgrade),
    };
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
            return (judge(&cluster, &stored, code), number);
        }
        let step = replacer.step(Timestamp(number as u64 * STEP_MS), &mut declaration, refusal.take(), &cluster);
        let fault = fault_at(number);
        if fault == Some(Fault::TaskManagerDies) {
            cluster.jobs.values_mut().for_each(|job| (job.is_down, job.restarts) = (true, job.restarts + 1));
        }
        let outcome = match (&step, fault) {
            (_, Some(Fault::LeaderDiesBefore)) => Ok(()),
            (Step::Store, _) => {
                stored = declaration.clone();
                Ok(())
            }
            (step, Some(Fault::Refused)) if *step != Step::Wait => {
                cluster.is_way_back_refused |= matches!(step, Step::Submit { run, .. } if run.job == SPARE);
                Err("a quota is reached")
            }
            (step, _) => cluster.execute(step),
        };
        refusal = outcome.err().map(|why| Refusal { why: why.to_owned(), failure: None });
        if matches!(fault, Some(Fault::LeaderDiesBefore | Fault::LeaderDiesAfter)) {
            (replacer, declaration, refusal) = (Replacer::default(), stored.clone(), None);
            cluster.jobs.values_mut().for_each(|job| job.restarts = 0);
        }
        cluster.tick(number % period == period - 1);
    }
    panic!("the replacement does not end: {stored:#?}");
}

/// Checks that the user has no less than before, and is told what runs.
fn judge(cluster: &Cluster, stored: &Declaration, code: Code) -> Option<String> {
    let (run, error) = (stored.current.as_ref().unwrap(), stored.concluded.clone().unwrap().1);
    if cluster.running().is_empty() {
        assert!(cluster.is_way_back_refused, "nothing runs: {error:?}");
        assert!(error.as_ref().unwrap().contains(&format!("saved state is in at-{}.", cluster.committed)), "{error:?}");
        return error;
    }
    assert_eq!(cluster.running(), [run.job]);
    let runs = cluster.jobs[&run.job].code;
    assert_eq!((runs, runs == code), (code_of(&run.version), error.is_none()), "{error:?}");
    assert!(error.as_ref().is_none_or(|error| error.contains(&run.job.to_string())), "{error:?}");
    assert!(error.is_some() || code == Code::Good, "bad code has passed");
    error
}

fn scenarios() -> impl Iterator<Item = (Verb, Code)> {
    VERBS.into_iter().flat_map(|verb| CODES[..4].iter().map(move |code| (verb, *code)))
}

#[test]
fn good_code_replaces_a_job_and_other_code_leaves_the_old_running() {
    for (verb, code) in scenarios() {
        let expected = match code {
            Code::Good => None,
            Code::Unfit => Some("was not changed"),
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
            let is_leader = matches!(first.1, Fault::LeaderDiesBefore | Fault::LeaderDiesAfter);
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
            replace(verb, code, 1 + draw(STEPS_MAX, 12), |at| FAULTS.get(draw(at, 10)).copied().filter(|_| at < 60));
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
