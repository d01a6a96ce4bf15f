//! The files and the types of one operator's state.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_inspect::tags::plain;
use millrace_inspect::{KeyType, ShownEntry, StateType, show_timer};
use millrace_job_core::OperatorState;
use millrace_protocol::Note;
use millrace_state::{SegmentError, SegmentInput, SegmentSource, SnapshotReader, StoredEntry, TimerKey};
use millrace_storage::CheckpointStore;
use millrace_types::{TimerClock, Timestamp};

use crate::checkpoints::stored_file::StoredFiles;
use crate::error::DispatcherError;

/// Maximum number of a subtask's segments. Each may take some megabytes while it is read.
const SEGMENTS_MAX: usize = 256;

/// About how much of a segment is in memory while it is read.
const SEGMENT_READING_BYTES: u64 = 2 * 1024 * 1024;

/// Maximum length of the fingerprints that are parsed, in bytes. Further states are shown as bytes.
const FINGERPRINTS_BYTES_MAX: usize = 1024 * 1024;

pub(super) struct StoredOperator {
    /// The segments of each subtask.
    keyed: Vec<Vec<SegmentInput>>,
    max_parallelism: u32,
    /// The other states, by subtask.
    pub unkeyed: BTreeMap<u32, Arc<dyn SegmentSource>>,
    pub key: KeyType,
    types: BTreeMap<String, StateType>,
    /// The types of those states whose fingerprints do not say whether they expire, for when they do.
    expiring_types: BTreeMap<String, StateType>,
    unknown: StateType,
    taken_at_ms: i64,
}

/// Returns the fingerprints of an operator's states, by name. The host keeps notes of its own among them.
pub(super) fn fingerprints(state: &OperatorState) -> BTreeMap<&String, &String> {
    let all = state.subtasks.values().flat_map(|snapshot| &snapshot.fingerprints);
    all.filter(|(name, of)| !Note::is_note(name, of)).collect()
}

impl From<SegmentError> for DispatcherError {
    fn from(error: SegmentError) -> Self {
        Self::Conflict(format!("{error}; if a newer checkpoint has replaced it, try again or read a savepoint"))
    }
}

pub(super) fn timer_json(timer: TimerKey<'_>) -> String {
    show_timer(timer.clock == TimerClock::EventTime, timer.timestamp, timer.namespace)
}

impl StoredOperator {
    /// Blocks.
    pub fn open(store: &CheckpointStore, state: OperatorState, taken_at: Timestamp) -> Result<Self, DispatcherError> {
        let mut bytes = 0;
        let parsed = fingerprints(&state).into_iter().take_while(|(_, of)| {
            bytes += of.len();
            bytes <= FINGERPRINTS_BYTES_MAX
        });
        let types: BTreeMap<_, _> = parsed.map(|(name, of)| (name.clone(), StateType::new(name, of))).collect();
        let mut files = StoredFiles::new(store);
        let mut source = |blob| files.open(blob);
        let mut keyed = Vec::new();
        let mut unkeyed = BTreeMap::new();
        for (subtask, snapshot) in state.subtasks {
            if snapshot.keyed.len() > SEGMENTS_MAX {
                let text =
                    format!("subtask {subtask} has more than {SEGMENTS_MAX} files: take a savepoint, and read that");
                return Err(DispatcherError::Conflict(text));
            }
            let inputs = snapshot
                .keyed
                .into_iter()
                .map(|it| Ok(SegmentInput { source: source(it.blob)?, key_groups: it.key_groups }));
            keyed.push(inputs.collect::<Result<_, DispatcherError>>()?);
            unkeyed.extend(snapshot.operator_state.map(&mut source).transpose()?.map(|source| (subtask, source)));
        }
        Ok(Self {
            keyed,
            max_parallelism: state.max_parallelism,
            unkeyed,
            key: types
                .values()
                .filter_map(|state| state.key.clone())
                .min_by_key(|key| key.is_json)
                .unwrap_or_else(KeyType::unknown),
            expiring_types: types.iter().filter_map(|(name, of)| Some((name.clone(), of.with_expiry()?))).collect(),
            types,
            unknown: StateType::new("", ""),
            taken_at_ms: taken_at.0.cast_signed(),
        })
    }

    /// Estimates the memory that reading takes. Only one subtask is open at a time.
    pub fn reading_bytes(&self) -> u64 {
        let of_segment = |input: &SegmentInput| input.source.len().min(SEGMENT_READING_BYTES);
        let keyed = self.keyed.iter().map(|segments| segments.iter().map(of_segment).sum());
        keyed.chain(self.unkeyed.values().map(|source| source.len())).max().unwrap_or(0)
    }

    /// Reads each subtask, for one key or for all. Returns false as soon as `read` does.
    pub fn each_subtask(
        &self,
        key: Option<&[u8]>,
        mut read: impl FnMut(&SnapshotReader) -> Result<bool, SegmentError>,
    ) -> Result<bool, SegmentError> {
        for inputs in &self.keyed {
            if !read(&SnapshotReader::open(inputs.clone(), self.max_parallelism, key)?)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub fn type_of(&self, state: &str) -> &StateType {
        self.types.get(state).unwrap_or(&self.unknown)
    }

    fn type_of_entry(&self, stored: &StoredEntry<'_>) -> &StateType {
        self.expiring_types.get(stored.state).filter(|_| stored.expires).unwrap_or_else(|| self.type_of(stored.state))
    }

    pub fn has_expired(&self, stored: &StoredEntry<'_>) -> bool {
        self.type_of_entry(stored).split_expiry(stored.value).0.is_some_and(|at| at <= self.taken_at_ms)
    }

    /// Returns `None` for an entry that user code would not have seen.
    pub fn show(&self, stored: &StoredEntry<'_>) -> Option<ShownEntry> {
        if self.has_expired(stored) {
            return None;
        }
        let mut entry = self.type_of_entry(stored).show(stored.sub_key, stored.value)?;
        if let Ok(untagged) = plain(&entry.value) {
            entry.value = untagged.into_owned();
        }
        Some(entry)
    }
}
