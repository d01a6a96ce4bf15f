//! Buffers rows of a job's `collect` sinks until its client fetches them.
//!
//! Invariants: rows have consecutive positions. A request for position n releases only the rows before n, so a client
//! can repeat a request whose response was lost. The buffer holds at most `bytes_max` plus the rows in flight. Sinks
//! need acknowledgements to continue, and the buffer sends those only while it has room.
//!
//! A sink that restarts from the beginning sends all its rows again, so the rows of its earlier attempts are void. If
//! no client has read a void row, the buffer drops them silently. Otherwise the client receives one error, since rows
//! cannot be taken back. The client then reads from position 0 again or gives up. Flink also fails the read when a job
//! without checkpoints restarts.
//!
//! Sinks that have not restarted do not send their rows again. If a sink resumes from a checkpoint, its rows from
//! before the checkpoint stay and are not repeated. Its later rows may arrive twice.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use millrace_connector_api::Delivery;
use millrace_graph::{NodeKind, StreamNode};
use millrace_protocol::CollectedRows;
use millrace_types::{AttemptId, NodeId, VertexId};
use tokio::sync::Notify;
use tokio::time::Instant;

/// Maximum number of rows in one response.
const ROWS_PER_ANSWER_MAX: usize = 10_000;

/// Returns whether a node is a sink whose rows go to the client.
pub(crate) fn collects(node: &StreamNode) -> bool {
    let NodeKind::NativeSink(connector) = &node.kind else { return false };
    millrace_connector_registry::sink(connector).is_ok_and(|sink| sink.properties().delivery == Delivery::ToClient)
}

/// A part of a job's results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResultRows {
    /// The rows from the requested position on.
    pub rows: Vec<Vec<u8>>,
    pub next: u64,
    /// Whether no further row will follow.
    pub end: bool,
}

/// Why there are no results at a position.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ResultsError {
    /// The position is before the buffered rows, or after them.
    #[error("row {from} is gone: rows before {first} were fetched already, and the next new row is {next}")]
    Gone {
        /// The requested position.
        from: u64,
        /// The first buffered row.
        first: u64,
        /// The position of the next row to arrive.
        next: u64,
    },
    /// The client has read rows that are void.
    #[error(
        "the job has restarted and sends its results again: the rows that were read so far are invalid; discard them \
         and read from row 0"
    )]
    Restarted,
    /// The job has resumed from a checkpoint under a new leader.
    #[error(
        "rows that were not fetched from the previous leader are gone, since the job has resumed from a checkpoint: read \
         from row 0 for the rows after that checkpoint, or let the job write to a file or a stream"
    )]
    LeaderChanged,
}

/// An acknowledgement that a sink waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Acknowledgement {
    pub(crate) attempt: AttemptId,
    pub(crate) node: NodeId,
    pub(crate) received: u64,
}

/// A row, and the vertex that sent it.
#[derive(Debug)]
struct Row {
    vertex: VertexId,
    bytes: Vec<u8>,
}

#[derive(Debug, Default)]
struct State {
    /// The position of the first buffered row.
    first: u64,
    rows: VecDeque<Row>,
    bytes: usize,
    /// The vertices whose rows a client has received.
    given_of: BTreeSet<VertexId>,
    /// Whether a client has received void rows and has not started again from position 0.
    void: bool,
    /// Whether rows may have been lost with an earlier leader, and no client was told.
    has_gap: bool,
    /// The current attempt of vertices that have restarted.
    attempts: BTreeMap<VertexId, u32>,
    /// The numbers of rows that arrived and that were acknowledged, by sink.
    sinks: BTreeMap<(AttemptId, NodeId), (u64, u64)>,
    ended: bool,
    /// The deadline of a client's latest request.
    read_until: Option<Instant>,
}

/// The results of one job; cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Results {
    state: Arc<Mutex<State>>,
    changed: Arc<Notify>,
    bytes_max: usize,
    created_at: Instant,
}

impl Results {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { state: Arc::default(), changed: Arc::new(Notify::new()), bytes_max, created_at: Instant::now() }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the position from which a client gets all buffered rows, and releases none.
    pub(crate) fn oldest(&self) -> u64 {
        let state = self.lock();
        // After a restart or a gap, a client has to begin again at 0.
        if state.void || state.has_gap { 0 } else { state.first }
    }

    /// Voids the rows of a vertex's earlier attempts: its tasks have restarted from the beginning.
    pub(crate) fn restarted(&self, vertex: VertexId, attempt: u32) {
        let mut guard = self.lock();
        let state = &mut *guard;
        let present = state.attempts.entry(vertex).or_default();
        if *present >= attempt {
            return;
        }
        *present = attempt;
        state.sinks.retain(|(sink, _), _| sink.vertex != vertex);
        state.void |= state.given_of.remove(&vertex);
        // Rows that a client has received and may request again come first. If none of them is void they keep their
        // positions; otherwise the client starts again from position 0.
        state.rows.retain(|row| row.vertex != vertex);
        state.bytes = state.rows.iter().map(|row| row.bytes.len()).sum();
        drop(guard);
        self.changed.notify_waiters();
    }

