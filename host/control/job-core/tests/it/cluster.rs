//! A JobMaster, a ResourceManager, and obedient TaskManagers with two slots each: the pure cores, connected as the
//! shells connect them, message by message.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use millrace_graph::JobGraph;
use millrace_job_core::{AdaptiveOptions, Command, Input, JobCore, JobSpec, RestartStrategy};
use millrace_protocol::{Draining, TaskManagerRegistration, TaskOrder, TaskReport, TaskStats};
use millrace_resource_core as resources;
use millrace_resource_core::{ResourceCore, ResourceOptions};
use millrace_types::{
    AllocationId, AttemptId, ExecutionState, Failure, JobStatus, LeaderEpoch, SlotId, TaskManagerId, TenantId,
    Timestamp,
};

use crate::checkpoints::ack;
use crate::graphs::{JOB, spec};
use crate::harness::tm;

enum Message {
    Job(Input),
    Manager(resources::Input),
}

pub struct Cluster {
    pub job: JobCore,
    pub manager: ResourceCore,
    /// Whether the job accepts fewer slots than it requests.
    partly: bool,
    pub now: Timestamp,
    /// All commands that the job has issued.
    pub commands: Vec<Command>,
    /// Slots that TaskManagers have granted.
    pub granted: BTreeMap<AllocationId, SlotId>,
    /// Running tasks, with their slots.
    pub running: BTreeMap<AttemptId, SlotId>,
    /// Operators that were ever deployed into each slot.
    pub deployed: BTreeMap<SlotId, BTreeSet<String>>,
    /// Whether the metadata of checkpoints cannot be written.
    pub is_storage_broken: bool,
    alive: BTreeSet<TaskManagerId>,
    messages: VecDeque<Message>,
}

impl Cluster {
    pub fn new(graph: JobGraph, strategy: RestartStrategy, task_managers: &[&str]) -> Self {
        let mut spec = spec(graph);
        spec.options.restart_strategy = strategy;
        Self::of(spec, task_managers)
    }

    /// Creates the same cluster with the adaptive scheduler.
    pub fn adaptive(
        graph: JobGraph,
        strategy: RestartStrategy,
        adaptive: AdaptiveOptions,
        task_managers: &[&str],
    ) -> Self {
        let mut spec = spec(graph);
        spec.options.restart_strategy = strategy;
        spec.options.adaptive = Some(adaptive);
        Self::of(spec, task_managers)
    }

    pub fn of(spec: JobSpec, task_managers: &[&str]) -> Self {
        let mut cluster = Self {
            partly: spec.options.adaptive.is_some(),
            job: JobCore::new(spec, Timestamp(0)),
            manager: ResourceCore::new(ResourceOptions::default(), LeaderEpoch(1), 1),
            now: Timestamp(0),
            commands: Vec::new(),
            granted: BTreeMap::new(),
            running: BTreeMap::new(),
            deployed: BTreeMap::new(),
            is_storage_broken: false,
            alive: BTreeSet::new(),
            messages: VecDeque::new(),
        };
        task_managers.iter().for_each(|name| cluster.register(name));
        cluster
    }

    pub fn register(&mut self, name: &str) {
        self.register_at(name, None);
    }

    /// Adds a TaskManager that accepts records at an address.
    pub fn register_at(&mut self, name: &str, address: Option<&str>) {
        self.alive.insert(tm(name));
        let data_address = address.map(str::to_owned);
        let registration = TaskManagerRegistration {
            id: tm(name),
            slots: 2,
            data_address,
            cpu_cores: 2,
            memory_bytes: 0,
            allocated: vec![],
            named_job_slots: 0,
        };
        self.send_to_manager(resources::Input::Registered(registration));
    }

    /// Kills a TaskManager's process without anybody noticing: its slots and tasks are gone.
    pub fn die(&mut self, name: &str) {
        self.alive.remove(&tm(name));
        self.granted.retain(|_, slot| slot.task_manager != tm(name));
        self.running.retain(|_, slot| slot.task_manager != tm(name));
    }

