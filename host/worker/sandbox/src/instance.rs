//! Runs operators in an instance.

mod diagnostics;
pub(crate) mod program_start;

use std::any::Any;
use std::marker::PhantomData;
use std::time::Duration;

use bytes::Bytes;
use millrace_graph::GuestCode;
use millrace_types::{Digest, EventTime, NodeId, SandboxLimits, StateKind, TimerClock};
use millrace_wire::stated_rows;

pub use crate::bindings::diagnostics::exports::millrace::diagnostics::failures::Care;
use crate::bindings::diagnostics::exports::millrace::diagnostics::{failures, stored_state};
use crate::bindings::exports::millrace::app::operator as wit;
use crate::bindings::millrace::app::host as wit_host;
use crate::builder::{self, BuildInput};
use crate::component::CompiledComponent;
use crate::error::{GuestError, GuestErrorKind};
use crate::graph::code_to_guest;
use crate::guest::{Guest, Outcome};
use crate::host::OperatorHost;
use crate::meter::CallCost;
use crate::shared::Shared;

/// Maximum number of states of an instance's operators.
const STATES_MAX: usize = 1_000;
/// Maximum length of a state's name or fingerprint, in bytes.
const STATE_TEXT_BYTES_MAX: usize = 64 * 1024;

/// An operator to run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperatorSpec {
    /// Its id in the graph.
    pub node: NodeId,
    /// Identifies its state.
    pub uid: String,
    /// Its name, for errors.
    pub name: String,
    pub code: GuestCode,
    /// Its current watermark.
    pub watermark: EventTime,
}

/// The operators to run in an instance, and their settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenSpec {
    /// The recorded arguments of the run.
    pub args: Vec<String>,
    /// The recorded default parallelism of the run, which is passed to the builder.
    pub default_parallelism: u32,
    /// The digest that the builder's graph must have; `None` if this component did not build the graph.
    pub graph_digest: Option<Digest>,
    /// The operators, in topological order.
    pub operators: Vec<OperatorSpec>,
    /// The subtask, from 0.
    pub subtask: u32,
    /// The operators' parallelism.
    pub parallelism: u32,
    /// The operators' number of key groups.
    pub max_parallelism: u32,
    /// Target size of a batch, in bytes.
    pub batch_bytes: u32,
    /// Maximum size of a row, in bytes.
    pub record_bytes_max: u32,
    /// Maximum size of the guest's state cache, in bytes.
    pub state_cache_bytes: u32,
    pub limits: SandboxLimits,
}

/// A state that an operator uses. Its id is its position in [`OperatorInstance::states`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateDescriptor {
    pub node: NodeId,
    /// Its name, unique within the operator.
    pub name: String,
    /// Identifies the types of the key and the value.
    pub fingerprint: String,
    pub kind: StateKind,
    /// Whether its values begin with their expiration time, after which the host may drop them.
    pub expires: bool,
}

/// Whether a split has more records to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PollStatus {
    /// There is more to read at once.
    More,
    /// There is nothing to read for this many milliseconds.
    Idle(u32),
    /// The split is finished.
    Finished,
}

/// The result of `poll`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Polled {
    /// Offset for the next call.
    pub offset: Bytes,
    /// Whether and when to call again.
    pub status: PollStatus,
}

/// Operators in an instance of their component. Handles one call at a time. After a call fails or its future is
/// dropped, every further call fails. `H` is the type of the instance's host.
///
/// The host lives in wasmtime's store, because `emit` waits for buffers in the middle of a call, and a store cannot
/// borrow. The store erases the host's type, so that one linker serves builders and operators. `H` restores the type.
pub struct OperatorInstance<H> {
    guest: Guest,
    host: PhantomData<fn() -> H>,
    operator: wit::Guest,
    failures: Option<failures::Guest>,
    stored_state: Option<stored_state::Guest>,
    growing_cache: Option<diagnostics::GrowingCache>,
    care: Care,
    names: Vec<(NodeId, String)>,
    states: Vec<StateDescriptor>,
}

