//! Workers: TaskManagers that the ResourceManager starts and stops through a driver, as jobs need slots.
//!
//! A *worker* is whatever the driver starts, such as a process or a pod. Its id is never reused, and its TaskManager
//! registers under ids with the worker's id as a prefix. [`plan::wanted`] decides how many workers there should be.
//!
//! Invariants:
//! - Nothing is started before the driver has listed the workers of earlier leaders, which stay in use.
//! - No worker is started beyond the maximum number of slots, nor for a job that would lack slots even at that maximum.
//! - A worker is stopped if no job holds any of its slots, or if its TaskManager does not register in time. From then
//!   on its TaskManager is refused, so that no job gets a slot that is about to go.
//!   An outdated worker is stopped even if it is busy ([`replacing`]).
//! - Failed starts are followed by a pause, and limited in number per minute.

mod options;
mod plan;
mod replacing;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;

use millrace_types::{Backoff, LeaderEpoch, TaskManagerId, Timestamp};

pub use options::{WORKER_OPTIONS, WorkerOptions};
pub(crate) use plan::{Shortage, Situation, wanted};
pub(crate) use replacing::Replacement;

use crate::registry::Registry;
use crate::slot::SlotState;

/// How long a worker may keep running after its registered TaskManager was lost. Also how long the workers of earlier
/// leaders have to register before they are replaced.
const RETURN_MS: u64 = 10_000;

/// A worker that ends by itself this soon after its start counts as a failed start.
const EARLY_MS: u64 = 10_000;

/// After this time, the driver is asked again to stop a worker that still runs.
const STOP_RETRY_MS: u64 = 15_000;

/// The pauses after consecutive failed starts. [`WorkerOptions::retry_interval_ms`] limits them.
const BACKOFF: Backoff = Backoff::from_ms(50, u64::MAX);

/// The period over which failed starts are counted.
const FAILURES_WITHIN_MS: u64 = 60_000;

/// Maximum number of failed starts that are remembered. Further failures within a minute have no effect.
const FAILURES_REMEMBERED_MAX: usize = 1_024;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WorkerId(pub String);

impl WorkerId {
    /// Returns the worker of a TaskManager: the part of the id before the last '-'. The rest distinguishes restarts.
    pub fn of(task_manager: &TaskManagerId) -> Option<Self> {
        task_manager.0.rsplit_once('-').map(|(worker, _)| Self(worker.to_owned()))
    }
}

impl fmt::Display for WorkerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The driver was asked to start the worker.
    Ordered,
    Running,
    /// The driver was asked to stop the worker, most recently at `requested_at`.
    Stopping {
        requested_at: Timestamp,
    },
}

#[derive(Debug, Clone)]
struct Worker {
    stage: Stage,
    /// Whether an earlier leader started the worker.
    inherited: bool,
    /// When the worker was started, or first listed.
    started: Timestamp,
    /// Whether the worker's TaskManager is registered now.
    registered: bool,
    was_registered: bool,
    /// When the worker's TaskManager was lost; the worker's start time if it never registered.
    absent_since: Timestamp,
    /// Since when all slots of the worker have been unused.
    idle_since: Option<Timestamp>,
}

impl Worker {
    fn new(stage: Stage, inherited: bool, now: Timestamp) -> Self {
        Self {
            stage,
            inherited,
            started: now,
            registered: false,
            was_registered: false,
            absent_since: now,
            idle_since: None,
        }
    }

    fn is_stopping(&self) -> bool {
        matches!(self.stage, Stage::Stopping { .. })
    }

    /// Returns whether the worker's TaskManager is still expected to register.
    fn is_expected(&self, now: Timestamp) -> bool {
        let waited_for = !self.inherited || now < self.absent_since.plus_ms(RETURN_MS);
        !self.is_stopping() && !self.registered && !self.was_registered && waited_for
    }

    /// Returns the deadline by which the worker's absent TaskManager must register.
    fn overdue_at(&self, options: &WorkerOptions) -> Option<Timestamp> {
        let limit_ms = if self.was_registered { RETURN_MS } else { options.registration_timeout_ms };
        let absent = self.stage == Stage::Running && !self.registered;
        absent.then(|| self.absent_since.plus_ms(limit_ms))
    }
}

