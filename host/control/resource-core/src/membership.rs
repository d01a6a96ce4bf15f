//! Registration and loss of TaskManagers.

use std::collections::BTreeSet;
use std::sync::Arc;

use millrace_protocol::{Draining, TaskManagerRegistration};
use millrace_types::TaskManagerId;

use crate::core::ResourceCore;
use crate::dropped::DropReason;
use crate::event::Command;
use crate::options::NAMED_JOB_SLOTS_MAX;
use crate::registry::TaskManager;
use crate::slot::{Grant, SlotState};

/// Longest id of a TaskManager, in bytes.
const ID_BYTES_MAX: usize = 256;

/// If a heartbeat timeout is noticed this many milliseconds late, this process itself was paused or starved of CPU.
const LATE_MS: u64 = 200;

/// How long a new leader waits for further TaskManagers before it chooses spares. Otherwise it would choose the first
/// ones to register, instead of those that have compiled the code for its predecessor.
const REGISTRATIONS_WAIT_MS: u64 = 1_000;

impl ResourceCore {
    pub(crate) fn registered(&mut self, registration: TaskManagerRegistration, out: &mut Vec<Command>) {
        if let Some(known) = self.registry.known.get_mut(&registration.id)
            && known.registration == registration
        {
            // The TaskManager missed the confirmation and is registering again.
            known.record_heartbeat(self.now);
            return;
        }
        let former = self.previous_incarnation(&registration);
        if let Some(reason) = self.refusal(&registration, former.is_some()) {
            out.push(Command::RefuseTaskManager { task_manager: registration.id, reason });
            return;
        }
        if let (Some(former), Some(address)) = (former, &registration.data_address) {
            let reason = format!(
                "{} has registered at the same address {address}, so this one must have exited",
                registration.id
            );
            self.task_manager_lost(&former, &reason, out);
        }
        if !registration.allocated.is_empty() {
            self.warming.pause_until(self.now.plus_ms(REGISTRATIONS_WAIT_MS));
        }

        // A driver's workers are started for the slots that jobs lack, and that plan knows only one kind of slot.
        let named_job_slots = if self.workers.is_some() { 0 } else { registration.named_job_slots };
        let slots = self.granted_before(&registration, named_job_slots);
        let task_manager = TaskManager {
            last_heartbeat: self.now,
            timeout_reset_at: None,
            memory_free_bytes: registration.memory_bytes,
            metrics: Arc::default(),
            draining: Draining::No,
            health: Arc::default(),
            slots,
            general_slots: registration.slots,
            named_job_slots,
            registration,
        };
        self.registry.known.insert(task_manager.registration.id.clone(), task_manager);
        self.unplaced_changes = true;
    }

    /// Returns the slots of a new TaskManager. A slot that an earlier leader granted stays with its job until the job
    /// releases it.
    fn granted_before(&mut self, registration: &TaskManagerRegistration, named_job_slots: u32) -> Vec<SlotState> {
        let mut slots = vec![SlotState::Free; registration.slots as usize];
        for (slot, allocation, job) in &registration.allocated {
            if (slots.len() as u32..registration.slots + named_job_slots).contains(&slot.index) {
                slots.resize(slot.index as usize + 1, SlotState::Free);
            }

            let grant = Grant { allocation: *allocation, job: *job };
            match slots.get_mut(slot.index as usize).filter(|_| slot.task_manager == registration.id) {
                Some(state) => *state = SlotState::Allocated { grant, since: self.now },
                None => self.drop_message(DropReason::UnknownSlot),
            }
        }
        slots
    }

    /// Returns a registered TaskManager with the same data address. Two processes cannot share an address, so the older
    /// one is gone. There is no need to wait for its heartbeat timeout.
    fn previous_incarnation(&self, registration: &TaskManagerRegistration) -> Option<TaskManagerId> {
        let address = registration.data_address.as_ref()?;
        let mut known = self.registry.known.iter();
        let same = |known: &TaskManager| known.registration.data_address.as_ref() == Some(address);
        known.find(|(id, known)| **id != registration.id && same(known)).map(|(id, _)| id.clone())
    }

    fn refusal(&self, registration: &TaskManagerRegistration, replaces_another: bool) -> Option<String> {
        let options = &self.options;
        let id = &registration.id.0;
        if id.is_empty() || id.len() > ID_BYTES_MAX {
            return Some(format!("its id has {} bytes: 1 to {ID_BYTES_MAX} are allowed", id.len()));
        }
        if !(1..=options.slots_per_task_manager_max).contains(&registration.slots) {
            let max = options.slots_per_task_manager_max;
            return Some(format!("it has {} slots: 1 to {max} are allowed", registration.slots));
        }
        if registration.named_job_slots > NAMED_JOB_SLOTS_MAX {
            let offered = registration.named_job_slots;
            return Some(format!("it has {offered} slots for named jobs: at most {NAMED_JOB_SLOTS_MAX} are allowed"));
        }
        if self.registry.is_lost(&registration.id) {
            return Some("this id was declared lost: register under a new one".to_owned());
        }
        if self.is_stopping(&registration.id) {
            return Some("its process was told to stop".to_owned());
        }
        if self.registry.known.contains_key(&registration.id) {
            return Some("another TaskManager is registered under this id: use a new one".to_owned());
        }
        let max = options.task_managers_max;
        let others = self.registry.known.len() - usize::from(replaces_another);
        (others >= max).then(|| format!("{max} TaskManagers are registered, which is the limit"))
    }

    pub(crate) fn task_manager_lost(&mut self, id: &TaskManagerId, reason: &str, out: &mut Vec<Command>) {
        let Some(lost) = self.registry.remove(id) else {
            return self.drop_message(DropReason::UnknownTaskManager);
        };
        self.unplaced_changes = true;
        self.warming.task_manager_lost(id);
        let jobs: BTreeSet<_> = lost.slots.iter().filter_map(|state| state.grant().map(|grant| grant.job)).collect();
        for job in jobs {
            if self.precedence.profile(job).has_run
                && let Some(request) = self.requests.get(&job)
            {
                self.precedence.reserve(self.now, job, request.tenant.clone(), request.count);
            }

            let task_manager = id.clone();
            let reason = reason.to_owned();
            out.push(Command::NotifyTaskManagerLost { job, task_manager, reason });
        }
    }

    /// Declares TaskManagers lost after their heartbeat timeout. If this process itself was paused, their heartbeats
    /// may still be unread, so the timeout restarts.
    pub(crate) fn drop_silent_task_managers(&mut self, out: &mut Vec<Command>) {
        let now = self.now;
        let timeout_ms = self.options.heartbeat_timeout_ms;
        let mut silent = Vec::new();
        for (id, known) in &mut self.registry.known {
            let due = known.silent_since().plus_ms(timeout_ms);
            if known.timeout_reset_at.is_none() && due.plus_ms(LATE_MS) <= now {
                known.timeout_reset_at = Some(now);
            } else if due <= now {
                silent.push(id.clone());
            }
        }
        for id in silent {
            self.task_manager_lost(&id, &format!("it sent no message for {timeout_ms} ms"), out);
        }
    }
}
