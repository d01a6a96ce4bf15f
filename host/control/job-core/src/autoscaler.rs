//! The autoscaler: chooses each vertex's parallelism from busy time and backlog. The adaptive scheduler does the rest.
//!
//! Invariants:
//! - It decides only on a full window of samples, all taken after the stabilization interval and of the same attempts.
//! - A vertex grows at once, but shrinks only to its highest need during the scale-down interval.
//! - It asks for no more subtasks of a vertex while the job lacks the slots for those that it has asked for.
//! - All that has to last is in the job's requirements. A new leader begins with a new autoscaler.

mod experience;
mod load;
mod observation;
pub(crate) mod options;
mod plan;
mod shape;

use std::collections::VecDeque;

use millrace_types::Timestamp;

use crate::requirements::ParallelismBounds;
use experience::Experience;
use load::{Load, measure};
pub use observation::{Observation, ScalingQuota, TaskSample, VertexSample, pending_records};
pub use options::{AUTOSCALER_OPTIONS, AutoscalerOptions};
pub use plan::VertexAdvice;

/// Number of samples in a window, and the shortest time between two, in milliseconds.
const SAMPLES: u64 = 30;
const SAMPLE_INTERVAL_MS_MIN: u64 = 500;

/// Maximum number of vertices that the reason for a decision names.
const NAMED_MAX: usize = 8;

/// A new parallelism for the job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScalingDecision {
    /// In the order of the graph.
    pub bounds: Vec<ParallelismBounds>,
    pub reason: String,
}

/// What the autoscaler does, for the job's owner.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AutoscalerView {
    pub status: String,
    /// In the order of the graph; empty until a window is full.
    pub vertices: Vec<VertexAdvice>,
}

/// The autoscaler of one job.
#[derive(Debug)]
pub struct Autoscaler {
    options: AutoscalerOptions,
    /// The first observation since the job last restarted or asked for another parallelism.
    began: Option<(Timestamp, Observation)>,
    /// The newest sample that is at least a window old, and all after it.
    samples: VecDeque<(Timestamp, Observation)>,
    experience: Vec<Experience>,
    due: Timestamp,
    view: AutoscalerView,
}

impl Autoscaler {
    pub fn new(options: AutoscalerOptions) -> Self {
        let (began, samples, experience, due, view) = Default::default();
        Self { options, began, samples, experience, due, view }
    }

    /// Returns when the next observation is due. Earlier ones are ignored.
    pub fn next_deadline(&self) -> Timestamp {
        self.due
    }

    pub fn view(&self) -> &AutoscalerView {
        &self.view
    }

    /// Takes an observation, or `None` if the job's tasks do not all run and report. Returns a parallelism to require.
    /// If the job then asks for something else, the autoscaler goes on from that.
    pub fn step(&mut self, now: Timestamp, seen: Option<Observation>) -> Option<ScalingDecision> {
        if now < self.due {
            return None;
        }
        self.due = now.plus_ms((self.options.window_ms / SAMPLES).max(SAMPLE_INTERVAL_MS_MIN));
        let Some(seen) = seen else { return self.waits("waits until all tasks run and report".to_owned()) };
        if let Some(left_ms) = self.collect(now, &seen) {
            return self.waits(format!("measures the load for another {} s", left_ms.div_ceil(1_000)));
        }
        let Some(loads) = self.loads(&seen) else { return self.waits("waits for new metrics".to_owned()) };
        self.experience.resize_with(loads.len(), Experience::default);
        let vertices = plan::plan(now, &seen, &loads, &mut self.experience, &self.options);
        let decision = decision(&seen, &vertices);
        let status = match decision {
            None => "keeps the parallelism".to_owned(),
            Some(_) if self.options.scales => "changes the parallelism".to_owned(),
            Some(_) => format!("would change the parallelism, but {} is false", options::SCALING_ENABLED),
        };
        self.view = AutoscalerView { status, vertices };
        let decision = decision.filter(|_| self.options.scales)?;
        // Also if the decision is refused, the next one takes a new window.
        self.began = None;
        Some(decision)
    }

    fn waits(&mut self, status: String) -> Option<ScalingDecision> {
        self.view = AutoscalerView { status, vertices: Vec::new() };
        None
    }

    /// Adds a sample. Returns the milliseconds until the window is full, unless it is.
    fn collect(&mut self, now: Timestamp, seen: &Observation) -> Option<u64> {
        let AutoscalerOptions { window_ms, stabilization_ms, .. } = self.options;
        self.began.take_if(|(_, first)| !seen.continues(first));
        if self.began.is_none() {
            self.samples.clear();
            self.experience.iter_mut().for_each(Experience::forget_needs);
        }
        let stable_at = self.began.get_or_insert_with(|| (now, seen.clone())).0.plus_ms(stabilization_ms);
        if now >= stable_at {
            self.samples.push_back((now, seen.clone()));
        }
        while self.samples.get(1).is_some_and(|(at, _)| now.since_ms(*at) >= window_ms) {
            self.samples.pop_front();
        }
        let full_at = self.samples.front().map_or(stable_at, |(at, _)| *at).plus_ms(window_ms);
        (now < full_at).then(|| full_at.since_ms(now))
    }

    /// Returns each vertex's load over the window. If that is too high and the later half is higher still, returns
    /// the load of that half, since an average falls short of a step.
    fn loads(&self, seen: &Observation) -> Option<Vec<Load>> {
        let since = |sample: usize| measure(&self.samples.get(sample)?.1, seen, &self.options);
        let whole = since(0)?;
        let later = since(self.samples.len() / 2).unwrap_or_else(|| whole.clone());
        let max = self.options.utilization_max();
        let choose = |(whole, later): (Load, Load)| {
            let is_rising = later.rate > 0.0 && later.pressure(max) > whole.pressure(max);
            if is_rising && whole.pressure(max) >= 1.0 { later } else { whole }
        };
        Some(whole.into_iter().zip(later).map(choose).collect())
    }
}

fn decision(seen: &Observation, advice: &[VertexAdvice]) -> Option<ScalingDecision> {
    let all = seen.graph.vertices.iter().zip(&seen.bounds).zip(advice);
    let changed = all.filter(|((_, bounds), advice)| bounds.upper != advice.recommended);
    let mut reasons: Vec<_> = changed
        .map(|((vertex, bounds), VertexAdvice { recommended, reason, .. })| {
            format!("\"{}\" goes from {} to {recommended}: {reason}.", vertex.name, bounds.upper)
        })
        .collect();
    if let Some(more) = reasons.len().checked_sub(NAMED_MAX).filter(|more| *more > 0) {
        reasons.truncate(NAMED_MAX);
        reasons.push(format!("And {more} more."));
    }
    let bounds = seen.bounds.iter().zip(advice).map(|(bounds, advice)| ParallelismBounds {
        lower: bounds.lower.min(advice.recommended),
        upper: advice.recommended,
    });
    (!reasons.is_empty()).then(|| ScalingDecision { bounds: bounds.collect(), reason: reasons.join(" ") })
}
