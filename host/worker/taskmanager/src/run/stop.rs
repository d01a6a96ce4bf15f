//! The signal that stops a task.

use millrace_types::Failure;
use tokio::sync::watch;

/// Reason for stopping a task.
#[derive(Debug, Clone)]
pub(crate) enum Stop {
    /// Requested by the JobMaster or the TaskManager.
    Cancel,
    /// The TaskManager found an error.
    Fail(Failure),
}

/// The sending end.
#[derive(Debug)]
pub(crate) struct Stopper(watch::Sender<Option<Stop>>);

/// The receiving end.
#[derive(Debug, Clone)]
pub(crate) struct StopSignal(watch::Receiver<Option<Stop>>);

/// Returns both ends of a signal.
pub(crate) fn stop_signal() -> (Stopper, StopSignal) {
    let (sender, receiver) = watch::channel(None);
    (Stopper(sender), StopSignal(receiver))
}

impl Stopper {
    /// Stops the task. Keeps only the first reason.
    pub(crate) fn stop(&self, reason: Stop) {
        self.0.send_if_modified(|present| {
            let is_first = present.is_none();
            present.get_or_insert(reason);
            is_first
        });
    }
}

impl StopSignal {
    /// Waits until the task is told to stop or its TaskManager is gone. Cancel-safe.
    pub(crate) async fn stopped(&mut self) -> Stop {
        match self.0.wait_for(Option::is_some).await {
            Ok(reason) => reason.clone().unwrap_or(Stop::Cancel),
            Err(_) => Stop::Cancel,
        }
    }
}
