//! The ResourceManager: the shell around the registry of TaskManagers and the allocation of slots.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::future::BoxFuture;
use millrace_graph::required_slots;
use millrace_job_core::Input as JobInput;
use millrace_metadata_core::{JobRecord, MetadataState};
use millrace_protocol::{TaskDeployment, ToTaskManager};
use millrace_resource_core::{Command, Input, ResourceCore, ResourceOptions, TaskManagerView};
use millrace_types::{JobId, LeaderEpoch, Quota, TenantId, Timestamp};
use tokio::sync::{mpsc, watch};

use crate::job::registry::JobRegistry;
use crate::resources::driver::{self, Order, ResourceDriver};
use crate::resources::gateway::Gateways;
use crate::resources::notes::Notes;
use crate::shell::{self, Driven};

/// Maximum number of messages that wait for the ResourceManager.
const INBOX_MAX: usize = 4_096;

/// How long a TaskManager may take to accept a request to compile code in advance.
const PREFETCH_TIMEOUT: Duration = Duration::from_secs(30);

/// The handle of the ResourceManager; cheap to clone.
#[derive(Clone)]
pub(crate) struct ResourceManager {
    inbox: mpsc::Sender<Input>,
    /// Native mode: the channel for orders to the driver.
    orders: Arc<OnceLock<mpsc::Sender<Order>>>,
    task_managers: watch::Receiver<Vec<TaskManagerView>>,
    /// See [`ResourceCore::slots_lacking`].
    slots_lacking: watch::Receiver<BTreeMap<JobId, u32>>,
    /// What the driver has said about its workers.
    pub(crate) notes: Notes,
}

impl ResourceManager {
    pub(crate) fn spawn(options: ResourceOptions, epoch: LeaderEpoch, gateways: Gateways, jobs: JobRegistry) -> Self {
        let (inbox, mut receiver) = mpsc::channel(INBOX_MAX);
        let (sender, task_managers) = watch::channel(Vec::new());
        let (lacking_sender, slots_lacking) = watch::channel(BTreeMap::new());
        let core = ResourceCore::new(options, epoch, rand::random());
        let orders = Arc::default();
        let mut shell = Shell {
            core,
            epoch,
            gateways,
            jobs,
            orders: Arc::clone(&orders),
            task_managers: sender,
            slots_lacking: lacking_sender,
        };
        tokio::spawn(async move { shell::run(&mut shell, &mut receiver).await });
        Self { inbox, orders, task_managers, slots_lacking, notes: Notes::default() }
    }

    /// Native mode: lets a driver start and stop workers, until the current runtime ends.
    pub(crate) fn drive(&self, driver: Arc<dyn ResourceDriver>) {
        self.orders.get_or_init(|| driver::spawn(driver, self.inbox.clone(), self.notes.clone()));
    }

    /// Delivers a message, in order.
    pub(crate) async fn send(&self, input: Input) {
        if self.inbox.send(input).await.is_err() {
            tracing::debug!("a message for the ResourceManager was dropped: it has stopped");
        }
    }

    /// Sends the slot quotas of all tenants to the ResourceManager.
    pub(crate) async fn set_slot_quotas(&self, state: &MetadataState) {
        let limited = state.added_tenants().filter_map(|(tenant, record)| {
            let slots = record.quotas.get(&Quota::Slots)?;
            Some((tenant.clone(), u32::try_from(*slots).unwrap_or(u32::MAX)))
        });
        let spared = spared_slots(state.unfinished_jobs().map(|(_, record)| record));
        self.send(Input::SparedJobs(spared)).await;
        self.send(Input::SlotQuotas(limited.collect())).await;
    }

    /// As [`Self::set_slot_quotas`], for one tenant.
    pub(crate) async fn set_slot_quota(&self, state: &MetadataState, tenant: &TenantId) {
        let spared = spared_slots(state.jobs(tenant).filter(|record| !record.status.is_terminal()));
        let slots = state.quota(tenant, Quota::Slots).map(|slots| u32::try_from(slots).unwrap_or(u32::MAX));
        self.send(Input::SparedJobs(spared)).await;
        self.send(Input::SlotQuotaChanged { tenant: tenant.clone(), slots }).await;
    }

    /// Counts the slots that these jobs hold.
    pub(crate) fn slots_held_by(&self, jobs: &BTreeSet<JobId>) -> u64 {
        if jobs.is_empty() {
            return 0;
        }

        let task_managers = self.task_managers.borrow();
        let holders = task_managers.iter().flat_map(|task_manager| task_manager.slots.iter().flatten());
        holders.filter(|job| jobs.contains(*job)).count() as u64
    }

    /// Reserves slots for the jobs that ran under an earlier leader. Jobs are recovered in no particular order.
    pub(crate) async fn reserve_for_recovery(&self, state: &MetadataState) {
        let jobs: Vec<_> = state.unfinished_jobs().filter(|(_, record)| !record.checkpoints.is_empty()).collect();
        for (tenant, record) in jobs {
            let Ok(graph) = postcard::from_bytes(&record.submission.job_graph) else { continue };
            let count = required_slots(&graph);
            self.send(Input::SlotsReserved { job: record.submission.id, tenant: tenant.clone(), count }).await;
        }
    }

    /// Waits until this many slots in total are kept for a change.
    pub(crate) async fn wait_for_slots(&self, change: JobId, count: u32) {
        self.send(Input::SlotsWanted { change, count }).await;

        // An error means that the ResourceManager has stopped, and with it the tenure.
        let _ = self.slots_lacking.clone().wait_for(|lacking| lacking.get(&change) == Some(&0)).await;
    }

