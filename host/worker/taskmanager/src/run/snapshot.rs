//! The parts of a snapshot, with the sealed segments of this TaskManager's state backends.

use millrace_state::SealedSegment;
pub(crate) use millrace_task_core::OvertakenRecords;

/// An operator's part of a snapshot.
pub(crate) type OperatorParts = millrace_task_core::OperatorParts<SealedSegment>;

/// A task's part of a checkpoint.
pub(crate) type Snapshot = millrace_task_core::Snapshot<SealedSegment>;
