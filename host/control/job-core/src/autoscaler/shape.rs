//! How each vertex can be scaled: how its work divides among subtasks, and what limits their number.

use std::collections::BTreeMap;

use millrace_graph::{JobGraph, Partitioning};
use millrace_types::MAX_PARALLELISM_PER_VERTEX;

use super::observation::Observation;
use super::options::{AutoscalerOptions, EXCLUDED, PARALLELISM_MAX};
use crate::counted::counted;

/// A highest parallelism.
#[derive(Debug, Clone)]
pub(super) struct Limit {
    pub parallelism: u32,
    /// What sets it, as a clause.
    pub because: String,
}

impl Limit {
    pub fn lower(&mut self, parallelism: u32, because: impl FnOnce() -> String) {
        if parallelism < self.parallelism {
            *self = Self { parallelism, because: because() };
        }
    }
}

#[derive(Debug, Clone)]
pub(super) struct Shape {
    /// The parallelism that runs, and the one that the job asks for.
    pub running: u32,
    pub desired: u32,
    /// The number of splits or key groups. Each goes to one subtask as a whole.
    pub parts: Option<u32>,
    pub least: u32,
    /// The vertex must not have more subtasks than this.
    pub most: Limit,
    /// The vertex gains nothing from more subtasks than this.
    pub useful: Limit,
    /// The first of the vertices that forward exchanges tie to this one. They all have the same parallelism.
    pub tied_to: usize,
}

impl Shape {
    /// Returns the share of the vertex's work that its busiest subtask gets at a parallelism.
    pub fn share(&self, parallelism: u32) -> f64 {
        match self.parts {
            Some(parts) => f64::from(parts.div_ceil(parallelism)) / f64::from(parts),
            None => 1.0 / f64::from(parallelism),
        }
    }

    /// Returns the lowest parallelism that takes a pressure down to 1, or else as far as `most` subtasks can.
    pub fn relieving(&self, pressure: f64, most: u32) -> u32 {
        let bearable = (self.share(self.running) / pressure).max(self.share(most));
        (1..=most).find(|parallelism| self.share(*parallelism) <= bearable).unwrap_or(most)
    }
}

pub(super) fn shapes(seen: &Observation, options: &AutoscalerOptions) -> Vec<Shape> {
    let mut shapes: Vec<Shape> = Vec::new();
    for (at, tied_to) in ties(&seen.graph).into_iter().enumerate() {
        let (vertex, bounds) = (&seen.graph.vertices[at], seen.bounds[at]);
        let mut most = most_of(seen, at, options);
        let mut least = options.parallelism_min.max(bounds.lower);
        if let Some(because) = fixed_because(seen, at, options) {
            (least, most) = (bounds.upper, Limit { parallelism: bounds.upper, because });
        }
        let (parts, useful) = division(seen, at, &shapes);
        let useful = useful.unwrap_or_else(|| most.clone());
        shapes.push(Shape { running: vertex.parallelism, desired: bounds.upper, parts, least, most, useful, tied_to });
    }
    // The first pass collects the bounds of tied vertices in the first of them, and the second hands them back.
    for at in (0..shapes.len()).chain(0..shapes.len()) {
        let first = shapes[at].tied_to;
        for (from, to) in [(at, first), (first, at)] {
            let Shape { least, most, .. } = shapes[from].clone();
            let shape = &mut shapes[to];
            shape.most.lower(most.parallelism, || most.because);
            shape.least = shape.least.max(least).min(shape.most.parallelism);
        }
    }
    shapes
}

/// Returns for each vertex the first one that forward exchanges connect it with.
fn ties(graph: &JobGraph) -> Vec<usize> {
    let mut first: Vec<usize> = (0..graph.vertices.len()).collect();
    for edge in graph.edges.iter().filter(|edge| edge.partitioning == Partitioning::Forward) {
        let (one, other) = (first[edge.source_vertex], first[edge.target_vertex]);
        first.iter_mut().filter(|first| **first == one.max(other)).for_each(|first| *first = one.min(other));
    }
    first
}

