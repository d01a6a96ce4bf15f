//! The versions of a named job: who deployed what and when, and the outcome.
//!
//! Invariants:
//! - Numbers only rise, and only the newest entry can be pending.
//! - The current version and the one that ran before it never expire, however many deployments fail.
//! - Every stored revision of the declaration contains the history, so all of its parts are limited.

use millrace_types::{BundleId, JobId, RemedyCodes, Timestamp};
use serde::{Deserialize, Serialize};

use super::version::Version;

/// Maximum number of entries.
pub const VERSIONS_KEPT: usize = 10;

/// Entries expire early while their arguments, variables and options together exceed this size.
const SETTINGS_BYTES_MAX: usize = 64 * 1024;

/// Limits of an entry's error, and of its notes on what is unverified.
const ERROR_BYTES_MAX: usize = 2_048;
const NOTE_BYTES_MAX: usize = 512;
const NOTES_MAX: usize = 4;

/// Number of an entry's most recent jobs that it lists.
const JOBS_KEPT: usize = 8;

/// Maximum length of a list of artifacts. One that drops out is never deleted automatically.
const ARTIFACTS_MAX: usize = 32;

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct History {
    /// Oldest first.
    pub entries: Vec<Entry>,
    /// The number of the version that the declaration's current run has.
    pub current: Option<u32>,
    /// Whether a user has asked that the job stay stopped.
    pub is_paused: bool,
    /// Whether the artifacts of expired entries are deleted.
    pub cleans_up: bool,
    /// Whether the change that is under way turns the cleanup on if it succeeds.
    #[serde(default)]
    is_cleanup_pending: bool,
    /// The artifacts of expired entries, until nothing needs them and they are deleted.
    pub leftovers: Vec<Artifact>,
    /// When its first version was deployed. Anything older under this name belongs to a job that was removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub began_at: Option<Timestamp>,
    /// Whether this is part of a [summary](super::Declaration::summary), and lacks some entries.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_partial: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub number: u32,
    pub version: Version,
    /// `None` if the version predates the history, or came by an upgrade of the job's id.
    pub change: Option<JobId>,
    pub origin: Origin,
    pub verdict: Verdict,
    pub error: Option<String>,
    /// What the last remedy in the error recommends.
    #[serde(default, skip_serializing_if = "RemedyCodes::is_empty")]
    pub remedies: RemedyCodes,
    pub unverified: Vec<String>,
    /// The jobs that have run it, oldest first, and when the first of them began to.
    pub jobs: Vec<JobId>,
    pub started_at: Option<Timestamp>,
}

/// Where a version comes from.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Origin {
    pub by: Option<String>,
    pub at: Option<Timestamp>,
    /// The number of the earlier version that it repeats.
    pub rollback_to: Option<u32>,
    /// What was stored only because of this version.
    pub created: Vec<Artifact>,
}

/// Something that a deployment has stored.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Artifact {
    Bundle(BundleId),
    /// The folder of the savepoint or checkpoint with which a change has ended a job.
    State(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    Pending,
    Succeeded,
    /// The running job was not touched.
    Rejected,
    /// The previous version was started again.
    RolledBack,
    /// No job runs.
    Failed,
}

impl History {
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Drops all entries but the current and the newest one.
    pub(super) fn drop_earlier_versions(&mut self) {
        let kept = [self.current, self.entries.last().map(|entry| entry.number)];
        let count = self.entries.len();
        self.entries.retain(|entry| kept.contains(&Some(entry.number)));
        self.is_partial |= self.entries.len() < count;
    }

