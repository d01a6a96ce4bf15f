//! The sandbox of a process: compiles components, runs builders, opens instances.

use std::sync::Arc;

use bytes::Bytes;
use millrace_graph::StreamGraph;
use millrace_types::{Digest, Failure, NodeId, SandboxLimits, TenantId};
use wasmtime::component::Linker;

use crate::builder::{self, BuildInput, BuiltJob};
use crate::capability;
use crate::compile::{CompileUrgency, Compiler, LoadedRuntime};
use crate::component::CompiledComponent;
use crate::connector::{ConnectorInstance, ConnectorSpec};
use crate::connector_host::ConnectorHost;
use crate::environment::GuestEnvironment;
use crate::error::{ComponentError, GuestError, SandboxError};
use crate::faults::GuestFaults;
use crate::guest::Guest;
use crate::host::OperatorHost;
use crate::instance::{OpenSpec, OperatorInstance};
use crate::memory_budget::{MemoryBudget, Purpose};
use crate::options::SandboxOptions;
use crate::pool;
use crate::postgres::PostgresInstance;
use crate::shared::Shared;
use crate::shares::{InstanceUse, Shares};
use crate::stored_state::StateReader;
use crate::thin::bound_runtime;
use crate::ticker::Ticker;

/// A handle to a process's sandbox. Cheap to clone; one sandbox is enough for a process.
#[derive(Clone)]
pub struct Sandbox(Arc<Shared>);

impl Sandbox {
    /// Sets up the engine, the cache directory and the clock for slices.
    ///
    /// # Errors
    /// If the address space cannot be reserved, the directory cannot be created or the thread cannot be started.
    pub fn new(options: SandboxOptions) -> Result<Self, SandboxError> {
        let (engine, instances_max) = pool::reserve(options.instances_max)?;
        let mut linker = Linker::new(&engine);
        capability::link_all(&mut linker).map_err(|error| SandboxError::Engine(format!("{error:#}"), instances_max))?;
        let memory = MemoryBudget::new(options.memory_budget_bytes);
        let compiler = Arc::new(Compiler::new(&engine, linker, &options, memory.clone())?);
        let shares = Shares::new(options.processors, instances_max as usize);
        let ticker = Ticker::start(&engine, options.slice, Arc::clone(&shares));
        let ticker = Arc::new(ticker.map_err(SandboxError::Thread)?);
        Ok(Self(Arc::new(Shared { engine, ticker, options, faults: Arc::default(), shares, compiler, memory })))
    }

    /// Returns the budget that builders and compilers count against.
    pub fn memory_budget(&self) -> &MemoryBudget {
        &self.0.memory
    }

    /// Checks and compiles a component, or takes it from the cache. It is compiled only once for all concurrent
    /// callers. For a thin component, the caller must hold the result of [`Sandbox::load_runtime`].
    ///
    /// # Errors
    /// If the component is refused, does not compile within its limits, or the disk fails.
    pub async fn compile(
        &self,
        tenant: &TenantId,
        digest: &Digest,
        bytes: Bytes,
    ) -> Result<CompiledComponent, ComponentError> {
        self.0.compiler.get(tenant, digest, bytes, CompileUrgency::Awaited).await
    }

    /// Returns a stored component. Unless it is cached, fetches and compiles it, and also its runtime if it is thin. If a
    /// caller starts to wait for a compilation with low priority, that restarts with normal priority.
    ///
    /// # Errors
    /// As [`Sandbox::compile`], or the failure of `fetch`.
    pub async fn load<F: Future<Output = Result<Bytes, Failure>>>(
        &self,
        tenant: &TenantId,
        digest: Digest,
        urgency: CompileUrgency,
        fetch: impl Fn(Digest) -> F,
    ) -> Result<CompiledComponent, Failure> {
        if let Some(ready) = self.compiled(tenant, &digest) {
            return Ok(ready);
        }

        let bytes = Box::pin(fetch(digest)).await?;
        let _runtime = match bound_runtime(&bytes) {
            Some(runtime) => Some(self.load_runtime(runtime, Box::pin(fetch(runtime))).await?),
            None => None,
        };
        Ok(self.0.compiler.get(tenant, &digest, bytes, urgency).await?)
    }

    /// Fetches and compiles one of the cluster's runtimes, once for all tenants. Never pass it a tenant's own code.
    ///
    /// # Errors
    /// As [`Sandbox::load`].
    pub async fn load_runtime(
        &self,
        digest: Digest,
        fetch: impl Future<Output = Result<Bytes, Failure>>,
    ) -> Result<LoadedRuntime, Failure> {
        self.0.compiler.load_runtime(digest, fetch).await
    }

