//! Decides how a task's snapshots become durable while the task continues, and what it tells the JobMaster about them.
//! The TaskManager executes the commands on files, and the simulation in memory.
//!
//! Invariants:
//! - Snapshots are written and acknowledged in the order in which they were taken. Nothing is acknowledged before all
//!   its files are durable.
//! - Sealed segments that could not be written are kept and written with the next snapshot: a failed checkpoint loses
//!   no changes.
//! - Acknowledged snapshots refer only to files in the job's own folder, or in the savepoint's: state restored from
//!   another folder is copied before the first acknowledgement.

mod chain;
mod event;
mod files;
mod snapshot;
mod upload;

use std::collections::VecDeque;

use millrace_protocol::{CheckpointDecline, StateBlob};
use millrace_types::{AttemptId, CheckpointId, Failure, KeyGroupRange, Timestamp};

pub use chain::{ChainSegment, MergePolicy, MergeTicket, SegmentChain};
pub use event::{BlobContent, Chains, Folder, Merge, SegmentHandle, SegmentsWritten, UploadCommand, UploadInput};
use files::Files;
pub use files::UNWRITTEN_MAX;
pub use snapshot::{OperatorParts, OvertakenRecords, Snapshot};
use upload::Upload;

/// Maximum number of snapshots that wait while another is being written.
const WAITING_MAX: usize = 1;

/// What the uploads of a task begin with.
#[derive(Debug)]
pub struct UploadSpec {
    pub attempt: AttemptId,
    pub key_groups: KeyGroupRange,
    /// Whether the job takes periodic checkpoints. Without them, each snapshot holds the full state.
    pub periodic: bool,
    pub policy: MergePolicy,
    /// The restored state.
    pub chains: Chains,
}

/// The uploads of one attempt. `S` is a sealed segment of keyed state.
#[derive(Debug)]
pub struct UploadCore<S> {
    attempt: AttemptId,
    periodic: bool,
    policy: MergePolicy,
    files: Files<S>,
    /// The snapshot whose write is unanswered.
    upload: Option<Upload<S>>,
    waiting: VecDeque<Snapshot<S>>,
    has_failed: bool,
}

impl<S> UploadCore<S> {
    pub fn new(spec: UploadSpec) -> Self {
        let UploadSpec { attempt, key_groups, periodic, policy, chains } = spec;
        let files = Files::new(key_groups, chains);
        Self { attempt, periodic, policy, files, upload: None, waiting: VecDeque::new(), has_failed: false }
    }

    /// Returns whether the task may hand over another snapshot. Otherwise it has to wait.
    pub fn has_room(&self) -> bool {
        self.waiting.len() < WAITING_MAX
    }

    /// Returns whether every snapshot is acknowledged or declined. A compaction may still run.
    pub fn is_idle(&self) -> bool {
        self.upload.is_none() && self.waiting.is_empty()
    }

    /// Returns the checkpoint or savepoint that is being written.
    pub fn writing(&self) -> Option<CheckpointId> {
        self.upload.as_ref().map(|upload| upload.checkpoint)
    }

    /// Handles an input, and appends the commands that follow from it.
    ///
    /// # Panics
    /// If the input answers a write that is not under way.
    pub fn step(&mut self, now: Timestamp, input: UploadInput<S>, out: &mut Vec<UploadCommand<S>>) {
        if self.has_failed {
            return;
        }
        match input {
            UploadInput::Taken(snapshot) => {
                self.waiting.push_back(*snapshot);
                if self.upload.is_some() {
                    return;
                }
            }
            UploadInput::SegmentsWritten(result) => {
                let mut upload = self.answered();
                let result = upload.segments_written(result, &mut self.files);
                self.proceed(now, upload, result, out);
            }
            UploadInput::FilesWritten(result) => {
                let mut upload = self.answered();
                let result = result.map(|(keyed, new_bytes)| upload.files_written(keyed, new_bytes));
                self.proceed(now, upload, result, out);
            }
            UploadInput::BlobWritten(result) => {
                let mut upload = self.answered();
                let result = result.map(|blob| upload.blob_written(blob, &mut self.files));
                self.proceed(now, upload, result, out);
            }
            // No later checkpoint can recover the changes.
            UploadInput::SegmentsLost(failure) => self.fail(failure, out),
            UploadInput::Compacted(result) => return self.compacted(result, out),
        }
        while self.upload.is_none() && !self.has_failed {
            let Some(snapshot) = self.waiting.pop_front() else { break };
            let upload = Upload::new(snapshot, self.periodic, &mut self.files);
            self.proceed(now, upload, Ok(()), out);
        }
    }

    fn answered(&mut self) -> Upload<S> {
        self.upload.take().unwrap_or_else(|| unreachable!("the shell answers a write that is not under way"))
    }

    /// Asks for the next write of an upload, or ends it.
    fn proceed(
        &mut self,
        now: Timestamp,
        mut upload: Upload<S>,
        last_write: Result<(), Failure>,
        out: &mut Vec<UploadCommand<S>>,
    ) {
        let attempt = self.attempt;
        match last_write.and_then(|()| upload.next_write(&mut self.files)) {
            Ok(Some(write)) => {
                self.upload = Some(upload);
                return out.push(write);
            }
            Ok(None) => out.push(UploadCommand::Acknowledge(Box::new(upload.acknowledgement(attempt, now)))),
            Err(failure) => {
                let checkpoint = upload.checkpoint;
                out.push(UploadCommand::Warn(format!("checkpoint {checkpoint} is declined: {failure}")));
                out.push(UploadCommand::Decline(CheckpointDecline { attempt, checkpoint, subsumed: false, failure }));
            }
        }
        match self.files.overflow() {
            Some(failure) => self.fail(failure, out),
            None => self.compact(out),
        }
    }

    fn compact(&mut self, out: &mut Vec<UploadCommand<S>>) {
        out.extend(self.files.begin_compaction(&self.policy).map(UploadCommand::Compact));
    }

    fn compacted(&mut self, result: Result<StateBlob, Failure>, out: &mut Vec<UploadCommand<S>>) {
        match result {
            Ok(blob) => {
                self.files.end_compaction(Some(blob));
                self.compact(out);
            }
            // The next try follows the next snapshot: one that began now would meet the same full disk, without pause.
            Err(failure) => {
                let warning = |uid| format!("the state files of \"{uid}\" could not be merged: {failure}");
                out.extend(self.files.end_compaction(None).map(warning).map(UploadCommand::Warn));
            }
        }
    }

    fn fail(&mut self, failure: Failure, out: &mut Vec<UploadCommand<S>>) {
        self.has_failed = true;
        out.push(UploadCommand::Fail(failure));
    }
}
