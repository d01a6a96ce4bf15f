//! The inputs of a JobMaster, and their channel.

use std::sync::Arc;

use millrace_job_core::{Input, JobCode, RequestId};
use millrace_metadata_core::JobCode as RecordedCode;
use millrace_protocol::CollectedRows;
use millrace_storage::Manifest;
use millrace_types::{CheckpointId, JobId, SnapshotKind, Timestamp};
use tokio::sync::{mpsc, oneshot};

use crate::checkpoints::checkpoint_files::Written;

/// Maximum number of messages that wait for a JobMaster.
const INBOX_MAX: usize = 1_024;

/// An input of a JobMaster.
#[derive(Debug)]
pub(crate) enum MasterInput {
    /// An input for the core.
    Core(Input),
    /// An input for the core. The sender waits until the job's view shows its effect.
    Awaited(Input, oneshot::Sender<()>),
    /// Rows of a `collect` sink.
    Collected(CollectedRows),
    /// A client has fetched rows, so sinks may continue.
    ResultsFetched,
    /// The description of a checkpoint is durable.
    Described(Described),
    /// The user requests new code for the job.
    Upgrade {
        request: RequestId,
        order: Box<PendingUpgrade>,
        /// The request for the core.
        input: Box<Input>,
    },
}

/// A checkpoint whose description is durable, with the data for its pointer.
#[derive(Debug, Clone)]
pub(crate) struct Described {
    pub(super) id: CheckpointId,
    pub(super) kind: SnapshotKind,
    pub(super) completed_at: Timestamp,
    pub(super) written: Written,
}

/// The new code of an upgrade.
#[derive(Debug, Clone)]
pub(crate) struct PendingUpgrade {
    /// The code in the form that the metadata log records.
    pub(crate) recorded: RecordedCode,
    /// The code in the form that the core deploys.
    pub(crate) code: Box<JobCode>,
    pub(crate) manifest: Arc<Manifest>,
    /// Why the upgrade needs a restart, if it does.
    pub(crate) restart_because: Option<String>,
    /// What the dry run could not check.
    pub(crate) unverified: Vec<String>,
}

impl PendingUpgrade {
    /// Returns the request that switches the job to the new code at a barrier. If the upgrade needs a restart, the
    /// request only checks that the job's state fits the new code.
    pub(crate) fn asked(self, allow_non_restored_state: bool) -> impl FnOnce(RequestId) -> MasterInput {
        move |request| {
            let code = self.code.clone();
            let in_place = self.restart_because.is_none();
            let input = Input::UpgradeRequested { request, code, in_place, allow_non_restored_state };
            MasterInput::Upgrade { request, order: Box::new(self), input: Box::new(input) }
        }
    }
}

/// The sending side of a JobMaster's channel; cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct MasterInbox {
    job: JobId,
    sender: mpsc::Sender<MasterInput>,
}

impl MasterInbox {
    pub(crate) fn new(job: JobId) -> (Self, mpsc::Receiver<MasterInput>) {
        let (sender, receiver) = mpsc::channel(INBOX_MAX);
        (Self { job, sender }, receiver)
    }

    /// Delivers an input to the job's core, in order. Returns whether there is a JobMaster to receive it: inputs after
    /// its end are dropped.
    pub(crate) async fn send(&self, input: Input) -> bool {
        self.deliver(MasterInput::Core(input)).await
    }

    /// Sends a client's request, and waits until the job's view shows its effect, so that the client's next read sees
    /// the change. Returns false if the JobMaster ended first.
    pub(crate) async fn apply(&self, input: Input) -> bool {
        let (done, applied) = oneshot::channel();
        self.deliver(MasterInput::Awaited(input, done)).await && applied.await.is_ok()
    }

    /// Delivers any input, like [`Self::send`].
    pub(crate) async fn deliver(&self, input: MasterInput) -> bool {
        let is_delivered = self.sender.send(input).await.is_ok();
        if !is_delivered {
            tracing::debug!(job = %self.job, "a message for a job that has ended was dropped");
        }
        is_delivered
    }

    /// Waits until the JobMaster has ended.
    pub(crate) async fn closed(&self) {
        self.sender.closed().await;
    }
}
