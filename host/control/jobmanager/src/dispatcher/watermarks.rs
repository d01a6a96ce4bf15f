//! Tells users which input holds back the watermark of a running job.

use std::collections::BTreeSet;
use std::sync::Arc;

use millrace_graph::{HoldUp, OperatorSubtask, Watermarks};
use millrace_job_core::JobView;
use millrace_protocol::{OperatorCounter, OperatorDetail};
use millrace_types::{
    AttemptId, EventTime, JobStatus, MAX_EVENT_TIME, MIN_EVENT_TIME, Timestamp, Warning, WarningCode,
};

use crate::clock;
use crate::dispatcher::TenantDispatcher;
use crate::job::starved_timers::{source_without_watermarks, starved_timers};
use crate::monitoring::stats::ClusterStats;

/// A watermark counts as stuck when it has not advanced for this long.
const STUCK_AFTER_MS: u64 = 10_000;

impl TenantDispatcher {
    /// Returns the warning about a running job whose watermark does not advance.
    pub async fn watermark_warning(&self, view: &JobView) -> Option<Warning> {
        if let Some(starved) = self.starved_timers_warning(view).await {
            return Some(WarningCode::NoWatermarks.warning(starved));
        }
        Some(WarningCode::StuckWatermark.warning(self.waits_for_watermark(view).await?))
    }

    /// Explains the first stuck watermark that an operator of a running job waits for.
    pub async fn waits_for_watermark(&self, view: &JobView) -> Option<String> {
        let stats = self.stats_of_settled(view).await?;
        let job = RunningJob { view, stats: &stats };
        job.explain(*job.stuck().first()?)
    }

    /// Warns about the first operator of a running job whose event-time timers or windows no watermark can fire.
    pub async fn starved_timers_warning(&self, view: &JobView) -> Option<String> {
        let stats = self.stats_of_settled(view).await?;
        let job = RunningJob { view, stats: &stats };

        // All subtasks of an operator have the same generators.
        let mut checked = BTreeSet::new();
        for waiting in job.stuck().into_iter().filter(|waiting| checked.insert(waiting.node)) {
            if let Some(source) = source_without_watermarks(&view.graph, waiting.node) {
                return Some(starved_timers(&view.graph.operator(waiting)?.name, source));
            }
        }
        None
    }

    /// Returns the cluster's metrics, if a job has run for long enough to have a stuck watermark.
    async fn stats_of_settled(&self, view: &JobView) -> Option<Arc<ClusterStats>> {
        let running_since = *view.timestamps.get(&JobStatus::Running)?;
        if view.status != JobStatus::Running || clock::now().since_ms(running_since) < STUCK_AFTER_MS {
            return None;
        }

        Some(self.services.monitoring.stats.recent().await)
    }
}

struct RunningJob<'a> {
    view: &'a JobView,
    stats: &'a ClusterStats,
}

impl RunningJob<'_> {
    /// Returns the metrics of a subtask, unless it has ended.
    fn detail(&self, of: OperatorSubtask) -> Option<&OperatorDetail> {
        let task = self.view.vertices.get(of.vertex)?.subtasks.get(of.subtask as usize)?;
        if task.state.is_terminal() {
            return None;
        }

        let vertex = self.view.graph.vertices.get(of.vertex)?.id;
        let attempt = AttemptId { job: self.view.job, vertex, subtask: of.subtask, attempt: task.attempt };
        self.stats.task(attempt)?.operator(of.node)
    }

    fn watermarks(&self, of: OperatorSubtask) -> Option<Watermarks> {
        let detail = self.detail(of)?;
        let is_idle = detail.watermark_status.is_idle;
        Some(Watermarks { input: detail.input_watermark, output: detail.output_watermark, is_idle })
    }

    /// Returns the subtasks that wait for a stuck watermark, from the sources to the sinks.
    fn stuck(&self) -> Vec<OperatorSubtask> {
        let mut stuck = Vec::new();
        for (vertex, chain) in self.view.graph.vertices.iter().enumerate() {
            for (id, node) in &chain.nodes {
                for subtask in 0..chain.parallelism {
                    let candidate = OperatorSubtask { vertex, node: *id, subtask };
                    if self.detail(candidate).is_some_and(|detail| is_stuck(detail, node.needs_watermarks())) {
                        stuck.push(candidate);
                    }
                }
            }
        }
        stuck
    }

    fn explain(&self, waiting: OperatorSubtask) -> Option<String> {
        let graph = &self.view.graph;
        let (culprit, hold_up) = graph.watermark_hold_up(waiting, |of| self.watermarks(of))?;
        let name = &graph.operator(culprit)?.name;
        let cause = match hold_up {
            HoldUp::NoGenerator => {
                format!("the source \"{name}\" has no watermarks. Assign timestamps and watermarks after it")
            }
            HoldUp::SlowestGenerator => format!(
                "{} holds it back. Send newer records there, or set an idle timeout if other inputs are ahead",
                self.input_name(culprit)?
            ),
            HoldUp::AllIdle => format!(
                "all its inputs are idle, including {}. Only newer records advance event time",
                self.input_name(culprit)?
            ),
            HoldUp::Backlog => format!(
                "subtask {} of \"{name}\" is still processing earlier records. Check the job for backpressure",
                culprit.subtask
            ),
        };

        let position = position(self.detail(waiting)?.input_watermark);
        Some(format!("the watermark of \"{}\" {position}: {cause}", graph.operator(waiting)?.name))
    }

    /// Names a watermark generator by the source in its chain, if there is one, since generators rarely have names.
    fn input_name(&self, generator: OperatorSubtask) -> Option<String> {
        let chain = self.view.graph.vertices.get(generator.vertex)?;
        let subtask = generator.subtask;
        let Some((id, source)) = chain.nodes.iter().find(|(_, node)| node.kind.is_source()) else {
            return Some(format!("\"{}\" (subtask {subtask})", chain.name));
        };

        let status = &self.detail(OperatorSubtask { node: *id, ..generator })?.watermark_status;
        let part = status.slowest_split.clone().unwrap_or_else(|| format!("subtask {subtask}"));
        Some(format!("the source \"{}\" ({part})", source.name))
    }
}

fn is_stuck(detail: &OperatorDetail, needs_watermarks: bool) -> bool {
    let status = &detail.watermark_status;
    // Windows may keep their timers in the guest, where the host does not see them.
    let has_windows = needs_watermarks && detail.counts.total(OperatorCounter::RecordsIn) > 0;
    let is_waiting = (has_windows || status.awaits_timer) && detail.input_watermark < MAX_EVENT_TIME;
    is_waiting && status.unchanged_ms >= STUCK_AFTER_MS
}

fn position(watermark: EventTime) -> String {
    if watermark == MIN_EVENT_TIME {
        return "has not started".to_owned();
    }

    let time = u64::try_from(watermark).map_or_else(|_| format!("{watermark} ms"), |ms| Timestamp(ms).rfc3339());
    format!("is stuck at {time}")
}
