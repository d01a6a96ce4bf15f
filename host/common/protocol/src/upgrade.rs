//! Messages that prepare tasks for a code upgrade of a running job.
//!
//! Invariant: a task that has reported ready switches to the new code after the next barrier of the kind
//! [`millrace_types::SnapshotKind::Upgrade`]. If it has prepared several upgrades, it runs only the last one.

use std::collections::BTreeMap;

use millrace_graph::JobVertex;
use millrace_types::{AttemptId, Digest, Failure, JobEnvironment, StateKind};
use serde::{Deserialize, Serialize};

use crate::ComponentRef;
use crate::samples::TaskSamples;

/// Id of an upgrade, unique within its job and the lifetime of one JobMaster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct UpgradeId(pub u64);

/// An order about an upgrade. A new order replaces any order that the task has not executed yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpgradeOrder {
    /// Prepares the task to run new code. The task answers with [`crate::ToJobManager::UpgradeAnswered`].
    Prepare(Box<TaskUpgrade>),
    /// Ends an upgrade, after which the task runs the job's recorded code. Discards prepared code that was not used.
    Forget(UpgradeId),
}

/// A state that an operator's new code uses, as its `open` returned it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateDeclaration {
    /// Name, unique within the operator.
    pub name: String,
    /// Fingerprint of the key and value types.
    pub fingerprint: String,
    pub kind: StateKind,
    /// Whether each value starts with its expiry time.
    pub expires: bool,
}

/// States that an operator's new code uses, by operator uid.
pub type DeclaredStates = BTreeMap<String, Vec<StateDeclaration>>;

/// Code of a task: the parts of its deployment that differ between bundles.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskCode {
    /// Components that the task needs, by their names in the manifest.
    pub components: BTreeMap<String, ComponentRef>,
    /// Digest that the builder's graph must have.
    pub graph_digest: Digest,
    /// Arguments of the builder.
    pub args: Vec<String>,
    #[serde(default)]
    pub env: JobEnvironment,
    /// Default parallelism passed to the builder.
    pub default_parallelism: u32,
    /// The operator chain. It has the same operators and streams as the running chain.
    pub vertex: JobVertex,
}

/// Asks a task whether its state fits new code, and to prepare to run that code.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskUpgrade {
    pub id: UpgradeId,
    /// States of the task's operators.
    pub states: DeclaredStates,
    /// Code to prepare; `None` if only compatibility is checked.
    pub code: Option<TaskCode>,
    /// The new code that has to read the task's state first.
    #[serde(default)]
    pub reader: Option<StateReaderCode>,
    /// Maximum size of the samples in the answer; 0 if the leader wants none.
    #[serde(default)]
    pub sample_bytes_max: u32,
}

/// The builder of new code, which knows the types of its states.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateReaderCode {
    pub component: ComponentRef,
    pub args: Vec<String>,
    #[serde(default)]
    pub env: JobEnvironment,
    pub default_parallelism: u32,
    /// Whether it may give records keys of another type, which leaves the state of the old keys behind.
    pub may_change_keys: bool,
}

/// A task's answer to a [`TaskUpgrade`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpgradeAnswer {
    pub attempt: AttemptId,
    pub id: UpgradeId,
    /// `Ok` if the task is ready, otherwise the reason why it cannot be upgraded.
    pub result: Result<(), Failure>,
    /// `None` with a refusal.
    #[serde(default)]
    pub samples: Option<TaskSamples>,
}
