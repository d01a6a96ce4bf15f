//! Inputs and commands of the ResourceManager's core.

use std::collections::{BTreeMap, BTreeSet};

use millrace_protocol::{Draining, SlotRequest, TaskManagerHeartbeat, TaskManagerRegistration};
use millrace_types::{AllocationId, Digest, JobId, SlotId, TaskManagerId, TenantId, Timestamp};

use crate::health::{ProbeOutcome, Storage};
use crate::workers::WorkerId;

/// What decides a job's precedence, and which slots it may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct JobProfile {
    /// Whether the job fills a materialized table.
    pub is_table: bool,
    /// Whether it may use the slots that TaskManagers offer only to named jobs.
    pub uses_named_job_slots: bool,
    /// Whether it is known to have had its slots, also under an earlier leader.
    pub has_run: bool,
    pub submitted_at: Timestamp,
}

/// The slots that the jobs of one change keep between them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptSlots {
    pub tenant: TenantId,
    /// The job that is being replaced, its successor, and the job of a rollback.
    pub jobs: Vec<JobId>,
    /// The number of slots that the replaced job has had.
    pub count: u32,
    pub uses_named_job_slots: bool,
}

/// The components of a job. Each tenant's are compiled separately.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Code {
    pub tenant: TenantId,
    pub components: BTreeSet<Digest>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    Registered(TaskManagerRegistration),
    Heartbeat(TaskManagerHeartbeat),
    /// A TaskManager begins or ceases to drain.
    Draining {
        task_manager: TaskManagerId,
        draining: Draining,
    },
    /// A TaskManager's connection was closed, or its process has ended.
    TaskManagerLost {
        task_manager: TaskManagerId,
        reason: String,
    },
    /// Describes a job before it requests slots.
    JobAnnounced {
        job: JobId,
        profile: JobProfile,
    },
    /// Names a job's code before the job requests slots, so that it gets TaskManagers that have compiled it.
    CodeAnnounced {
        job: JobId,
        code: Code,
    },
    /// Names the storage of a job's checkpoints before the job requests slots. [`Input::StorageProbed`] has to follow.
    StorageAnnounced {
        job: JobId,
        storage: Storage,
    },
    /// The TaskManagers have probed a storage at the same time. Those that have not answered are left out.
    StorageProbed {
        storage: Storage,
        outcomes: BTreeMap<TaskManagerId, ProbeOutcome>,
    },
    /// No job uses this storage any more, so its probes have ended.
    StorageUnused(Storage),
    /// A TaskManager has tried to connect to some of the others.
    LinksProbed {
        task_manager: TaskManagerId,
        outcomes: BTreeMap<TaskManagerId, ProbeOutcome>,
        clock_skew_ms: Option<i64>,
    },
    /// A job was deployed, adopted or upgraded, so spare TaskManagers should compile this code.
    JobRuns {
        job: JobId,
        code: Code,
    },
    /// Keeps slots from waiting tables for a job that is being recovered.
    SlotsReserved {
        job: JobId,
        tenant: TenantId,
        count: u32,
    },
    /// Keeps slots from all other jobs until the change ends. `change` is also the id of the successor.
    ChangeBegan {
        change: JobId,
        slots: KeptSlots,
    },
    /// The new version needs this many slots in total. The additional ones are kept as soon as all of them are free.
    SlotsWanted {
        change: JobId,
        count: u32,
    },
    /// The slots are kept only until `running`, the job that the change has left behind, has got its own.
    ChangeEnded {
        change: JobId,
        running: Option<JobId>,
    },
    /// The total number of slots that a job needs from now on. 0 withdraws the request, but the job keeps its slots
    /// until it releases them.
    SlotsRequested {
        job: JobId,
        tenant: TenantId,
        count: u32,
        /// Whether the job can run with fewer slots. If so, it gets the free slots at once and the rest later.
        partly: bool,
    },
    /// The slot quota of each tenant that has one.
    SlotQuotas(BTreeMap<TenantId, u32>),
    /// Sets or removes the quota of one tenant.
    SlotQuotaChanged {
        tenant: TenantId,
        slots: Option<u32>,
    },
    /// Adds jobs that were admitted before their tenant's quota was lowered, each with the quota that holds for it.
    SparedJobs(BTreeMap<JobId, u32>),
    /// A job's tasks keep failing on a TaskManager. If others have enough free slots, the job moves there.
    ReplaceSlots {
        job: JobId,
        task_manager: TaskManagerId,
    },
    /// A job or its JobMaster has ended, so nobody will release its slots.
    JobGone {
        job: JobId,
    },
    /// A job has taken a slot that was offered to it.
    SlotAccepted {
        /// The job to notify if the grant is invalid. For example, the offer may come from a TaskManager that was
        /// declared lost. The job has no other way to find out.
        job: JobId,
        slot: SlotId,
        allocation: AllocationId,
    },
    /// A job no longer needs these slots, or rejects their offer.
    SlotsReleased {
        slots: Vec<(SlotId, AllocationId)>,
    },
    /// A TaskManager has freed a slot.
    SlotFreed {
        slot: SlotId,
        /// The grant that the slot was held under.
        allocation: AllocationId,
    },
    /// A [`Command::RequestSlotFromTaskManager`] could not be delivered or was refused.
    SlotRequestFailed {
        slot: SlotId,
        allocation: AllocationId,
    },
    /// The driver lists all workers, including those of earlier leaders. It has to report every later change.
    WorkersListed {
        workers: BTreeSet<WorkerId>,
    },
    /// The workers to replace, one at a time. An empty set ends or pauses the replacement.
    WorkersOutdated {
        workers: BTreeSet<WorkerId>,
    },
    /// The driver has started a worker.
    WorkerStarted {
        worker: WorkerId,
    },
    /// The driver could not start a worker.
    WorkerNotStarted {
        worker: WorkerId,
    },
    /// The deadline that [`crate::ResourceCore::next_deadline`] returned has passed.
    DeadlineReached,
}

