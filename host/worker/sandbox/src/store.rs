//! The data in an instance's store: its host, its WASI state, its usage and limits.
//!
//! Invariants:
//! - Each store belongs to one instance of one tenant, and is never reused for another instance.
//! - While [`Phase::Build`] lasts, the guest sees constant clocks and random numbers and none of the operators'
//!   functions; [`StoreData::begin_operating`] replaces all of WASI's state before an operator runs.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use async_trait::async_trait;
use millrace_types::{Grants, NodeId, SandboxLimits};
use wasmtime::component::ResourceTable;
use wasmtime::{AsContext, Engine, Store, WasmBacktrace};
use wasmtime_wasi::{WasiCtx, WasiCtxView, WasiView};
use wasmtime_wasi_http::WasiHttpCtx;

pub(crate) use crate::bindings::programs::millrace::program::process::Command as ProgramCommand;
use crate::capability::filesystem::tree::Tree;
use crate::capability::outgoing::{Outgoing, Recipients, RequestProgress};
use crate::connector_host::ConnectorHost;
use crate::environment::GuestEnvironment;
use crate::error::GuestError;
use crate::excerpt::Excerpt;
use crate::gc_heap::HeapWatch;
use crate::host::OperatorHost;
use crate::limiter::Limiter;
use crate::log_gate::{SharedLog, WARNING_PREFIX};
use crate::meter::Meter;
use crate::postgres_storage::PostgresStorage;
use crate::trap;

/// Maximum size of the arguments or results that a guest passes to the host in one call, in bytes.
const HOST_CALL_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Maximum number of resource handles of an instance.
const RESOURCES_MAX: usize = 10_000;
/// Maximum number of warnings that are kept of one builder.
const WARNINGS_MAX: usize = 10;

/// What an instance is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Its builder runs.
    Build,
    /// Its operators run.
    Operate,
}

/// The export that is being called.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Call {
    pub name: &'static str,
    pub node: Option<NodeId>,
    /// Size of the output that the guest handed over in this call, in bytes.
    pub output_bytes: u64,
}

/// Runs the WASI program of an adapter instance. See `process.run` in `sdk/wit/program`.
#[async_trait]
pub(crate) trait ProgramRunner: Send {
    async fn run(
        &mut self,
        adapter: &mut StoreData,
        command: &ProgramCommand,
        input: Vec<u8>,
        is_last: bool,
    ) -> Result<Vec<u8>, GuestError>;

    /// Runs the program without input until it first waits for some, and discards it. Fails if it ends before that.
    async fn check_start(&mut self, adapter: &mut StoreData, command: &ProgramCommand) -> Result<(), GuestError>;

    /// Quotes the stderr of the last run, which may explain why the adapter rejects its output.
    fn take_stderr(&mut self) -> String;

    /// Returns whether a resident program is running in line mode.
    fn has_resident_filter(&self) -> bool;
}

pub(crate) struct StoreData {
    pub wasi: WasiCtx,
    pub http: WasiHttpCtx,
    pub outgoing: Outgoing,
    grants: Arc<Grants>,
    pub environment: Arc<GuestEnvironment>,
    /// Set once a connector is opened in the instance.
    pub connector: Option<Arc<dyn ConnectorHost>>,
    /// The number of the connector's open connections.
    pub connections: usize,
    pub resources: ResourceTable,
    pub limiter: Limiter,
    pub meter: Arc<Meter>,
    pub log: SharedLog,
    /// `None` for the builder's own instance, which has no log.
    pub host: Option<Box<dyn OperatorHost>>,
    /// The warnings that the builder has written in its own instance.
    pub warnings: Vec<String>,
    /// Its other lines. They are the tenant's data, so they must stay out of the process's log.
    pub printed: Excerpt,
    pub phase: Phase,
    pub call: Call,
    pub output_bytes_max: u64,
    pub tree: Tree,
    /// The panic message that the guest reported before it trapped.
    pub panic: Option<String>,
    /// Set if the instance is the adapter of a WASI program.
    pub program_runner: Option<Box<dyn ProgramRunner>>,
    /// Set while the PostgreSQL query engine answers a statement.
    pub postgres_storage: Option<Box<dyn PostgresStorage>>,
}

impl WasiView for StoreData {
    fn ctx(&mut self) -> WasiCtxView<'_> {
        WasiCtxView { ctx: &mut self.wasi, table: &mut self.resources }
    }
}

