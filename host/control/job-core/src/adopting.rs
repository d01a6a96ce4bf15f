//! RECONCILING: a new leader takes over a job from an earlier leader. The new leader adopts the running tasks if it can
//! prove that no data is lost or duplicated. Otherwise the job restarts from its newest checkpoint.
//!
//! Either all tasks are adopted or none, and only if
//! - every subtask of every vertex is reported exactly once, running or finished, under the last recorded attempt
//!   number. There are no other attempts, since no number is used before it is recorded. Only a region that had
//!   finished before the newest checkpoint needs no reports: its slots may be gone;
//! - every task started from the newest checkpoint or has acknowledged it: its state, its transactions and its source
//!   positions then continue from that checkpoint, and not from an aborted one;
//! - the splits that the readers received match the known splits, and the remaining splits can still be assigned;
//! - no task was told to stop or to drain, and no rows were on their way to the old leader's clients.
//!
//! Checkpoints in progress are lost: no leader will complete them, and their ids are not used again.

pub(crate) mod adoption;
mod claim;

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_graph::SlotSharing;
use millrace_protocol::{Presence, TaskPresence};
use millrace_types::{AllocationId, AttemptId, ExecutionState, JobStatus, SlotId, Takeover};

use crate::core::JobCore;
use crate::counted::counted;
use crate::event::{Command, Input};
use crate::phase::Phase;
use crate::spec::AdoptionOptions;
use crate::split_assigner::SplitAssigner;
use crate::task::Task;
use adoption::{Adoption, Found, Refusal};

impl JobCore {
    /// Waits for reports of the tasks that an earlier leader deployed.
    pub(crate) fn begin_adoption(&mut self, options: AdoptionOptions, out: &mut Vec<Command>) {
        self.job.view.enter(JobStatus::Reconciling, self.job.now);
        let until = self.job.now.plus_ms(options.timeout_ms);
        let (tasks, parallelism, slots) = Default::default();
        self.change_phase(Phase::Adopting(Adoption { until, tasks, parallelism, slots }));
        self.find_splits(out);
    }

    /// Restores each source's splits from the newest checkpoint. Lists the splits that the checkpoint cannot provide.
    fn find_splits(&mut self, out: &mut Vec<Command>) {
        let newest = self.coordinator.ladder().next_back().map(|kept| Arc::clone(&kept.stored.checkpoint));
        for (_, node, source) in Arc::clone(&self.job.spec.graph).sources() {
            let known = newest.as_ref().and_then(|newest| newest.operators.get(&source.uid)?.source.as_ref());
            match known {
                Some(state) => self.sources.set(&mut self.job, node, SplitAssigner::restore(state, &[])),
                None => self.sources.list(&mut self.job, node, out),
            }
        }
    }

    /// Handles an input during adoption. Returns the input if the caller should handle it as usual.
    pub(crate) fn step_adoption(&mut self, input: Input, out: &mut Vec<Command>) -> Option<Input> {
        let Phase::Adopting(adoption) = &mut self.job.phase else { return Some(input) };
        let outcome = match input {
            Input::Present(presence) => self.note_presence(*presence),
            Input::TaskReported(report) => adoption.note_report(&report),
            Input::SplitRequested(request) => adoption.note_request(&request),
            Input::AwaitingCheckpoint { attempt } => {
                adoption.find(&attempt).into_iter().for_each(|found| found.presence.awaits_checkpoint = true);
                Ok(())
            }
            Input::CaughtUp { attempt } => {
                adoption.find(&attempt).into_iter().for_each(|found| found.presence.is_catching_up = false);
                Ok(())
            }
            Input::TaskManagerLost { task_manager, reason } => {
                adoption.slots.retain(|(slot, _)| slot.task_manager != task_manager);
                let lost = adoption.tasks.values().any(|found| found.task_manager == task_manager);
                if lost { Err(format!("TaskManager {task_manager} was lost: {reason}")) } else { Ok(()) }
            }
            Input::SlotsLost(allocations) => {
                adoption.slots.retain(|(_, allocation)| !allocations.contains(allocation));
                let used = |found: &Found| allocations.contains(&found.presence.allocation);
                if adoption.tasks.values().any(used) { Err("slots of its tasks were lost".to_owned()) } else { Ok(()) }
            }
            Input::SplitsEnumerated { node, enumeration, result } => {
                let is_asked = self.sources.is_asked(node, enumeration);
                match result.and_then(SplitAssigner::new) {
                    _ if !is_asked => Ok(()),
                    Ok(assigner) => {
                        self.sources.set(&mut self.job, node, assigner);
                        Ok(())
                    }
                    Err(failure) => Err(format!("the splits of a source cannot be listed: {}", failure.message)),
                }
            }
            Input::CancelRequested => {
                self.refuse_adoption("it was cancelled", out);
                return Some(Input::CancelRequested);
            }
            Input::DeadlineReached => self.adoption_deadline(),
            // Ignored: tasks report these again after they are adopted.
            Input::StatsUpdated(_) | Input::WatermarkReached { .. } => Ok(()),
            // An adopted job assumes that it has pending output.
            Input::OutputPending { .. } => Ok(()),
            other => return Some(other),
        };
        let adopted = outcome.and_then(|()| self.adopt_if_complete(out));
        if let Err(reason) = adopted {
            self.refuse_adoption(&reason, out);
        }
        None
    }

