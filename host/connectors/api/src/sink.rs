//! The interface between a sink and the task that writes to it.
//!
//! A sink that takes part in checkpoints commits in two phases. At the barrier, the sink prepares: it makes the written
//! rows durable but not visible, and returns *committables* that identify them. When the checkpoint completes, the sink
//! commits the committables. After a restore, the sink commits them again, because the previous attempt may have failed
//! before its commit. A restore redistributes the committables, so a subtask may get those of any other subtask.
//!
//! A sink whose target takes one commit at a time has [one committer](crate::SinkConnector::committer). Its subtasks
//! hand their prepared output over ahead of the barrier, so the committer's committables cover the rows of all of them.
//!
//! A savepoint may be restored at any time, more than once, and by other jobs. Output prepared for a savepoint can be
//! committed as long as it exists, even after the job has rolled back to an earlier checkpoint. A sink that cannot keep
//! such output reports it as lost when the savepoint is restored. A restored job that writes to another destination leaves
//! the output alone if the original job still runs, or has rolled back and committed since (decision 094).

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_types::{CheckpointId, CrashPoints, Failure, JobId, NodeId, SnapshotKind, Timestamp};
use millrace_wire::BatchView;

use crate::{AccessPolicy, BadRecords, ConnectorError, DataCounter, TableStatus};

/// The log of a task.
pub trait TaskLog: Send + Sync {
    /// Appends a line. Must not block.
    fn line(&self, text: &str);

    /// Appends a warning.
    fn warn(&self, text: &str) {
        self.line(text);
    }

    /// Adds to a counter, for which the job's users and the readers of its tables get a warning. `detail` may be empty.
    fn count(&self, _counter: DataCounter, _detail: &str, _count: u64) {}

    /// Reports the end of one of a call's requests, which shows that the task is slow and not stuck.
    fn request_finished(&self) {}

    /// Reports the state of a replicated table, by its `SCHEMA.TABLE` in the source. `None` withdraws the report.
    fn table_status(&self, _table: &str, _status: Option<TableStatus>) {}

    /// Sets a gauge, which users see among the operator's accumulators. The values of all subtasks are added up.
    fn gauge(&self, _name: &'static str, _value: i64) {}

    /// Reports a failure between the task's calls, which ends the task even if it has no input.
    fn fail(&self, failure: Failure) {
        self.warn(&failure.message);
    }
}

/// Sends the rows of a `collect` sink to the client.
#[async_trait]
pub trait CollectSender: Send + Sync {
    /// Sends rows in order, and waits until there is credit for more.
    ///
    /// # Errors
    /// [`ConnectorError::CollectClosed`] if no client receives rows any more.
    async fn send(&self, rows: Vec<Vec<u8>>) -> Result<(), ConnectorError>;
}

/// The context that a task passes to its sink.
#[derive(Clone)]
pub struct SinkContext {
    pub job: JobId,
    /// When the job was submitted. Users may choose the same id for jobs on different clusters.
    pub submitted_at: Timestamp,
    /// The other jobs that ran on the cluster when the task was deployed, of all tenants. Not to be shown to users.
    /// Empty unless the task restores state.
    pub other_jobs: Vec<JobId>,
    /// The sink's node in the graph.
    pub node: NodeId,
    /// Whether all of the sink's input is JSON.
    pub takes_json: bool,
    /// The subtask, from 0.
    pub subtask: u32,
    /// The number of the sink's subtasks.
    pub parallelism: u32,
    /// Number of earlier starts of the subtask. Never repeats within a job.
    pub attempt: u32,
    /// Whether the job takes periodic checkpoints. Output then becomes visible only by commits.
    pub checkpointed: bool,
    /// The state to resume from; `None` to write from the beginning.
    pub restored: Option<RestoredSink>,
    /// What [`Sink::lineage`] returned for the restored checkpoint. Every subtask gets it, also after a rescale.
    /// The sink of a stored table gets the fingerprint of the restored rows instead.
    pub lineage: Option<String>,
    /// The sink's access rules.
    pub policy: AccessPolicy,
    /// Points in a commit at which the process crashes on purpose.
    pub crash_points: CrashPoints,
    pub log: Arc<dyn TaskLog>,
    /// The receiver of collected rows.
    pub collect: Arc<dyn CollectSender>,
}

impl SinkContext {
    /// Warns that this job does not commit restored output, because that would repeat rows in another job's destination.
    pub fn warn_left_to_original_job(&self, output: &str) {
        self.log.warn(&format!(
            "this job writes to another destination, and leaves {output} to the job that saved the restored state: \
             that job is still running, or has restarted and written the rows again"
        ));
    }
}

/// The state of a sink in a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoredSink {
    /// The restored checkpoint. The job's later checkpoints have higher ids.
    pub checkpoint: CheckpointId,
    /// This subtask's share of the committables.
    pub committables: Vec<Bytes>,
    /// Whether a later checkpoint has completed, and cannot be read. Its output may be published.
    pub is_fallback: bool,
}