    pub fn entry(&self, number: u32) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.number == number)
    }

    /// Returns the version that a change has added.
    pub fn entry_of(&self, change: JobId) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.change == Some(change))
    }

    pub fn pending(&self) -> Option<&Entry> {
        self.entries.last().filter(|entry| entry.verdict == Verdict::Pending)
    }

    /// Returns the version with a number, or by default the one that ran before the current one.
    ///
    /// # Errors
    /// There is no such version, or it has not succeeded.
    pub fn rollback_target(&self, number: Option<u32>) -> Result<&Entry, String> {
        let Some(number) = number else {
            return self.previous().ok_or_else(|| "there is no earlier version to roll back to".to_owned());
        };

        match self.entry(number) {
            Some(entry) if entry.verdict == Verdict::Succeeded => Ok(entry),
            Some(_) => Err(format!("version {number} has not succeeded: choose another, or deploy its code again")),
            None => Err(format!("version {number} does not exist or has expired: choose one of the listed versions")),
        }
    }

    /// Notes what a new change says about the cleanup. One that fails must not cause anything to be deleted.
    pub fn request_cleanup(&mut self, is_wanted: bool) {
        self.cleans_up &= is_wanted;
        self.is_cleanup_pending = is_wanted;
    }

    /// Adds the version of the current run, if no change has recorded it.
    pub fn adopt(&mut self, job: JobId, version: &Version, now: Timestamp) {
        let known = self.current.and_then(|number| self.entry(number));
        if known.is_some_and(|entry| entry.version.differences(version).is_empty()) {
            return;
        }

        let started_at = known.map(|_| now);
        let entry = self.next_entry(version.clone());
        self.current = Some(entry.number);
        self.entries.push(Entry { verdict: Verdict::Succeeded, jobs: vec![job], started_at, ..entry });
        self.expire_old();
    }

    pub(super) fn add_pending(&mut self, change: JobId, version: Version, origin: Origin) {
        if self.is_empty() {
            self.began_at = origin.at;
        }
        self.entries.push(Entry { change: Some(change), origin, ..self.next_entry(version) });
        self.expire_old();
    }

    /// Notes that a job has begun to run the version of the change that is under way.
    pub(crate) fn note_trial(&mut self, job: JobId, now: Timestamp) {
        let has_run_another = self.entries.iter().any(|entry| entry.jobs.contains(&job));
        if let Some(entry) = self.pending_mut() {
            entry.started_at = if has_run_another { Some(now) } else { entry.origin.at };
            entry.jobs.push(job);
        }
    }

    /// Notes something that was stored for the current version.
    pub(crate) fn note_created(&mut self, artifact: Artifact) {
        if let Some(entry) = self.current_mut() {
            push_recent(&mut entry.origin.created, artifact, ARTIFACTS_MAX);
        }
    }

    /// Notes which run a change has left as the current one.
    pub(super) fn note_current(&mut self, job: JobId, version: &Version) {
        if let Some(entry) = self.pending().filter(|entry| entry.version == *version) {
            self.current = Some(entry.number);
        }
        if let Some(entry) = self.current_mut() {
            push_recent(&mut entry.jobs, job, JOBS_KEPT);
        }
    }

    pub(super) fn conclude(
        &mut self,
        verdict: Verdict,
        error: Option<&str>,
        remedies: RemedyCodes,
        unverified: &[String],
    ) {
        if std::mem::take(&mut self.is_cleanup_pending) && verdict == Verdict::Succeeded {
            self.cleans_up = true;
        }

        if let Some(entry) = self.pending_mut() {
            entry.verdict = verdict;
            entry.error = error.map(|error| shortened(error, ERROR_BYTES_MAX));
            entry.remedies = remedies;
            entry.unverified = unverified.iter().take(NOTES_MAX).map(|note| shortened(note, NOTE_BYTES_MAX)).collect();
        }
    }

    pub(crate) fn expire_all(&mut self) {
        while !self.entries.is_empty() {
            self.expire(0);
        }
    }

    fn expire_old(&mut self) {
        let newest = self.entries.last().map(|entry| entry.number);
        let needed = [newest, self.current, self.previous().map(|entry| entry.number)];

        while self.is_too_large()
            && let Some(oldest) = self.entries.iter().position(|entry| !needed.contains(&Some(entry.number)))
        {
            self.expire(oldest);
        }
    }

    fn expire(&mut self, index: usize) {
        let entry = self.entries.remove(index);
        if self.cleans_up {
            for artifact in entry.origin.created {
                push_recent(&mut self.leftovers, artifact, ARTIFACTS_MAX);
            }
        }
    }

    fn is_too_large(&self) -> bool {
        let bytes: usize = self.entries.iter().map(|entry| entry.version.settings_bytes()).sum();
        self.entries.len() > VERSIONS_KEPT || bytes > SETTINGS_BYTES_MAX
    }

    fn previous(&self) -> Option<&Entry> {
        let current = self.current?;
        self.entries.iter().rfind(|entry| entry.number < current && entry.verdict == Verdict::Succeeded)
    }

    fn pending_mut(&mut self) -> Option<&mut Entry> {
        self.entries.last_mut().filter(|entry| entry.verdict == Verdict::Pending)
    }

    fn current_mut(&mut self) -> Option<&mut Entry> {
        let current = self.current?;
        self.entries.iter_mut().find(|entry| entry.number == current)
    }

    fn next_entry(&self, version: Version) -> Entry {
        Entry {
            number: self.entries.last().map_or(1, |newest| newest.number.saturating_add(1)),
            version,
            change: None,
            origin: Origin::default(),
            verdict: Verdict::Pending,
            error: None,
            remedies: RemedyCodes::default(),
            unverified: Vec::new(),
            jobs: Vec::new(),
            started_at: None,
        }
    }
}

/// Appends an item unless the list has it, and drops the oldest one if the list becomes too long.
fn push_recent<T: PartialEq>(list: &mut Vec<T>, item: T, length_max: usize) {
    if !list.contains(&item) {
        list.push(item);
    }
    if list.len() > length_max {
        list.remove(0);
    }
}

/// Cuts the middle out of a long text. An error begins with its cause, and ends with what runs instead.
fn shortened(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }

    let start = &text[..text.floor_char_boundary(bytes_max / 2)];
    let end = &text[text.ceil_char_boundary(text.len() - bytes_max / 2)..];
    format!("{start} … {end}")
}
