//! The handle through which others reach a TaskManager.

use std::sync::Arc;

use millrace_network::DataPlane;
use millrace_protocol::{Answer, LogRequest, LogWanted, Question, ToTaskManager};
use millrace_types::TaskManagerId;
use tokio::sync::{mpsc, watch};

use crate::error::TaskManagerError;
use crate::gauges::{Gauges, TaskManagerStats};

/// Input of the control loop.
pub(crate) enum Inbound {
    Message(ToTaskManager),
    Shutdown,
}

pub(crate) struct Inner {
    pub id: TaskManagerId,
    pub inbound: mpsc::Sender<Inbound>,
    pub stopped: watch::Receiver<bool>,
    pub gauges: Gauges,
}

/// The handle of a running TaskManager. When the last clone is dropped, the TaskManager stops.
#[derive(Clone)]
pub struct TaskManagerHandle(pub(crate) Arc<Inner>);

impl TaskManagerHandle {
    pub fn id(&self) -> &TaskManagerId {
        &self.0.id
    }

    /// Delivers a message. Waits while the queue is full.
    ///
    /// # Errors
    /// If the TaskManager has stopped.
    pub async fn send(&self, message: ToTaskManager) -> Result<(), TaskManagerError> {
        let sent = self.0.inbound.send(Inbound::Message(message)).await;
        sent.map_err(|_| TaskManagerError::Stopped)
    }

    /// Waits for room for one message. Cancel-safe.
    pub(crate) async fn reserve(&self) -> Result<mpsc::Permit<'_, Inbound>, TaskManagerError> {
        self.0.inbound.reserve().await.map_err(|_| TaskManagerError::Stopped)
    }

    /// Returns the newest lines of the logs of a job's tasks, merged by time. Empty if there are none.
    ///
    /// # Errors
    /// If the TaskManager has stopped.
    pub async fn task_log(&self, wanted: LogRequest) -> Result<String, TaskManagerError> {
        self.0.gauges.logs.read(wanted).await
    }

    /// Sends the recent log entries again, since the previous leader may not have stored them.
    pub(crate) fn resend_logs(&self) {
        self.0.gauges.logs.recent().resend();
    }

    /// Returns the newest lines of a log.
    ///
    /// # Errors
    /// If the TaskManager has stopped.
    pub async fn log(&self, wanted: LogWanted) -> Result<String, TaskManagerError> {
        match wanted {
            LogWanted::Tasks(wanted) => self.task_log(wanted).await,
            LogWanted::Process { bytes_max } => {
                Ok(self.0.gauges.process_log.newest(usize::try_from(bytes_max).unwrap_or(usize::MAX)))
            }
        }
    }

    /// Answers a question without disturbing the tasks. A flame graph takes as long as its request says.
    pub async fn ask(&self, question: Question) -> Answer {
        let gauges = &self.0.gauges;
        gauges.tasks.answer(question, &gauges.storage, gauges.data.as_ref()).await
    }

    /// Returns the `host:port` at which this TaskManager receives records; `None` if it has no data plane.
    pub fn data_address(&self) -> Option<&str> {
        self.0.gauges.data.as_ref().map(DataPlane::address)
    }

    /// Returns the current statistics.
    pub fn stats(&self) -> TaskManagerStats {
        self.0.gauges.stats()
    }

    pub fn has_stopped(&self) -> bool {
        *self.0.stopped.borrow()
    }

    /// Cancels all tasks, waits a limited time for them to end, and stops.
    pub async fn shutdown(&self) {
        // A stopped TaskManager accepts no message.
        let _ = self.0.inbound.send(Inbound::Shutdown).await;
        let mut stopped = self.0.stopped.clone();
        // An error also means that the control loop has ended.
        let _ = stopped.wait_for(|stopped| *stopped).await;
    }
}

impl std::fmt::Debug for TaskManagerHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("TaskManagerHandle").field(&self.0.id).finish()
    }
}
