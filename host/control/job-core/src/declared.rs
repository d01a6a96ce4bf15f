//! A declared job: the runs that have carried its state, the change that is under way, and what a new version needs.
//!
//! The leader stores a [`Declaration`] as JSON, so new fields need defaults.

use std::collections::{BTreeMap, BTreeSet};

use millrace_types::{BundleId, Digest, Failure, JobId, JobStatus, TriggerId};
use serde::{Deserialize, Serialize};

/// Bounds of the time in which a version has to complete a checkpoint, in milliseconds.
pub const TIMEOUT_MS: std::ops::RangeInclusive<u64> = 1_000..=86_400_000;

/// What a user declares for a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    pub bundle: BundleId,
    /// A digest of the files in the bundle, which stays the same if they are packed again.
    pub content: Option<Digest>,
    /// Whether another bundle with the same content is a change too, because it is bound to another runtime.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rebinds: bool,
    pub args: Vec<String>,
    /// Environment variables, with their references to secrets.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    pub parallelism: Option<u32>,
    pub options: BTreeMap<String, String>,
    /// A higher one leaves the job's state behind.
    pub generation: u32,
    /// The savepoint that a generation begins with.
    pub start_from: Option<String>,
    pub allow_non_restored_state: bool,
    /// The time in which the version has to complete a checkpoint, in milliseconds.
    pub timeout_ms: u64,
}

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
    Ending { trial: Run, why: String },
    /// A job has to go on from the newest state. Without an error, the new version has completed a checkpoint after all.
    Resuming { run: Run, error: Option<String> },
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Declaration {
    /// The last run that has proved itself.
    pub current: Option<Run>,
    pub change: Option<Change>,
    /// The last change that has ended, with its error if it has failed.
    pub concluded: Option<(JobId, Option<String>)>,
    /// Set if the job is not declared, and this stands for one upgrade of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<Upgrade>,
    /// Describes the state that could not be shown to be compatible with the newest change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unverified: Vec<String>,
}

/// An upgrade that needs a new job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upgrade {
    /// The id with which its client asks for the outcome.
    pub trigger: TriggerId,
    /// The upgraded job, and those that this upgrade and its earlier ones may have started. Only one may go on.
    pub jobs: BTreeSet<JobId>,
    /// Why the code is not replaced at a barrier.
    pub reason: String,
    pub is_from_checkpoint: bool,
    /// The parent folder of the savepoint.
    pub target: Option<String>,
    /// Why the job was left unchanged.
    pub refusal: Option<Failure>,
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

/// What it takes to reach a version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    pub action: Action,
    pub differences: Vec<String>,
    /// The savepoint or checkpoint that a job starts from, if that is known beforehand.
    pub from: Option<String>,
}

impl Version {
    /// Returns whether a change to another version would leave the job's code as it is.
    pub fn has_same_code(&self, to: &Self) -> bool {
        let has_same_content = self.content.is_some() && self.content == to.content;
        self.bundle.digest() == to.bundle.digest() || (has_same_content && !to.rebinds)
    }

    /// Returns in words what a running job would notice of a change to another version.
    fn differences(&self, to: &Self) -> Vec<String> {
        let mut differences = Vec::new();
        if !self.has_same_code(to) {
            let named = |bundle: &BundleId| format!("{} ({:.8})", bundle.file_name(), bundle.digest().to_string());
            differences.push(format!("bundle: {} -> {}", named(&self.bundle), named(&to.bundle)));
        }
        if self.args != to.args {
            differences.push(format!("args: {:?} -> {:?}", self.args, to.args));
        }
        let mut compare = |key: &str, before: Option<String>, after: Option<String>| {
            if before != after {
                let [before, after] = [before, after].map(|value| value.unwrap_or_else(|| "unset".to_owned()));
                differences.push(format!("{key}: {before} -> {after}"));
            }
        };
        let parallelism = |version: &Self| version.parallelism.map(|number| number.to_string());
        compare("parallelism", parallelism(self), parallelism(to));
        for key in self.options.keys().chain(to.options.keys()).collect::<BTreeSet<_>>() {
            compare(key, self.options.get(key).cloned(), to.options.get(key).cloned());
        }
        for name in self.env.keys().chain(to.env.keys()).collect::<BTreeSet<_>>() {
            let quoted = |version: &Self| version.env.get(name).map(|value| format!("{value:?}"));
            compare(&format!("env.{name}"), quoted(self), quoted(to));
        }
        differences
    }

