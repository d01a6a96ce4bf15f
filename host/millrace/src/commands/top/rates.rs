//! Computes rates from the difference between the totals of two samples.
//!
//! Invariants:
//! - A restarted task counts from zero again. Its rate is zero until the new totals exceed the old totals.
//! - Rates are never negative, and shares never exceed 1.

use std::collections::VecDeque;
use std::time::Duration;

use millrace_client::api::{IoFigures, VertexSummary};

use super::sample::Sample;

/// Number of samples that a rate is computed over. TaskManagers report twice a second, so rates over a single interval
/// would fluctuate.
const LOOKS_MAX: usize = 5;

/// The current rates of a vertex.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub(super) struct Rates {
    /// Shares of its subtasks' time, from 0 to 1.
    pub(super) busy: f64,
    pub(super) backpressured: f64,
    /// Per second.
    pub(super) records_in: f64,
    pub(super) records_out: f64,
    pub(super) bytes_out: f64,
}

/// The newest samples, oldest first.
#[derive(Debug, Default)]
pub(super) struct Samples(VecDeque<Sample>);

impl Samples {
    pub(super) fn add(&mut self, sample: Sample) {
        if self.0.len() >= LOOKS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(sample);
    }

    pub(super) fn newest(&self) -> Option<&Sample> {
        self.0.back()
    }

    /// Returns the rates of a vertex, if two samples contain it.
    pub(super) fn rates(&self, job: &str, vertex: &VertexSummary) -> Option<Rates> {
        let newest = self.newest()?;
        let stats = |sample: &Sample| {
            let details = sample.details.get(job)?;
            details.job.vertices.iter().find(|found| found.id == vertex.id).map(|found| found.metrics)
        };
        let (first, before) = self.0.iter().find_map(|sample| Some((sample, stats(sample)?)))?;
        let between = newest.at.saturating_duration_since(first.at);
        (!between.is_zero()).then(|| rates(&before, &vertex.metrics, vertex.parallelism, between))
    }
}

fn rates(before: &IoFigures, now: &IoFigures, parallelism: u32, between: Duration) -> Rates {
    let seconds = between.as_secs_f64();
    let rate = |before: u64, now: u64| now.saturating_sub(before) as f64 / seconds;
    let share = |ms: f64| (ms / (seconds * 1_000.0 * f64::from(parallelism.max(1)))).clamp(0.0, 1.0);
    let backpressured = now.accumulated_backpressured_time.saturating_sub(before.accumulated_backpressured_time);
    Rates {
        busy: share(now.accumulated_busy_time - before.accumulated_busy_time),
        backpressured: share(backpressured as f64),
        records_in: rate(before.read_records, now.read_records),
        records_out: rate(before.write_records, now.write_records),
        bytes_out: rate(before.write_bytes, now.write_bytes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_of_the_time_between_and_of_all_subtasks() {
        let before = IoFigures { read_records: 1_000, accumulated_busy_time: 500.0, ..IoFigures::default() };
        let now = IoFigures {
            read_records: 5_000,
            write_bytes: 800,
            accumulated_busy_time: 4_500.0,
            accumulated_backpressured_time: 9_000,
            ..IoFigures::default()
        };
        let found = rates(&before, &now, 4, Duration::from_secs(2));
        let expected = Rates { busy: 0.5, backpressured: 1.0, records_in: 2_000.0, records_out: 0.0, bytes_out: 400.0 };
        assert_eq!(found, expected);
        // The task was restarted.
        assert_eq!(rates(&now, &before, 4, Duration::from_secs(2)), Rates::default());
    }
}