    /// Kills a TaskManager's process, which closes its connection.
    pub fn kill(&mut self, name: &str) {
        self.die(name);
        let reason = "its connection was closed".to_owned();
        self.send_to_manager(resources::Input::TaskManagerLost { task_manager: tm(name), reason });
    }

    pub fn drain(&mut self, name: &str, draining: Draining) {
        self.send_to_manager(resources::Input::Draining { task_manager: tm(name), draining });
    }

    /// Lets all deployed tasks report that they run.
    pub fn run_all(&mut self) {
        for attempt in self.running.keys().copied().collect::<Vec<_>>() {
            self.report(attempt, ExecutionState::Running);
        }
    }

    pub fn send_to_job(&mut self, input: Input) {
        self.messages.push_back(Message::Job(input));
        self.deliver();
    }

    pub fn send_to_manager(&mut self, input: resources::Input) {
        self.messages.push_back(Message::Manager(input));
        self.deliver();
    }

    /// Advances the clock to the job's next deadline, which then passes.
    pub fn deadline(&mut self) {
        self.now = self.job.next_deadline().expect("there is a deadline");
        self.send_to_job(Input::DeadlineReached);
    }

    pub fn status(&self) -> JobStatus {
        self.job.view().status
    }

    /// Reports the state of a task.
    pub fn report(&mut self, attempt: AttemptId, state: ExecutionState) {
        if state.is_terminal() {
            self.running.remove(&attempt);
        }
        let failure = None;
        let stats = TaskStats::default();
        self.send_to_job(Input::TaskReported(TaskReport {
            suspects_record: false,
            has_uncommitted: false,
            final_notes: BTreeMap::new(),
            attempt,
            state,
            at: self.now,
            failure,
            stats,
            accumulators: Default::default(),
        }));
    }

    pub fn fail(&mut self, attempt: AttemptId, failure: Failure) {
        self.running.remove(&attempt);
        let state = ExecutionState::Failed;
        let stats = TaskStats::default();
        let report = TaskReport {
            suspects_record: false,
            has_uncommitted: false,
            final_notes: BTreeMap::new(),
            attempt,
            state,
            at: self.now,
            failure: Some(failure),
            stats,
            accumulators: Default::default(),
        };
        self.send_to_job(Input::TaskReported(report));
    }

    /// Finishes all running tasks.
    pub fn finish(&mut self) {
        for attempt in self.running.keys().copied().collect::<Vec<_>>() {
            self.report(attempt, ExecutionState::Finished);
        }
    }

    fn deliver(&mut self) {
        while let Some(message) = self.messages.pop_front() {
            match message {
                Message::Job(input) => {
                    let mut out = Vec::new();
                    self.job.step(self.now, input, &mut out);
                    self.commands.extend(out.iter().cloned());
                    out.into_iter().for_each(|command| self.job_command(command));
                }
                Message::Manager(input) => {
                    let mut out = Vec::new();
                    self.manager.step(self.now, input, &mut out);
                    out.into_iter().for_each(|command| self.manager_command(command));
                }
            }
        }
    }

    fn manager_command(&mut self, command: resources::Command) {
        use resources::Command as Ordered;
        match command {
            Ordered::RequestSlotFromTaskManager { request, .. } => {
                assert!(self.granted.insert(request.allocation, request.slot.clone()).is_none());
                self.queue_for_job(Input::SlotsOffered(vec![(request.slot, request.allocation)]));
            }
            Ordered::FreeSlot { allocation, .. } => {
                let Some(slot) = self.granted.remove(&allocation) else { return };
                self.queue_for_manager(resources::Input::SlotFreed { slot, allocation });
            }
            Ordered::NotifyShortage { needed, free, total, .. } => {
                self.queue_for_job(Input::SlotShortage { needed, free, total });
            }
            Ordered::NotifyTaskManagerLost { task_manager, reason, .. } => {
                self.queue_for_job(Input::TaskManagerLost { task_manager, reason });
            }
            Ordered::NotifySlotsLost { allocations, .. } => self.queue_for_job(Input::SlotsLost(allocations)),
            Ordered::NotifyUnusable { allocations, reason, .. } => {
                self.queue_for_job(Input::SlotsUnusable { allocations, reason });
            }
            Ordered::NotifyDraining { allocations, draining, .. } => {
                self.queue_for_job(Input::SlotsDraining { allocations, draining });
            }
            Ordered::Prefetch { .. } => {}
            Ordered::StartWorker { worker } | Ordered::StopWorker { worker } => panic!("{worker}: there is no driver"),
            Ordered::RefuseTaskManager { task_manager, reason } => panic!("{task_manager}: {reason}"),
        }
    }