    /// Records the tasks and slots that a TaskManager reports.
    fn note_presence(&mut self, presence: Presence) -> Result<(), Refusal> {
        let Phase::Adopting(adoption) = &mut self.job.phase else { return Ok(()) };
        let slots: BTreeMap<AllocationId, SlotId> =
            presence.slots.iter().map(|(slot, allocation)| (*allocation, slot.clone())).collect();
        adoption.slots.extend(presence.slots);
        for task in presence.tasks {
            let Some(place) = self.place_of(&task)? else { continue };
            self.admissible(place, &task)?;
            let name = self.adopted_name(place);
            let slot = slots.get(&task.allocation).cloned();
            let slot = slot.ok_or_else(|| format!("{name} runs in a slot that its TaskManager does not report"))?;
            let Phase::Adopting(adoption) = &mut self.job.phase else { return Ok(()) };
            if *adoption.parallelism.entry(place.vertex).or_insert(task.parallelism) != task.parallelism {
                return Err(format!("the subtasks of {name} report different parallelisms"));
            }
            let found = Found { task_manager: presence.task_manager.clone(), slot, presence: task };
            if let Some(other) = adoption.tasks.insert(place, found)
                && other.task_manager != presence.task_manager
            {
                return Err(format!("{name} runs on two TaskManagers under one attempt number"));
            }
        }
        Ok(())
    }

    /// Returns the task of an attempt, or `None` if the attempt is older than the current one.
    fn place_of(&self, task: &TaskPresence) -> Result<Option<Task>, Refusal> {
        let AttemptId { job, vertex, subtask, attempt } = task.attempt;
        let position = self.job.vertex_positions.get(&vertex).filter(|_| job == self.job.spec.job);
        let position =
            *position.ok_or_else(|| format!("a task is running for vertex {vertex}, which is not in the job"))?;
        let recorded = self.attempts.recorded.get(position).copied();
        let place = Task { vertex: position, subtask };
        let vertex = &self.job.spec.graph.vertices[position];
        if task.parallelism > vertex.max_parallelism {
            return Err(format!("{} cannot have {}", vertex.name, counted(task.parallelism, "subtask")));
        }
        match recorded {
            Some(recorded) if attempt == recorded && subtask < task.parallelism => Ok(Some(place)),
            Some(recorded) if attempt < recorded => Ok(None),
            _ => Err(format!(
                "{} runs under an attempt number that was not recorded: {attempt}",
                self.adopted_name(place)
            )),
        }
    }

    /// Checks the conditions for adoption that concern a single task.
    fn admissible(&self, place: Task, task: &TaskPresence) -> Result<(), Refusal> {
        let name = self.adopted_name(place);
        match task.state {
            ExecutionState::Failed => {
                let why = task.failure.as_ref().map_or("for an unknown reason", |failure| &failure.message);
                return Err(format!("{name} has failed: {why}"));
            }
            ExecutionState::Canceling | ExecutionState::Canceled => return Err(format!("{name} was being cancelled")),
            _ => {}
        }
        if task.collects {
            return Err(format!("{name} has a collect sink, whose rows were in flight to the old leader"));
        }
        if task.code_in_doubt {
            return Err(format!("{name} was told to prepare an upgrade, and may be running the new code"));
        }
        if task.reader.as_ref().is_some_and(|reader| reader.drained) {
            return Err(format!("{name} was told to stop or drain"));
        }
        let newest = self.coordinator.ladder().next_back();
        let id = newest.map(|kept| kept.id());
        // The adaptive scheduler may run the job with fewer subtasks than its graph has.
        let vertex = &self.job.spec.graph.vertices[place.vertex];
        let had_finished =
            newest.is_some_and(|kept| kept.stored.checkpoint.was_finished(vertex, task.parallelism, place.subtask));
        // The report may omit the checkpoint. But none completes without a task that runs before and after it.
        let acknowledged = task.acknowledged.first().zip(task.acknowledged.last());
        let has_acknowledged = acknowledged.zip(id).is_some_and(|((first, last), id)| (*first..=*last).contains(&id));
        let continues_from = task.restored_from == id || has_acknowledged;
        if !continues_from && !had_finished {
            let newest = id.map_or("no checkpoint".to_owned(), |id| format!("checkpoint {id}"));
            return Err(format!("{name} does not continue from {newest}, the latest checkpoint"));
        }
        Ok(())
    }

