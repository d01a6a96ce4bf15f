//! An instance and the steps of every call into it: begin, run within limits, end.
//!
//! Invariants:
//! - After a call that failed, or whose future was dropped, the instance is never entered again, except to ask
//!   for the cause of an error that it has returned.
//! - When a call ends for any reason, all lines that the guest has written are in the log.

use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use millrace_types::{Failure, Grant, NodeId, SandboxLimits};
use wasmtime::Store;
use wasmtime::component::Instance;

use crate::capability::filesystem::tree::Tree;
use crate::capability::outgoing::{BLOCKED_TIME_WITH_REQUESTS, Recipients};
use crate::capability::{stop_clock_at, wasi_builder};
use crate::component::CompiledComponent;
use crate::connector_host::ConnectorHost;
use crate::environment::GuestEnvironment;
use crate::error::{GuestError, GuestErrorKind};
use crate::faults::FaultCounts;
use crate::host::OperatorHost;
use crate::log_gate::SharedLog;
use crate::memory_budget::instance_bytes_of_work;
use crate::meter::{BlockedTooLong, CallBudget, Meter, metered};
use crate::program::processes::Processes;
use crate::shared::Shared;
use crate::shares::Member;
use crate::store::{Call, Phase, StoreData, new_store};
use crate::ticker::Ticker;
use crate::trap::{Circumstances, explain, explain_returned};

/// A call that has run for this many slices needs the clock to interrupt it after each further one.
const LONG_CALL_SLICES: u32 = 4;

/// An interpreter gets this multiple of a builder's deadline, because it first compiles the application and its packages.
const INTERPRETER_DEADLINE_FACTOR: u32 = 6;

/// Tells an interpreter that it loads in order to run operators. The builder has loaded the same code before, so the
/// interpreter need not check it again. The services component has the same text.
const OPERATOR_ARGUMENT: &str = "--operators";

/// The outcome of a call: blocked for too long, a trap, an error from the guest, or a result.
pub(crate) type Outcome<R> = Result<wasmtime::Result<Result<R, String>>, BlockedTooLong>;

pub(crate) struct Guest {
    pub store: Store<StoreData>,
    ticker: Arc<Ticker>,
    deadline: Duration,
    blocked_time_max: Duration,
    faults: Arc<FaultCounts>,
    /// Its share of the processors.
    member: Arc<Member>,
    /// Whether it may be called.
    alive: bool,
}

millrace_types::prove_once!(Guest { store, ticker, deadline, blocked_time_max, faults, member, alive }: Send);

/// A call that is ready to run.
pub(crate) struct Started {
    ticker: Arc<Ticker>,
    meter: Arc<Meter>,
    budget: CallBudget,
    member: Arc<Member>,
}

impl Started {
    /// Sets the number of the call's records or timers, each of which may send a few requests.
    pub(crate) fn with_items(mut self, items: u32) -> Self {
        self.budget.items = items.max(1).into();
        self
    }

    /// Like [`Self::run`], for calls that can afford an allocation. Erasing the type of Wasmtime's future shortens the
    /// build: otherwise rustc proves again that the future is `Send` for every caller, in every crate above this one.
    pub(crate) async fn run_boxed<R>(
        self,
        call: Pin<Box<dyn Future<Output = R> + Send + '_>>,
    ) -> Result<R, BlockedTooLong> {
        self.run(call).await
    }

    /// Runs the call. Yields first if the earlier calls have used up a slice.
    pub(crate) async fn run<R>(self, call: impl Future<Output = R>) -> Result<R, BlockedTooLong> {
        let slice = self.ticker.slice();
        if self.meter.end_slice(slice) {
            tokio::task::yield_now().await;
        }
        let _running = self.ticker.run_call();
        let call = pin!(call);
        let mut call = pin!(metered(Arc::clone(&self.meter), self.budget, self.member.claim(), call));
        poll_fn(|cx| {
            let polled = call.as_mut().poll(cx);
            if self.meter.call_time() >= slice * LONG_CALL_SLICES {
                self.ticker.hurry();
            }
            polled
        })
        .await
    }
}

