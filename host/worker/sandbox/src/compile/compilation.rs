//! One compilation that concurrent callers share, and whose priority rises when a caller starts to wait.

use tokio::sync::{OnceCell, watch};

use crate::error::ComponentError;

/// Whether somebody waits for a component.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CompileUrgency {
    /// A task or a user waits.
    Awaited,
    /// Nobody waits yet: compiling has a low priority.
    Ahead,
}

pub(super) struct Compilation<T> {
    outcome: OnceCell<Result<T, ComponentError>>,
    is_awaited: watch::Sender<bool>,
}

impl<T> Default for Compilation<T> {
    fn default() -> Self {
        Self { outcome: OnceCell::new(), is_awaited: watch::Sender::default() }
    }
}

impl<T: Clone> Compilation<T> {
    /// Returns the outcome, if the compilation has ended.
    pub(super) fn outcome(&self) -> Option<&Result<T, ComponentError>> {
        self.outcome.get()
    }

    /// Waits for the outcome. Calls `compile` unless another caller is already compiling.
    pub(super) async fn run<F: Future<Output = Result<T, ComponentError>>>(
        &self,
        urgency: CompileUrgency,
        compile: impl Fn(CompileUrgency) -> F,
    ) -> Result<T, ComponentError> {
        if urgency == CompileUrgency::Ahead {
            let mut is_awaited = self.is_awaited.subscribe();
            tokio::select! {
                biased;
                outcome = self.outcome.get_or_init(|| compile(CompileUrgency::Ahead)) => return outcome.clone(),
                // An unprivileged process cannot raise a child's priority, so the child is killed and started again.
                _ = is_awaited.wait_for(|is_awaited| *is_awaited) => {}
            }
        }

        self.is_awaited.send_replace(true);
        self.outcome.get_or_init(|| compile(CompileUrgency::Awaited)).await.clone()
    }
}