impl<H: OperatorHost> OperatorInstance<H> {
    pub(crate) async fn open(
        sandbox: &Shared,
        component: &CompiledComponent,
        mut spec: OpenSpec,
        host: Box<H>,
    ) -> Result<Self, GuestError> {
        // A component without a builder would take the options for arguments of the run.
        let has_builder = spec.graph_digest.is_some() || component.program().is_some();
        let options = if has_builder { host.guest_options() } else { Vec::new() };

        if component.program().is_some() {
            // The adapter builds only these operators, and then runs them as nodes of its own graph.
            spec.args = component.builder_args(&spec.args, spec.operators.iter().map(|it| it.code.config.as_str()));
            spec.graph_digest = None;
            for operator in &mut spec.operators {
                operator.code = GuestCode::default();
            }
        }

        let environment = host.environment();
        let (mut guest, instance) =
            Guest::instantiate(sandbox, component, &spec.limits, environment, Some(host)).await?;
        let input = BuildInput { args: &spec.args, parallelism: spec.default_parallelism };
        builder::build_again(&mut guest, &instance, component, input, spec.graph_digest, &sandbox.options.builder)
            .await?;
        let loaded = component.linked().operator.as_ref().map(|it| it.load(&mut guest.store, &instance));
        let Some(operator) = guest.loaded(loaded)? else {
            return Err(guest.reject(GuestErrorKind::Contract, "the component exports no operators".to_owned()));
        };
        let loaded = component.linked().failures.as_ref().map(|it| it.load(&mut guest.store, &instance));
        let failures = guest.loaded(loaded)?;
        let loaded = component.linked().stored_state.as_ref().map(|it| it.load(&mut guest.store, &instance));
        let stored_state = guest.loaded(loaded)?;
        let loaded = component.linked().caches.as_ref().map(|it| it.load(&mut guest.store, &instance));
        let caches = guest.loaded(loaded)?;
        guest.begin_operating(&spec.limits);
        let names = spec.operators.iter().map(|operator| (operator.node, operator.name.clone())).collect();
        let mut opened = Self {
            guest,
            host: PhantomData,
            operator,
            failures,
            stored_state,
            growing_cache: None,
            care: Care::None,
            names,
            states: Vec::new(),
        };
        spec.args.extend(options);
        let context = context(&spec);
        if let Some(caches) = caches {
            opened.limit_caches(caches, &spec.limits, context.state_cache_bytes).await?;
        }
        let started = opened.guest.begin("open", None)?;
        let outcome = started.run_boxed(Box::pin(opened.operator.call_open(&mut opened.guest.store, &context))).await;
        let descriptors = opened.end(outcome)?;
        opened.states = opened.accept_states(descriptors)?;
        Ok(opened)
    }

    fn accept_states(&mut self, descriptors: Vec<wit::StateDescriptor>) -> Result<Vec<StateDescriptor>, GuestError> {
        let states: Vec<_> = descriptors
            .into_iter()
            .map(|state| StateDescriptor {
                node: NodeId(state.node),
                name: state.name,
                fingerprint: state.fingerprint,
                kind: match state.kind {
                    wit::StateKind::Keyed => StateKind::Keyed,
                    wit::StateKind::List => StateKind::List,
                    wit::StateKind::Union => StateKind::Union,
                    wit::StateKind::Broadcast => StateKind::Broadcast,
                },
                expires: state.expires,
            })
            .collect();
        let mut names: Vec<_> = states.iter().map(|state| (state.node, &state.name)).collect();
        names.sort_unstable();
        let is_long = |state: &StateDescriptor| state.name.len().max(state.fingerprint.len()) > STATE_TEXT_BYTES_MAX;
        let problem = if states.len() > STATES_MAX {
            Some((GuestErrorKind::TooMuch, format!("{} states, limit {STATES_MAX}", states.len())))
        } else if states.iter().any(is_long) {
            let message = format!("the name or fingerprint of a state has more than {STATE_TEXT_BYTES_MAX} bytes");
            Some((GuestErrorKind::TooMuch, message))
        } else if let Some(state) = states.iter().find(|state| self.name_of(state.node).is_none()) {
            Some((GuestErrorKind::Contract, format!("a state names node {}, which is not opened here", state.node)))
        } else {
            let twice = names.windows(2).find(|pair| pair[0] == pair[1]);
            twice.map(|pair| (GuestErrorKind::Contract, format!("two states of one node are named \"{}\"", pair[0].1)))
        };
        match problem {
            Some((kind, message)) => Err(self.guest.reject(kind, message)),
            None => Ok(states),
        }
    }

