//! Connects a simulated task to the production protocol of `task-core`.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use millrace_protocol::{ToJobManager, UpgradeAnswer, UpgradeOrder};
use millrace_task_core::{Alignment, Snapshot, TaskBody};
use millrace_types::{AttemptId, Barrier, CheckpointId};

use super::chain::Chain;
use super::writer::Writer;
use super::{Env, TaskError};
use crate::rows::Sealed;

/// The operators of a task, and everything that they can access.
pub(crate) struct Operators<'a, 'e> {
    pub(crate) attempt: AttemptId,
    pub(crate) chain: &'a mut Chain,
    pub(crate) uploads: &'a mut Writer,
    pub(crate) env: &'a mut Env<'e>,
}

impl Operators<'_, '_> {
    pub(crate) fn take(&mut self, barrier: &Arc<Barrier>) -> Result<Snapshot<Sealed>, TaskError> {
        let snapshot = self.chain.snapshot(barrier, self.env)?;
        if let Some(state) = self.env.scenario.audits.then(|| self.chain.truth()).flatten() {
            self.uploads.expect(barrier.checkpoint, state);
        }
        Ok(snapshot)
    }
}

impl TaskBody for Operators<'_, '_> {
    type Error = TaskError;

    fn has_ended(&self) -> bool {
        self.chain.has_ended()
    }

    fn ends_by_checkpoint(&self) -> bool {
        self.chain.ends_by_checkpoint()
    }

    async fn upgrade(&mut self, order: &UpgradeOrder) -> Result<(), TaskError> {
        match order {
            UpgradeOrder::Prepare(upgrade) => {
                self.chain.prepare(upgrade.id, upgrade.code.as_ref().map(|code| code.graph_digest));
                let answer = UpgradeAnswer { attempt: self.attempt, id: upgrade.id, result: Ok(()), samples: None };
                self.env.outbound.push(ToJobManager::UpgradeAnswered(answer));
            }
            UpgradeOrder::Forget(id) => self.chain.forget(*id),
        }
        Ok(())
    }

    async fn commit(&mut self, completed: CheckpointId) -> Result<(), TaskError> {
        self.chain.commit(completed, self.env)
    }

    async fn stop(&mut self, savepoint: CheckpointId) -> Result<(), TaskError> {
        self.chain.stop();
        self.env.ledger.stopped(self.attempt, savepoint);
        Ok(())
    }

    async fn snapshot(&mut self, barrier: &Arc<Barrier>, _: Alignment) -> Result<(), TaskError> {
        let snapshot = self.take(barrier)?;
        self.uploads.take(snapshot, self.env);
        Ok(())
    }
}

/// Returns the output of a future that is ready at once. No future in the simulation ever waits.
pub(crate) fn at_once<F: Future>(future: F) -> F::Output {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => output,
        Poll::Pending => panic!("a simulated task waits within a step"),
    }
}
