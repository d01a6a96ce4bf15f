//! Replaces one job by another: the sequence behind deployments, `apply` and every kind of `upgrade`.
//!
//! The stages are stored in a [`Declaration`]. The shell calls [`Replacer::step`], carries out the [`Step`], and calls it
//! again with the answer. If an outcome is unknown, it starts over with a new `Replacer` and the stored declaration, as
//! a new leader does.
//!
//! Invariants:
//! - A job is ended only after the new version has passed its check against that job's state.
//! - Each stage can be repeated: it looks at the jobs before it acts, and the ids of new jobs are fixed beforehand.
//! - A job is submitted only after the one before it has ended, and starts from that job's newest state. So no output
//!   is committed twice.
//! - The job goes back only if the new version has ended without a checkpoint, and so has committed nothing.
//!   A one-way change never goes back.
//! - A declaration is deleted only after its job has ended, and what that job has kept elsewhere is released.

mod facts;

use millrace_types::{Failure, JobId, JobStatus, RemedyCodes, Timestamp};

pub use facts::{JobFacts, Jobs};

use crate::checkpoints::progress::STILL_WORKING;
use crate::declared::{Artifact, Change, DEFAULT_TIMEOUT_MS, Declaration, End, Run, Stage, Version};

/// How long a job may take to get all its tasks running before it counts as unable to take a savepoint.
const HEALTHY_WITHIN_MS: u64 = 10_000;

/// A new version runs this long before it is asked for a checkpoint, so that it meets some records first.
const TRIAL_MS: u64 = 5_000;

/// A new version that has restarted this often without a checkpoint has failed, whatever its timeout.
const RESTARTS_MAX: u32 = 3;

/// How long a new leader waits for a job's tasks before it gives up an upgrade at a barrier, or a stop.
const RECOVERED_WITHIN_MS: u64 = 60_000;

const FINDINGS_LOST: &str =
    "the upgrade was interrupted, so it is not known whether any record checked the new version";

const INTERRUPTED: &str = "a removal has interrupted the change";

/// How a new version gets the state of a running job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Handover {
    /// At a barrier if the graph keeps its shape, and the check then replaces the code. Otherwise by a savepoint.
    Barrier,
    Savepoint,
    /// By the newest checkpoint, since the job cannot take a savepoint.
    Checkpoint,
}

/// What the shell has to do next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Store the declaration. The replacement is over if it has no change any more.
    Store,
    /// Release what an ended job keeps elsewhere, such as a replication slot. This may be repeated.
    Release,
    /// Delete the declaration instead of storing it. Its job has ended.
    Remove,
    /// Let a moment pass.
    Wait,
    /// Check that a version can go on from a job's state, and wait for any additional slots that it needs.
    Check { change: JobId, job: JobId, to: Box<Version>, handover: Handover },
    /// Pass the declaration's upgrade to the JobMaster unless this leader has done so, and wait for the answer.
    Upgrade { job: JobId, to: Box<Version> },
    /// Stop a job with a savepoint, and wait for its end.
    Stop(JobId),
    /// End a job with its checkpoints kept, and wait for its end.
    Abandon(JobId),
    /// Submit a job unless the cluster has it. It inherits the admission of the job that it replaces.
    Submit { run: Box<Run>, replaces: Option<JobId> },
    /// Ask a job for a checkpoint, and do not wait for it.
    Checkpoint(JobId),
}

/// Why a step was refused. Repeating it would not help.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    pub why: String,
    /// The same with its kind, if it has one.
    pub failure: Option<Failure>,
}

/// What one leader remembers of the current stage.
#[derive(Debug, Default)]
pub struct Replacer {
    /// When the stage began, and how often its job had restarted by then.
    began: Option<(Timestamp, u32)>,
    /// Since when the new version has run without taking a checkpoint.
    healthy_since: Option<Timestamp>,
    /// The step that the next call answers.
    asked: Option<Step>,
    /// Whether this leader has seen the new version pass its check.
    has_checked: bool,
    /// Whether a removal waits for the change to end.
    is_interrupted: bool,
}

enum Next {
    Do(Step),
    /// Wait for what an earlier leader has begun. The next turn then proceeds as if it were this leader's first.
    AwaitEnd,
    Enter(Box<Stage>),
    /// The change is over: with this run as the current one, if there is a new one, and with this error.
    Over(Option<Box<Run>>, Option<String>),
    /// The change is over before it has touched the job.
    Refused(JobId, Refusal),
}

fn enter(stage: Stage) -> Next {
    Next::Enter(Box::new(stage))
}

