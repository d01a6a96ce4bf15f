//! The operator at planned work. Each piece of it is a chore that is looked at every few milliseconds, until it is done.
//!
//! Invariant: a TaskManager that drains for good gets a replacement. So a chore that never ends is an error, and with
//! the input held open it fails the seed.

use millrace_job_core::{Input, ParallelismBounds};
use millrace_protocol::{Draining, ToTaskManager};
use millrace_resource_core::Input as ResourceInput;
use millrace_types::{ExecutionState, JobStatus};

use super::releases::{NEW, OLD};
use super::{Event, World};
use crate::milestone::Milestone;
use crate::oracle::Doubt;
use crate::work::Work;

/// Time between two looks at a chore, in milliseconds.
const POLL_MS: u64 = 8;

/// How long a TaskManager stays isolated, in milliseconds.
const ISOLATION_MS: u64 = 120;

/// Planned work in progress. Numbers are those of TaskManagers.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Chore {
    Begin(Work),
    /// The operator asks until the TaskManager drains. It is stopped when it is empty, unless the drain is undone.
    Drain {
        number: u32,
        undo_at: Option<u64>,
    },
    Undo {
        number: u32,
    },
    Isolate {
        number: u32,
        until: u64,
    },
    Terminate(Termination),
    /// The user asks until the job runs as its requirements say.
    Rescale,
    /// A rolling upgrade, with the TaskManager that is being replaced.
    Upgrade(Option<Termination>),
}

/// A TaskManager after SIGTERM.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Termination {
    number: u32,
    /// From this time on, its jobs stop even without other slots.
    urgent_at: u64,
    exit_at: u64,
    /// Whether its replacement starts only after its exit, as in a StatefulSet.
    replaced_later: bool,
}

impl World {
    /// Looks at a chore, and schedules the next look unless it is done.
    pub(crate) fn do_chore(&mut self, chore: Chore) {
        let next = match chore {
            Chore::Begin(work) => self.begin_work(work),
            Chore::Drain { number, undo_at } => self.drain(number, undo_at),
            Chore::Undo { number } => self.undo(number),
            Chore::Isolate { number, until } => self.isolate(number, until),
            Chore::Terminate(termination) => self.terminate(termination).map(Chore::Terminate),
            Chore::Rescale => self.rescale(),
            Chore::Upgrade(termination) => self.upgrade(termination),
        };
        if let Some(next) = next {
            return self.schedule(POLL_MS, Event::Chore(next));
        }
        self.chores -= 1;
        if self.chores == 0 && self.scenario.plan.holds_input {
            self.scenario.open_until = self.now;
        }
    }

    fn begin_work(&mut self, work: Work) -> Option<Chore> {
        match work {
            Work::Rescale => {
                let most = u64::from(self.scenario.task_managers * self.scenario.slots).min(3);
                let mut bounds = |_| ParallelismBounds { lower: 1, upper: self.rng.between(1, most) as u32 };
                self.job.requirements = Some(self.job.graph.vertices.iter().map(&mut bounds).collect());
                self.rescale()
            }
            Work::RollingUpgrade if self.job_manager.is_none() => Some(Chore::Begin(work)),
            Work::RollingUpgrade => {
                assert!(!self.admit_task_manager(NEW.of_next_release()), "a TaskManager has skipped a release");
                self.releases.of_new_task_managers = NEW;
                Some(Chore::Upgrade(None))
            }
            Work::Drain => {
                let number = self.choose_task_manager()?;
                self.replace_soon();
                self.drain(number, None)
            }
            Work::DrainAndUndo(after_ms) => {
                let number = self.choose_task_manager()?;
                self.drain(number, Some(self.now + after_ms))
            }
            Work::Isolate => {
                let number = self.choose_task_manager()?;
                self.replace_soon();
                self.isolate(number, self.now + ISOLATION_MS)
            }
            Work::Terminate => {
                let number = self.choose_task_manager()?;
                Some(Chore::Terminate(self.signal(number)))
            }
        }
    }

    /// Chooses a TaskManager that no other chore is about, if possible one with tasks.
    fn choose_task_manager(&mut self) -> Option<u32> {
        let free = self.task_managers.iter().filter(|(_, task_manager)| !task_manager.is_chosen);
        let (empty, used): (Vec<_>, Vec<_>) = free.partition(|(_, task_manager)| task_manager.is_empty());
        let numbers: Vec<u32> = if used.is_empty() { empty } else { used }.iter().map(|(number, _)| **number).collect();
        let number = (!numbers.is_empty()).then(|| self.rng.one_of(&numbers))?;
        self.task_managers.get_mut(&number)?.is_chosen = true;
        Some(number)
    }

    fn replace_soon(&mut self) {
        let after = self.rng.one_of(&[0, 10, 60]);
        self.schedule(after, Event::StartTaskManager);
    }

    /// Asks the leader, if there is one, to tell a TaskManager whether to drain.
    fn order_drain(&mut self, number: u32, drain: bool) {
        let (Some(manager), Some(task_manager)) = (&self.job_manager, self.task_managers.get(&number)) else { return };
        let (id, epoch) = (task_manager.id.clone(), manager.epoch);
        self.send_to_task_manager(&id, ToTaskManager::Drain { epoch, drain });
    }

