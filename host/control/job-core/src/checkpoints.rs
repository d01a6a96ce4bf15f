//! Checkpoints and savepoints: when they are taken, what they contain, which are kept, and how tasks are restored from
//! them.
//!
//! # The life of a checkpoint
//!
//! 1. **Trigger** (`triggering.rs`). When the interval has passed, all tasks run or have finished, and fewer
//!    checkpoints than allowed are in progress, the coordinator takes an id that the metadata log has reserved. It
//!    triggers the tasks that no barrier would reach: sources, and tasks whose producers have all finished.
//! 2. **Align** (`task-core`, `aligner.rs`). A task that has received the barrier from one channel blocks that channel
//!    until the barrier has arrived from all others. With `unaligned.enabled`, a barrier that waits too long overtakes
//!    the records in front of it, which become part of the checkpoint.
//! 3. **Snapshot** (`taskmanager`, `run/snapshot.rs`). The snapshot happens between two calls. Guests emit records that
//!    should not wait, and hand over their changed state. Sinks prepare their transactions. The barrier follows
//!    everything that was emitted. The changes are sealed, and the task continues.
//! 4. **Upload** (`taskmanager`, `run/uploads.rs`). The sealed changes are written to files while the task runs. When
//!    all files are durable, the task acknowledges with all segments that make up each operator's state, including
//!    files of earlier checkpoints.
//! 5. **Description, then pointer** (`acknowledging.rs`, `completing.rs`). After the last acknowledgement, the
//!    JobMaster writes `chk-ID/_metadata`, and then a pointer to it into the metadata log. If it is unknown whether
//!    that write took effect, the core asks the shell to read the pointer back.
//! 6. **Commit.** All tasks are notified, and sinks commit their prepared transactions. The JobMaster then deletes the
//!    files that neither a retained checkpoint nor a running task can refer to again (`garbage.rs`, and `orphans.rs`
//!    after a restart).
//!
//! A checkpoint that takes too long, or that a task declines, is aborted, and all tasks are notified.
//!
//! **Idle jobs.** A periodic checkpoint that equals the retained ones skips step 5 (`unchanged.rs`). `pace.rs` and
//! `publishing.rs` bring checkpoints forward.
//!
//! **Bounded jobs.** A task whose sinks use two-phase commit stays RUNNING after its input has ended. It takes part in
//! one more checkpoint, and commits when that is complete.
//!
//! **Savepoints** are self-contained in their own folder, so that they can be moved. A plain savepoint commits nothing.
//! *Stop with savepoint*: after the barrier a task processes nothing; it commits and finishes when the savepoint is
//! complete, and continues if it is aborted. *Drain* first ends the sources as if they had been read to the end, so
//! that windows fire. A new job can continue them (`drained.rs`).
//!
//! **Moves** (`../moving.rs`). After the barrier a task processes nothing. When the checkpoint is complete, the job restarts
//! from it in other slots or at another parallelism. If it is aborted, the tasks continue.
//!
//! # Invariants
//!
//! The property tests check them from outside:
//! - A checkpoint is complete only after every unfinished subtask has acknowledged it and the metadata store has a
//!   pointer to its state: bytes first, pointer second. No sink commits before that.
//! - Ids only grow, and no id is used before its block is recorded.
//! - While the outcome of a pointer's write is unknown, its checkpoint is neither aborted nor complete, no region
//!   restarts and the job does not end.
//! - A file is kept while a retained checkpoint refers to it, or a running task may still refer to it.

mod acknowledging;
mod completed;
mod completing;
mod coordinator;
mod default_uids;
mod deleting;
mod drained;
mod garbage;
mod id_block;
mod ids;
mod inferred_columns;
mod invariants;
mod options;
mod orphans;
mod pace;
pub(crate) mod progress;
mod publishing;
mod requests;
mod restoring;
mod summary;
mod tables;
mod triggering;
mod unchanged;
mod upgrade;
mod upgrading;
mod view;

pub use completed::{
    CompletedCheckpoint, InFlightState, OperatorState, SourceState, SplitState, StartFrom, StoredCheckpoint,
    VertexStats,
};
pub(crate) use coordinator::Coordinator;
pub use options::{CHECKPOINT_OPTIONS, CheckpointMode, CheckpointOptions, Retention};
pub use pace::idle_interval_ms;
pub use restoring::fit_graph;
pub use summary::Stats;
pub use view::{
    Backfill, CheckpointCounts, CheckpointStatus, CheckpointSummary, CheckpointView, CheckpointsView, RestoredView,
};