fn failed(error: String) -> Next {
    Next::Over(None, Some(error))
}

/// A call of [`Replacer::step`].
struct Turn<'a> {
    now: Timestamp,
    declared: &'a Declaration,
    change: &'a Change,
    jobs: &'a dyn Jobs,
    /// The previous step, and why it was refused.
    asked: Option<Step>,
    refusal: Option<Refusal>,
}

impl Replacer {
    /// Advances a declaration's change. `refusal` answers the previous step.
    pub fn step(
        &mut self,
        now: Timestamp,
        declared: &mut Declaration,
        refusal: Option<Refusal>,
        jobs: &dyn Jobs,
    ) -> Step {
        declared.current.iter_mut().for_each(|run| run.note_end(jobs));
        let Some(change) = declared.change.clone() else { return Step::Store };
        if refusal.is_none() {
            self.note_success(declared);
        }

        let turn = Turn { now, declared, change: &change, jobs, asked: self.asked.take(), refusal };
        let remedies = turn.remedies();
        let next = self.next(turn);
        if !self.has_checked && follows_check(declared, &change, &next) {
            declared.unverified = vec![FINDINGS_LOST.to_owned()];
        }

        match next {
            Next::Do(step) => return self.asked.insert(step).clone(),
            Next::AwaitEnd => return Step::Wait,
            Next::Enter(stage) => {
                if let Stage::Trying(trial) = &*stage {
                    declared.history.note_trial(trial.job, now);
                }
                declared.change = Some(Change { stage: *stage, ..change });
            }
            Next::Over(_, None) if change.removes => {
                declared.conclude(None, remedies);
                declared.history.expire_all();
                return Step::Remove;
            }
            Next::Over(run, error) => {
                declared.current = run.map(|run| *run).or(declared.current.take());
                declared.conclude(error, remedies);
            }
            Next::Refused(job, Refusal { why, failure }) => {
                declared.upgrade.iter_mut().for_each(|upgrade| upgrade.refusal.clone_from(&failure));
                declared.conclude(Some(format!("{why}\nJob {job} was not changed.")), remedies);
            }
        }
        *self = Self::default();
        Step::Store
    }

    /// Ends the change as soon as it is known which job belongs to the declaration. That job may still be running.
    pub fn interrupt(&mut self) {
        self.is_interrupted = true;
    }

    /// Records what the previous step has achieved.
    fn note_success(&mut self, declared: &mut Declaration) {
        match &self.asked {
            Some(Step::Check { .. } | Step::Upgrade { .. }) => self.has_checked = true,
            // Only the leader that has ended a job knows that its last state is not a savepoint of the user's.
            Some(Step::Stop(job) | Step::Abandon(job)) => {
                let Some(run) = declared.current.as_ref().filter(|run| run.job == *job) else { return };
                if let Some(state) = run.saved_state().filter(|state| Some(*state) != run.from.as_ref()) {
                    declared.history.note_created(Artifact::State(state.clone()));
                }
            }
            _ => {}
        }
    }

    fn next(&mut self, turn: Turn<'_>) -> Next {
        let (declared, jobs) = (turn.declared, turn.jobs);
        match &turn.change.stage {
            Stage::Accepted | Stage::Upgrading if self.is_interrupted => failed(INTERRUPTED.to_owned()),
            Stage::Trying(trial) if self.is_interrupted => {
                Next::Over(Some(Box::new(trial.clone())), Some(INTERRUPTED.to_owned()))
            }
            Stage::Accepted => match declared.running().and_then(|run| Some((run, jobs.job(run.job)?))) {
                Some((run, job)) => self.make_way(turn, run, &job),
                None => turn.begin(),
            },
            Stage::Starting(trial) => match turn.submit(trial) {
                Ok(Some(step)) => Next::Do(step),
                Ok(None) => enter(Stage::Trying(trial.clone())),
                Err(why) => turn.go_back(trial, &format!("the new version could not be started: {why}")),
            },
            Stage::Trying(trial) => {
                jobs.job(trial.job).map_or_else(|| unknown(trial), |job| self.try_out(&turn, trial, &job))
            }
            Stage::Ending { trial, why, .. } => {
                jobs.job(trial.job).map_or_else(|| unknown(trial), |job| turn.end_trial(trial.clone(), &job, why))
            }
            Stage::Resuming { run, error, .. } => match turn.submit(run) {
                Ok(Some(step)) => Next::Do(step),
                Ok(None) => Next::Over(Some(Box::new(run.clone())), error.clone()),
                Err(why) => not_resumed(run, error.as_deref(), why, turn.now),
            },
            Stage::Upgrading => self.upgrade_in_place(turn),
        }
    }

