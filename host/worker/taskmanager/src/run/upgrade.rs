//! Upgrades the code of a running task: lets it read the state and compiles it in the background, and swaps it after a barrier.
//!
//! Invariants:
//! - Nothing is compiled at the barrier: a task reports that it is ready once its components are compiled.
//! - The code is swapped after the snapshot is taken and before it is handed over: an acknowledged snapshot means that
//!   the instances of the new code have opened.
//! - State, timers, watermarks and outputs stay in the host.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_connector_api::Secrets;
use millrace_protocol::{DeclaredStates, TaskCode, TaskUpgrade, ToJobManager, UpgradeAnswer, UpgradeId, UpgradeOrder};
use millrace_sandbox::CompiledComponent;
use millrace_types::{Failure, FailureKind, TenantId};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::components::Held;
use crate::run::chain::Chain;
use crate::run::open::TaskEnvironment;
use crate::run::shared::{TaskError, TaskShared};
use crate::run::variables::Variables;
use crate::run::{samples, state_check};

/// Compiled components, by name.
type Compiled = BTreeMap<String, (Held, CompiledComponent)>;

/// The code of a pending upgrade, which may still be compiling or reading the state.
struct Prepared {
    id: UpgradeId,
    /// `None` if the state is only checked.
    code: Option<TaskCode>,
    checks_keys: bool,
    ready: oneshot::Receiver<(Compiled, Variables)>,
    preparing: JoinHandle<()>,
}

impl Drop for Prepared {
    fn drop(&mut self) {
        self.preparing.abort();
    }
}

/// A task's upgrades.
pub(crate) struct Upgrades {
    environment: Arc<TaskEnvironment>,
    tenant: TenantId,
    secrets: Secrets,
    shared: Arc<TaskShared>,
    prepared: Option<Prepared>,
    /// The components of the last upgrade. Holding them keeps them in the cache.
    running: Compiled,
}

impl Upgrades {
    pub(crate) fn new(
        environment: Arc<TaskEnvironment>,
        tenant: TenantId,
        secrets: Secrets,
        shared: Arc<TaskShared>,
    ) -> Self {
        Self { environment, tenant, secrets, shared, prepared: None, running: Compiled::new() }
    }

    /// Executes an order of the JobMaster. A new order to prepare discards earlier preparations.
    pub(crate) async fn apply_order(&mut self, order: &UpgradeOrder, chain: &mut Chain) -> Result<(), TaskError> {
        match order {
            UpgradeOrder::Forget(id) => {
                self.prepared.take_if(|prepared| prepared.id == *id);
                Ok(())
            }
            UpgradeOrder::Prepare(upgrade) => {
                self.prepared = None;
                self.prepare(upgrade, chain).await
            }
        }
    }

    async fn prepare(&mut self, upgrade: &TaskUpgrade, chain: &mut Chain) -> Result<(), TaskError> {
        let id = upgrade.id;
        let attempt = self.shared.attempt;
        let outbound = self.environment.outbound.clone();
        let fits = check_states(&upgrade.states, chain);
        let mut stored = Vec::new();
        let mut room_bytes = upgrade.sample_bytes_max as usize;
        let wants_samples = room_bytes > 0;
        let inputs = self.shared.metrics.recent_input.samples(&mut room_bytes, &self.secrets.used);
        for segment in chain.segments_in_order() {
            let Ok(guest) = segment.guest() else { continue };
            if guest.has_untyped_state() {
                stored.push(guest.stored().await?);
            }
        }
        let (environment, tenant) = (Arc::clone(&self.environment), self.tenant.clone());
        let (wanted, reader) = (upgrade.code.clone(), upgrade.reader.clone().filter(|_| !stored.is_empty()));
        let secrets = self.secrets.clone();
        let shared = Arc::clone(&self.shared);
        let (sender, ready) = oneshot::channel();
        let preparing = tokio::spawn(async move {
            let prepare = async {
                fits?;
                if let Some(reader) = reader {
                    let (_held, component) = environment.components.get(&tenant, reader.component.digest).await?;
                    state_check::check(&environment.open_instances, &shared, &component, &reader, &stored).await?;
                }
                if let Some(wanted) = wanted {
                    let variables = Variables::resolve(&wanted.env, &secrets).await?;
                    let compiled = compile(&environment, &tenant, &wanted).await?;
                    drop(sender.send((compiled, variables)));
                }
                if !wants_samples {
                    return Ok(None);
                }
                Box::pin(samples::collect(inputs, &stored, room_bytes, &secrets.used)).await.map(Some)
            };
            let answer = match prepare.await {
                Ok(samples) => UpgradeAnswer { attempt, id, result: Ok(()), samples },
                Err(failure) => {
                    UpgradeAnswer { attempt, id, result: Err(secrets.used.hide_in(failure)), samples: None }
                }
            };
            // If the receiver is gone, nobody needs the answer.
            let _ = outbound.send(ToJobManager::UpgradeAnswered(answer)).await;
        });
        let checks_keys = upgrade.reader.as_ref().is_some_and(|reader| !reader.may_change_keys);
        self.prepared = Some(Prepared { id, code: upgrade.code.clone(), checks_keys, ready, preparing });
        Ok(())
    }

    /// Replaces the instances with instances of the prepared code. The old instances must have flushed at the barrier.
    pub(crate) async fn swap(&mut self, chain: &mut Chain) -> Result<(), TaskError> {
        let prepared = self.prepared.take();
        let checks_keys = prepared.as_ref().is_some_and(|prepared| prepared.checks_keys);
        let compiled = prepared.and_then(|mut prepared| Some((prepared.ready.try_recv().ok()?, prepared.code.take()?)));
        let Some(((compiled, variables), code)) = compiled else {
            let message = "an upgrade barrier reached a task that was not ready for it";
            return Err(Failure::new(FailureKind::Internal, message).into());
        };

        self.shared.set_variables(variables);
        for (segment, guest) in code.vertex.segments.iter().zip(chain.segments_in_order()) {
            let (Some(name), Ok(guest)) = (&segment.component, guest.guest()) else { continue };
            let (Some(described), Some((_, component))) = (code.components.get(name), compiled.get(name)) else {
                let message = format!("the upgrade names the component \"{name}\" but does not describe it");
                return Err(Failure::new(FailureKind::Internal, message).into());
            };
            guest.run_code(&code, described, component.clone(), checks_keys).await?;
        }
        self.running = compiled;
        Ok(())
    }
}

/// Checks that the operators' state fits the states that the new code declares.
fn check_states(states: &DeclaredStates, chain: &mut Chain) -> Result<(), Failure> {
    for segment in chain.segments_in_order() {
        if let Ok(guest) = segment.guest() {
            guest.host().check_states(states)?;
        }
    }
    Ok(())
}

async fn compile(environment: &TaskEnvironment, tenant: &TenantId, code: &TaskCode) -> Result<Compiled, Failure> {
    let mut compiled = Compiled::new();
    for (name, component) in &code.components {
        compiled.insert(name.clone(), environment.components.get(tenant, component.digest).await?);
    }
    Ok(compiled)
}