    fn job_command(&mut self, command: Command) {
        match command {
            Command::RequestSlots { count } => {
                let tenant = TenantId::default_tenant();
                self.queue_for_manager(resources::Input::SlotsRequested {
                    job: JOB,
                    tenant,
                    count,
                    partly: self.partly,
                });
            }
            Command::AcceptSlot { slot, allocation } => {
                self.queue_for_manager(resources::Input::SlotAccepted { job: JOB, slot, allocation });
            }
            Command::RejectSlot { slot, allocation } => {
                self.queue_for_manager(resources::Input::SlotsReleased { slots: vec![(slot, allocation)] });
            }
            Command::ReleaseSlots { slots } => self.queue_for_manager(resources::Input::SlotsReleased { slots }),
            Command::ReplaceSlots { task_manager } => {
                self.queue_for_manager(resources::Input::ReplaceSlots { job: JOB, task_manager });
            }
            Command::EnumerateSplits { node, enumeration, .. } => {
                self.queue_for_job(Input::SplitsEnumerated { node, enumeration, result: Ok(vec![].into()) });
            }
            Command::PersistAttempts { write, .. }
            | Command::PersistStatus { write, .. }
            | Command::PersistCheckpoint { write, .. }
            | Command::ReserveCheckpointIds { write, .. } => self.queue_for_job(Input::MetadataWritten { write }),
            // The barrier of each source reaches all tasks. The job ignores acknowledgements that it has already.
            Command::Order { order: TaskOrder::TriggerCheckpoint(barrier), .. } => {
                for attempt in self.running.keys().copied().collect::<Vec<_>>() {
                    self.queue_for_job(ack(attempt, barrier.checkpoint, Default::default()));
                }
            }
            Command::StoreCheckpoint { checkpoint } => {
                let result = if self.is_storage_broken { Err("no space".to_owned()) } else { Ok("/c".into()) };
                self.queue_for_job(Input::CheckpointStored { checkpoint: checkpoint.id, result });
            }
            Command::Deploy { task_manager, task } => {
                assert!(self.alive.contains(&task_manager), "a deployment to {task_manager}, which is dead");
                let slot = self.granted[&task.allocation].clone();
                assert_eq!(slot.task_manager, task_manager);
                let operators = task.vertex.nodes.iter().map(|(_, node)| node.name.clone());
                self.deployed.entry(slot.clone()).or_default().extend(operators);
                assert_eq!(self.running.insert(task.attempt, slot), None);
            }
            // A dead TaskManager confirms nothing.
            Command::CancelTask { attempt, .. }
            | Command::Order { attempt, order: TaskOrder::MoveCompleted(_), .. }
                if self.running.remove(&attempt).is_some() =>
            {
                let state = ExecutionState::Canceled;
                let stats = TaskStats::default();
                let report = TaskReport {
                    suspects_record: false,
                    has_uncommitted: false,
                    final_notes: BTreeMap::new(),
                    attempt,
                    state,
                    at: self.now,
                    failure: None,
                    stats,
                    accumulators: Default::default(),
                };
                self.queue_for_job(Input::TaskReported(report));
            }
            _ => {}
        }
    }

    fn queue_for_job(&mut self, input: Input) {
        self.messages.push_back(Message::Job(input));
    }

    fn queue_for_manager(&mut self, input: resources::Input) {
        self.messages.push_back(Message::Manager(input));
    }
}
