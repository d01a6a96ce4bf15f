//! State of the adaptive scheduler for one job.

use std::sync::Arc;

use millrace_graph::JobGraph;
use millrace_types::Timestamp;

use super::options::AdaptiveOptions;
use crate::job::Job;
use crate::requirements::ParallelismBounds;
use crate::spec::JobSpec;

/// Slots with which a running job could scale up.
#[derive(Debug, Clone, Copy)]
pub(super) struct More {
    pub since: Timestamp,
    /// Time at which the slots count as stable.
    pub settled_at: Timestamp,
    /// Time at which the job decided to move.
    pub decided_at: Option<Timestamp>,
}

/// State of the adaptive scheduler for one job.
#[derive(Debug)]
pub(crate) struct Scaling {
    pub(super) options: AdaptiveOptions,
    /// Graph at the desired parallelism.
    pub(super) desired: Arc<JobGraph>,
    /// Minimum number of subtasks of each vertex.
    pub(super) least: Vec<u32>,
    /// Whether the user has requested a parallelism that is not deployed yet. Such a change skips the cooldown.
    pub(super) asked: bool,
    /// Time since which the job has been waiting for slots.
    pub(super) waiting_since: Timestamp,
    /// Whether the job waits for slots without a timeout, since it may have stopped for planned work.
    is_patient: bool,
    /// Time since which a waiting job has had enough slots to run.
    pub(super) sufficient_since: Option<Timestamp>,
    /// Time at which the tasks were last deployed.
    pub(super) deployed_at: Timestamp,
    /// For a running job: slots with which it could scale up.
    pub(super) more: Option<More>,
}

impl Scaling {
    pub fn new(options: AdaptiveOptions, spec: &JobSpec, now: Timestamp) -> Self {
        let mut scaling = Self {
            options,
            desired: Arc::clone(&spec.graph),
            least: vec![1; spec.graph.vertices.len()],
            asked: false,
            waiting_since: now,
            // An earlier leader may have stopped it.
            is_patient: !spec.restored.is_empty(),
            sufficient_since: None,
            deployed_at: now,
            more: None,
        };
        if let Some(bounds) = &spec.requirements {
            scaling.require(bounds);
        }
        scaling
    }

    /// Sets the parallelism that the user requires.
    pub fn require(&mut self, bounds: &[ParallelismBounds]) {
        let upper = |vertex: usize| bounds.get(vertex).map_or(1, |bounds| bounds.upper);
        self.desired = Arc::new(self.desired.resized(upper));
        self.least = bounds.iter().map(|bounds| bounds.lower).collect();
        (self.asked, self.more) = (true, None);
    }

    /// Returns the desired number of subtasks of each vertex.
    pub fn desired_parallelism(&self) -> Vec<u32> {
        self.desired.vertices.iter().map(|vertex| vertex.parallelism).collect()
    }

    /// Returns the minimum number of subtasks of each vertex.
    pub fn least_parallelism(&self) -> &[u32] {
        &self.least
    }

    /// Returns the graph at the desired parallelism, as an `Arc`.
    pub fn desired_graph(&self) -> &Arc<JobGraph> {
        &self.desired
    }

    /// Takes over a running job, at the parallelism at which an earlier leader deployed it.
    pub fn adopted(&mut self, running: &JobGraph, now: Timestamp) {
        let asked = self.asked && *self.desired != *running;
        self.deployed(now);
        self.asked = asked;
    }

    /// Returns the graph at the desired parallelism.
    pub fn desired(&self) -> &JobGraph {
        &self.desired
    }

    /// Replaces the desired graph after an upgrade. Keeps the desired parallelism, which may have changed since the
    /// upgrade began.
    pub fn set_desired(&mut self, desired: &JobGraph) {
        self.desired = Arc::new(desired.resized(|vertex| self.desired.vertices[vertex].parallelism));
    }