/// An instruction to the ResourceManager's shell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// Asks a TaskManager to offer a slot to a job. May be repeated.
    RequestSlotFromTaskManager { task_manager: TaskManagerId, request: SlotRequest },
    /// Asks a TaskManager to free a slot. May be repeated, and may name a grant that the TaskManager does not have.
    FreeSlot { task_manager: TaskManagerId, allocation: AllocationId },
    /// Asks a TaskManager to compile code that it may have to run. Nothing waits for that.
    Prefetch { task_manager: TaskManagerId, code: Code },
    /// Notifies a job that it lost a TaskManager, and with it the slots it held there.
    NotifyTaskManagerLost { job: JobId, task_manager: TaskManagerId, reason: String },
    /// Notifies a job that these grants are void. The job may already have accepted them.
    NotifySlotsLost { job: JobId, allocations: Vec<AllocationId> },
    /// Notifies a job that the TaskManager of these grants begins or ceases to drain. May be repeated.
    NotifyDraining { job: JobId, allocations: Vec<AllocationId>, draining: Draining },
    /// Notifies a job that it cannot work in these slots, and gets others. [`Command::NotifyDraining`] revokes this. May be
    /// repeated.
    NotifyUnusable { job: JobId, allocations: Vec<AllocationId>, reason: String },
    /// Notifies a job that its request cannot be met for now. Repeated when the numbers change.
    NotifyShortage {
        job: JobId,
        /// Slots that the job requested.
        needed: u32,
        free: u32,
        total: u32,
    },
    /// Asks the driver to start a worker: a TaskManager whose id always begins with the worker's id and a '-'.
    StartWorker {
        /// An id that was never used before.
        worker: WorkerId,
    },
    /// Asks the driver to stop a worker. May be repeated, and may name one that has ended.
    StopWorker { worker: WorkerId },
    /// Tells a TaskManager that it is not registered, and why.
    RefuseTaskManager {
        task_manager: TaskManagerId,
        /// The reason and the remedy.
        reason: String,
    },
}