/// The workers, and the recent history of their starts.
#[derive(Debug)]
pub(crate) struct Workers {
    pub options: WorkerOptions,
    epoch: LeaderEpoch,
    known: BTreeMap<WorkerId, Worker>,
    /// The workers to replace, because the driver would start them differently now.
    pub outdated: BTreeSet<WorkerId>,
    /// Whether the driver has listed the workers.
    listed: bool,
    /// Number of workers that this leader has started.
    started: u64,
    /// Times of recent failed starts.
    failures: VecDeque<Timestamp>,
    backoff: Backoff,
    paused_until: Timestamp,
    /// When to check the workers again.
    pub wake_at: Option<Timestamp>,
}

impl Workers {
    pub fn new(options: WorkerOptions, epoch: LeaderEpoch) -> Self {
        Self {
            options,
            epoch,
            known: BTreeMap::new(),
            outdated: BTreeSet::new(),
            listed: false,
            started: 0,
            failures: VecDeque::new(),
            backoff: BACKOFF,
            paused_until: Timestamp::default(),
            wake_at: None,
        }
    }

    /// Replaces the known workers with those that the driver lists.
    pub fn listed(&mut self, there: &BTreeSet<WorkerId>, now: Timestamp) {
        self.listed = true;
        let gone: Vec<WorkerId> = self
            .known
            .iter()
            // A worker that is being started may not be listed yet.
            .filter(|(id, worker)| worker.stage != Stage::Ordered && !there.contains(id))
            .map(|(id, _)| id.clone())
            .collect();
        for id in gone {
            let Some(worker) = self.known.remove(&id) else { continue };
            let early = now < worker.started.plus_ms(EARLY_MS) && !worker.inherited;
            if !worker.is_stopping() && (early || !worker.was_registered) {
                self.start_has_failed(now);
            }
        }
        for id in there {
            self.known.entry(id.clone()).or_insert_with(|| Worker::new(Stage::Running, true, now));
        }
    }

    pub fn is_started(&mut self, id: &WorkerId) {
        if let Some(worker) = self.known.get_mut(id).filter(|worker| worker.stage == Stage::Ordered) {
            worker.stage = Stage::Running;
        }
    }

    pub fn is_not_started(&mut self, id: &WorkerId, now: Timestamp) {
        if self.known.get(id).is_some_and(|worker| worker.stage == Stage::Ordered) {
            self.known.remove(id);
            self.start_has_failed(now);
        }
    }

    fn start_has_failed(&mut self, now: Timestamp) {
        self.failures.retain(|at| now < at.plus_ms(FAILURES_WITHIN_MS));
        if self.failures.len() < FAILURES_REMEMBERED_MAX {
            self.failures.push_back(now);
        }

        let backoff_ms = self.backoff.pause().as_millis() as u64;
        let too_many = self.failures.len() >= self.options.failures_per_minute_max as usize;
        let retry_ms = self.options.retry_interval_ms;
        self.paused_until = now.plus_ms(if too_many { retry_ms } else { backoff_ms.min(retry_ms) });
    }

    /// Returns whether a TaskManager's worker is being stopped, so that the TaskManager must not register.
    pub fn is_stopping(&self, task_manager: &TaskManagerId) -> bool {
        WorkerId::of(task_manager).and_then(|id| self.known.get(&id)).is_some_and(Worker::is_stopping)
    }

    /// Updates each worker from its TaskManager's entry in the registry.
    pub fn observe(&mut self, registry: &Registry, now: Timestamp) {
        let mut busy = BTreeMap::<WorkerId, bool>::new();
        for (id, task_manager) in &registry.known {
            if let Some(worker) = WorkerId::of(id) {
                let in_use = task_manager.slots.iter().any(|slot| !matches!(slot, SlotState::Free));
                *busy.entry(worker).or_default() |= in_use;
            }
        }
        for (id, worker) in &mut self.known {
            let busy = busy.get(id);
            if busy.is_some() && !worker.was_registered {
                worker.was_registered = true;
                self.backoff = BACKOFF;
            }
            if busy.is_none() && worker.registered {
                worker.absent_since = now;
            }
            worker.registered = busy.is_some();
            worker.idle_since = (busy == Some(&false)).then(|| worker.idle_since.unwrap_or(now));
        }
    }