    /// Records that the job starts to wait for slots.
    pub fn waits(&mut self, now: Timestamp) {
        (self.waiting_since, self.sufficient_since) = (now, None);
    }

    /// Records that the job's tasks have stopped for a move.
    pub fn stopped_to_move(&mut self) {
        self.is_patient = true;
    }

    /// Records that the job's tasks are deployed.
    pub fn deployed(&mut self, now: Timestamp) {
        (self.deployed_at, self.more, self.asked, self.is_patient) = (now, None, false, false);
    }

    pub(super) fn waits_until(&self) -> Option<Timestamp> {
        self.options
            .wait_timeout_ms
            .filter(|_| !self.is_patient)
            .map(|timeout_ms| self.waiting_since.plus_ms(timeout_ms))
    }

    /// Returns when the job stops waiting for more slots and starts with those it has.
    pub(super) fn settles_at(&self) -> Option<Timestamp> {
        let settled = self.sufficient_since?.plus_ms(self.options.stabilization_ms);
        Some(self.waits_until().map_or(settled, |until| settled.min(until)))
    }

    /// Returns the number of slots that the job requests, regardless of how many it runs with.
    pub fn slots_desired(&self, job: &Job) -> u32 {
        let active = active_regions(job);
        self.desired.slots_of(|vertex| active[job.regions.of_vertex(vertex)])
    }

    /// Returns the graph reduced to a number of slots, if it fits.
    pub(super) fn fitting(&self, job: &Job, slots: u32) -> Option<JobGraph> {
        let active = active_regions(job);
        let counts = |vertex: usize| active[job.regions.of_vertex(vertex)];
        let fitting = self.desired.within_slots(slots, counts, &job.spec.graph)?;
        let mut least = fitting.vertices.iter().zip(&self.least).enumerate();
        let suffices = least.all(|(at, (vertex, least))| !counts(at) || vertex.parallelism >= *least);
        suffices.then_some(fitting)
    }

    /// Returns whether each vertex of `graph` has at least its current or its desired parallelism, whichever is lower.
    fn is_no_less(&self, job: &Job, graph: &JobGraph) -> bool {
        let wanted = job.spec.graph.vertices.iter().zip(&self.desired.vertices);
        let wanted = wanted.map(|(has, desired)| has.parallelism.min(desired.parallelism));
        graph.vertices.iter().zip(wanted).all(|(vertex, wanted)| vertex.parallelism >= wanted)
    }

    /// Returns the graph that the waiting job will run in `slots` slots, if it is decided. It is decided at once if no
    /// vertex shrinks, otherwise after the stabilization timeout.
    pub fn decided_graph(&self, job: &Job, slots: u32) -> Option<JobGraph> {
        let fitting = self.fitting(job, slots)?;
        let is_settled = self.settles_at().is_some_and(|at| at <= job.now);
        (is_settled || self.is_no_less(job, &fitting)).then_some(fitting)
    }

    /// Returns whether `slots` suffice for the full desired parallelism. Returns `None` if they allow neither a
    /// scale-up nor the change that the user requested.
    pub(super) fn more_fits(&self, job: &Job, slots: u32) -> Option<bool> {
        let active = active_regions(job);
        let used = job.spec.graph.slots_of(|vertex| active[job.regions.of_vertex(vertex)]);
        if slots <= used && !self.asked {
            return None;
        }
        let fitting = self.fitting(job, slots)?;
        let grows = fitting != *job.spec.graph && self.is_no_less(job, &fitting);
        let desired = self.desired.vertices.iter().zip(&fitting.vertices).enumerate();
        let mut wanted = desired.filter(|(vertex, _)| active[job.regions.of_vertex(*vertex)]);
        grows.then(|| wanted.all(|(_, (desired, fitting))| desired.parallelism == fitting.parallelism))
    }
}

/// Returns for each region whether it runs or will run again.
fn active_regions(job: &Job) -> Vec<bool> {
    (0..job.regions.count()).map(|region| job.is_active(region)).collect()
}
