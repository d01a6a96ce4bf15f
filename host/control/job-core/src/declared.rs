//! A declared job: the runs that have carried its state, the change that is under way, and what a new version needs.
//!
//! The leader stores a [`Declaration`] as JSON, so new fields need defaults.

mod history;
mod kind;
mod upgrade;
mod version;

use std::collections::BTreeMap;

use millrace_types::{Failure, FailureKind, JobId, JobStatus, RemedyCodes, Timestamp};
use serde::{Deserialize, Serialize};

pub use history::{Artifact, Entry, History, Origin, VERSIONS_KEPT, Verdict};
pub use kind::{Kind, Rules};
pub use upgrade::{FinishedUpgrade, Upgrade};
pub use version::{DEFAULT_TIMEOUT_MS, TIMEOUT_MS, Version};

/// Number of a job's earlier upgrades whose results stay available.
const EARLIER_UPGRADES_KEPT: usize = 16;

/// Says that new code has taken over without a trial.
pub const NO_TRIAL: &str = "no record could check the new version, because the job's tasks were not running";

/// A job that runs a version, or has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    pub job: JobId,
    pub version: Version,
    /// The savepoint or checkpoint that it starts from.
    pub from: Option<String>,
    /// The parallelism that the autoscaler has reached, by the uid of each vertex's first operator.
    pub scaled: BTreeMap<String, u32>,
    /// Noted here because the cluster soon forgets jobs that have ended.
    pub end: Option<End>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<Timestamp>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    /// The job was stopped or cancelled, or has failed. `state` is where it can go on; `None`: at the beginning.
    Interrupted { status: JobStatus, state: Option<String> },
    /// The job has reached the end of its input.
    Completed,
    /// The cluster does not know the job, nor how it has ended.
    Unknown,
}

/// A change that the leader has accepted. Any leader can go on with it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// Also the id of the job that runs the new version, unless the code is replaced at a barrier. Ids are fixed
    /// beforehand, so that a repeated step starts no second job.
    pub id: JobId,
    /// The id of the job that goes on if the new version has to be ended.
    pub spare: JobId,
    /// `None` stops the job.
    pub to: Option<Version>,
    /// Whether the job was running, so that there is something to go back to.
    pub was_running: bool,
    /// Whether the declaration is deleted once its job has stopped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub removes: bool,
    /// Whether the new version becomes the current one even if it fails. The job then stays stopped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_one_way: bool,
    /// Whether the job restarts even if its code could be replaced at a barrier, so that it reads its secrets again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restarts: bool,
    pub stage: Stage,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// The current run has to make way.
    Accepted,
    /// The job of the new version has to be submitted.
    Starting(Run),
    /// The new version runs until it completes a checkpoint.
    Trying(Run),
    /// The new version has not done so, and has to end.
    Ending {
        trial: Run,
        why: String,
        #[serde(default, skip_serializing_if = "RemedyCodes::is_empty")]
        remedies: RemedyCodes,
    },
    /// A job has to go on from the newest state. Without an error, the new version has completed a checkpoint after all.
    Resuming {
        run: Run,
        error: Option<String>,
        #[serde(default, skip_serializing_if = "RemedyCodes::is_empty")]
        remedies: RemedyCodes,
    },
    /// The only stage of an upgrade that keeps its job: the JobMaster has to replace the code, or only check it.
    Upgrading,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Declaration {
    /// The last run that has proved itself.
    pub current: Option<Run>,
    pub change: Option<Change>,
    /// The last change that has ended, with its error if it has failed.
    pub concluded: Option<(JobId, Option<String>)>,
    /// What the last remedy in that error recommends. The text has flags, whichever client has asked for the change.
    #[serde(default, skip_serializing_if = "RemedyCodes::is_empty")]
    pub remedies: RemedyCodes,
    /// Set if the job is not declared, and this stands for one upgrade of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<Upgrade>,
    /// Describes the state that could not be shown to be compatible with the newest change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unverified: Vec<String>,
    /// What a removal has left behind. Only the request that waits for the removal gets this.
    #[serde(skip)]
    pub removal_warnings: Vec<String>,
    /// Empty for tables and upgrades.
    #[serde(default, skip_serializing_if = "History::is_empty")]
    pub history: History,
}