    /// Returns the number of slots of workers that have yet to register.
    pub fn slots_expected(&self, now: Timestamp) -> u32 {
        let expected = self.known.values().filter(|worker| worker.is_expected(now)).count();
        u32::try_from(expected).unwrap_or(u32::MAX).saturating_mul(self.options.slots_per_worker)
    }

    /// Marks overdue workers as stopping and returns them. A worker is overdue if its TaskManager did not register in
    /// time, or if it still runs long after a stop request.
    pub fn stop_overdue(&mut self, now: Timestamp) -> Vec<WorkerId> {
        let due = |worker: &Worker| match worker.stage {
            Stage::Stopping { requested_at } => requested_at.plus_ms(STOP_RETRY_MS) <= now,
            _ => worker.overdue_at(&self.options).is_some_and(|at| at <= now),
        };
        let due: Vec<WorkerId> =
            self.known.iter().filter(|(_, worker)| due(worker)).map(|(id, _)| id.clone()).collect();
        for id in &due {
            let never_came = |worker: &Worker| !worker.is_stopping() && !worker.was_registered && !worker.inherited;
            if self.known.get(id).is_some_and(never_came) {
                self.start_has_failed(now);
            }
            self.stop(id, now);
        }
        due
    }

    /// Returns ids for `count` workers to start; none during a pause.
    pub fn start(&mut self, count: u32, now: Timestamp) -> Vec<WorkerId> {
        if !self.listed || now < self.paused_until {
            return Vec::new();
        }
        let mut names = Vec::new();
        for _ in 0..count {
            self.started += 1;
            let id = WorkerId(format!("taskmanager-{}-{}", self.epoch.0, self.started));
            self.known.insert(id.clone(), Worker::new(Stage::Ordered, false, now));
            names.push(id);
        }
        names
    }

    /// Returns the workers that exceeded the idle timeout, the longest idle first.
    pub fn idle(&self, now: Timestamp) -> Vec<WorkerId> {
        let timeout_ms = self.options.idle_timeout_ms;
        let idle = |worker: &Worker| worker.idle_since.filter(|since| since.plus_ms(timeout_ms) <= now);
        let running = self.known.iter().filter(|(_, worker)| worker.stage == Stage::Running);
        let mut found: Vec<_> =
            running.filter_map(|(id, worker)| idle(worker).map(|since| (since, id.clone()))).collect();
        found.sort_unstable();
        found.into_iter().map(|(_, id)| id).collect()
    }

    /// Marks a worker as being stopped.
    pub fn stop(&mut self, id: &WorkerId, now: Timestamp) {
        if let Some(worker) = self.known.get_mut(id) {
            worker.stage = Stage::Stopping { requested_at: now };
        }
    }

    /// Computes when to check the workers again.
    pub fn schedule_wakeup(&mut self, start_wanted: bool, now: Timestamp) {
        let mut times = Vec::new();
        for worker in self.known.values() {
            times.extend(worker.overdue_at(&self.options));
            times.extend(worker.idle_since.map(|since| since.plus_ms(self.options.idle_timeout_ms)));
            match worker.stage {
                Stage::Stopping { requested_at } => times.push(requested_at.plus_ms(STOP_RETRY_MS)),
                _ if worker.inherited => times.push(worker.absent_since.plus_ms(RETURN_MS)),
                _ => {}
            }
        }
        if start_wanted && self.listed {
            times.push(self.paused_until);
        }
        self.wake_at = times.into_iter().filter(|at| *at > now).min();
    }

    /// Returns the registered TaskManagers of a worker.
    pub fn task_managers(worker: &WorkerId, registry: &Registry) -> Vec<TaskManagerId> {
        registry.known.keys().filter(|id| WorkerId::of(id).as_ref() == Some(worker)).cloned().collect()
    }
}
