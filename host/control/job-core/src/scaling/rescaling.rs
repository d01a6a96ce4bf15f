//! Changes of a job's parallelism, requested by the user or allowed by its slots, and their history.

use std::sync::Arc;

use crate::core::JobCore;
use crate::dropped::DropReason;
use crate::event::Command;
use crate::phase::Phase;
use crate::requirements::ParallelismBounds;
use crate::rescales::{RescaleCause, RescaleEnd, RescaledVertex, SchedulerState};

impl JobCore {
    /// Handles a new parallelism that the user requests. A running job restarts for it, after a checkpoint.
    pub(crate) fn requirements_changed(&mut self, bounds: &[ParallelismBounds], out: &mut Vec<Command>) {
        let fits = self.scaling.is_some() && bounds.len() == self.job.spec.graph.vertices.len();
        if !fits || !self.can_be_rescaled() {
            return self.job.drop_message(DropReason::TooLate);
        }
        let Some(scaling) = &mut self.scaling else { return };
        scaling.require(bounds);
        self.job.view.desired_parallelism = Some(scaling.desired_parallelism());
        self.job.view.least_parallelism = Some(scaling.least_parallelism().to_vec());
        self.job.end_rescale(RescaleEnd::RequirementsUpdated);
        Arc::make_mut(&mut self.job.view.rescales).required();
        self.begin_rescale(RescaleCause::UpdateRequirement);
        if self.job.is_ongoing() {
            self.request_slots_needed(out);
            self.release_surplus(out);
            self.end_rescale_if_nothing_changes();
        } else {
            let desired = self.scaling.as_ref().map_or(0, |scaling| scaling.slots_desired(&self.job));
            self.slots.set_needed(desired);
        }
    }

    /// Records the start of a rescale. Any rescale in progress ends without effect.
    pub(crate) fn begin_rescale(&mut self, cause: RescaleCause) {
        let Some(scaling) = &self.scaling else { return };
        let runs = !matches!(cause, RescaleCause::InitialSchedule);
        let wanted = scaling.desired().vertices.iter().zip(scaling.least_parallelism());
        let vertices = wanted.zip(&self.job.spec.graph.vertices).map(|((desired, least), running)| RescaledVertex {
            desired: desired.parallelism,
            sufficient: *least,
            before: runs.then_some(running.parallelism),
            after: None,
        });
        let vertices = vertices.collect();
        let state = match self.job.phase {
            Phase::Running => Some(SchedulerState::Executing),
            Phase::Restarting { .. } => Some(SchedulerState::Restarting),
            Phase::Waiting => Some(SchedulerState::WaitingForResources),
            _ => None,
        };
        Arc::make_mut(&mut self.job.view.rescales).begin(cause, vertices, state, self.job.now);
    }
}
