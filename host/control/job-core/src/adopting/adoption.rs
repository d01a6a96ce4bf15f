//! Reports of TaskManagers about a job whose tasks are being taken over.

use std::collections::{BTreeMap, BTreeSet};

use millrace_graph::SlotSharing;
use millrace_protocol::{SplitRequest, TaskPresence, TaskReport};
use millrace_types::{AllocationId, AttemptId, ExecutionState, SlotId, TaskManagerId, Timestamp};

use crate::deployment::Places;
use crate::task::Task;

/// A reported task.
#[derive(Debug)]
pub(super) struct Found {
    pub task_manager: TaskManagerId,
    pub slot: SlotId,
    pub presence: TaskPresence,
}

/// Reports received so far.
#[derive(Debug)]
pub(crate) struct Adoption {
    /// Time at which the takeover stops waiting for missing reports.
    pub until: Timestamp,
    pub(super) tasks: BTreeMap<Task, Found>,
    /// Parallelism that each vertex runs at.
    pub(super) parallelism: BTreeMap<usize, u32>,
    /// All reported slots of the job.
    pub(super) slots: BTreeSet<(SlotId, AllocationId)>,
}

/// Reason why a job is restarted instead of adopted.
pub(super) type Refusal = String;

impl Adoption {
    pub(super) fn find(&mut self, attempt: &AttemptId) -> Option<&mut Found> {
        self.tasks.values_mut().find(|found| found.presence.attempt == *attempt)
    }

    /// Applies a later status report to a task that is already known.
    pub(super) fn note_report(&mut self, report: &TaskReport) -> Result<(), Refusal> {
        let Some(found) = self.find(&report.attempt) else { return Ok(()) };
        let task = &mut found.presence;
        match report.state {
            ExecutionState::Failed | ExecutionState::Canceled => {
                let why = report.failure.as_ref().map_or("it was cancelled", |failure| &failure.message);
                return Err(format!(
                    "task {} of vertex {} has ended: {why}",
                    task.attempt.subtask + 1,
                    task.attempt.vertex
                ));
            }
            ExecutionState::Initializing | ExecutionState::Running | ExecutionState::Finished
                if !task.state.is_terminal() =>
            {
                task.state = report.state;
                task.timestamps.insert(report.state, report.at);
                task.stats = report.stats;
                task.accumulators.clone_from(&report.accumulators);
            }
            _ => {}
        }
        Ok(())
    }

    /// Records a reader's request for splits, which is answered once the task is adopted.
    pub(super) fn note_request(&mut self, request: &SplitRequest) -> Result<(), Refusal> {
        if let Some(reader) = self.find(&request.attempt).and_then(|found| found.presence.reader.as_mut()) {
            // A reader repeats a lookahead that gets no answer.
            reader.requested |= request.lookahead.is_none();
            let known: BTreeSet<_> = reader.finished.iter().copied().collect();
            reader.finished.extend(request.finished.iter().filter(|id| !known.contains(id)));
        }
        Ok(())
    }

    /// Maps each shared slot to a physical slot. The running tasks of a shared slot must all be in one physical slot,
    /// which no other shared slot uses. Finished tasks are exempt: their slots may have been lost or reassigned.
    pub(super) fn assigned_slots(&self, sharing: &SlotSharing) -> Result<Places, Refusal> {
        let mut slots = Places::new();
        let mut shared_by = BTreeMap::new();
        let has_ended = |found: &Found| found.presence.state.is_terminal();
        let place = |(task, found): (&Task, &Found)| {
            let shared = sharing.slot_of(task.vertex, task.subtask);
            (shared, (found.slot.clone(), found.presence.allocation))
        };
        for (shared, slot) in self.tasks.iter().filter(|(_, found)| !has_ended(found)).map(place) {
            if *shared_by.entry(slot.clone()).or_insert(shared) != shared
                || *slots.entry(shared).or_insert(slot.clone()) != slot
            {
                return Err("the placement of its tasks violates its slot sharing".to_owned());
            }
        }
        for (shared, slot) in self.tasks.iter().filter(|(_, found)| has_ended(found)).map(place) {
            if !shared_by.contains_key(&slot) && !slots.contains_key(&shared) {
                shared_by.insert(slot.clone(), shared);
                slots.insert(shared, slot);
            }
        }
        Ok(slots)
    }
}