    fn name_of(&self, node: NodeId) -> Option<&String> {
        self.names.iter().find(|(id, _)| *id == node).map(|(_, name)| name)
    }

    fn end<R>(&mut self, outcome: Outcome<R>) -> Result<R, GuestError> {
        self.guest.end(outcome).map_err(|mut error| {
            error.operator = error.node.and_then(|node| self.name_of(node)).cloned();
            error
        })
    }

    /// Returns the states that the operators use.
    pub fn states(&self) -> &[StateDescriptor] {
        &self.states
    }

    /// Passes input to a node.
    ///
    /// # Errors
    /// As for every call: if the guest traps, returns an error or exceeds a limit.
    pub async fn process(&mut self, node: NodeId, port: u32, batch: &[u8]) -> Result<(), GuestError> {
        self.watch_cache().await?;
        let started = self.guest.begin("process", Some(node))?.with_items(stated_rows(batch));
        let call = self.operator.call_process(&mut self.guest.store, node.0, port, batch);
        let outcome = started.run(call).await;
        self.end(outcome)
    }

    /// Reads about `max_bytes` from a split of a source. `offset` is empty in the first call for a split. Later calls
    /// pass the offset that the previous call returned.
    ///
    /// # Errors
    /// See [`OperatorInstance::process`].
    pub async fn poll(
        &mut self,
        node: NodeId,
        split: &[u8],
        offset: &[u8],
        max_bytes: u32,
    ) -> Result<Polled, GuestError> {
        // A record has at least one byte.
        let started = self.guest.begin("poll", Some(node))?.with_items(max_bytes);
        let call = self.operator.call_poll(&mut self.guest.store, node.0, split, offset, max_bytes);
        let outcome = started.run(call).await;
        let polled = self.end(outcome)?;
        let status = match polled.status {
            wit::PollStatus::More => PollStatus::More,
            wit::PollStatus::Idle(ms) => PollStatus::Idle(ms),
            wit::PollStatus::Finished => PollStatus::Finished,
        };
        Ok(Polled { offset: Bytes::from(polled.offset), status })
    }

    /// Tells a watermark generator which split the next records come from. `watermark` is that split's watermark, in
    /// milliseconds since 1970.
    ///
    /// # Errors
    /// See [`OperatorInstance::process`].
    pub async fn turn(&mut self, node: NodeId, split: u32, watermark: EventTime) -> Result<(), GuestError> {
        let started = self.guest.begin("turn", Some(node))?;
        let outcome = started.run(self.operator.call_turn(&mut self.guest.store, node.0, split, watermark)).await;
        self.end(outcome)
    }

    /// Advances a node's watermark, in milliseconds since 1970.
    ///
    /// # Errors
    /// See [`OperatorInstance::process`].
    pub async fn watermark(&mut self, node: NodeId, timestamp: i64) -> Result<(), GuestError> {
        let started = self.guest.begin("watermark", Some(node))?;
        let outcome = started.run(self.operator.call_watermark(&mut self.guest.store, node.0, timestamp)).await;
        self.end(outcome)
    }

    /// Fires timers of a node, whose watermark is now `watermark`.
    ///
    /// # Errors
    /// See [`OperatorInstance::process`].
    pub async fn timers(
        &mut self,
        node: NodeId,
        clock: TimerClock,
        watermark: EventTime,
        due: &[u8],
    ) -> Result<(), GuestError> {
        self.watch_cache().await?;
        let started = self.guest.begin("timers", Some(node))?.with_items(stated_rows(due));
        let clock = match clock {
            TimerClock::EventTime => wit_host::Clock::EventTime,
            TimerClock::ProcessingTime => wit_host::Clock::ProcessingTime,
        };
        let call = self.operator.call_timers(&mut self.guest.store, node.0, clock, watermark, due);
        let outcome = started.run(call).await;
        self.end(outcome)
    }