    fn adopted_name(&self, task: Task) -> String {
        format!("task {} of {}", u64::from(task.subtask) + 1, self.job.spec.graph.vertices[task.vertex].name)
    }

    fn adoption_deadline(&self) -> Result<(), Refusal> {
        match &self.job.phase {
            Phase::Adopting(adoption) if adoption.until <= self.job.now => {
                let vertices = self.job.spec.graph.vertices.iter().enumerate();
                let expected: u32 = vertices
                    .map(|(at, vertex)| adoption.parallelism.get(&at).copied().unwrap_or(vertex.parallelism))
                    .sum();
                let found = adoption.tasks.len();
                Err(format!(
                    "{found} of its {} reported in time{}",
                    if expected == 1 { "1 task was".to_owned() } else { format!("{expected} tasks were") },
                    if self.sources.are_listed() { "" } else { ", and not all splits could be listed" }
                ))
            }
            _ => Ok(()),
        }
    }

    /// Adopts the tasks once all of them are reported and all splits are listed.
    fn adopt_if_complete(&mut self, out: &mut Vec<Command>) -> Result<(), Refusal> {
        let Phase::Adopting(adoption) = &self.job.phase else { return Ok(()) };
        let mut parallelism = BTreeMap::new();
        for (at, vertex) in self.job.spec.graph.vertices.iter().enumerate() {
            let reported = adoption.parallelism.get(&at).copied();
            let is_whole =
                |count: &u32| (0..*count).all(|subtask| adoption.tasks.contains_key(&Task { vertex: at, subtask }));
            let if_finished = || self.region_had_finished(at).then_some(reported.unwrap_or(vertex.parallelism));
            let Some(count) = reported.filter(is_whole).or_else(if_finished) else { return Ok(()) };
            parallelism.insert(at, count);
        }
        if !self.sources.are_listed() || adoption.tasks.is_empty() {
            return Ok(());
        }
        let graph = self.adopted_graph(&parallelism)?;
        let slots = adoption.assigned_slots(&SlotSharing::of(&graph))?;
        let splits = self.adopted_splits(adoption)?;
        self.restored_by_region(adoption)?;
        let Phase::Adopting(adoption) = self.change_phase(Phase::Running) else { return Ok(()) };
        self.adopt(adoption, graph, slots, splits, out);
        Ok(())
    }

    /// Returns whether all tasks of a vertex's region had finished, commits included, before the job's newest checkpoint.
    fn region_had_finished(&self, vertex: usize) -> bool {
        let Some(newest) = self.coordinator.retained.last().map(|kept| &kept.stored.checkpoint) else { return false };
        self.job.regions.vertices(self.job.regions.of_vertex(vertex)).iter().all(|at| {
            let vertex = &self.job.spec.graph.vertices[*at];
            let has_finished = |uid: &String| newest.operators.get(uid).is_some_and(|state| state.is_finished());
            // A task that takes part in a checkpoint may still have to commit it.
            !newest.stats.contains_key(&vertex.id) && vertex.nodes.iter().all(|(_, node)| has_finished(&node.uid))
        })
    }

    /// Stops everything that earlier leaders deployed, and restarts the job from its newest checkpoint.
    fn refuse_adoption(&mut self, reason: &str, out: &mut Vec<Command>) {
        let Phase::Adopting(adoption) = self.change_phase(Phase::Initializing) else { return };
        self.note_takeover(false, reason, out);
        if !adoption.slots.is_empty() {
            out.push(Command::ReleaseSlots { slots: adoption.slots.into_iter().collect() });
        }
        self.sources.forget();
        self.begin(out);
    }

    fn note_takeover(&mut self, adopted: bool, reason: &str, out: &mut Vec<Command>) {
        let Some(options) = self.job.spec.adoption else { return };
        let takeover = Takeover { epoch: options.epoch, at: self.job.now, adopted, reason: reason.into() };
        takeover.clone().remember(&mut self.job.view.takeovers);
        out.push(Command::RecordTakeover { takeover });
    }

    /// Releases slots that a TaskManager reports outside of an adoption, unless the job holds them.
    pub(crate) fn present_too_late(&mut self, presence: Presence, out: &mut Vec<Command>) {
        let strays = presence.slots.into_iter().filter(|(_, allocation)| !self.slots.holds(*allocation));
        let slots: Vec<_> = strays.collect();
        if !slots.is_empty() {
            out.push(Command::ReleaseSlots { slots });
        }
    }
}
