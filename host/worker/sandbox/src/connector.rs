//! Runs a source or a sink in an instance of its own. `sdk/wit/connector` describes each call.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use millrace_types::{Digest, SandboxLimits};

use crate::bindings::connectors::exports::millrace::connector::connector as wit;
pub use crate::bindings::connectors::exports::millrace::connector::connector::{
    Context as ConnectorContext, Role as ConnectorRole,
};
use crate::builder::{self, BuildInput};
use crate::component::CompiledComponent;
use crate::connector_host::ConnectorHost;
use crate::error::{GuestError, GuestErrorKind};
use crate::guest::Guest;
use crate::instance::{PollStatus, Polled};
use crate::shared::Shared;
use crate::stateless_host::StatelessHost;

/// The connector to run in an instance, and its settings.
#[derive(Debug, Clone)]
pub struct ConnectorSpec {
    /// The recorded arguments and default parallelism of the run, for the builder.
    pub args: Vec<String>,
    pub default_parallelism: u32,
    /// The digest that the builder's graph must have; `None` if this component did not build the graph.
    pub graph_digest: Option<Digest>,
    pub context: ConnectorContext,
    pub limits: SandboxLimits,
    /// How long one call may wait for the network.
    pub wait_max: Duration,
}

/// A connector in an instance of its component. After a call fails or its future is dropped, every further call fails.
pub struct ConnectorInstance {
    guest: Guest,
    exports: wit::Guest,
}

/// Makes a call within the instance's limits.
macro_rules! call {
    ($this:ident, $name:literal, $function:ident $(, $argument:expr)*) => {{
        let started = $this.guest.begin($name, None)?;
        let outcome = started.run_boxed(Box::pin($this.exports.$function(&mut $this.guest.store $(, $argument)*))).await;
        $this.guest.end(outcome)
    }};
}

impl ConnectorInstance {
    pub(crate) async fn open(
        sandbox: &Shared,
        component: &CompiledComponent,
        spec: &ConnectorSpec,
        host: Arc<dyn ConnectorHost>,
    ) -> Result<Self, GuestError> {
        let task = Box::new(StatelessHost::of_connector(Arc::clone(&host)));
        let (mut guest, instance) =
            Guest::instantiate(sandbox, component, &spec.limits, host.environment(), Some(task)).await?;
        let input = BuildInput { args: &spec.args, parallelism: spec.default_parallelism };
        builder::build_again(&mut guest, &instance, component, input, spec.graph_digest, &sandbox.options.builder)
            .await?;
        let indices = wit::GuestIndices::new(&component.linked().instance);
        let exports = indices.and_then(|indices| indices.load(&mut guest.store, &instance)).map_err(|error| {
            let message = format!("the component has no connectors: build it with a newer SDK ({error:#})");
            guest.reject(GuestErrorKind::Contract, message)
        })?;
        guest.begin_connecting(&spec.limits, host, spec.wait_max);
        let mut opened = Self { guest, exports };
        call!(opened, "open", call_open, &spec.context)?;
        Ok(opened)
    }

    pub async fn tick(&mut self) -> Result<(), GuestError> {
        call!(self, "tick", call_tick)
    }

    pub async fn splits(&mut self) -> Result<Vec<String>, GuestError> {
        call!(self, "splits", call_splits)
    }

    /// Returns a batch, which nobody has checked yet, and where to go on.
    pub async fn poll(&mut self, split: &str, offset: &str, max_bytes: u32) -> Result<(Bytes, Polled), GuestError> {
        let polled = call!(self, "poll", call_poll, split, offset, max_bytes)?;
        let status = match polled.status {
            wit::PollStatus::More => PollStatus::More,
            wit::PollStatus::Idle(ms) => PollStatus::Idle(ms),
            wit::PollStatus::Finished => PollStatus::Finished,
        };
        Ok((polled.rows.into(), Polled { offset: polled.offset.into(), status }))
    }

    pub async fn checkpointed(&mut self, split: &str, offset: &str) -> Result<(), GuestError> {
        call!(self, "checkpointed", call_checkpointed, split, offset)
    }

    pub async fn backlog(&mut self, split: &str, offset: &str) -> Result<Option<u64>, GuestError> {
        call!(self, "backlog", call_backlog, split, offset)
    }

    pub async fn write(&mut self, transaction: &str, rows: &[u8]) -> Result<(), GuestError> {
        call!(self, "write", call_write, transaction, rows)
    }

    pub async fn prepare(&mut self, transaction: &str) -> Result<String, GuestError> {
        call!(self, "prepare", call_prepare, transaction)
    }

    pub async fn commit(&mut self, transaction: &str, prepared: &str) -> Result<(), GuestError> {
        call!(self, "commit", call_commit, transaction, prepared)
    }

    pub async fn recover(&mut self) -> Result<Vec<String>, GuestError> {
        call!(self, "recover", call_recover)
    }

    pub async fn abort(&mut self, transaction: &str) -> Result<(), GuestError> {
        call!(self, "abort", call_abort, transaction)
    }

    /// Returns whether further calls can succeed.
    pub fn is_alive(&self) -> bool {
        self.guest.is_alive()
    }

    /// Returns the processor time used by the guest and the functions that it called.
    pub fn cpu_time(&self) -> Duration {
        self.guest.store.data().meter.total()
    }
}
