//! Feeds a chain from a source, like the TaskManager's `SourceDriver`. Uses the production `SplitQueue`.

use std::sync::Arc;

use bytes::Bytes;
use millrace_protocol::{Note, SplitAssignment, SplitRequest, ToJobManager, UpgradeOrder};
use millrace_task_core::split_queue::{ReadStatus, Reading, SplitQueue, Step};
use millrace_task_core::{Alignment, Input, Orders, SourceBody, TaskBody, TaskProtocol};
use millrace_types::{AttemptId, Barrier, CheckpointId, Failure, FailureKind, NodeId};

use super::body::{Operators, at_once};
use super::chain::Chain;
use super::{Env, TaskError};
use crate::rows::{Record, Row, Split, decode_offset, encode_offset};

/// The source of a task.
#[derive(Debug)]
pub(crate) struct SourceDriver {
    attempt: AttemptId,
    node: NodeId,
    uid: String,
    queue: SplitQueue,
    is_drained: bool,
    pub(crate) assignments: Vec<SplitAssignment>,
}

/// A task that reads a source.
pub(crate) struct SourceTask<'a, 'e> {
    pub(crate) source: &'a mut SourceDriver,
    pub(crate) operators: Operators<'a, 'e>,
}

impl SourceDriver {
    pub(crate) fn new(attempt: AttemptId, node: NodeId, uid: String) -> Self {
        Self {
            attempt,
            node,
            uid,
            queue: SplitQueue::new(Reading::InTurns),
            is_drained: false,
            assignments: Vec::new(),
        }
    }

    /// Takes one step. Returns whether there was anything to do.
    pub(crate) fn run(
        &mut self,
        orders: Option<Orders>,
        protocol: &mut TaskProtocol,
        operators: Operators<'_, '_>,
    ) -> Result<bool, TaskError> {
        if let Some(orders) = orders {
            at_once(protocol.handle_orders_reading(orders, &mut SourceTask { source: self, operators }))?;
            return Ok(true);
        }
        let Operators { chain, env, .. } = operators;
        if !chain.has_room(env) {
            return Ok(false);
        }
        let now_ms = env.now.0;
        for assignment in std::mem::take(&mut self.assignments) {
            self.queue.assign(assignment.splits, assignment.no_more, now_ms);
        }
        match self.queue.next_step(now_ms, |_| false) {
            Step::Read => self.read(chain, env)?,
            Step::Request(finished) => {
                let request =
                    SplitRequest { attempt: self.attempt, node: self.node, finished, report: None, lookahead: None };
                env.outbound.push(ToJobManager::SplitRequest(request));
            }
            Step::Wait(_) | Step::HeldBack(_) => {
                if env.scenario.idles {
                    chain.apply(Input::NodeIdle { node: self.node }, env)?;
                }
                return Ok(false);
            }
            Step::Done => {
                chain.apply(Input::SourceFinished { node: self.node }, env)?;
                if !chain.has_ended() {
                    return Err(Failure::new(
                        FailureKind::Internal,
                        "the source has ended, but the operators have not finished",
                    )
                    .into());
                }
            }
        }
        Ok(true)
    }

    fn read(&mut self, chain: &mut Chain, env: &mut Env<'_>) -> Result<(), TaskError> {
        let Some(front) = self.queue.front() else { return Ok(()) };
        let split = Split::decode(&front.bytes);
        let mut sequence = decode_offset(&front.offset);
        let rows = env.scenario.split_rows;
        // Simulates an endless split: its last record only comes when all splits of the source have been started, or at
        // a given time.
        let all_have_begun = env.ledger.read(split, env.scenario.splits);
        let is_open = (env.scenario.endless && !all_have_begun) || env.now.0 < env.scenario.open_until;
        let readable = if is_open { rows - 1 } else { rows };
        for _ in 0..env.rng.between(1, 2) {
            if sequence < readable {
                let record = Record { source: split.source, split: split.number, sequence };
                if env.scenario.quiet && !env.ledger.upgraded {
                    env.ledger.check_no_replay(record);
                }
                chain.read(self.node, Row::Read(record), record.time(rows), env)?;
                sequence += 1;
            }
        }
        let (offset, status) = match sequence {
            end if end >= rows => (Bytes::new(), ReadStatus::Finished),
            end if end >= readable => (encode_offset(sequence), ReadStatus::IdleMs(5)),
            _ if env.rng.chance(20) => (encode_offset(sequence), ReadStatus::IdleMs(5)),
            _ => (encode_offset(sequence), ReadStatus::More),
        };
        self.queue.read(offset, status, env.now.0);
        Ok(())
    }
}

impl TaskBody for SourceTask<'_, '_> {
    type Error = TaskError;

    fn has_ended(&self) -> bool {
        self.operators.has_ended()
    }

    fn ends_by_checkpoint(&self) -> bool {
        self.operators.ends_by_checkpoint()
    }

    async fn upgrade(&mut self, order: &UpgradeOrder) -> Result<(), TaskError> {
        self.operators.upgrade(order).await
    }

    async fn commit(&mut self, completed: CheckpointId) -> Result<(), TaskError> {
        self.operators.commit(completed).await
    }

    async fn stop(&mut self, savepoint: CheckpointId) -> Result<(), TaskError> {
        self.operators.stop(savepoint).await
    }

    async fn snapshot(&mut self, barrier: &Arc<Barrier>, _: Alignment) -> Result<(), TaskError> {
        let mut snapshot = self.operators.take(barrier)?;
        let reader = self.source.queue.snapshot();
        let source = snapshot.operators.entry(self.source.uid.clone()).or_default();
        source.reader = Some(reader);
        if self.source.is_drained {
            Note::Drained.mark(&mut source.fingerprints);
        }
        self.operators.uploads.take(snapshot, self.operators.env);
        Ok(())
    }
}

impl SourceBody for SourceTask<'_, '_> {
    async fn drain(&mut self) -> Result<(), TaskError> {
        self.source.is_drained = true;
        self.operators.chain.apply(Input::Drain, self.operators.env)?;
        self.operators.chain.apply(Input::SourceFinished { node: self.source.node }, self.operators.env)
    }
}
