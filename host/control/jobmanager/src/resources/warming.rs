//! Lets all TaskManagers precompile the components of running jobs, so that a failover does not wait for compilation.
//!
//! Invariants:
//! - Each TaskManager is told of a component once, after the job's first deployment or after an upgrade. TaskManagers
//!   that run the job compile the component anyway; the others compile it at the same time.
//! - Nothing waits for these messages. A TaskManager that does not accept one in time is told later, or compiles the
//!   component when a task needs it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use millrace_job_core::JobSpec;
use millrace_protocol::ToTaskManager;
use millrace_types::{Digest, JobId, LeaderEpoch, TaskManagerId, TenantId};
use tokio::sync::watch;

use crate::resources::gateway::Gateways;
use crate::resources::resource_manager::ResourceManager;

/// Time over which changes are batched. Without it, every heartbeat would wake the loop.
const GATHERED: Duration = Duration::from_millis(50);

/// How long a TaskManager may take to accept a message.
const SEND_TIMEOUT: Duration = Duration::from_millis(100);

/// A component that running jobs need, with its owner.
type Component = (TenantId, Digest);

/// The components of the running jobs; cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Warming {
    jobs: Arc<watch::Sender<BTreeMap<JobId, Vec<Component>>>>,
}

impl Warming {
    /// Starts to inform TaskManagers, until the current runtime ends.
    pub(crate) fn spawn(&self, epoch: LeaderEpoch, resources: &ResourceManager, gateways: Gateways) {
        let jobs = self.jobs.subscribe();
        let task_managers = resources.subscribe();
        tokio::spawn(async move {
            let mut announced = Announced::default();
            let mut jobs = jobs;
            let mut task_managers = task_managers;
            loop {
                let known =
                    task_managers.borrow_and_update().iter().map(|known| known.registration.id.clone()).collect();
                let wanted = jobs.borrow_and_update().values().flatten().cloned().collect();
                for (task_manager, tenant, components) in announced.missing(&known, &wanted) {
                    let message =
                        ToTaskManager::Prefetch { epoch, tenant: tenant.clone(), components: components.clone() };
                    let sent = tokio::time::timeout(SEND_TIMEOUT, gateways.send(&task_manager, message)).await;
                    if matches!(sent, Ok(Ok(()))) {
                        announced.note(&task_manager, &tenant, components);
                    }
                }
                tokio::time::sleep(GATHERED).await;
                let changed = tokio::select! {
                    changed = jobs.changed() => changed,
                    changed = task_managers.changed() => changed,
                };
                if changed.is_err() {
                    return;
                }
            }
        });
    }

    /// Sets the components of a job that was deployed or upgraded.
    pub(crate) fn job_runs(&self, spec: &JobSpec) {
        let components = spec.components.values().map(|component| (spec.tenant.clone(), component.digest)).collect();
        self.jobs.send_modify(|jobs| drop(jobs.insert(spec.job, components)));
    }

    /// Removes the components of a job that has ended.
    pub(crate) fn job_ended(&self, job: JobId) {
        self.jobs.send_if_modified(|jobs| jobs.remove(&job).is_some());
    }
}

/// The components that each TaskManager was told of.
#[derive(Default)]
struct Announced(BTreeMap<TaskManagerId, BTreeSet<Component>>);

impl Announced {
    /// Returns the components that each TaskManager was not told of yet. Forgets lost TaskManagers and components that
    /// no job needs.
    fn missing(
        &mut self,
        known: &BTreeSet<TaskManagerId>,
        wanted: &BTreeSet<Component>,
    ) -> Vec<(TaskManagerId, TenantId, Vec<Digest>)> {
        self.0.retain(|task_manager, _| known.contains(task_manager));
        self.0.values_mut().for_each(|announced| announced.retain(|component| wanted.contains(component)));
        let mut missing = Vec::new();
        for task_manager in known {
            let announced = self.0.get(task_manager);
            let mut of_tenant: BTreeMap<&TenantId, Vec<Digest>> = BTreeMap::new();
            for component in
                wanted.iter().filter(|component| announced.is_none_or(|announced| !announced.contains(component)))
            {
                of_tenant.entry(&component.0).or_default().push(component.1);
            }
            let of_tenant = of_tenant.into_iter();
            missing.extend(of_tenant.map(|(tenant, components)| (task_manager.clone(), tenant.clone(), components)));
        }
        missing
    }

    fn note(&mut self, task_manager: &TaskManagerId, tenant: &TenantId, components: Vec<Digest>) {
        let components = components.into_iter().map(|digest| (tenant.clone(), digest));
        self.0.entry(task_manager.clone()).or_default().extend(components);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn everyone_is_told_of_everything_once_and_a_new_life_anew() {
        let default = TenantId::default_tenant();
        let other = TenantId::new("other").unwrap();
        let [one, two, three] = [1, 2, 3].map(|n| Digest::from_bytes([n; 32]));
        let ids = |names: &[&str]| names.iter().map(|name| TaskManagerId((*name).to_owned())).collect::<BTreeSet<_>>();
        let mut announced = Announced::default();
        let mut announce = |known: &[&str], wanted: &[(&TenantId, Digest)]| {
            let wanted = wanted.iter().map(|(tenant, digest)| ((*tenant).clone(), *digest)).collect();
            let missing = announced.missing(&ids(known), &wanted);
            for (task_manager, tenant, components) in &missing {
                announced.note(task_manager, tenant, components.clone());
            }
            missing.into_iter().map(|(id, tenant, digests)| (id.0, tenant, digests)).collect::<Vec<_>>()
        };
        let both = [(&default, one), (&default, two)];
        assert_eq!(announce(&["a"], &both), [("a".to_owned(), default.clone(), vec![one, two])]);
        assert_eq!(announce(&["a"], &both), []);
        assert_eq!(announce(&["a", "spare"], &both), [("spare".to_owned(), default.clone(), vec![one, two])]);
        let more = [both[0], both[1], (&other, one), (&other, three)];
        let expected = ["a", "spare"].map(|id| (id.to_owned(), other.clone(), vec![one, three]));
        assert_eq!(announce(&["a", "spare"], &more), expected);
        // Components that no job needs any more are forgotten, and so are lost TaskManagers.
        assert_eq!(announce(&["a"], &both), []);
        let expected = [
            ("a".to_owned(), other.clone(), vec![three]),
            ("spare".to_owned(), default.clone(), vec![one]),
            ("spare".to_owned(), other.clone(), vec![three]),
        ];
        assert_eq!(announce(&["a", "spare"], &[(&default, one), (&other, three)]), expected);
    }
}