/// Writes the output rows of an application.
#[async_trait]
pub trait Sink: Send {
    /// Writes the rows of a batch. May keep the batch in memory until [`Sink::finish`].
    ///
    /// # Errors
    /// If the rows cannot be written. The task then aborts the sink.
    async fn write(&mut self, batch: &BatchView) -> Result<(), ConnectorError>;

    /// Lets [`Sink::write`] leave out the rows that it refuses for their content, where it would fail.
    fn skip_bad_records(&mut self, _into: BadRecords) {}

    /// Returns whether the sink needs a final checkpoint after the end of input. Such a sink finishes only after it has
    /// committed that checkpoint.
    fn transactional(&self) -> bool {
        false
    }

    /// Returns whether the sink's output should bring the next checkpoint forward.
    fn wants_early_checkpoints(&self) -> bool {
        false
    }

    /// Returns a short text by which the sinks that are restored from a snapshot recognize the output of this one. It
    /// is the same in all subtasks. It does not count as state, so a graph without the sink can still be restored.
    fn lineage(&self) -> Option<String> {
        None
    }

    /// Returns how many rows it sends in one request, if each request has a high fixed cost.
    fn rows_per_request(&self) -> Option<usize> {
        None
    }

    /// Returns a subtask's number and a counter that its snapshot should store. Like the lineage, it is not state.
    fn counter(&self) -> Option<(u32, u64)> {
        None
    }

    /// Continues from the counter of a restored snapshot. It is called before any other method.
    fn restore_counter(&mut self, _counter: u64) {}

    /// Makes all written rows durable, and returns committables for all uncommitted rows. This includes rows prepared
    /// for earlier, incomplete checkpoints, so each checkpoint subsumes its predecessors. A sink that is not
    /// transactional delivers at least once, and has nothing to commit.
    ///
    /// # Errors
    /// If the rows cannot be made durable. The task then aborts the sink.
    async fn prepare(&mut self, _checkpoint: CheckpointId, _kind: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        Ok(Vec::new())
    }

    /// Tells the sink that no more rows follow, before its last [`Sink::prepare`] or [`Sink::finish`].
    ///
    /// # Errors
    /// If the rows cannot be written. The task then aborts the sink.
    async fn end_input(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    /// Takes the records for the sink's committer. Called after [`Sink::prepare`] and [`Sink::end_input`].
    fn hand_over(&mut self) -> Vec<Bytes> {
        Vec::new()
    }

    /// Takes the changes for the store of the sink's [table](crate::SinkConnector::table). Called after each
    /// [`Sink::write`].
    fn take_rows(&mut self) -> Option<BatchView> {
        None
    }

    /// Makes prepared rows visible, once their checkpoint is complete. Committing them again does nothing.
    ///
    /// # Errors
    /// If the rows cannot be published. They stay prepared, so that this attempt or the next one can retry the commit.
    async fn commit(&mut self, _committables: &[Bytes]) -> Result<(), ConnectorError> {
        Ok(())
    }

    /// Ends the sink, and publishes any uncommitted output. If the job takes checkpoints, all output must already be
    /// committed. No other call follows, unless this call fails.
    ///
    /// # Errors
    /// If the rows cannot be published. The task then aborts the sink.
    async fn finish(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    /// Removes output that no checkpoint can refer to, after the task failed or was cancelled. Prepared output stays.
    /// No other call follows.
    async fn abort(&mut self) {}
}