    /// Completes an upgrade that keeps its job. A new leader repeats the request unless the job shows the new code.
    fn upgrade_in_place(&mut self, turn: Turn<'_>) -> Next {
        let (Some(run), Some(upgrade), Some(to)) = (&turn.declared.current, &turn.declared.upgrade, &turn.change.to)
        else {
            return failed("the stored upgrade is incomplete".to_owned());
        };
        let request = Next::Do(Step::Upgrade { job: run.job, to: Box::new(to.clone()) });
        let upgraded = Next::Over(None, None);

        if let Some(refusal) = turn.refusal {
            return Next::Refused(run.job, refusal);
        }
        if self.has_checked {
            return upgraded;
        }
        if turn.jobs.has_requested_upgrade(run.job, upgrade.trigger) {
            return request;
        }

        let interrupted = |why: &str| failed(format!("the upgrade of job {} was interrupted, and {why}", run.job));
        let Some(job) = turn.jobs.job(run.job) else { return interrupted("the cluster no longer knows the job") };
        if !job.has_code_of(&run.version) {
            return if job.has_code_of(to) { upgraded } else { interrupted("the job has got other code meanwhile") };
        }
        if job.is_healthy {
            return request;
        }

        let (began, _) = *self.began.get_or_insert((turn.now, job.restarts));
        if job.status.is_terminal() || turn.now.since_ms(began) >= RECOVERED_WITHIN_MS {
            return interrupted("its tasks are not running. It still has the old code");
        }
        Next::Do(Step::Wait)
    }

    /// Gives a running job the new code at a barrier, or else ends it with its state.
    fn make_way(&mut self, turn: Turn<'_>, run: &Run, job: &JobFacts) -> Next {
        let (began, restarts) = *self.began.get_or_insert((turn.now, job.restarts));
        if turn.asked.is_none() && job.has_stop_savepoint() && turn.now.since_ms(began) < RECOVERED_WITHIN_MS {
            // An earlier leader has stopped the job, which only has to finish. Until then it refuses every request.
            return Next::AwaitEnd;
        }

        let change = turn.change.id;
        let (to, upgrade) = (turn.change.to.as_ref(), turn.declared.upgrade.as_ref());
        let in_place = to.filter(|to| upgrade.is_none() && !turn.change.restarts && run.version.runs_like(to));
        // The job shows whether its code was replaced, also if another leader has asked for that.
        if let Some(to) = in_place.filter(|to| job.has_code_of(to)) {
            return enter(Stage::Trying(Run { version: to.clone(), ..run.clone() }));
        }
        let heir = to.filter(|to| to.generation == run.version.generation);
        let check_or = |handover, end| {
            Next::Do(heir.map_or(end, |to| Step::Check { change, job: run.job, to: Box::new(to.clone()), handover }))
        };
        let refuse = |why| Next::Refused(run.job, Refusal { why, failure: None });
        let without_savepoint = |why: &str| match (upgrade, job.is_periodic) {
            (Some(_), _) => refuse(format!("the job cannot take a savepoint: {why}")),
            (None, true) => check_or(Handover::Checkpoint, Step::Abandon(run.job)),
            (None, false) if turn.change.removes => Next::Do(Step::Abandon(run.job)),
            (None, false) => refuse(format!(
                "the job cannot take a savepoint ({why}), and it has no periodic checkpoints: to discard its \
                 progress, run `millrace cancel {}` and try again",
                run.job
            )),
        };
        match (turn.asked, turn.refusal) {
            (Some(Step::Check { handover: Handover::Checkpoint, .. }), None) => Next::Do(Step::Abandon(run.job)),
            (Some(Step::Check { handover: Handover::Checkpoint, .. } | Step::Abandon(_)), Some(refusal)) => {
                Next::Refused(run.job, refusal)
            }
            (Some(Step::Check { .. }), None) => Next::Do(Step::Stop(run.job)),
            (_, Some(refusal)) if turn.change.removes => without_savepoint(&refusal.why),
            // A job that fails on some record runs for a moment after each restart.
            (_, Some(refusal)) if upgrade.is_none() && job.restarts > restarts => without_savepoint(&refusal.why),
            (_, Some(refusal)) => Next::Refused(run.job, refusal),
            _ if upgrade.is_some_and(|upgrade| upgrade.is_from_checkpoint) => {
                check_or(Handover::Checkpoint, Step::Abandon(run.job))
            }
            _ if job.is_healthy => {
                check_or(if in_place.is_some() { Handover::Barrier } else { Handover::Savepoint }, Step::Stop(run.job))
            }
            _ if turn.now.since_ms(began) < HEALTHY_WITHIN_MS => Next::Do(Step::Wait),
            _ => without_savepoint("not all of its tasks are running"),
        }
    }