/// What a user asks of a declared job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Goal {
    Run(Box<Version>),
    /// Run an earlier version with the current state; by default the one before the current one.
    RollBack {
        number: Option<u32>,
        allow_non_restored_state: bool,
    },
    Pause,
    /// Run the current version again.
    Resume,
    /// Stop the job, and delete the declaration.
    Remove,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Keep,
    /// Start the first run.
    Start,
    /// Go on from the state of a run that has ended.
    Resume,
    Upgrade,
    Rescale,
    /// Stop the job if it runs, and start a new generation.
    Reset,
    Stop,
}

impl Action {
    /// Returns its name in the REST API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Keep => "keep",
            Self::Start => "start",
            Self::Resume => "resume",
            Self::Upgrade => "upgrade",
            Self::Rescale => "rescale",
            Self::Reset => "reset",
            Self::Stop => "stop",
        }
    }
}

/// What it takes to reach a version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    pub action: Action,
    pub differences: Vec<String>,
    /// The savepoint or checkpoint that a job starts from, if that is known beforehand.
    pub from: Option<String>,
}

impl From<Option<Version>> for Goal {
    fn from(version: Option<Version>) -> Self {
        version.map_or(Self::Pause, |version| Self::Run(Box::new(version)))
    }
}

impl Run {
    pub fn new(job: JobId, version: Version, from: Option<String>) -> Self {
        Self { job, version, from, scaled: BTreeMap::new(), end: None, ended_at: None }
    }

    /// Returns the savepoint or checkpoint with which the run has ended.
    pub fn saved_state(&self) -> Option<&String> {
        match &self.end {
            Some(End::Interrupted { state, .. }) => state.as_ref(),
            _ => None,
        }
    }

    /// Returns a version's new `start_from`, unless this run has ended there.
    fn would_ignore<'a>(&self, to: &'a Version) -> Option<&'a str> {
        let is_own = |from: &str| matches!(&self.end, Some(End::Interrupted { state: Some(state), .. }) if state.ends_with(from));
        to.start_from.as_deref().filter(|from| to.start_from != self.version.start_from && !is_own(from))
    }

    /// Returns the run that goes on from this one, which has ended, with a version of the same generation.
    pub fn successor(&self, job: JobId, version: Version) -> Option<Self> {
        let Some(End::Interrupted { state, .. }) = &self.end else { return None };
        // A parallelism that the user has changed replaces the autoscaler's.
        let scaled =
            if version.parallelism == self.version.parallelism { self.scaled.clone() } else { BTreeMap::new() };
        Some(Self { scaled, ..Self::new(job, version, state.clone()) })
    }
}

impl Declaration {
    /// Returns whether this stands for a name that nobody has declared, or that was removed.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns a copy whose history has only the current and the newest version. That is enough to show the job's status.
    #[must_use]
    pub fn summary(&self) -> Self {
        let mut summary = self.clone();
        summary.history.drop_earlier_versions();
        summary
    }

    /// Returns the current run, unless it has ended.
    pub fn running(&self) -> Option<&Run> {
        self.current.as_ref().filter(|run| run.end.is_none())
    }

    /// Returns the run that was running when the change under way began to replace it.
    pub fn replaced_run(&self) -> Option<&Run> {
        let change = self.change.as_ref()?;
        self.current.as_ref().filter(|_| change.was_running && change.to.is_some())
    }

