//! Chooses each vertex's parallelism from its load, and words the reason.

use millrace_types::Timestamp;

use super::experience::Experience;
use super::load::Load;
use super::observation::Observation;
use super::options::{AutoscalerOptions, PARALLELISM_MIN};
use super::shape::{Limit, Shape, group_slots, shapes};
use crate::counted::counted;

/// Allows for rounding when a vertex works exactly at its limit.
const ALMOST_ONE: f64 = 1.0 - 1e-9;

/// The autoscaler's judgement of a vertex.
#[derive(Debug, Clone, PartialEq)]
pub struct VertexAdvice {
    /// The share of its time that the busiest subtask needs to keep up with the input. Above 1, it does not.
    pub utilization: f64,
    /// The backlog of its source.
    pub pending_records: Option<u64>,
    /// The parallelism that the job should ask for now.
    pub recommended: u32,
    /// Why, as a clause.
    pub reason: String,
}

/// What a vertex's load asks for.
#[derive(Debug, Clone, Copy)]
struct Need {
    parallelism: u32,
    /// Whether the vertex is outside its bounds. Only that justifies a rescale; other vertices then go along.
    must_grow: bool,
    may_shrink: bool,
}

pub(super) fn plan(
    now: Timestamp,
    seen: &Observation,
    loads: &[Load],
    experience: &mut [Experience],
    options: &AutoscalerOptions,
) -> Vec<VertexAdvice> {
    let shapes = shapes(seen, options);
    let all = 0..shapes.len();
    all.clone().for_each(|at| experience[at].learn(now, &loads[at], &shapes[at], options));
    let limits: Vec<_> = all.clone().map(|at| growth_limit(&shapes[at], &experience[at])).collect();
    // If one vertex cannot grow enough, the others need not be ready for more than it lets through.
    let passing = all.clone().map(|at| passing(&loads[at], &shapes[at], &limits[at])).fold(1.0, f64::min);
    let is_lagging = loads.iter().any(|load| load.is_lagging);
    let need_of = |at: usize| need(&loads[at].throttled(passing), &shapes[at], &limits[at], &experience[at], options);
    let needs = tie(&shapes, all.clone().map(need_of).collect());
    let interval_ms = options.down_interval_ms;
    let surplus = all.clone().map(|at| {
        let desired = shapes[at].desired;
        let need = if is_lagging { desired.min(shapes[at].most.parallelism) } else { needs[at].parallelism };
        experience[at].needs(now, need, desired, interval_ms).filter(|_| needs[at].may_shrink)
    });
    let surplus: Vec<_> = surplus.collect();
    let grows = all.clone().any(|at| needs[at].must_grow && needs[at].parallelism > shapes[at].desired);
    // A window that spans a fall of the load shows needs in between. Waiting for them to expire saves a rescale.
    let delay_ms = |at: usize, highest: u32| {
        interval_ms.saturating_add(if highest > needs[at].parallelism { options.window_ms } else { 0 })
    };
    let shrinks = all.clone().any(|at| surplus[at].is_some_and(|(for_ms, highest)| for_ms >= delay_ms(at, highest)));
    let chosen = all.clone().map(|at| match surplus[at] {
        // Vertices whose load fell at about the same time shrink in one rescale.
        Some((for_ms, highest)) if shrinks && for_ms >= interval_ms / 2 => highest,
        _ if grows => needs[at].parallelism.max(shapes[at].desired).min(shapes[at].most.parallelism),
        _ => shapes[at].desired,
    });
    let chosen = within_slots(seen, &shapes, chosen.collect());
    let advice = |at: usize| {
        let (load, shape) = (&loads[at], &shapes[at]);
        if chosen[at] > shape.desired {
            experience[at].grows(now, load, shape);
        }
        let is_overloaded = load.pressure(options.utilization_max()) >= 1.0;
        let remark = match surplus[at] {
            _ if shape.desired < shape.least => format!("; {PARALLELISM_MIN} is {}", shape.least),
            _ if shape.desired > shape.most.parallelism => format!("; {}", shape.most.because),
            _ if is_overloaded && shape.share(chosen[at]) <= shape.share(limits[at].parallelism) => {
                format!("; it cannot grow further, since {}", limits[at].because)
            }
            Some((for_ms, highest)) if highest < chosen[at] => {
                let left_s = delay_ms(at, highest).saturating_sub(for_ms).div_ceil(1_000);
                format!("; it scales down to {highest} if the load stays low for another {left_s} s")
            }
            _ if is_lagging && needs[at].parallelism < shape.desired => {
                "; scaling down is postponed while the job catches up".to_owned()
            }
            _ => String::new(),
        };
        let reason = format!("{}{remark}", describe(load, options));
        VertexAdvice { utilization: load.utilization(), pending_records: load.pending, recommended: chosen[at], reason }
    };
    all.map(advice).collect()
}

