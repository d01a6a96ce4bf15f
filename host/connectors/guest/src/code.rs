//! Finds and compiles the component of a connector, and opens instances of it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use millrace_connector_api::{AccessPolicy, ConnectorError, TaskLog};
use millrace_protocol::{ComponentRef, TenantSettings};
use millrace_sandbox::{CompiledComponent, ConnectorContext, ConnectorInstance, ConnectorRole, ConnectorSpec, Sandbox};
use millrace_types::{Digest, Failure, FailureKind, JobEnvironment, SandboxLimits, TenantId};

use crate::environment::{resolve, without_secrets};
use crate::outside::Outside;
use crate::spec::{Place, Spec};

/// How long one call of a reader or writer may wait for the network.
const TASK_WAIT_MAX: Duration = Duration::from_secs(120);

/// The same for a listing, for which a user may be waiting.
const LISTING_WAIT_MAX: Duration = Duration::from_secs(20);

/// Loads the components of bundles.
#[async_trait]
pub trait ComponentLoader: Sync {
    fn sandbox(&self) -> &Sandbox;

    /// Returns a component that is ready for instances.
    async fn load(&self, tenant: &TenantId, digest: Digest) -> Result<CompiledComponent, Failure>;
}

/// The code of a job, and what its builder was called with.
#[derive(Clone, Copy)]
pub struct JobComponents<'a> {
    pub loader: &'a dyn ComponentLoader,
    pub tenant: &'a TenantId,
    pub settings: &'a TenantSettings,
    pub components: &'a BTreeMap<String, ComponentRef>,
    pub args: &'a [String],
    pub env: &'a JobEnvironment,
    pub default_parallelism: u32,
    pub graph_digest: Digest,
}

/// The compiled component of a connector.
pub(crate) struct Code {
    sandbox: Sandbox,
    component: CompiledComponent,
    limits: SandboxLimits,
    args: Vec<String>,
    env: JobEnvironment,
    default_parallelism: u32,
    graph_digest: Option<Digest>,
}

/// The subtask that a connector is opened for.
pub(crate) struct Subtask {
    pub role: ConnectorRole,
    pub index: u32,
    pub parallelism: u32,
    pub attempt: u32,
    pub checkpointed: bool,
    pub policy: AccessPolicy,
    pub log: Arc<dyn TaskLog>,
}

pub(crate) fn failed(failure: impl Into<Failure>) -> ConnectorError {
    ConnectorError::Refused(Box::new(failure.into()))
}

impl JobComponents<'_> {
    pub(crate) async fn load(&self, place: &Place) -> Result<Code, ConnectorError> {
        let sandbox = self.loader.sandbox().clone();
        let invalid = |message: String| failed(Failure::new(FailureKind::InvalidApplication, message));
        let described = match place {
            Place::Included => {
                let (digest, bytes) = sandbox.included_connectors().map_err(invalid)?;
                let component = sandbox.compile(self.tenant, &digest, bytes).await.map_err(failed)?;
                let limits = self.settings.instance_limits.clone();
                return Ok(Code {
                    sandbox,
                    component,
                    limits,
                    args: Vec::new(),
                    env: JobEnvironment::default(),
                    default_parallelism: 1,
                    graph_digest: None,
                });
            }
            Place::Builder => self.components.values().find(|component| component.has_builder),
            Place::Named(name) => self.components.get(name),
        };
        let described = described.ok_or_else(|| {
            let known = self.components.keys().cloned().collect::<Vec<_>>().join(", ");
            invalid(format!("set the option \"component\" to one of the bundle's components: {known}"))
        })?;
        Ok(Code {
            component: self.loader.load(self.tenant, described.digest).await.map_err(failed)?,
            sandbox,
            limits: described.limits.clone(),
            args: self.args.to_vec(),
            env: self.env.clone(),
            default_parallelism: self.default_parallelism,
            graph_digest: described.has_builder.then_some(self.graph_digest),
        })
    }
}

/// Opens a connector in a new instance.
pub(crate) async fn open(
    code: Option<&Code>,
    spec: &Spec,
    subtask: Subtask,
) -> Result<ConnectorInstance, ConnectorError> {
    let code =
        code.ok_or_else(|| failed(Failure::new(FailureKind::Internal, "a connector was opened without its code")))?;
    let Subtask { role, index, parallelism, attempt, checkpointed, policy, log } = subtask;
    let (name, options) = (spec.name.clone(), spec.options_for_guest(&policy).await?);
    let opened = ConnectorSpec {
        args: code.args.clone(),
        default_parallelism: code.default_parallelism,
        graph_digest: code.graph_digest,
        context: ConnectorContext { role, name, options, subtask: index, parallelism, attempt, checkpointed },
        limits: code.limits.clone(),
        wait_max: if role == ConnectorRole::Enumerator { LISTING_WAIT_MAX } else { TASK_WAIT_MAX },
    };

    // Splits are listed by the leader, and not in a task.
    let environment = if role == ConnectorRole::Enumerator {
        without_secrets(&code.env)
    } else {
        resolve(&code.env, &policy.secrets).await.map_err(failed)?
    };
    let outside = Arc::new(Outside { policy, spec: spec.clone(), log, environment });
    Box::pin(code.sandbox.open_connector(&code.component, &opened, outside)).await.map_err(failed)
}