    fn drain(&mut self, number: u32, undo_at: Option<u64>) -> Option<Chore> {
        let task_manager = self.task_managers.get(&number)?;
        match undo_at {
            _ if task_manager.draining() == Draining::No => self.order_drain(number, true),
            Some(at) if at <= self.now => return self.undo(number),
            None if task_manager.is_empty() => {
                self.reach(Milestone::Emptied);
                self.exit(number);
                return None;
            }
            _ => {}
        }
        Some(Chore::Drain { number, undo_at })
    }

    fn undo(&mut self, number: u32) -> Option<Chore> {
        // It stays chosen: an order to undo may still be on its way.
        if self.task_managers.get(&number)?.draining() == Draining::No {
            self.reach(Milestone::DrainUndone);
            return None;
        }
        self.order_drain(number, false);
        Some(Chore::Undo { number })
    }

    /// Reports a round of a TaskManager's probes. The connections that are open keep working.
    fn isolate(&mut self, number: u32, until: u64) -> Option<Chore> {
        let task_manager = self.task_managers.get(&number)?.id.clone();
        let is_isolated = self.now < until;
        let outcome = if is_isolated { Err("no answer".to_owned()) } else { Ok(()) };

        let peers = self.task_managers.values().map(|peer| peer.id.clone()).filter(|peer| *peer != task_manager);
        let outcomes = peers.map(|peer| (peer, outcome.clone())).collect();
        self.send_to_resources(ResourceInput::LinksProbed { task_manager, outcomes, clock_skew_ms: None });
        is_isolated.then_some(Chore::Isolate { number, until })
    }

    /// Sends SIGTERM to a TaskManager.
    fn signal(&mut self, number: u32) -> Termination {
        let timeout_ms = self.scenario.plan.drain_timeout_ms;
        let urgent_at = self.now + self.rng.one_of(&[0, 0, 100]).min(timeout_ms / 2);
        let replaced_later = self.rng.chance(400);
        if !replaced_later {
            self.replace_soon();
        }
        Termination { number, urgent_at, exit_at: self.now + timeout_ms, replaced_later }
    }

    /// Does what the TaskManager's `drain.rs` does after SIGTERM. Returns `None` once the process is gone.
    fn terminate(&mut self, termination: Termination) -> Option<Termination> {
        let Termination { number, urgent_at, exit_at, replaced_later } = termination;
        if self.asleep(number).is_some() {
            return Some(termination);
        }
        let draining = if self.now < urgent_at { Draining::WhenReplaced } else { Draining::Now };
        let is_empty = self.with_task_manager(number, |task_manager, env| {
            task_manager.signal(draining, env);
            task_manager.is_empty()
        })?;
        if !is_empty && self.now < exit_at {
            return Some(termination);
        }
        self.reach(if is_empty { Milestone::Emptied } else { Milestone::DrainTimedOut });
        self.exit(number);
        if replaced_later {
            self.replace_soon();
        }
        None
    }

    /// Ends the process of a TaskManager. Its last messages may not arrive.
    fn exit(&mut self, number: u32) {
        if let Some(connection) = self.task_managers[&number].connection {
            let noticed = self.rng.between(0, 10);
            self.schedule(noticed, Event::Lost { task_manager: number, connection });
        }
        self.end_process(number, Doubt::Crashed);
    }

    fn rescale(&mut self) -> Option<Chore> {
        // The job that follows a savepoint has no requirements.
        let bounds = self.job.requirements.clone()?;
        let wanted: Vec<u32> = bounds.iter().map(|bounds| bounds.upper).collect();
        let runs = self.all_tasks_run();
        let Some(view) = self.master().map(|master| master.core.view()) else { return Some(Chore::Rescale) };
        if view.desired_parallelism.as_ref() != Some(&wanted) {
            self.send_to_job(self.job.id, Input::RequirementsChanged { bounds });
        } else if runs && view.graph.vertices.iter().map(|vertex| vertex.parallelism).eq(wanted) {
            self.reach(Milestone::Rescaled);
            return None;
        }
        Some(Chore::Rescale)
    }

    fn all_tasks_run(&mut self) -> bool {
        self.master().map(|master| master.core.view()).is_some_and(|view| {
            let mut states = view.vertices.iter().flat_map(|vertex| &vertex.subtasks).map(|task| task.state);
            view.status == JobStatus::Running
                && states.all(|state| matches!(state, ExecutionState::Running | ExecutionState::Finished))
        })
    }

    /// Replaces the next process of the old release, in any order, once the job runs again.
    fn upgrade(&mut self, termination: Option<Termination>) -> Option<Chore> {
        self.review_version();
        if let Some(termination) = termination {
            return Some(Chore::Upgrade(self.terminate(termination)));
        }
        if !self.all_tasks_run() {
            return Some(Chore::Upgrade(None));
        }
        let members: Vec<_> = (0..self.releases.members.len()).filter(|at| self.releases.members[*at] == OLD).collect();
        let old = self.task_managers.iter().filter(|(_, task_manager)| task_manager.release == OLD);
        let task_managers: Vec<u32> = old.map(|(number, _)| *number).collect();
        let left = members.len() + task_managers.len();
        if left == 0 && self.version() == NEW.max {
            assert!(!self.admit_task_manager(OLD), "a TaskManager of the old release has come back");
            self.reach(Milestone::VersionRaised);
            return None;
        }
        let next = self.rng.below(left as u64) as usize;
        if let Some(&member) = members.get(next) {
            if member == self.releases.leader {
                self.crash_job_manager(false);
            }
            self.releases.members[member] = NEW;
            return Some(Chore::Upgrade(None));
        }
        Some(Chore::Upgrade(task_managers.get(next - members.len()).map(|number| self.signal(*number))))
    }
}