    /// Lets all tenants share the machine code of a component without files. The caller has to run the returned future
    /// at once: it compiles the component, so that no tenant can tell whether another one has used it.
    pub fn share(
        &self,
        bytes: Bytes,
        urgency: CompileUrgency,
    ) -> impl Future<Output = Result<(), ComponentError>> + use<> {
        let mut digest = [0; 32];
        digest.copy_from_slice(ring::digest::digest(&ring::digest::SHA256, &bytes).as_ref());
        let digest = Digest::from_bytes(digest);

        let compiler = Arc::clone(&self.0.compiler);
        compiler.share(digest);
        async move { compiler.load_shared(digest, &bytes, urgency).await.map(drop) }
    }

    /// Returns a component if it is compiled.
    pub fn compiled(&self, tenant: &TenantId, digest: &Digest) -> Option<CompiledComponent> {
        self.0.compiler.ready(tenant, digest)
    }

    /// Deletes the compiled code of tenants that were removed. Instances that still run are not affected.
    pub fn forget_tenants(&self, is_gone: impl Fn(&TenantId) -> bool) {
        self.0.compiler.forget(is_gone);
    }

    /// Frees the cached files of a deleted component. Instances that still run are not affected.
    pub fn forget_files(&self, tenant: &TenantId, digest: &Digest) {
        self.0.compiler.forget_files(tenant, digest);
    }

    /// Returns whether one more component can be cached without evicting another.
    pub fn has_room(&self) -> bool {
        let (ready, ready_max) = self.0.compiler.ready_count();
        ready < ready_max
    }

    /// Returns the number of cached compiled components.
    pub fn components_ready(&self) -> u64 {
        self.0.compiler.ready_count().0 as u64
    }

    /// Returns the number of compilations since the process started.
    pub fn compilations(&self) -> u64 {
        self.0.compiler.compiled_count()
    }

    /// Runs a component's builder in an instance of its own, without a job's environment.
    ///
    /// # Errors
    /// If the builder traps, returns an error, takes too long, or returns a graph beyond the limits. This function does
    /// not validate the graph.
    pub async fn build_graph(
        &self,
        component: &CompiledComponent,
        args: &[String],
        parallelism: u32,
    ) -> Result<StreamGraph, GuestError> {
        self.build_job(component, args, parallelism, Arc::default()).await.map(|built| built.graph)
    }

    /// Runs a component's builder for a job, in an instance of its own.
    ///
    /// # Errors
    /// As [`Sandbox::build_graph`].
    pub async fn build_job(
        &self,
        component: &CompiledComponent,
        args: &[String],
        parallelism: u32,
        environment: Arc<GuestEnvironment>,
    ) -> Result<BuiltJob, GuestError> {
        let input = BuildInput { args, parallelism };
        let building = || self.build_job_once(component, input, Arc::clone(&environment));
        self.0.memory.run(component.tenant(), Purpose::Deployment, building).await?
    }

    async fn build_job_once(
        &self,
        component: &CompiledComponent,
        input: BuildInput<'_>,
        environment: Arc<GuestEnvironment>,
    ) -> Result<BuiltJob, GuestError> {
        let limits = &self.0.options.builder;
        let (mut guest, instance) = Guest::instantiate(&self.0, component, &limits.sandbox, environment, None).await?;
        let program = builder::program(&mut guest, &instance, component)?;
        let built = builder::build(&mut guest, &program, input, limits).await;

        let data = guest.store.data_mut();
        data.finish_log();
        match built {
            Ok(graph) => Ok(BuiltJob { graph, warnings: std::mem::take(&mut data.warnings) }),
            // No task will load this code and log its lines, so only the error can show them to their author.
            Err(error) => Err(GuestError { message: error.message + &data.printed.quoted("printed"), ..error }),
        }
    }

    /// Asks a component for the description of its application, in an instance of its own.
    ///
    /// # Errors
    /// As [`Sandbox::build_graph`], and if the component has no description.
    pub async fn describe(&self, component: &CompiledComponent, args: &[String]) -> Result<String, GuestError> {
        let limits = &self.0.options.builder;
        let describing = || async {
            let (mut guest, instance) =
                Guest::instantiate(&self.0, component, &limits.sandbox, Arc::default(), None).await?;
            builder::describe(&mut guest, &instance, component, args, limits).await
        };
        self.0.memory.run(component.tenant(), Purpose::Deployment, describing).await?
    }