/// Returns the slots that a parallelism for each vertex takes, by slot sharing group.
pub(super) fn group_slots(graph: &JobGraph, parallelism: impl Iterator<Item = u32>) -> BTreeMap<&str, u32> {
    let mut groups = BTreeMap::new();
    for (vertex, parallelism) in graph.vertices.iter().zip(parallelism) {
        let slots = groups.entry(vertex.slot_sharing_group.as_str()).or_insert(0);
        *slots = parallelism.max(*slots);
    }
    groups
}

fn most_of(seen: &Observation, at: usize, options: &AutoscalerOptions) -> Limit {
    let vertex = &seen.graph.vertices[at];
    let parallelism = options.parallelism_max;
    let mut most = Limit { parallelism, because: format!("{PARALLELISM_MAX} is {parallelism}") };
    let key_groups = vertex.max_parallelism.min(MAX_PARALLELISM_PER_VERTEX);
    most.lower(key_groups, || format!("its max parallelism is {key_groups}"));
    if let Some(quota) = seen.quota.parallelism {
        most.lower(quota.max(1), || format!("the tenant's quota allows a parallelism of {quota}"));
    }
    if let Some(slots) = seen.quota.slots {
        let groups = group_slots(&seen.graph, seen.bounds.iter().map(|bounds| bounds.upper));
        let spare = slots.saturating_sub(groups.values().sum());
        let own = groups.get(vertex.slot_sharing_group.as_str()).copied().unwrap_or(1);
        most.lower(own.saturating_add(spare), || {
            format!("the tenant's quota leaves the job {}", counted(slots, "slot"))
        });
    }
    most
}

/// Returns why the autoscaler leaves a vertex alone, if it does.
fn fixed_because(seen: &Observation, at: usize, options: &AutoscalerOptions) -> Option<String> {
    let vertex = &seen.graph.vertices[at];
    if options.excluded.contains(&vertex.id) {
        Some(format!("{EXCLUDED} names it"))
    } else if vertex.nodes.iter().any(|(_, node)| node.parallelism == Some(1)) {
        // The application may depend on a single subtask, for the order of records or for a total.
        Some("the application sets its parallelism to 1".to_owned())
    } else {
        seen.vertices[at].tasks.iter().all(Option::is_none).then(|| "it has finished".to_owned())
    }
}

/// Returns the number of parts that a vertex's work comes in, and the limit that follows from its input.
fn division(seen: &Observation, at: usize, earlier: &[Shape]) -> (Option<u32>, Option<Limit>) {
    let vertex = &seen.graph.vertices[at];
    let limit = |parallelism: u32, because: String| Some(Limit { parallelism: parallelism.max(1), because });
    if let Some(splits) = seen.vertices[at].splits {
        let open = splits.waiting.saturating_add(splits.assigned).saturating_sub(splits.finished);
        let because = format!("its source has {}", counted(open, "split"));
        // Splits that end, such as files, go to whichever subtask is free.
        let are_unbounded = splits.finished == 0 && splits.waiting == 0 && open > 0;
        let useful = if are_unbounded { open } else { open.max(vertex.parallelism) };
        return (are_unbounded.then_some(open), limit(useful, because));
    }
    let inputs = seen.graph.edges.iter().filter(|edge| edge.target_vertex == at);
    let inputs: Vec<_> = inputs.filter(|edge| edge.partitioning != Partitioning::Broadcast).collect();
    let all_are = |partitioning| inputs.iter().all(|edge| edge.partitioning == partitioning);
    match inputs[..] {
        _ if all_are(Partitioning::Global) => {
            let because = "its input is not distributed among its subtasks".to_owned();
            (None, limit(vertex.parallelism, because))
        }
        _ if all_are(Partitioning::Hash) => (Some(vertex.max_parallelism.max(1)), None),
        [edge] if edge.partitioning == Partitioning::Forward => {
            earlier.get(edge.source_vertex).map_or((None, None), |shape| (shape.parts, Some(shape.useful.clone())))
        }
        _ => (None, None),
    }
}
