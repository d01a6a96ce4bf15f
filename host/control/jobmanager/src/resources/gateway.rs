//! Connects the JobManager to TaskManagers: by a channel within one process, by RPC between processes.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use async_trait::async_trait;
use millrace_metadata::Lease;
use millrace_protocol::{Answer, LogRequest, Question, ToTaskManager};
use millrace_types::{TaskManagerId, VersionRange};

/// Why a TaskManager could not be reached.
#[derive(Debug, Clone, thiserror::Error)]
#[error("TaskManager {task_manager} cannot be reached: {reason}")]
pub struct GatewayError {
    pub task_manager: TaskManagerId,
    pub reason: String,
}

/// How long a TaskManager may take to answer a question that makes it probe something.
pub(crate) const PROBE_ANSWER_TIMEOUT: Duration = Duration::from_secs(6);

/// A TaskManager, from the JobManager's side.
#[async_trait]
pub trait TaskManagerGateway: Send + Sync {
    /// Delivers a message, in order. Waits while the TaskManager's inbox is full.
    async fn send(&self, message: ToTaskManager) -> Result<(), GatewayError>;

    /// Returns the newest log lines of a job's tasks; empty if there are none.
    async fn task_log(&self, wanted: &LogRequest) -> Result<String, GatewayError>;

    /// Returns the newest lines of its process's log, of about `bytes_max` bytes.
    async fn process_log(&self, bytes_max: u64) -> Result<String, GatewayError>;

    /// Sends a query that changes nothing, and waits up to `timeout` for the answer.
    async fn ask(&self, question: &Question, timeout: Duration) -> Result<Answer, GatewayError>;

    /// Tells the TaskManager that the ResourceManager has rejected or removed it. The TaskManager must start over under
    /// a new id.
    fn refuse(&self, reason: &str);

    /// Returns the protocol versions that the TaskManager can speak; `None` if it is part of this process.
    fn versions(&self) -> Option<VersionRange> {
        None
    }
}

/// Returns whether a TaskManager has to be probed. One in this process counts as healthy.
pub(crate) fn answers_probes(gateway: &dyn TaskManagerGateway) -> bool {
    gateway.versions().is_some()
}

/// How often a leader rechecks an invalid lease.
const LEASE_POLL: Duration = Duration::from_millis(10);

/// The TaskManagers that a leader can reach; cheap to clone.
#[derive(Clone)]
pub(crate) struct Gateways {
    lease: Lease,
    by_id: Arc<RwLock<BTreeMap<TaskManagerId, Arc<dyn TaskManagerGateway>>>>,
}

impl Gateways {
    /// Creates gateways whose messages wait while the lease is not valid: a leader without contact to its group must
    /// not act. They wait until the lease returns or the tenure ends.
    pub(crate) fn new(lease: Lease) -> Self {
        Self { lease, by_id: Arc::default() }
    }

    /// Returns whether the lease is valid.
    pub(crate) fn may_act(&self) -> bool {
        self.lease.is_valid()
    }

    pub(crate) fn insert(&self, id: TaskManagerId, gateway: Arc<dyn TaskManagerGateway>) {
        self.by_id.write().unwrap_or_else(PoisonError::into_inner).insert(id, gateway);
    }

    /// Adds a TaskManager's gateway. Returns `false` if its id is already taken.
    pub(crate) fn insert_new(&self, id: TaskManagerId, gateway: Arc<dyn TaskManagerGateway>) -> bool {
        match self.by_id.write().unwrap_or_else(PoisonError::into_inner).entry(id) {
            Entry::Occupied(_) => false,
            Entry::Vacant(entry) => {
                entry.insert(gateway);
                true
            }
        }
    }

    pub(crate) fn remove(&self, id: &TaskManagerId) {
        self.by_id.write().unwrap_or_else(PoisonError::into_inner).remove(id);
    }

    pub(crate) fn refuse(&self, id: &TaskManagerId, reason: &str) {
        let gateway = self.by_id.read().unwrap_or_else(PoisonError::into_inner).get(id).cloned();
        if let Some(gateway) = gateway {
            gateway.refuse(reason);
        }
    }

    /// Returns the newest lines of a TaskManager's own log.
    pub(crate) async fn process_log(&self, id: &TaskManagerId, bytes_max: u64) -> Result<String, GatewayError> {
        let gateway = self.by_id.read().unwrap_or_else(PoisonError::into_inner).get(id).cloned();
        match gateway {
            Some(gateway) => gateway.process_log(bytes_max).await,
            None => Err(GatewayError { task_manager: id.clone(), reason: "it is not registered".to_owned() }),
        }
    }

    pub(crate) fn all(&self) -> Vec<Arc<dyn TaskManagerGateway>> {
        self.by_id.read().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    pub(crate) fn by_id(&self) -> BTreeMap<TaskManagerId, Arc<dyn TaskManagerGateway>> {
        self.by_id.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) async fn send(&self, id: &TaskManagerId, message: ToTaskManager) -> Result<(), GatewayError> {
        while !self.may_act() {
            tokio::time::sleep(LEASE_POLL).await;
        }
        let gateway = self.by_id.read().unwrap_or_else(PoisonError::into_inner).get(id).cloned();
        match gateway {
            Some(gateway) => gateway.send(message).await,
            None => Err(GatewayError { task_manager: id.clone(), reason: "it is not registered".to_owned() }),
        }
    }
}