    /// Waits until a new version completes a checkpoint.
    fn try_out(&mut self, turn: &Turn<'_>, trial: &Run, job: &JobFacts) -> Next {
        let (now, timeout_ms) = (turn.now, trial.version.timeout_ms);
        let (began, restarts) = *self.began.get_or_insert((now, job.restarts));
        // A timeout that the user has chosen stays fixed.
        let began = began.max(job.progressed_at.filter(|_| timeout_ms == DEFAULT_TIMEOUT_MS).unwrap_or(began));
        let why = match job.restarts.saturating_sub(restarts) {
            _ if job.has_proved_itself(turn.is_in_place(trial)) => {
                return Next::Over(Some(Box::new(trial.clone())), None);
            }
            _ if job.status.is_terminal() => format!("is {}", job.status),
            restarts @ RESTARTS_MAX.. => format!("has restarted {restarts} times"),
            _ if now.since_ms(began) >= timeout_ms => format!("has run out of time after {} s", timeout_ms / 1_000),
            _ => {
                let since = self.healthy_since.filter(|_| job.is_healthy && !job.is_checkpointing).unwrap_or(now);
                let is_due = now.since_ms(since) >= TRIAL_MS.min(timeout_ms / 4);
                self.healthy_since = Some(if is_due { now } else { since });
                return Next::Do(if is_due { Step::Checkpoint(trial.job) } else { Step::Wait });
            }
        };
        let cause = match &job.trouble {
            Some(cause) => format!(": {cause}"),
            None if job.is_healthy && job.progressed_at > Some(began) => format!(". {STILL_WORKING}."),
            None => String::new(),
        };
        let why = format!("the new version {why} without a checkpoint{cause}");
        enter(Stage::Ending { trial: trial.clone(), why, remedies: job.remedies })
    }
}

