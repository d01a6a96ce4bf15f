//! TaskManagers as containers of the service.
//!
//! YARN only takes a number of containers, and names them itself. So a new container waits until the driver has assigned
//! it a worker, by a file in the cluster's folder. A container that no worker needs is decommissioned.
//!
//! Invariants:
//! - A worker has one container in its life. YARN's replacement of a dead container is a new one like any other.
//! - The number of containers falls only by decommissioning, which says which one goes.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::time::Duration;

use async_trait::async_trait;
use millrace_jobmanager::{DriverError, ResourceDriver, WorkerId, WorkerStatus};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::folder::ClusterFolder;
use super::services::{Container, Services};
use super::spec::TASK_MANAGER;

/// The time between two listings while containers come or go.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How long a container without a worker is kept. The ResourceManager may be about to replace a dead one.
const SPARE_KEPT_FOR: Duration = Duration::from_secs(5);

/// How long a missing container keeps its worker. YARN's application master lists it again when it has recovered from its
/// own restart, which takes up to two minutes.
const MISSING_KEPT_FOR: Duration = Duration::from_secs(180);

/// Asks YARN for the containers of TaskManagers.
#[derive(Debug)]
pub struct YarnDriver {
    services: Services,
    folder: ClusterFolder,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The workers that have no container yet, oldest first.
    pending: VecDeque<WorkerId>,
    /// The workers by the ids of their containers, as in the folder.
    assigned: BTreeMap<String, Assigned>,
    /// Since when each container without a worker has been waiting.
    spare: BTreeMap<String, Instant>,
}

#[derive(Debug)]
struct Assigned {
    worker: WorkerId,
    /// The container in the last listing, or since when it has been missing.
    container: Result<Container, Instant>,
    is_stopping: bool,
}

impl YarnDriver {
    /// Reads which containers earlier JobManagers have assigned. Sends no request.
    ///
    /// # Errors
    /// If the folder cannot be read.
    pub fn open(services: Services, folder: ClusterFolder) -> io::Result<Self> {
        let mut state = State::default();
        for entry in std::fs::read_dir(folder.workers())? {
            let entry = entry?;
            let worker = WorkerId(std::fs::read_to_string(entry.path())?);
            let assigned = Assigned { worker, container: Err(Instant::now()), is_stopping: false };
            state.assigned.insert(entry.file_name().to_string_lossy().into_owned(), assigned);
        }
        Ok(Self { services, folder, state: Mutex::new(state) })
    }

    /// Writes or removes the file of a container.
    async fn record(&self, container: &str, worker: Option<&WorkerId>) -> Result<(), DriverError> {
        if !container.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
            return Err(DriverError(format!("YARN lists a container with the id \"{container}\"")));
        }
        let (folder, worker) = (self.folder.clone(), worker.cloned());
        let path = folder.workers().join(container);
        let done = tokio::task::spawn_blocking(move || match worker {
            Some(worker) => folder.write(&path, &worker.0),
            None => std::fs::remove_file(path)
                .or_else(|e| if e.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(e) }),
        });
        let done = done.await.unwrap_or_else(|error| Err(io::Error::other(error)));
        done.map_err(|error| DriverError(format!("cannot write to {}: {error}", self.folder.workers().display())))
    }

    /// Gives each new container a worker, or ends it.
    async fn assign(&self, state: &mut State, containers: &[Container]) -> Result<(), DriverError> {
        state.spare.retain(|id, _| containers.iter().any(|container| container.id == *id));
        for container in containers {
            if state.assigned.contains_key(&container.id) {
                continue;
            }
            if let Some(worker) = state.pending.front().cloned() {
                self.record(&container.id, Some(&worker)).await?;
                state.pending.pop_front();
                state.spare.remove(&container.id);
                let assigned = Assigned { worker, container: Ok(container.clone()), is_stopping: false };
                state.assigned.insert(container.id.clone(), assigned);
            } else if state.spare.entry(container.id.clone()).or_insert_with(Instant::now).elapsed() > SPARE_KEPT_FOR {
                self.services.decommission(&container.component_instance_name).await?;
            }
        }
        Ok(())
    }

    /// Notes which assigned containers still exist.
    async fn follow(&self, state: &mut State, containers: &[Container]) -> Result<(), DriverError> {
        let mut forgotten = Vec::new();
        for (id, assigned) in &mut state.assigned {
            let since = assigned.container.as_ref().err().copied().unwrap_or_else(Instant::now);
            assigned.container = containers.iter().find(|container| container.id == *id).cloned().ok_or(since);
            if assigned.container.is_err() && (assigned.is_stopping || since.elapsed() > MISSING_KEPT_FOR) {
                forgotten.push(id.clone());
            }
        }
        for id in forgotten {
            self.record(&id, None).await?;
            state.assigned.remove(&id);
        }
        Ok(())
    }
}

#[async_trait]
impl ResourceDriver for YarnDriver {
    async fn workers(&self) -> Result<BTreeMap<WorkerId, WorkerStatus>, DriverError> {
        let mut state = self.state.lock().await;
        let name = self.services.name();
        let service = self.services.get().await?.ok_or_else(|| DriverError(format!("YARN has no service {name}")))?;
        let component = service.component(TASK_MANAGER);
        let component =
            component.ok_or_else(|| DriverError(format!("the application master of {name} is not running")))?;
        self.follow(&mut state, &component.containers).await?;
        self.assign(&mut state, &component.containers).await?;
        let running = state.assigned.values().filter(|assigned| assigned.container.is_ok() && !assigned.is_stopping);
        let needed = running.count() + state.pending.len();
        if needed > component.number_of_containers && !state.pending.is_empty() {
            self.services.grow_to(needed).await?;
        }
        let waits = format!("YARN has not granted a container yet: `yarn app -status {}` shows the queue", service.id);
        let pending = WorkerStatus::Live { pending: Some(waits), outdated: false };
        let mut workers: BTreeMap<_, _> =
            state.pending.iter().map(|worker| (worker.clone(), pending.clone())).collect();
        for (id, assigned) in &state.assigned {
            let status = match (&assigned.container, assigned.is_stopping) {
                (Ok(_), false) => WorkerStatus::RUNNING,
                (Ok(_), true) => WorkerStatus::Terminating(format!("the container {id} was released")),
                (Err(_), _) => WorkerStatus::Ended(format!(
                    "the container {id} has ended: `yarn logs -containerId {id}` shows why"
                )),
            };
            workers.insert(assigned.worker.clone(), status);
        }
        Ok(workers)
    }

    /// The listing that follows each order asks for the container.
    async fn start(&self, worker: &WorkerId) -> Result<(), DriverError> {
        self.state.lock().await.pending.push_back(worker.clone());
        Ok(())
    }

    async fn stop(&self, worker: &WorkerId) -> Result<(), DriverError> {
        let mut state = self.state.lock().await;
        // YARN cannot take back a request. The container goes when it comes.
        state.pending.retain(|pending| pending != worker);
        let Some(assigned) = state.assigned.values_mut().find(|assigned| assigned.worker == *worker) else {
            return Ok(());
        };
        if let Ok(container) = &assigned.container {
            self.services.decommission(&container.component_instance_name).await?;
        }
        assigned.is_stopping = true;
        Ok(())
    }

    async fn changed(&self) {
        let state = self.state.lock().await;
        let is_calm = state.pending.is_empty() && state.spare.is_empty();
        drop(state);
        if is_calm {
            std::future::pending::<()>().await;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
