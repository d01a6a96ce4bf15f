//! Makes a task's snapshots durable while the task continues, and acknowledges them to the JobMaster: the shell of
//! [`UploadCore`], which decides what is written and in which order.

mod blob;
mod copies;
mod reading;
mod writing;

use std::pin::Pin;
use std::sync::Arc;

use millrace_protocol::{CheckpointAck, ToJobManager};
use millrace_state::{MERGE_SEGMENTS_MAX, SealedFiles, SealedSegment};
pub(crate) use millrace_task_core::Chains;
use millrace_task_core::{Folder, MergePolicy, UploadCommand, UploadCore, UploadInput, UploadSpec};
use millrace_types::{CheckpointId, CrashPoint, CrashPoints, Failure, FailureKind};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use crate::log::Level;
use crate::run::shared::{TaskError, TaskShared, steady_clock};
use crate::run::snapshot::Snapshot;
pub(crate) use copies::TaskCopies;
pub(crate) use reading::{BlobReader, io_error};
pub(crate) use writing::Writer;

/// Maximum number of snapshots that wait for room in the core. Beyond it the task waits.
const SNAPSHOTS_MAX: usize = 1;

/// Accepts the snapshots of a task.
pub(crate) struct Uploads {
    snapshots: Option<mpsc::Sender<Snapshot>>,
    worker: JoinHandle<()>,
    copies: TaskCopies,
    shared: Arc<TaskShared>,
}

/// Parameters for the uploads of a task.
pub(crate) struct UploadPlan {
    pub writer: Writer,
    /// Whether the job takes periodic checkpoints.
    pub periodic: bool,
    /// The restored state.
    pub chains: Chains,
    /// Copies of its files on this machine's disk.
    pub copies: TaskCopies,
    pub outbound: mpsc::Sender<ToJobManager>,
    pub shared: Arc<TaskShared>,
    pub crash_points: CrashPoints,
}

impl Uploads {
    /// Starts a worker for one task on the current runtime.
    pub(crate) fn start(plan: UploadPlan) -> Self {
        let shared = Arc::clone(&plan.shared);
        let copies = plan.copies.clone();
        let (snapshots, taken) = mpsc::channel(SNAPSHOTS_MAX);
        let writer = plan.writer;
        let core = UploadCore::new(UploadSpec {
            attempt: shared.attempt,
            key_groups: writer.key_groups,
            periodic: plan.periodic,
            policy: MergePolicy::new(MERGE_SEGMENTS_MAX),
            chains: plan.chains,
        });
        let worker = Worker {
            core,
            writer,
            write: None,
            unreported: Vec::new(),
            compaction: None,
            copies: plan.copies,
            outbound: plan.outbound,
            shared: plan.shared,
            crash_points: plan.crash_points,
        };
        Self { snapshots: Some(snapshots), worker: tokio::spawn(worker.run(taken)), copies, shared }
    }

    /// Accepts a snapshot. Waits while too many are being written.
    pub(crate) async fn take(&self, snapshot: Snapshot) -> Result<(), TaskError> {
        let taken = match &self.snapshots {
            Some(snapshots) => snapshots.send(snapshot).await.is_ok(),
            None => false,
        };
        if taken {
            return Ok(());
        }
        let gone = Failure::new(FailureKind::Internal, "no writer is available for the task's part of a checkpoint");
        Err(self.shared.guest_failed(gone))
    }

    /// Notes that a checkpoint is complete.
    pub(crate) fn completed(&self, checkpoint: CheckpointId) {
        self.copies.completed(checkpoint);
    }

    /// Waits until every snapshot is acknowledged or declined.
    pub(crate) async fn finished(&mut self) {
        self.snapshots = None;
        // A crashed worker has reported its failure already.
        let _ = (&mut self.worker).await;
    }
}

impl Drop for Uploads {
    fn drop(&mut self) {
        self.worker.abort();
    }
}

/// A command that is being executed, and ends with its answer.
type Running = Pin<Box<dyn Future<Output = UploadInput<SealedSegment>> + Send>>;

struct Worker {
    core: UploadCore<SealedSegment>,
    writer: Writer,
    write: Option<Running>,
    /// The state on disk of the checkpoint that is being written.
    unreported: Vec<SealedFiles>,
    compaction: Option<Running>,
    copies: TaskCopies,
    outbound: mpsc::Sender<ToJobManager>,
    shared: Arc<TaskShared>,
    crash_points: CrashPoints,
}

impl Worker {
    async fn run(mut self, mut taken: mpsc::Receiver<Snapshot>) {
        let mut is_open = true;
        while is_open || !self.core.is_idle() {
            let input = tokio::select! {
                snapshot = taken.recv(), if is_open && self.core.has_room() => {
                    let Some(snapshot) = snapshot else {
                        is_open = false;
                        continue;
                    };
                    UploadInput::Taken(Box::new(snapshot))
                }
                written = answer(&mut self.write) => written,
                compacted = answer(&mut self.compaction) => compacted,
            };
            let mut commands = Vec::new();
            self.core.step(steady_clock(), input, &mut commands);
            for command in commands {
                if let Err(failure) = self.execute(command).await {
                    // The task gets this error when it hands over the next snapshot.
                    return self.shared.blame(failure.into());
                }
            }
        }
    }

    /// Executes a command, or starts to. Returns an error only if the task cannot continue.
    async fn execute(&mut self, command: UploadCommand<SealedSegment>) -> Result<(), Failure> {
        let writer = self.writer.of(self.core.writing());
        match command {
            UploadCommand::WriteSegments { folder, segments } => {
                self.write = Some(Box::pin(writer.segments(folder, segments)));
            }
            UploadCommand::WriteFiles { folder, state } => {
                self.unreported.extend(state.files().filter(|_| folder == Folder::Job).cloned());
                self.write = Some(Box::pin(writer.files(folder, state)));
            }
            UploadCommand::WriteBlob { folder, content } => {
                self.write = Some(Box::pin(writer.content(folder, content)));
            }
            UploadCommand::Compact(merge) => self.compaction = Some(Box::pin(writer.compact(merge))),
            UploadCommand::Acknowledge(ack) => {
                self.unreported.drain(..).for_each(|files| files.share());
                self.keep_copies(&ack);
                self.crash_points.pass(CrashPoint::Prepared);
                self.report(ToJobManager::CheckpointAcknowledged(ack)).await;
            }
            UploadCommand::Decline(decline) => {
                self.unreported.clear();
                self.report(ToJobManager::CheckpointDeclined(decline)).await;
            }
            UploadCommand::Warn(text) => self.shared.line(Level::Warn, "", &text),
            UploadCommand::Fail(failure) => return Err(failure),
        }
        Ok(())
    }

    fn keep_copies(&self, ack: &CheckpointAck) {
        let segments = ack.snapshot.operators.values().flat_map(|operator| &operator.keyed);
        self.copies.acknowledged(ack.checkpoint, segments.map(|segment| &segment.blob));
    }

    async fn report(&mut self, message: ToJobManager) {
        // If the receiver is gone, this task is ended as well.
        let _ = self.outbound.send(message).await;
        if self.crash_points.is_due(CrashPoint::Acknowledged) {
            tokio::time::sleep(CrashPoints::LINGER).await;
            self.crash_points.die();
        }
    }
}

/// Returns the answer of a running command; waits forever without one. Cancel-safe.
async fn answer(running: &mut Option<Running>) -> UploadInput<SealedSegment> {
    let Some(command) = running else { return std::future::pending().await };
    let answer = command.await;
    *running = None;
    answer
}
