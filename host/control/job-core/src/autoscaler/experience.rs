//! What the autoscaler has learned about a vertex. This keeps it from repeating a mistake.

use std::collections::VecDeque;

use millrace_types::Timestamp;

use super::load::Load;
use super::options::AutoscalerOptions;
use super::shape::Shape;

/// A vertex whose capacity has grown by this factor has got rid of what held it back.
const RECOVERED: f64 = 1.25;

/// The records per second that a vertex could process at a parallelism, measured while it was overloaded.
#[derive(Debug, Clone, Copy)]
struct Measured {
    at: Timestamp,
    parallelism: u32,
    capacity: f64,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Experience {
    /// The last overload. Busy time alone can promise too much: an operator that waits for a service seems idle until
    /// its queue is full.
    overload: Option<Measured>,
    /// The vertex before it last grew, until the effect is known.
    before_growth: Option<Measured>,
    /// The vertex after it has grown in vain.
    in_vain: Option<Measured>,
    /// Since when its capacity has been clearly higher than that.
    recovered_at: Option<Timestamp>,
    /// Since when the vertex has needed fewer subtasks than it asks for.
    surplus_since: Option<Timestamp>,
    /// Its needs during the scale-down interval, without those that a later one reaches. So the first is the highest.
    needs: VecDeque<(Timestamp, u32)>,
}

impl Experience {
    pub fn learn(&mut self, now: Timestamp, load: &Load, shape: &Shape, options: &AutoscalerOptions) {
        let is_old = |measured: &mut Measured| now.since_ms(measured.at) > options.memory_ms;
        self.overload.take_if(is_old);
        self.in_vain.take_if(is_old);
        self.in_vain.take_if(|in_vain| shape.running > in_vain.parallelism);
        if self.busy_by_overload(load, shape) > 1.0 {
            self.overload = None;
        }
        let before = self.before_growth.take_if(|before| before.parallelism != shape.running);
        let is_overloaded = load.pressure(options.utilization_max()) >= 1.0;
        let Some(capacity) = load.capacity().filter(|_| is_overloaded) else { return };
        let measured = Measured { at: now, parallelism: shape.running, capacity };
        self.overload = Some(measured);
        // Until a window has passed, the measurements are partly those of the slow vertex, and ask for far too much.
        let has_recovered = self.in_vain.is_some_and(|in_vain| capacity > in_vain.capacity * RECOVERED);
        self.recovered_at = has_recovered.then(|| self.recovered_at.unwrap_or(now));
        if self.recovered_at.take_if(|at| now.since_ms(*at) >= options.window_ms).is_some() {
            self.in_vain = None;
        }
        if let Some(before) = before.filter(|_| options.detects_ineffective) {
            let expected = shape.share(before.parallelism) / shape.share(shape.running) - 1.0;
            if expected > 0.0 && capacity / before.capacity - 1.0 < options.effectiveness.get() * expected {
                self.in_vain = Some(measured);
            }
        }
    }

    /// Returns how busy the vertex would be if each record cost what it did during the last overload.
    pub fn busy_by_overload(&self, load: &Load, shape: &Shape) -> f64 {
        self.overload.map_or(0.0, |overload| {
            load.rate * shape.share(shape.running) / (overload.capacity * shape.share(overload.parallelism))
        })
    }

    /// Returns the parallelism to which the vertex has grown in vain, if it has.
    pub fn grown_in_vain(&self) -> Option<u32> {
        self.in_vain.map(|in_vain| in_vain.parallelism)
    }

    /// Records that the job asks for more subtasks of the vertex.
    pub fn grows(&mut self, at: Timestamp, load: &Load, shape: &Shape) {
        self.before_growth = load.capacity().map(|capacity| Measured { at, parallelism: shape.running, capacity });
    }

    /// Records how many subtasks the vertex needs now. If that is fewer than `desired`, returns for how many
    /// milliseconds it has been, and the highest need within the interval.
    pub fn needs(&mut self, now: Timestamp, need: u32, desired: u32, interval_ms: u64) -> Option<(u64, u32)> {
        if need >= desired {
            self.forget_needs();
            return None;
        }
        self.needs.retain(|(at, earlier)| *earlier > need && now.since_ms(*at) < interval_ms);
        self.needs.push_back((now, need));
        let since = *self.surplus_since.get_or_insert(now);
        self.needs.front().map(|(_, highest)| (now.since_ms(since), *highest))
    }

    pub fn forget_needs(&mut self) {
        self.surplus_since = None;
        self.needs.clear();
    }
}