impl Guest {
    /// Creates an instance, which serves its builder until [`Guest::begin_operating`]. `host` is `None` if it runs no operators.
    pub(crate) async fn instantiate(
        sandbox: &Shared,
        component: &CompiledComponent,
        limits: &SandboxLimits,
        environment: Arc<GuestEnvironment>,
        host: Option<Box<dyn OperatorHost>>,
    ) -> Result<(Self, Instance), GuestError> {
        let builder = &sandbox.options.builder;
        let member = sandbox.shares.join(component.tenant(), limits);
        let member = member.map_err(|limit| GuestError {
            exceeds_quota: limit.is_quota(),
            ..error(GuestErrorKind::Capacity, "instantiate", None, limit.to_string())
        })?;
        let log = SharedLog::new(limits);
        let mut wasi = wasi_builder(Phase::Build, &log);
        let mut deadline = Duration::from_millis(builder.sandbox.call_deadline_ms);
        if component.loads_with_environment() {
            deadline = deadline.saturating_mul(INTERPRETER_DEADLINE_FACTOR);
            wasi.envs(&environment.variables_while_loading(&limits.grants));
            if let Some(time) = environment.deployed_at {
                stop_clock_at(time, &mut wasi);
            }
            if host.is_some() {
                wasi.arg(OPERATOR_ARGUMENT);
            }
        }

        let counted_bytes = instance_bytes_of_work().unwrap_or_else(|| Arc::clone(member.tenant_memory()));
        let mut store = new_store(&sandbox.engine, limits, &counted_bytes, host, (wasi.build(), log));
        let data = store.data_mut();
        data.environment = environment;
        let tree = Tree::read_only(component.files());
        data.tree = if component.loads_with_environment() { tree.with_tmp(data.limiter.account()) } else { tree };

        let mut guest = Self {
            store,
            ticker: Arc::clone(&sandbox.ticker),
            deadline,
            blocked_time_max: sandbox.options.blocked_time_max,
            faults: Arc::clone(&sandbox.faults),
            member: Arc::new(member),
            alive: true,
        };
        if let Some(program) = component.program().cloned() {
            let shares = Arc::clone(&sandbox.shares);
            let processes = Processes::new(program, shares, component.tenant().clone(), limits.clone());
            guest.store.data_mut().program_runner = Some(Box::new(processes));
        }

        let started = guest.begin("instantiate", None)?;
        let instance = component.linked().instance.instantiate_async(&mut guest.store);
        let outcome = started.run_boxed(Box::pin(instance)).await;
        let instance = guest.end(outcome.map(|instance| instance.map(Ok)))?;
        Ok((guest, instance))
    }

    /// Switches to the operators: real clocks, the operators' functions, the operators' deadline.
    pub(crate) fn begin_operating(&mut self, limits: &SandboxLimits) {
        self.deadline = Duration::from_millis(limits.call_deadline_ms);
        if limits.grants.endpoints.iter().any(Grant::is_http) {
            self.blocked_time_max = self.blocked_time_max.max(BLOCKED_TIME_WITH_REQUESTS);
        }
        let data = self.store.data_mut();

        let mut wasi = wasi_builder(Phase::Operate, &data.log);
        // The variables may hold secrets, which a program's adapter has no use for.
        if data.program_runner.is_none() {
            wasi.envs(&data.environment.all_variables(&[], &limits.grants));
        }
        data.begin_operating(wasi.build());
    }

    /// Switches to a connector, which has the outside and may wait for it.
    pub(crate) fn begin_connecting(&mut self, limits: &SandboxLimits, host: Arc<dyn ConnectorHost>, wait: Duration) {
        self.begin_operating(limits);
        self.blocked_time_max = wait;
        let data = self.store.data_mut();
        data.outgoing.recipients = Recipients::OfConnector(Arc::clone(&host));
        data.connector = Some(host);
    }

