//! Identification of tasks within the job's core.

/// A subtask, identified by the position of its vertex and its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Task {
    pub vertex: usize,
    pub subtask: u32,
}