impl Turn<'_> {
    fn is_in_place(&self, trial: &Run) -> bool {
        self.declared.current.as_ref().is_some_and(|run| run.job == trial.job)
    }

    /// Returns the remedies of the last failure that an error of this turn would quote.
    fn remedies(&self) -> RemedyCodes {
        match (&self.change.stage, &self.refusal) {
            (Stage::Ending { remedies, .. }, _) | (Stage::Resuming { remedies, .. }, None) => *remedies,
            (_, Some(Refusal { failure: Some(failure), .. })) => failure.remedy_codes,
            _ => RemedyCodes::default(),
        }
    }

    /// Decides what starts, once no job of the declaration runs.
    fn begin(&self) -> Next {
        let Some(to) = &self.change.to else { return self.finish_stop() };
        if let (Some(upgrade), Some(run)) = (&self.declared.upgrade, &self.declared.current) {
            // An upgrade must not bring back a job that its owner has ended, nor start code that has failed its check.
            let expected = if upgrade.is_from_checkpoint { JobStatus::Failed } else { JobStatus::Finished };
            let is_as_expected = matches!(run.end, Some(End::Interrupted { status, .. }) if status == expected);
            let is_stopped_by_another =
                matches!(self.asked, Some(Step::Check { handover: Handover::Savepoint, .. } | Step::Wait));
            if !is_as_expected || is_stopped_by_another || self.refusal.is_some() {
                let status = self.jobs.job(run.job).map_or_else(|| "unknown".to_owned(), |job| job.status.to_string());
                return failed(format!("job {} has become {status} meanwhile, and no new job was started", run.job));
            }
        }
        self.declared.next_run(self.change.id, to).map_or_else(
            || {
                failed(
                    "the job ended during the change and cannot be resumed automatically: try again to see why"
                        .to_owned(),
                )
            },
            |run| enter(Stage::Starting(run)),
        )
    }

    fn finish_stop(&self) -> Next {
        if !self.change.removes {
            return Next::Over(None, None);
        }
        if self.asked != Some(Step::Release) {
            return Next::Do(Step::Release);
        }
        Next::Over(None, self.refusal.as_ref().map(|refusal| refusal.why.clone()))
    }

    /// Returns the step that submits a run; `None` once the cluster has its job.
    fn submit(&self, run: &Run) -> Result<Option<Step>, &str> {
        match (&self.asked, &self.refusal) {
            (None, _) => {
                let replaces = self.declared.current.as_ref().filter(|_| self.change.was_running).map(|run| run.job);
                Ok(Some(Step::Submit { run: Box::new(run.clone()), replaces }))
            }
            (_, Some(refusal)) if self.jobs.job(run.job).is_none() => Err(&refusal.why),
            _ => Ok(None),
        }
    }

    /// Ends a new version, and decides what goes on.
    fn end_trial(&self, mut trial: Run, job: &JobFacts, why: &str) -> Next {
        if !job.status.is_terminal() {
            return Next::Do(if self.refusal.is_some() { Step::Wait } else { Step::Abandon(trial.job) });
        }
        trial.note_end(self.jobs);
        if self.declared.upgrade.is_some() && job.status == JobStatus::Canceled {
            let error = format!("job {}, which ran the new version, was cancelled.{}", trial.job, nothing_runs(&trial));
            return Next::Over(Some(Box::new(trial)), Some(error));
        }
        // A checkpoint may have completed at the last moment. Its output is visible, so there is no way back.
        if job.has_proved_itself(self.is_in_place(&trial)) {
            return match trial.successor(self.change.spare, trial.version.clone()) {
                Some(run) if job.status != JobStatus::Finished => {
                    enter(Stage::Resuming { run, error: None, remedies: RemedyCodes::default() })
                }
                _ => Next::Over(Some(Box::new(trial)), None),
            };
        }
        if self.change.is_one_way {
            return self.go_back(&trial, why);
        }

        let why = format!(
            "{why}\nOutput that the new version sent to non-transactional sinks is not rolled back, and may be \
             duplicated."
        );
        self.go_back(&trial, &why)
    }

    /// Returns to what ran before a new version that has committed nothing.
    fn go_back(&self, trial: &Run, why: &str) -> Next {
        if self.change.is_one_way {
            let error = format!("{why}\nThe new settings are kept, and no job is running.");
            return Next::Over(Some(Box::new(failed_at_start(trial, self.now))), Some(error));
        }

        let earlier = self.declared.current.as_ref().filter(|_| self.change.was_running);
        match earlier.and_then(|earlier| earlier.successor(self.change.spare, earlier.version.clone())) {
            Some(run) => {
                let mut error = format!("{why}\nThe job is rolling back to the previous version, as job {}.", run.job);
                if self.change.restarts {
                    error += " It reads the new secrets too: if one of them is wrong, store its earlier value again.";
                }
                enter(Stage::Resuming { run, error: Some(error), remedies: self.remedies() })
            }
            None => failed(format!("{why}\nNo job was running before this change, and none is running now.")),
        }
    }
}

/// Returns whether a change moves past the point at which the new version is checked against the running job.
fn follows_check(declared: &Declaration, change: &Change, next: &Next) -> bool {
    let (Some(run), Some(to)) = (&declared.current, &change.to) else { return false };
    let moves_on =
        matches!((&change.stage, next), (Stage::Accepted, Next::Enter(_)) | (Stage::Upgrading, Next::Over(_, None)));
    moves_on && change.was_running && run.version.generation == to.generation && run.version.computes_differently(to)
}

/// Ends a change whose new version may have committed output. Neither it nor the one before can start from the old state.
fn unknown(trial: &Run) -> Next {
    let error = format!("the cluster no longer knows job {}, which ran the new version", trial.job);
    Next::Over(Some(Box::new(Run { end: Some(End::Unknown), ..trial.clone() })), Some(error))
}

/// Returns a run that has ended with the state that it started from.
fn failed_at_start(run: &Run, now: Timestamp) -> Run {
    let end = End::Interrupted { status: JobStatus::Failed, state: run.from.clone() };
    Run { end: Some(end), ended_at: Some(now), ..run.clone() }
}

fn not_resumed(run: &Run, error: Option<&str>, why: &str, now: Timestamp) -> Next {
    let run = failed_at_start(run, now);
    let error = error.unwrap_or("The job had to restart.");
    let error = format!("{error}\nHowever, that job could not be started: {why}{}", nothing_runs(&run));
    Next::Over(Some(Box::new(run)), Some(error))
}

fn nothing_runs(run: &Run) -> String {
    match &run.end {
        Some(End::Interrupted { state: Some(state), .. }) => {
            format!("\nNo job is running. The saved state is in {state}.")
        }
        _ => "\nNothing runs.".to_owned(),
    }
}