    /// Returns the version that a goal stands for; `None` if the job has to stop.
    ///
    /// # Errors
    /// The goal refers to a version that the declaration does not have.
    pub fn version_for(&self, goal: &Goal) -> Result<Option<Version>, String> {
        let current = self.current.as_ref().map(|run| &run.version);
        match (goal, current) {
            (Goal::Pause | Goal::Remove, _) => Ok(None),
            (Goal::Run(to), _) => {
                // An older file must not make the next one look like a new generation.
                let generation = to.generation.max(current.map_or(0, |current| current.generation));
                Ok(Some(Version { generation, ..(**to).clone() }))
            }
            (_, None) => Err("no version of this job has succeeded yet: deploy one".to_owned()),
            (Goal::Resume, Some(current)) => Ok(Some(current.clone())),
            (Goal::RollBack { number, allow_non_restored_state }, Some(current)) => Ok(Some(Version {
                // What the earlier version said about state applied to the state of that time.
                generation: current.generation,
                start_from: current.start_from.clone(),
                allow_non_restored_state: *allow_non_restored_state,
                rebinds: true,
                ..self.history.rollback_target(*number)?.version.clone()
            })),
        }
    }

    /// Returns a version's time of deployment. Code sees it while it loads, so resuming or rescaling must not change it.
    pub fn deployment_time(&self, to: &Version, now: Timestamp) -> Option<Timestamp> {
        let pending = self.change.as_ref().and_then(|change| change.to.as_ref());
        let current = self.current.as_ref().map(|run| &run.version);
        let mut known = pending.into_iter().chain(current);

        match known.find(|known| known.generation == to.generation && !known.computes_differently(to)) {
            Some(same) => same.deployed_at,
            // A rollback brings the time of its target.
            None => to.deployed_at.or(Some(now)),
        }
    }

    /// Returns what it takes to run a version, or none.
    ///
    /// # Errors
    /// The job's state is gone or the version names another, and the version does not begin a new generation.
    pub fn plan(&self, to: Option<&Version>) -> Result<Plan, String> {
        let only = |action, from| Ok(Plan { action, differences: Vec::new(), from });
        let (run, to) = match (&self.current, to) {
            (_, None) => return only(if self.running().is_some() { Action::Stop } else { Action::Keep }, None),
            (None, Some(to)) => return only(Action::Start, to.start_from.clone()),
            (Some(run), Some(to)) => (run, to),
        };
        let mut differences = run.version.differences(to);
        let (job, generation) = (run.job, run.version.generation);
        let anew =
            format!("set generation = {} to start a new job without the old state", generation.saturating_add(1));
        let (action, from) = match &run.end {
            _ if to.generation > generation => {
                differences.push(format!("generation: {generation} -> {}", to.generation));
                (Action::Reset, to.start_from.clone())
            }
            _ if let Some(from) = run.would_ignore(to) => {
                return Err(format!(
                    "start-from has changed, but job {job} already has its own state: remove start-from to resume \
                     from that state, or set generation = {} to start from {from}",
                    generation.saturating_add(1)
                ));
            }
            None | Some(End::Completed) if differences.is_empty() => (Action::Keep, None),
            None if differences.len() == 1 && run.version.parallelism != to.parallelism => (Action::Rescale, None),
            None => (Action::Upgrade, None),
            Some(End::Interrupted { state, .. }) => (Action::Resume, state.clone()),
            Some(End::Completed) => {
                return Err(format!(
                    "job {job} has read all its input, and a new version would write all output again: {anew}"
                ));
            }
            Some(End::Unknown) => {
                return Err(format!(
                    "the cluster no longer knows job {job} or its latest state: {anew}, and set start-from to the \
                     job's entry in `millrace savepoints list`"
                ));
            }
        };
        Ok(Plan { action, differences, from })
    }

    /// Returns the run of a new version, once the current one has ended. `None` if that has left no state to go on from.
    pub fn next_run(&self, job: JobId, to: &Version) -> Option<Run> {
        match self.current.as_ref().filter(|run| run.version.generation >= to.generation) {
            Some(run) => run.successor(job, to.clone()),
            None => Some(Run::new(job, to.clone(), to.start_from.clone())),
        }
    }

    /// Notes a request that leaves the job as it is. Returns whether the declaration has to be stored all the same.
    pub fn keep(&mut self, goal: &Goal, cleans_up: Option<bool>) -> bool {
        if self.history.is_empty() {
            return false;
        }

        let before = self.history.clone();
        self.history.is_paused = *goal == Goal::Pause;
        self.history.cleans_up = cleans_up.unwrap_or(before.cleans_up);
        self.history != before
    }