    /// Notes that the tasks of a vertex resume from a checkpoint under this attempt. Their earlier rows stay, and late
    /// rows of earlier attempts are dropped. Rows between the checkpoint and the failure arrive again.
    pub(crate) fn resumed(&self, vertex: VertexId, attempt: u32) {
        let mut state = self.lock();
        let present = state.attempts.entry(vertex).or_default();
        if *present < attempt {
            *present = attempt;
            state.sinks.retain(|(sink, _), _| sink.vertex != vertex);
        }
    }

    /// Notes that the rows up to a checkpoint were in the memory of an earlier leader. The next read fails once.
    pub(crate) fn begins_at_checkpoint(&self) {
        self.lock().has_gap = true;
    }

    /// Adds rows of a sink. Drops duplicates and rows of earlier attempts. Rows after a gap violate the protocol, so
    /// they are dropped too and never acknowledged.
    pub(crate) fn arrived(&self, collected: CollectedRows) {
        let mut state = self.lock();
        let vertex = collected.attempt.vertex;
        if state.attempts.get(&vertex).is_some_and(|present| collected.attempt.attempt < *present) {
            return;
        }
        let (arrived, _) = *state.sinks.entry((collected.attempt, collected.node)).or_default();
        let Some(known) = arrived.checked_sub(collected.sequence) else { return };
        let known = usize::try_from(known).unwrap_or(usize::MAX);
        let mut count = 0;
        for row in collected.rows.into_iter().skip(known) {
            state.bytes += row.len();
            state.rows.push_back(Row { vertex, bytes: row });
            count += 1;
        }
        if let Some((arrived, _)) = state.sinks.get_mut(&(collected.attempt, collected.node)) {
            *arrived += count;
        }
        drop(state);
        self.changed.notify_waiters();
    }

    /// Returns the acknowledgements to send to sinks, if there is room for more rows.
    pub(crate) fn acknowledgements(&self) -> Vec<Acknowledgement> {
        let mut state = self.lock();
        if state.bytes >= self.bytes_max {
            return Vec::new();
        }
        let mut due = Vec::new();
        for (&(attempt, node), (arrived, acknowledged)) in &mut state.sinks {
            if *acknowledged < *arrived {
                *acknowledged = *arrived;
                due.push(Acknowledgement { attempt, node, received: *arrived });
            }
        }
        due
    }

    /// Returns whether any vertex has had a second attempt, after a failure or a rescale.
    pub(crate) fn has_restarted(&self) -> bool {
        let state = self.lock();
        let mut attempts = BTreeMap::new();
        let differs =
            |(sink, _): &(AttemptId, NodeId)| *attempts.entry(sink.vertex).or_insert(sink.attempt) != sink.attempt;
        !state.attempts.is_empty() || state.sinks.keys().any(differs)
    }

    /// Returns for how long no client has waited for rows.
    pub(crate) fn unread_for(&self) -> Duration {
        self.lock().read_until.unwrap_or(self.created_at).elapsed()
    }

    /// Notes that no further row will follow.
    pub(crate) fn end(&self) {
        self.lock().ended = true;
        self.changed.notify_waiters();
    }

    /// Returns the rows from position `from`. Waits until a row arrives, the results end or the deadline passes.
    pub(crate) async fn fetch(&self, from: u64, deadline: Instant) -> Result<ResultRows, ResultsError> {
        self.lock().read_until = Some(deadline);
        loop {
            // Registers for notifications before checking the buffer, so that no change is missed.
            let changed = self.changed.notified();
            let found = self.look(from)?;
            if !found.rows.is_empty() || found.end {
                return Ok(found);
            }
            if tokio::time::timeout_at(deadline, changed).await.is_err() {
                return self.look(from);
            }
        }
    }