    /// Returns whether another version differs at most in code, arguments and variables, which can change at a barrier.
    pub fn runs_like(&self, other: &Self) -> bool {
        (self.generation, self.parallelism, &self.options) == (other.generation, other.parallelism, &other.options)
    }
}

impl Run {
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
        Some(Self { job, version, from: state.clone(), scaled, end: None })
    }
}

impl Declaration {
    /// Returns the current run, unless it has ended.
    pub fn running(&self) -> Option<&Run> {
        self.current.as_ref().filter(|run| run.end.is_none())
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
            None => {
                Some(Run { job, version: to.clone(), from: to.start_from.clone(), scaled: BTreeMap::new(), end: None })
            }
        }
    }

    /// Ends the change that is under way.
    pub fn conclude(&mut self, error: Option<String>) {
        self.concluded = self.change.take().map(|change| (change.id, error));
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const JOB: JobId = JobId::from_bytes([1; 16]);

    fn version(file: u8, content: u8) -> Version {
        Version {
            bundle: BundleId::new(Digest::from_bytes([file; 32]), "a.mrb"),
            content: Some(Digest::from_bytes([content; 32])),
            rebinds: false,
            args: Vec::new(),
            env: BTreeMap::new(),
            parallelism: None,
            options: BTreeMap::new(),
            generation: 1,
            start_from: Some("/first".to_owned()),
            allow_non_restored_state: false,
            timeout_ms: 1,
        }
    }

    fn after(end: Option<End>) -> Declaration {
        let scaled = BTreeMap::from([("count".to_owned(), 7)]);
        Declaration {
            current: Some(Run { job: JOB, version: version(1, 1), from: None, scaled, end }),
            ..Default::default()
        }
    }

    #[test]
    fn the_same_content_in_another_bundle_is_a_change_only_on_request() {
        let running = version(1, 1);
        assert!(running.has_same_code(&version(2, 1)));
        assert!(running.has_same_code(&Version { rebinds: true, ..version(1, 1) }));
        assert!(!running.has_same_code(&Version { rebinds: true, ..version(2, 1) }));
    }

    #[test]
    fn only_a_higher_generation_leaves_state_behind() {
        let failed = End::Interrupted { status: JobStatus::Failed, state: Some("/newest".to_owned()) };
        let (repacked, other) = (version(2, 1), version(2, 2));
        let [older, newer] = [0, 2].map(|generation| Version { generation, ..version(1, 1) });
        for (end, to, expected) in [
            (None, &repacked, Some((Action::Keep, None))),
            (None, &older, Some((Action::Keep, None))),
            (None, &other, Some((Action::Upgrade, None))),
            (None, &newer, Some((Action::Reset, Some("/first")))),
            (Some(failed.clone()), &repacked, Some((Action::Resume, Some("/newest")))),
            (Some(failed), &older, Some((Action::Resume, Some("/newest")))),
            (Some(End::Completed), &repacked, Some((Action::Keep, None))),
            (Some(End::Completed), &other, None),
            (Some(End::Unknown), &repacked, None),
            (Some(End::Unknown), &newer, Some((Action::Reset, Some("/first")))),
        ] {
            let declaration = after(end);
            let plan = declaration.plan(Some(to)).ok();
            assert_eq!(plan.as_ref().map(|plan| (plan.action, plan.from.as_deref())), expected, "{declaration:?}");
            if let Some((_, Some(from))) = expected {
                assert_eq!(declaration.next_run(JOB, to).unwrap().from.as_deref(), Some(from));
            }
        }
    }

    #[test]
    fn a_changed_variable_is_an_upgrade() {
        let to = Version { env: BTreeMap::from([("REGION".to_owned(), "north".to_owned())]), ..version(1, 1) };
        let plan = after(None).plan(Some(&to)).unwrap();

        assert_eq!(plan.action, Action::Upgrade);
        assert_eq!(plan.differences, [r#"env.REGION: unset -> "north""#]);
    }

    #[test]
    fn the_autoscalers_parallelism_lasts_until_the_user_states_another() {
        let stopped = after(Some(End::Interrupted { status: JobStatus::Finished, state: None }));
        assert_eq!(stopped.next_run(JOB, &version(2, 2)).unwrap().scaled["count"], 7);
        assert!(stopped.next_run(JOB, &Version { parallelism: Some(2), ..version(1, 1) }).unwrap().scaled.is_empty());
    }
}
