//! Converts values of tasks to Flink's statistics.

use std::collections::BTreeMap;

use millrace_job_core::{SubtaskView, VertexView};
use millrace_protocol::TaskStats;
use millrace_rest_api::{Aggregate, IoFigures, VertexFigures};
use millrace_types::{ExecutionState, TaskManagerId, Timestamp};

/// Returns a time in milliseconds; -1, as in Flink, if there is none.
pub(crate) fn time_or_minus_one(time: Option<Timestamp>) -> i64 {
    time.map_or(-1, millis)
}

pub(crate) fn millis(time: Timestamp) -> i64 {
    i64::try_from(time.0).unwrap_or(i64::MAX)
}

/// Returns the time from start to end, or until now, in milliseconds; -1 without a start.
pub(crate) fn duration(start: Option<Timestamp>, end: Option<Timestamp>, now: Timestamp) -> i64 {
    start.map_or(-1, |start| i64::try_from(end.unwrap_or(now).since_ms(start)).unwrap_or(i64::MAX))
}

/// Returns the input and output of tasks. For running tasks, the values are from their last report.
pub(crate) fn io_stats(stats: &TaskStats, complete: bool) -> IoFigures {
    IoFigures {
        read_bytes: stats.bytes_in,
        read_bytes_complete: complete,
        write_bytes: stats.bytes_out,
        write_bytes_complete: complete,
        read_records: stats.records_in,
        read_records_complete: complete,
        write_records: stats.records_out,
        write_records_complete: complete,
        accumulated_backpressured_time: stats.backpressured_ms,
        accumulated_idle_time: stats.idle_ms,
        accumulated_busy_time: stats.busy_ms as f64,
    }
}

/// Returns whether the values of a vertex are complete: every subtask is running or has ended.
pub(crate) fn is_complete(vertex: &VertexView) -> bool {
    vertex.subtasks.iter().all(|subtask| subtask.state == ExecutionState::Running || subtask.state.is_terminal())
}

/// Returns statistics over subtasks, and over the time that they spent in each state.
pub(crate) fn aggregated(subtasks: &[SubtaskView], now: Timestamp) -> VertexFigures {
    type Figure = (&'static str, fn(&TaskStats) -> u64);
    const FIGURES: [Figure; 7] = [
        ("read-bytes", |stats| stats.bytes_in),
        ("write-bytes", |stats| stats.bytes_out),
        ("read-records", |stats| stats.records_in),
        ("write-records", |stats| stats.records_out),
        ("accumulated-backpressured-time", |stats| stats.backpressured_ms),
        ("accumulated-idle-time", |stats| stats.idle_ms),
        ("accumulated-busy-time", |stats| stats.busy_ms),
    ];
    let metric = |(name, of): &Figure| {
        let values = subtasks.iter().map(|subtask| of(&subtask.stats)).collect();
        (String::from(*name), aggregate(values))
    };
    let mut durations = BTreeMap::<String, Vec<u64>>::new();
    for subtask in subtasks {
        for (state, ms) in subtask.state_durations_ms(now) {
            durations.entry(state.as_str().to_owned()).or_default().push(ms);
        }
    }
    VertexFigures {
        metrics: FIGURES.iter().map(metric).collect(),
        status_duration: durations.into_iter().map(|(state, values)| (state, aggregate(values))).collect(),
    }
}

/// Computes statistics with nearest-rank percentiles, as Flink's histograms do for few values.
fn aggregate(mut values: Vec<u64>) -> Aggregate {
    values.sort_unstable();
    let signed = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
    let rank = |percent: usize| {
        let at = (values.len() * percent).div_ceil(100).clamp(1, values.len().max(1)) - 1;
        values.get(at).copied().map_or(0, signed)
    };
    let sum = values.iter().fold(0u64, |sum, value| sum.saturating_add(*value));
    let count = (values.len() as u64).max(1);
    Aggregate {
        p25: rank(25),
        min: values.first().copied().map_or(0, signed),
        avg: signed(sum / count),
        median: rank(50),
        max: values.last().copied().map_or(0, signed),
        sum: signed(sum),
        p95: rank(95),
        p75: rank(75),
    }
}

/// Returns the TaskManager of a subtask, in Flink's format.
pub(crate) fn endpoint(task_manager: Option<&TaskManagerId>) -> String {
    task_manager.map_or_else(|| "(unassigned)".to_owned(), ToString::to_string)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statistics_are_those_of_the_values() {
        let of = aggregate(vec![40, 10, 30, 20]);
        assert_eq!((of.min, of.p25, of.median, of.p75, of.p95, of.max), (10, 10, 20, 30, 40, 40));
        assert_eq!((of.sum, of.avg), (100, 25));
        assert_eq!(aggregate(Vec::new()).max, 0);
    }
}