    /// Runs a component's builder in an instance that then reads stored state. Returns `None` if the component reads none.
    ///
    /// # Errors
    /// As [`Sandbox::build_graph`].
    pub async fn open_state_reader(
        &self,
        component: &CompiledComponent,
        (args, parallelism): (&[String], u32),
        environment: Arc<GuestEnvironment>,
        limits: &SandboxLimits,
    ) -> Result<Option<StateReader>, GuestError> {
        StateReader::open(&self.0, component, BuildInput { args, parallelism }, environment, limits).await
    }

    /// Runs a component's builder and asks it for the splits of a source that runs in `node_parallelism` subtasks.
    ///
    /// # Errors
    /// As [`Sandbox::build_graph`], and if there are too many splits.
    pub async fn enumerate_splits(
        &self,
        component: &CompiledComponent,
        args: &[String],
        parallelism: u32,
        node: NodeId,
        node_parallelism: u32,
    ) -> Result<Vec<Bytes>, GuestError> {
        let limits = &self.0.options.builder;
        let enumerating = || async {
            let (mut guest, instance) =
                Guest::instantiate(&self.0, component, &limits.sandbox, Arc::default(), None).await?;
            let program = builder::program(&mut guest, &instance, component)?;
            builder::build(&mut guest, &program, BuildInput { args, parallelism }, limits).await?;
            builder::splits(&mut guest, &program, node, node_parallelism, limits).await
        };
        self.0.memory.run(component.tenant(), Purpose::Deployment, enumerating).await?
    }

    /// Opens operators in a new instance: instantiates it, runs the builder if there is one and compares its graph, and
    /// calls `open`.
    ///
    /// # Errors
    /// If there is no room, the guest fails, or the builder returns a different graph than before. The host is dropped.
    pub async fn open<H: OperatorHost>(
        &self,
        component: &CompiledComponent,
        spec: OpenSpec,
        host: Box<H>,
    ) -> Result<OperatorInstance<H>, GuestError> {
        OperatorInstance::open(&self.0, component, spec, host).await
    }

    /// Opens a connector in a new instance: instantiates it, runs the builder if there is one, and calls `open`.
    ///
    /// # Errors
    /// As [`Sandbox::open`].
    pub async fn open_connector(
        &self,
        component: &CompiledComponent,
        spec: &ConnectorSpec,
        host: Arc<dyn ConnectorHost>,
    ) -> Result<ConnectorInstance, GuestError> {
        ConnectorInstance::open(&self.0, component, spec, host).await
    }

    /// Creates an instance of the PostgreSQL query engine.
    ///
    /// # Errors
    /// If there is no room for another instance, or the component is not the engine.
    pub async fn open_postgres(
        &self,
        component: &CompiledComponent,
        limits: &SandboxLimits,
    ) -> Result<PostgresInstance, GuestError> {
        PostgresInstance::open(&self.0, component, limits).await
    }

    /// Returns the component with the connectors that this program includes, and its digest.
    ///
    /// # Errors
    /// Why the program has none.
    pub fn included_connectors(&self) -> Result<(Digest, Bytes), String> {
        self.included(self.0.options.included_connectors)
    }

    /// Returns the component that runs SQL, and its digest.
    ///
    /// # Errors
    /// Why the program has none.
    pub fn included_sql(&self) -> Result<(Digest, Bytes), String> {
        self.included(self.0.options.included_sql)
    }

    /// Returns the component that answers PostgreSQL's dialect, and its digest.
    ///
    /// # Errors
    /// Why the program has none.
    pub fn included_postgres(&self) -> Result<(Digest, Bytes), String> {
        self.included(self.0.options.included_postgres)
    }

    fn included(&self, component: fn() -> Result<(Digest, Bytes), String>) -> Result<(Digest, Bytes), String> {
        let (digest, bytes) = component()?;
        // A tenant may ask before the startup has reached this component. It should not compile a copy of its own.
        if self.0.options.shares_included {
            self.0.compiler.share(digest);
        }
        Ok((digest, bytes))
    }

    /// Returns the counts of guests' failures so far.
    pub fn faults(&self) -> GuestFaults {
        self.0.faults.current()
    }

    /// Returns the size of the linear memory of a tenant's instances, in bytes.
    pub fn memory_of(&self, tenant: &TenantId) -> u64 {
        self.0.shares.memory_of(tenant)
    }

    /// Returns the instances of a tenant and of the process, including the places that WASI programs keep.
    pub fn instance_use(&self, tenant: &TenantId) -> InstanceUse {
        self.0.shares.instance_use(tenant)
    }

    /// Returns the number of instances in use in the engine's pool.
    pub fn instances_in_use(&self) -> u64 {
        self.0.engine.pooling_allocator_metrics().map_or(0, |pool| pool.component_instances())
    }
}

impl std::fmt::Debug for Sandbox {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Sandbox").field("options", &self.0.options).finish_non_exhaustive()
    }
}