    /// Begins a call. The caller runs it and passes its outcome to [`Guest::end`].
    pub(crate) fn begin(&mut self, name: &'static str, node: Option<NodeId>) -> Result<Started, GuestError> {
        if !std::mem::replace(&mut self.alive, false) {
            let message = "the instance was discarded when an earlier call failed or was cancelled".to_owned();
            return Err(error(GuestErrorKind::Discarded, name, node, message));
        }
        self.store.set_epoch_deadline(1);
        let gc_heap_bytes = self.store.gc_heap_capacity();
        let data = self.store.data_mut();
        data.limiter.gc_heap_bytes = gc_heap_bytes;
        data.call = Call { name, node, output_bytes: 0 };
        data.panic = None;
        data.limiter.take_refusal();
        // A guest reports its stack when a tick interrupts it.
        if data.host.as_ref().is_some_and(|host| host.wants_sample()) {
            self.ticker.hurry();
        }
        let budget = CallBudget { run: self.deadline, blocked: self.blocked_time_max, items: 1 };
        let meter = Arc::clone(&data.meter);
        Ok(Started { ticker: Arc::clone(&self.ticker), meter, budget, member: Arc::clone(&self.member) })
    }

    /// Ends a call: updates the counts and the log, and explains a failure.
    pub(crate) fn end<R>(&mut self, outcome: Outcome<R>) -> Result<R, GuestError> {
        let blocked_time_max = self.blocked_time_max;
        let data = self.store.data_mut();
        data.drain_log();
        let circumstances = Circumstances { refusal: data.limiter.take_refusal(), panic: data.panic.take() };
        let stderr = data.program_runner.as_mut().map(|runner| runner.take_stderr()).unwrap_or_default();
        let mut failed = match outcome {
            Ok(Ok(Ok(result))) => {
                self.alive = true;
                return Ok(result);
            }
            Ok(Ok(Err(message))) => explain_returned(message + &stderr, &circumstances),
            Ok(Err(error)) => explain(&error, &circumstances),
            Err(BlockedTooLong) if data.meter.suspects_retry() => {
                error(GuestErrorKind::Blocked, "", None, "the call waited after a request was denied".to_owned())
            }
            Err(BlockedTooLong) => {
                let blocked_ms = blocked_time_max.as_millis();
                let (kind, what) = match data.connector {
                    Some(_) => (GuestErrorKind::Unanswered, "waited"),
                    None if blocked_time_max >= BLOCKED_TIME_WITH_REQUESTS => {
                        (GuestErrorKind::Blocked, "slept, or repeated requests for one record,")
                    }
                    None => (GuestErrorKind::Blocked, "slept or polled"),
                };
                error(kind, "", None, format!("the call {what} for more than {blocked_ms} ms"))
            }
        };
        self.faults.count(failed.kind);
        failed.call = data.call.name;
        failed.node = data.call.node;
        let message = failed.message.floor_char_boundary(Failure::MESSAGE_BYTES_MAX);
        failed.message.truncate(message);
        Err(failed)
    }

    /// Rejects the result of the last call: discards the instance, and returns an error that names the call.
    pub(crate) fn reject(&mut self, kind: GuestErrorKind, message: String) -> GuestError {
        self.alive = false;
        let call = self.store.data().call;
        error(kind, call.name, call.node, message)
    }

    /// Returns an interface of the instance, if the component has it.
    pub(crate) fn loaded<T>(&mut self, loaded: Option<wasmtime::Result<T>>) -> Result<Option<T>, GuestError> {
        loaded.transpose().map_err(|error| self.reject(GuestErrorKind::Contract, format!("{error:#}")))
    }

    /// Allows one more call after one that has returned an error. Unlike a trap, that leaves the instance intact.
    pub(crate) fn revive(&mut self) {
        self.alive = true;
    }

    /// Returns whether it may be called.
    pub(crate) fn is_alive(&self) -> bool {
        self.alive
    }

    /// Takes the host out of the instance, which cannot be used afterwards.
    pub(crate) fn take_host(&mut self) -> Option<Box<dyn OperatorHost>> {
        self.alive = false;
        let data = self.store.data_mut();
        data.finish_log();
        data.host.take()
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        if self.store.data().host.is_some() {
            self.store.data_mut().finish_log();
        }
    }
}

fn error(kind: GuestErrorKind, call: &'static str, node: Option<NodeId>, message: String) -> GuestError {
    GuestError { kind, call, node, operator: None, message, backtrace: Vec::new(), exceeds_quota: false }
}
