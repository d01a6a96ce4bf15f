//! The native asynchronous operator: sends a request for each record and emits the results.
//!
//! Invariants:
//! - A row is part of every snapshot from its arrival until its results are emitted. After a restore, the operator
//!   repeats the row's request. None of the row's results precedes that snapshot.
//! - Rows do not queue in the operator while the task reads more input: the chain checks [`AsyncSegment::has_room`]
//!   first.

use std::collections::BTreeMap;
use std::task::{Context, Poll};

use bytes::Bytes;
use millrace_connector_api::{AsyncEvent, AsyncRequests, AsyncRow, ConnectorError};
use millrace_protocol::TaskDeployment;
use millrace_state::{OperatorState, SubtaskState};
use millrace_storage::StorageAccess;
use millrace_types::{EventTime, Failure, FailureKind, NodeId, StateKind};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};

use crate::run::outlet::{NATIVE_PORT, Outlet};
use crate::run::restore;
use crate::run::shared::{TaskError, connector_failed};
use crate::run::slow_start::SlowStart;
use crate::run::snapshot::OperatorParts;

/// Name of the list state with the rows whose results were not emitted.
const STATE: &str = "requests";

/// Fingerprint of the list state's elements, which are rows in the connectors' encoding.
const FINGERPRINT: &str = "millrace-async-row-1";

/// An asynchronous operator at run time.
pub(crate) struct AsyncSegment {
    pub node: NodeId,
    pub uid: String,
    pub name: String,
    pub requests: AsyncRequests,
    pub outlet: Outlet,
    /// Whether the chain's progress has been told that the operator has pending output.
    pub known_pending: bool,
    /// Limits the results that are emitted at once, since the operators after this one may be slow too.
    pub results: SlowStart,
}

/// Output that an operator emitted.
#[derive(Debug, Default)]
pub(crate) struct AsyncOutput {
    pub rows: bool,
    pub bytes: usize,
    /// The watermark that follows the rows.
    pub watermark: Option<EventTime>,
}

impl AsyncSegment {
    fn failed(&self, error: ConnectorError) -> TaskError {
        connector_failed(&self.name, error)
    }

    pub(crate) fn has_room(&self) -> bool {
        self.requests.has_room()
    }

    /// Returns whether rows or watermarks are pending.
    pub(crate) fn is_pending(&self) -> bool {
        !self.requests.is_idle()
    }

    /// Starts a request for each row of a batch, as soon as there is room for it.
    pub(crate) fn process(&mut self, batch: &BatchView) {
        for row in batch.rows() {
            let payload = batch.as_bytes().slice_ref(row.payload);
            self.requests.offer(AsyncRow { timestamp: row.timestamp, payload });
        }
    }

    /// Queues a watermark after all rows so far.
    pub(crate) fn watermark(&mut self, watermark: EventTime) {
        self.requests.watermark(watermark);
        // The chain's progress delivered the watermark, and marks the operator as pending by itself.
        self.known_pending = true;
    }

    /// Waits until there is output to emit.
    pub(crate) fn poll_answered(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.requests.poll_ready(cx)
    }

    /// Emits available results, about `bytes_max` of them, up to the next watermark.
    pub(crate) async fn forward_results(&mut self, bytes_max: usize) -> Result<AsyncOutput, TaskError> {
        let mut emitted = AsyncOutput::default();
        let mut rows = BatchBuilder::new(BatchFlags::default());
        while emitted.bytes < bytes_max {
            match self.requests.take().map_err(|error| self.failed(error))? {
                None => break,
                Some(AsyncEvent::Watermark(at)) => {
                    emitted.watermark = Some(at);
                    break;
                }
                Some(AsyncEvent::Results { timestamp, records }) => {
                    // A row without results counts as emitted as well.
                    emitted.rows = true;
                    emitted.bytes += records.iter().map(Bytes::len).sum::<usize>();
                    let flags = BatchFlags { timestamped: timestamp.is_some(), keyed: false };
                    if rows.flags() != flags {
                        self.emit(&mut rows).await?;
                        rows = BatchBuilder::new(flags);
                    }
                    records.iter().for_each(|record| rows.push(timestamp, None, record));
                }
            }
        }
        self.emit(&mut rows).await?;
        Ok(emitted)
    }

    async fn emit(&mut self, rows: &mut BatchBuilder) -> Result<(), TaskError> {
        if rows.is_empty() { Ok(()) } else { self.outlet.emit(self.node, NATIVE_PORT, rows.finish_view()).await }
    }

    /// Returns the operator's state at a barrier. Its earlier output has already passed down the chain.
    pub(crate) fn snapshot(&self) -> Result<OperatorParts, TaskError> {
        let rows = self.requests.snapshot().map_err(|error| self.failed(error))?;
        if rows.is_empty() {
            return Ok(OperatorParts::default());
        }
        let entries = (0u32..).zip(rows).map(|(at, row)| (at.to_be_bytes().to_vec(), row.to_vec())).collect();
        let state = SubtaskState { kind: StateKind::List, expires: false, entries };
        let states = OperatorState { states: BTreeMap::from([(STATE.to_owned(), state)]) };
        Ok(OperatorParts {
            operator_state: Some(states.encode()),
            fingerprints: BTreeMap::from([(STATE.to_owned(), FINGERPRINT.to_owned())]),
            ..OperatorParts::default()
        })
    }
}

/// Returns this subtask's share of the pending rows in the restored checkpoint.
pub(crate) async fn restored_rows(
    task: &TaskDeployment,
    storage: &StorageAccess,
    uid: &str,
) -> Result<Vec<Bytes>, Failure> {
    let Some(restored) = restore::operator_state(task, storage, uid).await? else { return Ok(Vec::new()) };
    let stated = restored.fingerprints.get(STATE).map(String::as_str);
    match (stated, restored.state.states.into_iter().next()) {
        (_, None) => Ok(Vec::new()),
        (Some(FINGERPRINT), Some((name, state))) if name == STATE => {
            Ok(state.entries.into_values().map(Bytes::from).collect())
        }
        (_, Some((name, _))) => {
            let message = format!("the operator \"{uid}\" cannot restore the state \"{name}\", which is not its own");
            let remedy = "give the operator another uid, and run the job with --allow-non-restored-state";
            Err(Failure::new(FailureKind::InvalidApplication, message).with_remedy(remedy))
        }
    }
}
