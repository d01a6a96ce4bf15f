//! The shell of the production [`UploadCore`]: executes its writes on the simulated store, slowly and with faults.
//!
//! Invariant: a write takes effect when it is answered, so a file never exists earlier than the core may assume.

use std::collections::{BTreeMap, BTreeSet};

use millrace_protocol::{CheckpointAck, SHARED_FOLDER, StateBlob, TaskDeployment, ToJobManager, file_prefix};
use millrace_task_core::{
    BlobContent, ChainSegment, Chains, Folder, Merge, SegmentsWritten, Snapshot, UploadCommand, UploadCore,
    UploadInput, UploadSpec,
};
use millrace_types::{CheckpointId, Failure, FailureKind, KeyGroupRange, Timestamp};

use super::Env;
use crate::graph::COUNT;
use crate::rows::{Entries, Row, Sealed, within};
use crate::store::Content;

/// Returns the key groups of a task.
pub(crate) fn key_groups(task: &TaskDeployment) -> KeyGroupRange {
    KeyGroupRange::of_subtask(task.attempt.subtask, task.vertex.parallelism, task.vertex.max_parallelism)
}

/// The uploads of one attempt.
#[derive(Debug)]
pub(crate) struct Writer {
    core: UploadCore<Sealed>,
    prefix: String,
    job_folder: String,
    /// The commands that are being executed, with the times at which they end.
    running: Vec<(Timestamp, UploadCommand<Sealed>)>,
    failure: Option<Failure>,
    /// Whether the disk with the sealed segments is gone.
    pub(crate) has_lost_disk: bool,
    /// The true state of the counter at the barriers whose snapshots are being written, in seeds that audit them.
    expected: BTreeMap<CheckpointId, Entries>,
    pub(crate) acknowledged: BTreeSet<CheckpointId>,
}

impl Writer {
    pub(crate) fn new(task: &TaskDeployment, chains: Chains, env: &Env<'_>) -> Self {
        let settings = &task.settings.checkpoints;
        let policy = env.scenario.merges.clone();
        let spec = UploadSpec {
            attempt: task.attempt,
            key_groups: key_groups(task),
            periodic: settings.periodic,
            policy,
            chains,
        };
        Self {
            core: UploadCore::new(spec),
            prefix: file_prefix(&task.attempt),
            job_folder: settings.folder.clone(),
            running: Vec::new(),
            failure: None,
            has_lost_disk: false,
            expected: BTreeMap::new(),
            acknowledged: BTreeSet::new(),
        }
    }

    pub(crate) fn has_room(&self) -> bool {
        self.core.has_room()
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.core.is_idle()
    }

    /// Notes the state that the acknowledgement of a checkpoint has to lead to.
    pub(crate) fn expect(&mut self, checkpoint: CheckpointId, state: Entries) {
        self.expected.insert(checkpoint, state);
    }

    pub(crate) fn take(&mut self, snapshot: Snapshot<Sealed>, env: &mut Env<'_>) {
        self.step(UploadInput::Taken(Box::new(snapshot)), env);
    }

    /// Ends the commands whose time has come. Returns whether there were any.
    pub(crate) fn work(&mut self, env: &mut Env<'_>) -> Result<bool, Failure> {
        let mut worked = false;
        while let Some(at) = self.running.iter().position(|(ends_at, _)| *ends_at <= env.now) {
            let (_, command) = self.running.remove(at);
            let answer = self.execute(command, env);
            self.step(answer, env);
            worked = true;
        }
        self.failure.take().map_or(Ok(worked), Err)
    }

    fn step(&mut self, input: UploadInput<Sealed>, env: &mut Env<'_>) {
        let mut commands = Vec::new();
        self.core.step(env.now, input, &mut commands);
        for command in commands {
            match command {
                UploadCommand::Acknowledge(ack) => {
                    self.audit(&ack, env);
                    let in_order = self.acknowledged.last().is_none_or(|last| *last < ack.checkpoint);
                    assert!(in_order, "checkpoint {} is acknowledged after a later one", ack.checkpoint);
                    self.acknowledged.insert(ack.checkpoint);
                    env.outbound.push(ToJobManager::CheckpointAcknowledged(ack));
                }
                UploadCommand::Decline(decline) => env.outbound.push(ToJobManager::CheckpointDeclined(decline)),
                UploadCommand::Warn(_) => {}
                UploadCommand::Fail(failure) => self.failure = Some(failure),
                // A compaction often outlasts several checkpoints.
                UploadCommand::Compact(_) => self.begin(command, 8 * env.scenario.write_ms, env),
                UploadCommand::WriteSegments { .. }
                | UploadCommand::WriteFiles { .. }
                | UploadCommand::WriteBlob { .. } => {
                    self.begin(command, env.scenario.write_ms, env);
                }
            }
        }
    }