    /// Announces a flush. The operators emit any output that should not wait for it.
    ///
    /// # Errors
    /// See [`OperatorInstance::process`].
    pub async fn pre_barrier(&mut self) -> Result<(), GuestError> {
        let started = self.guest.begin("pre-barrier", None)?;
        let outcome = started.run(self.operator.call_pre_barrier(&mut self.guest.store)).await;
        self.end(outcome)
    }

    /// Lets the operators hand over their changed state. Afterwards the instance may be dropped and another one opened
    /// in its place.
    ///
    /// # Errors
    /// See [`OperatorInstance::process`]; also if the guest emits.
    pub async fn flush(&mut self) -> Result<(), GuestError> {
        let started = self.guest.begin("flush", None)?;
        let outcome = started.run(self.operator.call_flush(&mut self.guest.store)).await;
        self.end(outcome)
    }

    /// Tells a node that its input has ended.
    ///
    /// # Errors
    /// See [`OperatorInstance::process`].
    pub async fn finish(&mut self, node: NodeId) -> Result<(), GuestError> {
        let started = self.guest.begin("finish", Some(node))?;
        let outcome = started.run(self.operator.call_finish(&mut self.guest.store, node.0)).await;
        self.end(outcome)
    }

    /// Returns whether further calls can succeed.
    pub fn is_alive(&self) -> bool {
        self.guest.is_alive()
    }

    /// Returns whether a request of its operators was denied, or was not served.
    pub fn has_unserved_requests(&self) -> bool {
        self.guest.store.data().outgoing.has_unserved()
    }

    /// Makes a call fail if it sleeps after a denied request, as code does that is about to send it again.
    pub fn forbid_retries(&mut self) {
        self.guest.store.data().meter.forbid_retries();
    }

    /// Returns whether something outside the instance has failed it since it was opened: a service has not served a
    /// request, or the tenant or the machine had no memory left.
    pub fn has_met_outage(&self) -> bool {
        self.has_unserved_requests() || self.guest.store.data().limiter.was_crowded_out()
    }

    /// Returns the processor time used by the guest and the functions that it called.
    pub fn cpu_time(&self) -> Duration {
        self.guest.store.data().meter.total()
    }

    /// Returns the cost of the last call.
    pub fn last_call_cost(&self) -> CallCost {
        self.guest.store.data().meter.cost()
    }

    /// Returns whether a resident program is running in line mode. [`Self::pre_barrier`] would end it.
    pub fn has_resident_filter(&self) -> bool {
        self.guest.store.data().program_runner.as_ref().is_some_and(|runner| runner.has_resident_filter())
    }

    /// Returns the size of the guest's linear memories, in bytes.
    pub fn memory_bytes(&self) -> u64 {
        self.guest.store.data().limiter.memory_bytes()
    }

    /// Returns the host, between calls.
    pub fn host_mut(&mut self) -> &mut H {
        let host = self.guest.store.data_mut().host.as_deref_mut().map(|host| host as &mut dyn Any);
        let Some(host) = host.and_then(<dyn Any>::downcast_mut) else { unreachable!("an instance keeps its host") };
        host
    }

    /// Ends the instance and returns its host, which a replacement instance can reuse.
    pub fn into_host(mut self) -> Box<H> {
        let host = self.guest.take_host().map(|host| host as Box<dyn Any>);
        let Some(Ok(host)) = host.map(<Box<dyn Any>>::downcast) else { unreachable!("an instance keeps its host") };
        host
    }
}

impl<H> std::fmt::Debug for OperatorInstance<H> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OperatorInstance").field("operators", &self.names).field("states", &self.states).finish()
    }
}

fn context(spec: &OpenSpec) -> wit::OpenContext {
    let operators = spec.operators.iter().map(|operator| wit::OperatorInfo {
        node: operator.node.0,
        uid: operator.uid.clone(),
        code: code_to_guest(&operator.code),
        watermark: operator.watermark,
    });
    wit::OpenContext {
        operators: operators.collect(),
        args: spec.args.clone(),
        subtask: spec.subtask,
        parallelism: spec.parallelism,
        max_parallelism: spec.max_parallelism,
        batch_bytes: spec.batch_bytes,
        record_bytes_max: spec.record_bytes_max,
        state_cache_bytes: spec.state_cache_bytes,
    }
}
