//! Has the TaskManagers probe the storages of jobs and each other, and tells the ResourceManager what they find.
//!
//! The leader only asks. It may well reach a storage that a TaskManager does not, and a firewall may keep it from the data
//! ports.

mod links;
mod storage;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use millrace_job_core::JobSpec;
use millrace_resource_core::{Input, Storage, TaskManagerView};
use millrace_storage::{StorageAccess, StorageLocation};
use millrace_types::{JobId, TaskManagerId};
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::options::JobManagerOptions;
use crate::resources::gateway::{Gateways, answers_probes};
use crate::resources::resource_manager::ResourceManager;
use storage::StorageProbes;

pub(crate) const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// Maximum number of storages that are probed. Jobs with further checkpoint directories may run on any TaskManager.
const STORAGES_MAX: usize = 32;

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Probes(Arc<Inner>);

struct Inner {
    /// False if the only TaskManager is part of this process.
    is_enabled: bool,
    access: StorageAccess,
    cluster_storage: StorageLocation,
    gateways: Gateways,
    resources: ResourceManager,
    users: Mutex<Users>,
}

#[derive(Default)]
struct Users {
    storage_of: BTreeMap<JobId, Storage>,
    /// The storages that a task is probing.
    probed: BTreeSet<Storage>,
}

impl Probes {
    /// Starts the probes, which end with the current runtime.
    pub(crate) fn start(options: &JobManagerOptions, gateways: Gateways, resources: ResourceManager) -> Self {
        let probes = Self(Arc::new(Inner {
            is_enabled: options.adoption_timeout_ms.is_some(),
            access: options.storage.clone(),
            cluster_storage: options.checkpoint_dir.clone(),
            gateways,
            resources,
            users: Mutex::default(),
        }));

        if probes.0.is_enabled {
            probes.begin(&mut probes.users(), options.checkpoint_dir.clone());
            tokio::spawn(probes.clone().probe_links());
        }
        probes
    }

    /// Has a job's storage probed until [`Self::job_ended`], and returns the message that tells the ResourceManager so.
    /// A job without periodic checkpoints needs no storage.
    pub(crate) fn job_began(&self, spec: &JobSpec) -> Option<Input> {
        let checkpoints = Some(&spec.settings.checkpoints).filter(|settings| self.0.is_enabled && settings.periodic)?;
        let folder = StorageLocation::parse(&checkpoints.folder).ok()?;
        let cluster_storage = &self.0.cluster_storage;
        let location = if folder.is_within(cluster_storage) { cluster_storage.clone() } else { folder.parent() };

        let mut users = self.users();
        let storage = self.begin(&mut users, location)?;
        users.storage_of.insert(spec.job, Arc::clone(&storage));
        Some(Input::StorageAnnounced { job: spec.job, storage })
    }

    pub(crate) fn job_ended(&self, job: JobId) {
        self.users().storage_of.remove(&job);
    }

    /// Returns the TaskManagers that cannot use a job's storage, each with the reason.
    pub(crate) fn problems_of(&self, job: JobId) -> BTreeMap<TaskManagerId, String> {
        let Some(storage) = self.users().storage_of.get(&job).cloned() else { return BTreeMap::new() };
        let all = self.0.resources.task_managers().into_iter();
        all.filter_map(|view| Some((view.registration.id, view.health.storage_problem(&storage)?.to_owned()))).collect()
    }

    fn users(&self) -> MutexGuard<'_, Users> {
        self.0.users.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts to probe a storage, unless that is under way. Returns `None` if too many are probed.
    fn begin(&self, users: &mut Users, location: StorageLocation) -> Option<Storage> {
        let storage = Storage::from(location.to_string());
        if let Some(known) = users.probed.get(&storage) {
            return Some(Arc::clone(known));
        }
        if users.probed.len() >= STORAGES_MAX {
            return None;
        }

        users.probed.insert(Arc::clone(&storage));
        tokio::spawn(self.clone().probe_storage(location, Arc::clone(&storage)));
        Some(storage)
    }

    async fn probe_storage(self, location: StorageLocation, storage: Storage) {
        let Inner { access, cluster_storage, gateways, resources, .. } = &*self.0;
        let is_permanent = location == *cluster_storage;
        let is_used = |users: &Users| is_permanent || users.storage_of.values().any(|used| *used == storage);
        let mut probes = StorageProbes::new(access.clone(), location);

        loop {
            let next = Instant::now() + PROBE_INTERVAL;
            let registered: BTreeSet<_> = resources.task_managers().into_iter().map(|it| it.registration.id).collect();

            // These are reported separately. Otherwise they would seem to reach a storage that is down for all.
            let assumed = gateways.by_id().into_iter().filter(|(_, gateway)| !answers_probes(&**gateway));
            let outcomes = assumed.map(|(id, _)| (id, Ok(()))).collect();
            resources.send(Input::StorageProbed { storage: Arc::clone(&storage), outcomes }).await;

            let outcomes = probes.round(gateways, &registered).await;
            resources.send(Input::StorageProbed { storage: Arc::clone(&storage), outcomes }).await;

            // A new TaskManager gets no tasks before its first probe, so it must not wait for the next round.
            let has_new = |all: &Vec<TaskManagerView>| all.iter().any(|it| !registered.contains(&it.registration.id));
            let _ = timeout_at(next, resources.wait_for(has_new)).await;

            if is_used(&self.users()) {
                continue;
            }
            resources.send(Input::StorageUnused(Arc::clone(&storage))).await;

            // A job may have begun meanwhile, and rely on this task.
            let mut users = self.users();
            if !is_used(&users) {
                users.probed.remove(&storage);
                return;
            }
        }
    }

    async fn probe_links(self) {
        for round in 0.. {
            let next = Instant::now() + PROBE_INTERVAL;
            for input in links::round(&self.0.gateways, &self.0.resources.task_managers(), round).await {
                self.0.resources.send(input).await;
            }
            sleep_until(next).await;
        }
    }
}