/// Returns how far a vertex can grow now.
fn growth_limit(shape: &Shape, experience: &Experience) -> Limit {
    let mut limit = shape.most.clone();
    limit.lower(shape.useful.parallelism, || shape.useful.because.clone());
    if let Some(parallelism) = experience.grown_in_vain() {
        limit.lower(parallelism, || {
            format!(
                "raising the parallelism to {parallelism} did not increase throughput: look for a hot key, a slow service or busy machines"
            )
        });
    }
    if shape.running < shape.desired {
        limit.lower(shape.running, || {
            format!("the job still waits for the slots for {}", counted(shape.desired, "subtask"))
        });
    }
    limit
}

/// Returns the share of the needed throughput that a vertex could reach at its limit.
fn passing(load: &Load, shape: &Shape, limit: &Limit) -> f64 {
    let needed = load.busy * (load.demand + load.catch_up);
    let gain = (shape.share(shape.running) / shape.share(limit.parallelism)).max(1.0);
    if load.rate > 0.0 && needed > gain { gain / needed } else { 1.0 }
}

fn need(load: &Load, shape: &Shape, limit: &Limit, experience: &Experience, options: &AutoscalerOptions) -> Need {
    let (running, target) = (f64::from(shape.running), options.target.get());
    // A vertex that is busy without processing anything is stuck, and more subtasks would be too.
    let is_overloaded = load.rate > 0.0 && load.pressure(options.utilization_max()) >= ALMOST_ONE;
    let cautious = Load { busy: load.busy.max(experience.busy_by_overload(load, shape)), ..*load };
    let parallelism = if load.rate > 0.0 && load.pressure(target) > 1.0 {
        let step_max = (running * (1.0 + options.up_factor.get())).ceil() as u32;
        let relieving = shape.relieving(load.pressure(target), limit.parallelism).min(step_max);
        let has_spare = shape.running > shape.useful.parallelism;
        relieving.max(if has_spare {
            1
        } else if is_overloaded {
            shape.desired
        } else {
            shape.running
        })
    } else {
        let step_min = running - (running * options.down_factor.get()).floor();
        shape.relieving(cautious.pressure(target), shape.running).max(step_min as u32)
    };
    let is_low = cautious.pressure(options.utilization_min()) < 1.0;
    let is_too_wide = shape.desired > shape.useful.parallelism.min(shape.most.parallelism);
    Need {
        parallelism: parallelism.clamp(shape.least, shape.most.parallelism),
        must_grow: is_overloaded || shape.desired < shape.least,
        may_shrink: is_low || is_too_wide || shape.running < shape.desired,
    }
}

/// Gives vertices that forward exchanges tie together the highest of their needs.
fn tie(shapes: &[Shape], mut needs: Vec<Need>) -> Vec<Need> {
    for (at, shape) in shapes.iter().enumerate() {
        let (own, first) = (needs[at], &mut needs[shape.tied_to]);
        first.parallelism = first.parallelism.max(own.parallelism);
        first.must_grow |= own.must_grow;
        first.may_shrink &= own.may_shrink;
    }
    shapes.iter().map(|shape| needs[shape.tied_to]).collect()
}

/// Takes back growth until the job fits the tenant's slots. Several slot sharing groups may have counted on the same.
fn within_slots(seen: &Observation, shapes: &[Shape], mut chosen: Vec<u32>) -> Vec<u32> {
    let Some(slots) = seen.quota.slots else { return chosen };
    while group_slots(&seen.graph, chosen.iter().copied()).values().sum::<u32>() > slots {
        let grown = (0..shapes.len()).filter(|at| chosen[*at] > shapes[*at].desired);
        let Some(widest) = grown.max_by_key(|at| chosen[*at]) else { break };
        let tied = chosen.iter_mut().zip(shapes).filter(|(_, shape)| shape.tied_to == shapes[widest].tied_to);
        tied.for_each(|(parallelism, _)| *parallelism -= 1);
    }
    chosen
}

fn describe(load: &Load, options: &AutoscalerOptions) -> String {
    let percent = |share: f64| (share * 100.0).round();
    let (utilization, target) = (percent(load.utilization()), percent(options.target.get()));
    let input = format!("the input needs {utilization} % of its busiest subtask's time (target: {target} %)");
    match percent(load.busy * load.catch_up) {
        backlog if backlog >= 1.0 => format!("{input}, and the backlog another {backlog} %"),
        _ => input,
    }
}
