//! The two-phase-commit sink. It models the file sink as driven by the TaskManager's `NativeSink`.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use millrace_task_core::PendingOutput;
use millrace_types::{AttemptId, CheckpointId, Failure, FailureKind, NodeId};

use super::{Env, TaskError};
use crate::output::PartName;
use crate::rows::Row;

/// The sink of one attempt.
#[derive(Debug)]
pub(crate) struct Sink {
    node: NodeId,
    attempt: AttemptId,
    open: Vec<Row>,
    /// Parts that are prepared but not committed.
    parts: BTreeSet<PartName>,
    /// Parts that were uncommitted at the barriers of incomplete checkpoints.
    prepared: BTreeMap<CheckpointId, Vec<Bytes>>,
    /// The newest checkpoint that it was restored from, or took part in.
    newest: CheckpointId,
    closed: bool,
    pending_output: PendingOutput,
}

impl Sink {
    /// Commits the parts of the restored checkpoint, and removes the parts that earlier attempts wrote after it.
    pub(crate) fn open(
        node: NodeId,
        attempt: AttemptId,
        parallelism: u32,
        restored: Option<(CheckpointId, &[Bytes], bool)>,
        env: &mut Env<'_>,
    ) -> Self {
        if let Some((checkpoint, committables, own)) = restored {
            if own {
                env.ledger.check_commit(attempt.job, checkpoint);
            }
            let names: Vec<_> = committables.iter().map(PartName::from_committable).collect();
            env.output.commit(&names, env.scenario);
        }
        let checkpoint = restored.map(|(checkpoint, ..)| checkpoint);
        let may_withdraw = env.ledger.damaged || !env.scenario.is_transactional();
        env.output.clean((node, attempt), parallelism, checkpoint, may_withdraw);
        let newest = checkpoint.unwrap_or(CheckpointId(0));
        Self {
            node,
            attempt,
            open: Vec::new(),
            parts: BTreeSet::new(),
            prepared: BTreeMap::new(),
            newest,
            closed: false,
            pending_output: PendingOutput::new(attempt),
        }
    }

    pub(crate) fn write(&mut self, row: Row, env: &mut Env<'_>) {
        self.open.push(row);
        // Such a job stands for one whose sinks are streams.
        if env.scenario.options.commits_cheaply {
            env.outbound.extend(self.pending_output.written());
        }
    }

    pub(crate) fn prepare(&mut self, checkpoint: CheckpointId, env: &mut Env<'_>) -> Vec<Bytes> {
        if self.closed {
            return Vec::new();
        }
        self.newest = checkpoint;
        self.pending_output.prepared(checkpoint);
        if !self.open.is_empty() {
            let AttemptId { job, subtask, attempt, .. } = self.attempt;
            let name = PartName { job, node: self.node, subtask, checkpoint, attempt };
            env.output.prepare(name, std::mem::take(&mut self.open));
            self.parts.insert(name);
        }
        let prepared: Vec<_> = self.parts.iter().map(|name| name.to_committable()).collect();
        if !prepared.is_empty() {
            self.prepared.insert(checkpoint, prepared.clone());
        }
        prepared
    }

    pub(crate) fn commit(&mut self, completed: CheckpointId, env: &mut Env<'_>) -> Result<(), TaskError> {
        let later = self.prepared.split_off(&CheckpointId(completed.0 + 1));
        let Some((_, committables)) = std::mem::replace(&mut self.prepared, later).pop_last() else { return Ok(()) };
        env.ledger.check_commit(self.attempt.job, completed);
        let names: Vec<_> = committables.iter().map(PartName::from_committable).collect();
        let all = env.output.commit(&names, env.scenario);
        if !all && names.iter().any(|name| self.parts.contains(name)) {
            let gone = "a part that was prepared is gone: a later attempt has removed it";
            return Err(Failure::new(FailureKind::Connector, gone).into());
        }
        self.parts.retain(|part| !names.contains(part));
        Ok(())
    }

    /// Closes the sink. With periodic checkpoints, all its output must have been committed. Without them it publishes
    /// the rest, as parts that every later checkpoint covers.
    pub(crate) fn publish(&mut self, env: &mut Env<'_>) -> Result<(), TaskError> {
        let is_done = self.open.is_empty() && self.parts.is_empty();
        if !self.closed && !is_done {
            assert!(!env.scenario.is_transactional(), "{:?} ends with output that is not committed", self.attempt);
            if env.output.is_superseded(self.node, self.attempt) {
                return Err(Failure::new(FailureKind::Connector, "a later attempt has removed its files").into());
            }
            self.prepare(CheckpointId(self.newest.0 + 1), env);
            env.output.commit(&Vec::from_iter(std::mem::take(&mut self.parts)), env.scenario);
            self.prepared.clear();
        }
        self.closed = true;
        Ok(())
    }
}