    fn look(&self, from: u64) -> Result<ResultRows, ResultsError> {
        let mut guard = self.lock();
        let state = &mut *guard;
        if std::mem::take(&mut state.has_gap) {
            return Err(ResultsError::LeaderChanged);
        }
        if state.void && from > 0 {
            return Err(ResultsError::Restarted);
        }
        if std::mem::take(&mut state.void) {
            // The client starts again: buffered and future rows count from 0.
            state.first = 0;
            state.given_of.clear();
        }
        let next = state.first + state.rows.len() as u64;
        if from < state.first || from > next {
            return Err(ResultsError::Gone { from, first: state.first, next });
        }
        while state.first < from {
            if let Some(row) = state.rows.pop_front() {
                state.bytes -= row.bytes.len();
            }
            state.first += 1;
        }
        let given = state.rows.iter().take(ROWS_PER_ANSWER_MAX);
        state.given_of.extend(given.clone().map(|row| row.vertex));
        let rows: Vec<_> = given.map(|row| row.bytes.clone()).collect();
        let end = state.ended && rows.len() == state.rows.len();
        Ok(ResultRows { next: from + rows.len() as u64, rows, end })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use millrace_types::JobId;

    fn rows_of(vertex: u8, attempt: u32, sequence: u64, rows: &[&str]) -> CollectedRows {
        let job = JobId::from_bytes([1; 16]);
        let vertex = VertexId::from_bytes([vertex; 16]);
        let attempt = AttemptId { job, vertex, subtask: 0, attempt };
        let rows = rows.iter().map(|row| row.as_bytes().to_vec()).collect();
        CollectedRows { attempt, node: NodeId(3), sequence, rows }
    }

    fn rows(sequence: u64, rows: &[&str]) -> CollectedRows {
        rows_of(2, 0, sequence, rows)
    }

    async fn fetched(results: &Results, from: u64) -> Result<Vec<String>, ResultsError> {
        let found = results.fetch(from, tokio::time::Instant::now()).await?;
        Ok(found.rows.into_iter().map(|row| String::from_utf8(row).unwrap()).collect())
    }

    #[tokio::test]
    async fn unread_rows_of_an_ended_attempt_are_dropped() {
        let results = Results::new(4);
        results.arrived(rows_of(9, 0, 0, &["x"]));
        results.arrived(rows_of(2, 0, 0, &["a", "b", "c"]));
        assert_eq!(results.acknowledgements(), [], "no room");
        results.restarted(VertexId::from_bytes([2; 16]), 1);
        results.arrived(rows_of(2, 0, 3, &["late"]));
        results.arrived(rows_of(2, 1, 0, &["a"]));
        results.restarted(VertexId::from_bytes([2; 16]), 1);
        assert_eq!(fetched(&results, 0).await.unwrap(), ["x", "a"]);
        let acks: Vec<_> = results.acknowledgements().iter().map(|ack| (ack.attempt.attempt, ack.received)).collect();
        assert_eq!(acks, [(1, 1), (0, 1)]);
    }

    #[tokio::test]
    async fn a_client_that_has_read_discarded_rows_is_told_to_start_over() {
        let results = Results::new(1_000);
        results.arrived(rows_of(2, 0, 0, &["a", "b"]));
        assert_eq!(fetched(&results, 0).await.unwrap(), ["a", "b"]);
        results.restarted(VertexId::from_bytes([2; 16]), 1);
        results.arrived(rows_of(2, 1, 0, &["a"]));
        assert_eq!(fetched(&results, 2).await, Err(ResultsError::Restarted));
        assert_eq!(fetched(&results, 0).await.unwrap(), ["a"]);
        results.arrived(rows_of(2, 1, 1, &["b"]));
        assert_eq!(fetched(&results, 1).await.unwrap(), ["b"]);
    }

    #[tokio::test]
    async fn rows_before_the_restored_checkpoint_are_kept() {
        let results = Results::new(1_000);
        results.arrived(rows_of(2, 0, 0, &["a", "b"]));
        assert_eq!(fetched(&results, 0).await.unwrap(), ["a", "b"]);
        results.resumed(VertexId::from_bytes([2; 16]), 1);
        results.arrived(rows_of(2, 0, 2, &["late"]));
        results.arrived(rows_of(2, 1, 0, &["b", "c"]));
        assert_eq!(fetched(&results, 2).await.unwrap(), ["b", "c"]);
    }

    #[tokio::test]
    async fn a_lost_answer_loses_no_row_and_repeated_rows_are_dropped() {
        let results = Results::new(1_000);
        let soon = tokio::time::Instant::now();
        results.arrived(rows(0, &["a", "b"]));
        results.arrived(rows(1, &["b", "c"]));
        results.arrived(rows(7, &["gap"]));
        let first = results.fetch(0, soon).await.unwrap();
        assert_eq!(first.rows, [b"a".to_vec(), b"b".to_vec(), b"c".to_vec()]);
        assert_eq!(results.fetch(0, soon).await.unwrap(), first);
        results.end();
        let rest = results.fetch(first.next, soon).await.unwrap();
        assert_eq!((rest.rows.len(), rest.end), (0, true));
        assert!(results.fetch(0, soon).await.is_err(), "fetched rows are gone");
    }

    #[tokio::test]
    async fn sinks_wait_while_there_is_no_room() {
        let results = Results::new(2);
        results.arrived(rows(0, &["abc"]));
        assert_eq!(results.acknowledgements(), []);
        results.fetch(1, tokio::time::Instant::now()).await.unwrap();
        assert_eq!(results.acknowledgements().first().map(|ack| ack.received), Some(1));
        assert_eq!(results.acknowledgements(), [], "told once");
    }
}
