//! Keyed state of one subtask: its storage, its changes, and how snapshots are written, merged and restored.
//!
//! Everything here is synchronous. A task uses it as follows:
//!
//! 1. Call [`KeyedBackend::open`]. With periodic checkpoints, also call [`KeyedBackend::set_tracking`].
//! 2. To restore a checkpoint or savepoint, call [`KeyedBackend::restore`] for each operator.
//!    Then pass the result of [`OperatorState::redistribute`] to [`KeyedBackend::restore_operator_state`]. A
//!    `SegmentChain` of `task-core` tracks the state files of each operator.
//! 3. Call [`KeyedBackend::open_segment`] for each instance, then `get`, `scan` and `put`. After each `put`, call
//!    [`KeyedBackend::sweep`] to drop some expired entries.
//! 4. At a barrier, flush the guests and call [`KeyedBackend::seal`]. Write each [`SealedSegment`] on another thread.
//!    Push the durable segments to the chain in order, and acknowledge the chain's segments. Then run the
//!    [`LogMerges`], which compact the backend's in-memory logs.
//! 5. In the background, [`merge`] the segments that the chain chooses.
//!
//! With the disk backend, the task calls [`KeyedBackend::spill`] once the state is large, or before it restores a large
//! one. From then on the [`DiskStore`] has the timers and merges its own files, and [`SealedFiles`] replace the chain.
//!
//! Invariants:
//! - A key is stored only in the subtask that its key group belongs to: a call with any other key is refused.
//! - The operator's uid and the state's name identify a state. The guest instance does not matter, so a reopened
//!   operator finds its state. States that new code does not open are kept, and remain part of snapshots.
//! - Each change appears only in the segments of the seal that took it. A chain of all segments is complete, even if
//!   some of their checkpoints failed.
//! - [`StateLimits`] limit what a guest can request and store. Neither a guest's requests nor the content of a file
//!   cause a panic here.
//!
//! Both backends can read keys in order, since the guest contract promises scans by key group and state key.

mod address;
mod backend;
mod disk;
mod error;
mod expiry;
mod fingerprint;
mod journal;
mod key;
mod limits;
mod merge;
mod operator_state;
mod packed;
mod registry;
mod sealed;
mod search;
mod segment;
mod snapshot_reader;
mod state_files;
mod store;
mod timer;

pub use address::{split_state_key, state_key};
pub use backend::{BackendOptions, KeyedBackend, KeyedRestore};
pub use disk::{DiskHost, DiskOptions, DiskStore, Producer, SealedFiles};
pub use error::{Refusal, StateError};
pub use fingerprint::fingerprint_accepts;
pub use journal::{EntryKeys, Journal, one_change};
pub use limits::StateLimits;
pub use merge::{MERGE_SEGMENTS_MAX, MergeOptions, merge};
pub use operator_state::{OperatorState, OperatorStateError, SubtaskState};
pub use registry::{SegmentStates, StateDescriptor, StateId};
pub use sealed::{LogMerges, Sealed, SealedOperator, SealedSegment};
pub use segment::{
    FileSource, SEGMENT_CHUNK_BYTES, SEQUENTIAL_READ_BYTES, SegmentError, SegmentFault, SegmentInput, SegmentSink,
    SegmentSource, SegmentSummary,
};
pub use snapshot_reader::{SnapshotReader, StoredEntry};
pub use state_files::StateFiles;
pub use timer::TimerKey;
