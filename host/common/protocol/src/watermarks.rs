//! How splits that are not read yet hold back watermarks.
//!
//! A *watched* source keeps finding new splits, each of which ends. Its readers do not forward the watermarks of their
//! splits. They report them, and forward what the JobMaster releases.

use millrace_types::{EventTime, NodeId};
use serde::{Deserialize, Serialize};

/// What the readers of a watched source may forward.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct WatermarkRelease {
    /// The watermark of each generator in the readers' tasks.
    pub watermarks: Vec<(NodeId, EventTime)>,
    /// Whether all known splits are read, so that the source is idle.
    pub is_all_read: bool,
}

/// What a task has to do because splits elsewhere in the job may be unread.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct WatermarkHolds {
    /// Generators whose watermarks are forwarded only when their input is idle or has ended.
    pub generators: Vec<NodeId>,
    /// Generators in a source's task for which the reader [looks ahead](crate::Lookahead) at unassigned splits.
    pub looking_ahead: Vec<NodeId>,
    /// Whether the task's source tells such a generator when it is idle.
    pub announces_idleness: bool,
    /// Whether state may pile up behind a held watermark. It may then move to disk with any backend.
    pub may_spill: bool,
}
