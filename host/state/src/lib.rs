//! Keyed state of one subtask: its storage, its changes, and how snapshots are written, merged and restored.
//!
//! Everything here is synchronous. A task uses it as follows:
//!
//! 1. [`KeyedBackend::open`]; with periodic checkpoints [`KeyedBackend::set_tracking`].
//! 2. After a failure or from a savepoint [`KeyedBackend::restore`] for each operator, which returns its timers, and
//!    [`KeyedBackend::restore_operator_state`] with the result of [`OperatorState::redistribute`]. A [`SegmentChain`]
//!    for each operator remembers the files of its state.
//! 3. [`KeyedBackend::open_segment`] for each instance, then `get`, `scan` and `put`; after each `put`
//!    [`KeyedBackend::sweep`] drops some expired entries.
//! 4. At a barrier, after the guests' flush, [`KeyedBackend::seal`]. Each [`SealedSegment`] is written on another
//!    thread. When its file is durable, it is pushed to the chain, in order, and the chain's segments are acknowledged.
//!    After that [`LogMerges`] tidy what the backend keeps in memory.
//! 5. In the background, [`SegmentChain::begin_merge`], [`merge`], [`SegmentChain::end_merge`].
//!
//! Invariants:
//! - A key is stored only in the subtask that its key group belongs to: a call with any other key is refused.
//! - A state belongs to an operator by its uid and to a name within it, never to an instance of a guest: an operator
//!   that is opened again finds its state. States that new code does not open stay and are part of snapshots.
//! - Each change appears only in the segments of the seal that took it. A chain of all segments is complete, even if
//!   some of their checkpoints failed.
//! - [`StateLimits`] limit what a guest can request and store. Neither a guest's requests nor the content of a file
//!   cause a panic here.
//!
//! Both backends keep keys in order, since the guest contract promises scans by key group and state key. `hashmap`,
//! named after Flink's backend, keeps them in memory. `redb` spills them to a scratch file when they take much memory.

mod address;
mod backend;
mod chain;
mod error;
mod expiry;
mod fingerprint;
mod key;
mod limits;
mod merge;
mod operator_state;
mod registry;
mod sealed;
mod segment;
mod store;
mod timer;

pub use address::{split_state_key, state_key};
pub use backend::{BackendOptions, KeyedBackend, Storage};
pub use chain::{ChainSegment, MergePolicy, MergeTicket, SegmentChain};
pub use error::{Refusal, StateError};
pub use fingerprint::fingerprint_accepts;
pub use limits::StateLimits;
pub use merge::{MERGE_SEGMENTS_MAX, MergeOptions, merge};
pub use operator_state::{OperatorState, OperatorStateError, SubtaskState};
pub use registry::{SegmentStates, StateDescriptor, StateId};
pub use sealed::{LogMerges, Sealed, SealedOperator, SealedSegment};
pub use segment::{
    FileSource, SEGMENT_CHUNK_BYTES, SegmentError, SegmentFault, SegmentInput, SegmentSink, SegmentSource,
    SegmentSummary,
};
pub use store::scratch::ScratchOptions;