impl StoreData {
    /// Enables the operators' host functions, and replaces the WASI state.
    pub(crate) fn begin_operating(&mut self, wasi: WasiCtx) {
        self.phase = Phase::Operate;
        self.wasi = wasi;
        self.outgoing = Outgoing::new(Recipients::Granted(Arc::clone(&self.grants)), self.log.clone());

        let finished = self.host.as_ref().and_then(|host| host.finished_requests()).unwrap_or_default();
        self.outgoing.progress = Some(RequestProgress { meter: Arc::clone(&self.meter), finished });
    }

    /// Writes finished lines to the task's log.
    pub(crate) fn drain_log(&mut self) {
        for line in self.log.take() {
            if let Some(host) = &mut self.host {
                host.log(line.level, &line.text, line.source);
            } else if let Some(warning) = line.text.strip_prefix(WARNING_PREFIX) {
                if self.warnings.len() < WARNINGS_MAX {
                    self.warnings.push(warning.to_owned());
                }
            } else {
                self.printed.push(line.text.as_bytes());
                self.printed.push(b"\n");
            }
        }
    }

    /// Reports to the task what the guest is doing.
    fn sampled(&mut self, functions: Vec<String>) {
        let Call { name, node, .. } = self.call;
        if let Some(host) = &mut self.host {
            host.sampled(name, node, functions);
        }
    }

    /// Ends unfinished lines and writes the remaining ones.
    pub(crate) fn finish_log(&mut self) {
        self.log.with(|gate, now| gate.finish(now));
        self.drain_log();
    }
}

/// Creates a store for one instance, which starts in [`Phase::Build`].
pub(crate) fn new_store(
    engine: &Engine,
    limits: &SandboxLimits,
    tenant_memory: &Arc<AtomicU64>,
    host: Option<Box<dyn OperatorHost>>,
    (wasi, log): (WasiCtx, SharedLog),
) -> Store<StoreData> {
    let mut resources = ResourceTable::new();
    resources.set_max_capacity(RESOURCES_MAX);
    let data = StoreData {
        wasi,
        http: WasiHttpCtx::new(),
        outgoing: Outgoing::new(Recipients::None, log.clone()),
        connector: None,
        connections: 0,
        grants: Arc::new(limits.grants.clone()),
        environment: Arc::default(),
        resources,
        limiter: Limiter::new(limits, Arc::clone(tenant_memory)),
        meter: Arc::default(),
        log,
        host,
        warnings: Vec::new(),
        printed: Excerpt::default(),
        phase: Phase::Build,
        call: Call { name: "instantiate", node: None, output_bytes: 0 },
        output_bytes_max: limits.output_bytes_per_call_max,
        tree: Tree::read_only(None),
        panic: None,
        program_runner: None,
        postgres_storage: None,
    };
    let mut store = Store::new(engine, data);
    store.set_hostcall_fuel(HOST_CALL_BYTES_MAX);
    store.set_max_component_handles(RESOURCES_MAX);
    store.limiter(|data| &mut data.limiter);

    let mut heap_watch = HeapWatch::default();
    store.epoch_deadline_callback(move |mut context| {
        let limiter = &context.data().limiter;
        let heap_bytes = limiter.gc_heap_bytes;
        if heap_bytes > 0
            && limiter.can_spare(heap_bytes as u64)
            && let Err(error) = heap_watch.grow_if_crowded(&mut context, heap_bytes)
        {
            // The guest can continue with the heap that it has.
            tracing::debug!(error = %error, "a garbage-collected heap could not grow early");
        }

        let data = context.data_mut();
        data.drain_log();
        if data.host.as_ref().is_some_and(|host| host.wants_sample()) {
            let mut functions = trap::functions(&WasmBacktrace::force_capture(context.as_context()));
            functions.reverse();
            context.data_mut().sampled(functions);
        }
        context.data().meter.end_epoch()
    });
    store
}

/// Creates the store of a `wasi:cli` program, which shares the meter, the log and the quotas of its adapter.
pub(crate) fn new_program_store(
    engine: &Engine,
    limits: &SandboxLimits,
    adapter: &StoreData,
    wasi: WasiCtx,
) -> Store<StoreData> {
    let mut store = new_store(engine, limits, &Arc::default(), None, (wasi, adapter.log.clone()));

    let data = store.data_mut();
    data.phase = Phase::Operate;
    data.limiter = adapter.limiter.for_program(limits);
    data.outgoing = adapter.outgoing.clone();
    data.meter = Arc::clone(&adapter.meter);

    // This callback leaves the log's lines to the adapter, whose store has the task.
    store.epoch_deadline_callback(|context| context.data().meter.end_epoch());
    store.set_epoch_deadline(1);
    store
}