    /// Begins a change. With an origin, a version that differs from the current one also enters the history.
    pub fn begin(&mut self, change: Change, origin: Option<Origin>) {
        self.unverified.clear();

        if let (Some(to), Some(origin)) = (&change.to, origin) {
            let current = self.current.as_ref().map(|run| &run.version);
            let predecessor = current.filter(|current| current.generation == to.generation);
            if !change.was_running && predecessor.is_some_and(|before| before.computes_differently(to)) {
                self.unverified.push(NO_TRIAL.to_owned());
            }
            if predecessor.is_none_or(|before| !before.differences(to).is_empty()) {
                self.history.add_pending(change.id, to.clone(), origin);
            }
        }
        self.change = Some(change);
    }

    /// Ends the change that is under way.
    pub(crate) fn conclude(&mut self, error: Option<String>, remedies: RemedyCodes) {
        let Some(change) = self.change.take() else { return };
        self.remedies = if error.is_some() { remedies } else { RemedyCodes::default() };
        let verdict = match &error {
            None => Verdict::Succeeded,
            Some(_) if self.running().is_none() => Verdict::Failed,
            Some(_) if change.stage == Stage::Accepted => Verdict::Rejected,
            Some(_) => Verdict::RolledBack,
        };

        if !self.history.is_empty() {
            if let Some(run) = &self.current {
                self.history.note_current(run.job, &run.version);
            }
            self.history.conclude(verdict, error.as_deref(), self.remedies, &self.unverified);
            if verdict == Verdict::Succeeded {
                self.history.is_paused = change.to.is_none();
            }
        }
        self.concluded = Some((change.id, error));
    }

    /// Returns the bundles and the state that a run, a change or a rollback may need.
    pub fn needed_artifacts(&self) -> Vec<Artifact> {
        // A finished upgrade starts no job any more.
        if self.upgrade.is_some() && self.change.is_none() {
            return Vec::new();
        }

        let mut versions: Vec<_> = self.history.entries.iter().map(|entry| &entry.version).collect();
        versions.extend(self.change.as_ref().and_then(|change| change.to.as_ref()));
        let mut states = Vec::new();
        if let Some(run) = &self.current {
            versions.push(&run.version);
            states.extend(run.saved_state().or(run.from.as_ref()).cloned());
        }
        states.extend(versions.iter().filter_map(|version| version.start_from.clone()));

        let bundles = versions.iter().map(|version| Artifact::Bundle(version.bundle.clone()));
        bundles.chain(states.into_iter().map(Artifact::State)).collect()
    }

    /// Returns whether the job was interrupted within a period, other than by a pause or a cancellation.
    pub fn was_interrupted_between(&self, from: Timestamp, until: Timestamp) -> bool {
        let Some(Run { end: Some(End::Interrupted { status, .. }), ended_at: Some(at), .. }) = &self.current else {
            return false;
        };
        (from..=until).contains(at) && *status != JobStatus::Canceled && !self.history.is_paused
    }

    /// Returns the results of the most recent upgrades that this declaration has stood for, oldest first.
    pub fn finished_upgrades(&self) -> Vec<FinishedUpgrade> {
        let (Some(upgrade), Some(run)) = (&self.upgrade, &self.current) else { return Vec::new() };
        let mut finished = upgrade.earlier.clone();

        if let Some((_, error)) = &self.concluded {
            let plain_failure = error
                .as_ref()
                .map(|error| Failure { remedy_codes: self.remedies, ..Failure::new(FailureKind::Checkpoint, error) });
            finished.push(FinishedUpgrade {
                trigger: upgrade.trigger,
                reason: upgrade.reason.clone(),
                keeps_job: upgrade.keeps_job,
                checkpoint: upgrade.checkpoint,
                job: run.job,
                from: run.from.clone(),
                unverified: self.unverified.clone(),
                failure: upgrade.refusal.clone().or(plain_failure),
            });
        }
        finished.split_off(finished.len().saturating_sub(EARLIER_UPGRADES_KEPT))
    }
}

#[cfg(test)]
mod tests;
