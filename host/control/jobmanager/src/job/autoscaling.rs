//! What a job's autoscaler has found and decided. Like the history of rescales, it is kept in the leader's memory.

use std::collections::VecDeque;

use millrace_job_core::{AutoscalerView, RESCALES_MAX, Rescale};

#[derive(Debug, Clone, Default)]
pub struct AutoscalingReport {
    pub view: AutoscalerView,
    /// Why the last decision could not be carried out, if it could not.
    pub refusal: Option<String>,
    /// The newest decisions: the version of the requirements that each has set, and its reason.
    reasons: VecDeque<(u64, String)>,
}

impl AutoscalingReport {
    pub(crate) fn decided(&mut self, requirements: Option<u64>, reason: String) {
        self.refusal = None;
        if let Some(requirements) = requirements {
            self.reasons.push_front((requirements, reason));
            self.reasons.truncate(RESCALES_MAX);
        }
    }

    /// Returns why the autoscaler has asked for the parallelism that a rescale aims at, if it has.
    pub fn reason_for(&self, rescale: &Rescale) -> Option<&str> {
        let found = self.reasons.iter().find(|(requirements, _)| *requirements == rescale.requirements);
        found.map(|(_, reason)| reason.as_str())
    }
}