    /// Returns the current TaskManagers.
    pub(crate) fn task_managers(&self) -> Vec<TaskManagerView> {
        self.task_managers.borrow().clone()
    }

    /// Fills in the data addresses of the TaskManagers that consume a task's output. A lost TaskManager gets no
    /// address, since its loss fails the attempt anyway.
    pub(crate) fn fill_addresses(&self, task: &mut TaskDeployment) {
        let task_managers = self.task_managers.borrow();
        for channel in task.outputs.iter_mut().flat_map(|output| &mut output.channels) {
            let found = task_managers.iter().find(|known| known.registration.id == channel.task_manager);
            channel.data_address = found.and_then(|known| known.registration.data_address.clone());
        }
    }

    /// Waits until a condition on the TaskManagers holds.
    pub(crate) async fn wait_for(&self, condition: impl FnMut(&Vec<TaskManagerView>) -> bool) {
        // An error means that the ResourceManager has stopped: there is nothing left to wait for.
        let _ = self.task_managers.clone().wait_for(condition).await;
    }
}

/// Returns the limits of those jobs that were admitted under a higher quota than today's.
fn spared_slots<'a>(jobs: impl Iterator<Item = &'a Arc<JobRecord>>) -> BTreeMap<JobId, u32> {
    let spared = jobs.filter_map(|record| {
        let slots = record.spared.get(&Quota::Slots)?.unwrap_or(u64::MAX);
        Some((record.submission.id, u32::try_from(slots).unwrap_or(u32::MAX)))
    });
    spared.collect()
}

struct Shell {
    core: ResourceCore,
    epoch: LeaderEpoch,
    gateways: Gateways,
    jobs: JobRegistry,
    orders: Arc<OnceLock<mpsc::Sender<Order>>>,
    task_managers: watch::Sender<Vec<TaskManagerView>>,
    slots_lacking: watch::Sender<BTreeMap<JobId, u32>>,
}

impl Driven for Shell {
    type Input = Input;
    type Command = Command;

    fn step(&mut self, now: Timestamp, input: Input, out: &mut Vec<Command>) {
        self.core.step(now, input, out);
        self.task_managers.send_replace(self.core.task_managers().collect());
        self.slots_lacking.send_replace(self.core.slots_lacking());
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.core.next_deadline()
    }

    fn deadline_reached() -> Input {
        Input::DeadlineReached
    }

    fn execute(&mut self, command: Command) -> Option<BoxFuture<'static, Option<Input>>> {
        let gateways = self.gateways.clone();
        let epoch = self.epoch;
        match command {
            Command::RequestSlotFromTaskManager { task_manager, request } => Some(Box::pin(async move {
                let slot = request.slot.clone();
                let allocation = request.allocation;
                let sent = gateways.send(&task_manager, ToTaskManager::RequestSlot(request)).await;
                sent.err().map(|error| {
                    tracing::warn!(%error, "a slot could not be requested");
                    Input::SlotRequestFailed { slot, allocation }
                })
            })),
            Command::FreeSlot { task_manager, allocation } => Some(Box::pin(async move {
                let _ = gateways.send(&task_manager, ToTaskManager::FreeSlot { epoch, allocation }).await;
                None
            })),
            Command::Prefetch { task_manager, code } => {
                let components = code.components.into_iter().collect();
                let message = ToTaskManager::Prefetch { epoch, tenant: code.tenant, components };
                // A spare that is stuck must not delay the slot requests after this command.
                tokio::spawn(async move {
                    let _ = tokio::time::timeout(PREFETCH_TIMEOUT, gateways.send(&task_manager, message)).await;
                });
                None
            }
            Command::NotifyTaskManagerLost { job, task_manager, reason } => {
                self.notify(job, JobInput::TaskManagerLost { task_manager, reason })
            }
            Command::NotifySlotsLost { job, allocations } => self.notify(job, JobInput::SlotsLost(allocations)),
            Command::NotifyDraining { job, allocations, draining } => {
                self.notify(job, JobInput::SlotsDraining { allocations, draining })
            }
            Command::NotifyUnusable { job, allocations, reason } => {
                self.notify(job, JobInput::SlotsUnusable { allocations, reason })
            }
            Command::NotifyShortage { job, needed, free, total } => {
                self.notify(job, JobInput::SlotShortage { needed, free, total })
            }
            Command::StartWorker { worker } => self.order(Order::Start(worker)),
            Command::StopWorker { worker } => self.order(Order::Stop(worker)),
            Command::RefuseTaskManager { task_manager, reason } => {
                tracing::warn!(%task_manager, %reason, "a TaskManager was refused");
                gateways.refuse(&task_manager, &reason);
                None
            }
        }
    }

    fn is_done(&self) -> bool {
        false
    }
}

impl Shell {
    /// Sends an order to the driver. The core gives orders only after a driver has listed its workers, so the driver
    /// exists.
    fn order(&self, order: Order) -> Option<BoxFuture<'static, Option<Input>>> {
        let orders = self.orders.get()?.clone();
        Some(Box::pin(async move {
            if orders.send(order).await.is_err() {
                tracing::debug!("a command for a TaskManager was dropped: the driver's loop has ended");
            }
            None
        }))
    }

    fn notify(&self, job: JobId, input: JobInput) -> Option<BoxFuture<'static, Option<Input>>> {
        let inbox = self.jobs.master(job)?;
        Some(Box::pin(async move {
            inbox.send(input).await;
            None
        }))
    }
}