    fn begin(&mut self, command: UploadCommand<Sealed>, within_ms: u64, env: &mut Env<'_>) {
        self.running.push((env.now.plus_ms(env.rng.below(within_ms)), command));
    }

    fn execute(&self, command: UploadCommand<Sealed>, env: &mut Env<'_>) -> UploadInput<Sealed> {
        match command {
            UploadCommand::WriteSegments { folder, segments } => self.write_segments(&folder, segments, env),
            UploadCommand::WriteBlob { folder, content } => {
                let content = match content {
                    BlobContent::OperatorState(bytes) => Ok(Content::Bytes(bytes)),
                    BlobContent::Records(batches) => {
                        Ok(Content::Rows(batches.iter().map(|row| Row::decode(row)).collect()))
                    }
                    BlobContent::Merged(merge) => self.merged(&merge, env),
                };
                UploadInput::BlobWritten(content.and_then(|content| self.write(&folder, content, env)))
            }
            UploadCommand::Compact(merge) => UploadInput::Compacted(
                self.merged(&merge, env).and_then(|merged| self.write(&Folder::Job, merged, env)),
            ),
            other => panic!("{other:?} takes no time"),
        }
    }

    fn write_segments(&self, folder: &Folder, segments: Vec<Sealed>, env: &mut Env<'_>) -> UploadInput<Sealed> {
        if env.faulty && env.rng.chance(env.scenario.chances.upload_fails / 10) {
            return UploadInput::SegmentsLost(Failure::new(FailureKind::Internal, "the writer has crashed"));
        }
        let failure = self.has_lost_disk.then(|| Failure::new(FailureKind::Checkpoint, "a scratch file is gone"));
        let mut outcome = SegmentsWritten { failure, ..SegmentsWritten::default() };
        for segment in segments {
            if outcome.failure.is_none() {
                match self.write(folder, Content::State(segment.entries.clone()), env) {
                    Ok(blob) => outcome.written.push((blob, segment.base)),
                    Err(failure) => outcome.failure = Some(failure),
                }
            }
            if outcome.failure.is_some() {
                outcome.left.push(segment);
            }
        }
        UploadInput::SegmentsWritten(outcome)
    }

    fn write(&self, folder: &Folder, content: Content, env: &mut Env<'_>) -> Result<StateBlob, Failure> {
        if env.faulty && env.rng.chance(env.scenario.chances.upload_fails) {
            return Err(Failure::new(FailureKind::Checkpoint, "the disk is full"));
        }
        Ok(match folder {
            _ if env.rng.chance(env.scenario.inline) => env.store.write_inline(content),
            Folder::Job => env.store.write(&self.job_folder, &format!("{SHARED_FOLDER}/{}", self.prefix), content),
            Folder::Savepoint(folder) => env.store.write(folder, &self.prefix, content),
        })
    }

    fn merged(&self, merge: &Merge, env: &Env<'_>) -> Result<Content, Failure> {
        let mut merged = Entries::new();
        for ChainSegment { handle, key_groups, .. } in &merge.segments {
            let content = env.store.read(handle.folder.as_deref().unwrap_or(&self.job_folder), &handle.blob);
            let content = content.map_err(|why| Failure::new(FailureKind::Checkpoint, why))?;
            merged.extend(within(content.state(), *key_groups, env.scenario.max_parallelism));
        }
        merged.retain(|_, value| value.is_some() || !merge.base);
        Ok(Content::State(merged))
    }

    /// Checks that the acknowledged segments, applied in order, give the state at the barrier. Without this check a
    /// wrong snapshot would show only in the few seeds that restore it.
    fn audit(&mut self, ack: &CheckpointAck, env: &Env<'_>) {
        let Some(expected) = self.expected.remove(&ack.checkpoint) else { return };
        let mut state = Entries::new();
        for segment in ack.snapshot.operators.get(COUNT).iter().flat_map(|operator| &operator.keyed) {
            // The JobMaster deletes the files of a task that it has replaced.
            let Some(content) = env.store.find(&segment.blob) else { return };
            state.extend(within(content.state(), segment.key_groups, env.scenario.max_parallelism));
        }
        state.retain(|_, value| value.is_some());
        assert_eq!(state, expected, "the segments of checkpoint {} are not the state at its barrier", ack.checkpoint);
    }
}
