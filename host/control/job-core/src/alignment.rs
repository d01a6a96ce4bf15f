//! Watermark alignment: sources wait if they are too far ahead of others in their group.
//!
//! Invariant: a group sends its limits at most once per update interval. It sends them only if they have changed or a
//! task has not received them.

use std::collections::BTreeMap;

use millrace_graph::{JobGraph, WatermarkAlignment};
use millrace_protocol::{TaskOrder, WatermarkLimit};
use millrace_types::{AttemptId, ExecutionState, NodeId, Timestamp};

use crate::dropped::DropReason;
use crate::event::Command;
use crate::job::Job;
use crate::task::Task;

#[derive(Debug)]
struct Member {
    vertex: usize,
    node: NodeId,
    drift_ms: u64,
}

#[derive(Debug)]
struct Group {
    members: Vec<Member>,
    interval_ms: u64,
    /// Watermarks that tasks have reported, by node and subtask, each with its attempt.
    reached: BTreeMap<(NodeId, u32), (AttemptId, i64)>,
    /// The group's minimum watermark when limits were last sent.
    last_sent: Option<i64>,
    /// Whether a task has not received the current limit.
    owes: bool,
    next_at: Timestamp,
}

impl Group {
    fn least(&self) -> Option<i64> {
        self.reached.values().map(|(_, watermark)| *watermark).min()
    }

    fn has_changed(&self) -> bool {
        !self.reached.is_empty() && (self.owes || self.least() != self.last_sent)
    }

    fn send_limits(&mut self, job: &Job, out: &mut Vec<Command>) {
        let Some(least) = self.least() else { return };
        self.last_sent = Some(least);
        self.owes = false;
        self.next_at = job.now.plus_ms(self.interval_ms);
        for member in &self.members {
            let watermark_max = least.saturating_add_unsigned(member.drift_ms);
            let limit = WatermarkLimit { node: member.node, watermark_max };
            for subtask in 0..job.spec.graph.vertices[member.vertex].parallelism {
                let task = Task { vertex: member.vertex, subtask };
                let view = job.subtask(task);
                if view.state.is_terminal() || view.state == ExecutionState::Canceling {
                    continue;
                }
                job.order(task, TaskOrder::LimitWatermark(limit), out);
            }
        }
    }
}

/// All alignment groups of a job.
#[derive(Debug)]
pub(crate) struct WatermarkGroups(Vec<Group>);

impl WatermarkGroups {
    pub fn of(graph: &JobGraph) -> Self {
        let mut groups: BTreeMap<&str, Group> = BTreeMap::new();
        for (vertex, job_vertex) in graph.vertices.iter().enumerate() {
            for (node, stream_node) in &job_vertex.nodes {
                let Some(WatermarkAlignment { group, max_drift_ms, update_interval_ms }) = &stream_node.alignment
                else {
                    continue;
                };
                let found = groups.entry(group).or_insert_with(|| Group {
                    members: Vec::new(),
                    interval_ms: *update_interval_ms,
                    reached: BTreeMap::new(),
                    last_sent: None,
                    owes: false,
                    next_at: Timestamp::default(),
                });
                found.interval_ms = found.interval_ms.min(*update_interval_ms);
                found.members.push(Member { vertex, node: *node, drift_ms: *max_drift_ms });
            }
        }
        Self(groups.into_values().collect())
    }

    /// Returns when limits have to be sent next.
    pub fn deadline(&self) -> Option<Timestamp> {
        self.0.iter().filter(|group| group.has_changed()).map(|group| group.next_at).min()
    }

    /// Records the watermark that a task has reached.
    ///
    /// # Errors
    /// The attempt is not live, or its node is in no group.
    pub fn reached(&mut self, job: &Job, attempt: &AttemptId, node: NodeId, watermark: i64) -> Result<(), DropReason> {
        let task = job.live_task(attempt)?;
        let is_member = |member: &Member| (member.vertex, member.node) == (task.vertex, node);
        let group = self.0.iter_mut().find(|group| group.members.iter().any(is_member));
        let group = group.ok_or(DropReason::UnknownTask)?;
        let known = group.reached.insert((node, task.subtask), (*attempt, watermark));
        group.owes |= known.is_none_or(|(known, _)| known != *attempt);
        Ok(())
    }

    /// Sends limits that have changed, once the update interval has passed.
    pub fn send_limits(&mut self, job: &Job, out: &mut Vec<Command>) {
        for group in &mut self.0 {
            // Tasks that have ended no longer hold others back.
            group.reached.retain(|_, (attempt, _)| job.live_task(attempt).is_ok());
            if group.has_changed() && group.next_at <= job.now {
                group.send_limits(job, out);
            }
        }
    }
}
