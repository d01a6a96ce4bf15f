//! Decides which TaskManagers compile a job's code in advance, so that a failover does not wait for the compiler.
//!
//! Invariants:
//! - Only the TaskManagers that hold a job's slots, and a few spares with free slots, are asked to compile its code.
//! - Each of them is asked once for each job and version of its code.
//! - "Warm" is only a hint. A TaskManager that lacks the code compiles it when a task arrives.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};

use millrace_types::{JobId, TaskManagerId, Timestamp};

use crate::event::{Code, Command};
use crate::registry::{HeldSlot, Registry, SlotCounts};

/// Number of spares of a job. It gets more only if these have too few free slots to replace one of its TaskManagers.
const SPARES: usize = 2;

/// Maximum number of ended jobs whose TaskManagers are remembered for later jobs with the same code.
const ENDED_JOBS_MAX: usize = 1_024;

#[derive(Debug)]
struct Job {
    code: Code,
    is_running: bool,
    /// The TaskManagers that were asked to compile the code for this job.
    asked: BTreeSet<TaskManagerId>,
    /// Those that had compiled it for other jobs. They may have evicted it since, so they are asked again when needed.
    inherited: BTreeSet<TaskManagerId>,
}

#[derive(Debug, Default)]
pub(crate) struct Warming {
    jobs: BTreeMap<JobId, Job>,
    ended: VecDeque<Job>,
    paused_until: Option<Timestamp>,
}

impl Warming {
    /// Sets the code of a job that does not run it yet.
    pub fn announce(&mut self, job: JobId, code: Code) {
        if code.components.is_empty() {
            return;
        }

        let with_same_code = self.jobs.values().chain(&self.ended).filter(|other| other.code == code);
        let inherited = with_same_code.flat_map(|other| &other.asked).cloned().collect();
        self.jobs.insert(job, Job { code, is_running: false, asked: BTreeSet::new(), inherited });
    }

    /// Notes that a job runs this code. Ignores a job that has ended.
    pub fn job_runs(&mut self, job: JobId, code: Code) {
        if self.jobs.get(&job).is_some_and(|known| known.code != code) {
            self.announce(job, code);
        }
        if let Some(known) = self.jobs.get_mut(&job) {
            known.is_running = true;
        }
    }

    pub fn job_ended(&mut self, job: JobId) {
        self.ended.extend(self.jobs.remove(&job));
        if self.ended.len() > ENDED_JOBS_MAX {
            self.ended.pop_front();
        }
    }

    pub fn task_manager_lost(&mut self, id: &TaskManagerId) {
        for job in self.jobs.values_mut() {
            job.asked.remove(id);
        }
    }

    /// Returns the TaskManagers that probably have a job's code compiled.
    pub fn warm_task_managers(&self, job: JobId) -> BTreeSet<TaskManagerId> {
        self.jobs.get(&job).map(|job| &job.asked | &job.inherited).unwrap_or_default()
    }

    pub fn pause_until(&mut self, until: Timestamp) {
        self.paused_until = Some(until);
    }

    pub fn next_deadline(&self) -> Option<Timestamp> {
        if self.jobs.is_empty() { None } else { self.paused_until }
    }

    /// Ends the pause if it is over, and returns whether it did.
    pub fn resume(&mut self, now: Timestamp) -> bool {
        self.paused_until.take_if(|until| *until <= now).is_some()
    }

    /// Asks the TaskManagers of each running job to compile its code, and replaces spares that are full or gone.
    pub fn warm_up(&mut self, registry: &Registry, out: &mut Vec<Command>) {
        if self.paused_until.is_some() || self.jobs.is_empty() {
            return;
        }

        let free = registry.free_by_task_manager();
        for held in registry.held_slots().chunk_by(|first, second| first.job == second.job) {
            let Some(job) = self.jobs.get_mut(&held[0].job).filter(|job| job.is_running) else { continue };

            // A TaskManager's present tasks may need only some of the components, and its next ones others.
            for slot in held {
                job.ask(slot.task_manager, out);
            }
            while let Some(spare) = job.next_spare(held, &free) {
                job.ask(spare, out);
            }
        }
    }
}

impl Job {
    fn ask(&mut self, task_manager: &TaskManagerId, out: &mut Vec<Command>) {
        if !self.asked.contains(task_manager) {
            self.asked.insert(task_manager.clone());
            out.push(Command::Prefetch { task_manager: task_manager.clone(), code: self.code.clone() });
        }
    }

    /// Returns the best further spare, unless the job has enough.
    fn next_spare<'a>(&self, held: &[HeldSlot<'_>], free: &SlotCounts<'a>) -> Option<&'a TaskManagerId> {
        let runs_on = |id: &TaskManagerId| held.binary_search_by_key(&id, |slot| slot.task_manager).is_ok();
        let mut spares = 0;
        let mut spare_slots: u32 = 0;
        for task_manager in self.asked.iter().filter(|id| !runs_on(id)) {
            if let Some(slots) = free.get(task_manager) {
                spares += 1;
                spare_slots += slots;
            }
        }

        let mut by_task_manager = held.chunk_by(HeldSlot::eq);
        if spares >= SPARES && by_task_manager.all(|slots| slots.len() <= spare_slots as usize) {
            return None;
        }

        let candidates = free.keys().copied().filter(|id| !self.asked.contains(*id));
        candidates.max_by_key(|id| (self.inherited.contains(*id), free[id], self.affinity(id)))
    }

    /// Breaks ties between spares. The hash spreads different code over the cluster, and is the same for a new leader.
    fn affinity(&self, task_manager: &TaskManagerId) -> u64 {
        let mut hasher = DefaultHasher::new();
        (&self.code, task_manager).hash(&mut hasher);
        hasher.finish()
    }
}
