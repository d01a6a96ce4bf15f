//! What a job remembers of its starts. `starting.rs` acts on it.

use std::collections::BTreeSet;

use millrace_types::TaskManagerId;

#[derive(Debug, Default)]
pub(crate) struct Starts {
    pub has_run: bool,
    /// The TaskManagers on which all tasks last ran.
    pub ran_on: BTreeSet<TaskManagerId>,
    /// From a planned restart until all tasks run: the retries so far.
    pub move_retries: Option<u32>,
}

impl Starts {
    pub fn new(has_run: bool) -> Self {
        Self { has_run, ..Self::default() }
    }
}
