//! Keeps a bounded number of linked components in memory, by tenant and digest.
//!
//! Invariant: tenants share only the code of built-in runtimes and of an administrator's. If they shared their own code,
//! the time of an upload would tell a tenant what another one runs.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use millrace_types::{Digest, Failure, TenantId};
use ring::digest::{Context, SHA256};
use wasmtime::Engine;
use wasmtime::component::{Component, Linker};

use super::compilation::{Compilation, CompileUrgency};
use super::disk_cache::Owner;
use super::loader::{Loader, blocking};
use super::runtimes::{LoadedRuntime, Runtimes};
use crate::component::CompiledComponent;
use crate::error::{ComponentError, SandboxError};
use crate::files;
use crate::inspect::{ComponentInfo, check_size, describe_component};
use crate::memory_budget::MemoryBudget;
use crate::options::SandboxOptions;
use crate::program::code::CompiledProgram;
use crate::program::detect::is_program;
use crate::store::StoreData;
use crate::thin::{bound_runtime, is_thin};

type Key = (TenantId, Digest);
type Outcome = Result<CompiledComponent, ComponentError>;

/// A cached component, ready or in preparation, with the time of its last use.
#[derive(Default)]
struct Ready {
    compilation: Arc<Compilation<CompiledComponent>>,
    used: u64,
    /// The size of the component's files, once it is ready.
    attached_bytes: usize,
}

#[derive(Default)]
struct Entries {
    ready: BTreeMap<Key, Ready>,
    /// The machine code that all tenants share. It is never evicted.
    shared: BTreeMap<Digest, Arc<Compilation<Component>>>,
    runtimes: Runtimes,
    /// Counts uses, to find the least recent one.
    clock: u64,
}

/// Compiles components and keeps them.
pub(crate) struct Compiler {
    loader: Arc<Loader>,
    linker: Linker<StoreData>,
    options: SandboxOptions,
    entries: Mutex<Entries>,
}

impl Compiler {
    pub(crate) fn new(
        engine: &Engine,
        linker: Linker<StoreData>,
        options: &SandboxOptions,
        memory: MemoryBudget,
    ) -> Result<Self, SandboxError> {
        let loader = Arc::new(Loader::new(engine, options, memory)?);
        Ok(Self { loader, linker, options: options.clone(), entries: Mutex::default() })
    }

    fn entries(&self) -> MutexGuard<'_, Entries> {
        // Nothing can panic halfway through a change of the entries.
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a component. Concurrent callers share one compilation. The future is boxed because it is recursive: a
    /// component with attached files first gets the same component without them.
    pub(crate) fn get<'a>(
        self: &'a Arc<Self>,
        tenant: &'a TenantId,
        digest: &'a Digest,
        bytes: Bytes,
        urgency: CompileUrgency,
    ) -> Pin<Box<dyn Future<Output = Outcome> + Send + 'a>> {
        Box::pin(self.get_once((tenant.clone(), *digest), bytes, urgency))
    }

    async fn get_once(self: &Arc<Self>, key: Key, bytes: Bytes, urgency: CompileUrgency) -> Outcome {
        let compilation = self.entries().compilation(&key);
        let outcome = compilation.run(urgency, |urgency| self.produce(&key, bytes.clone(), urgency)).await;

        let mut entries = self.entries();
        match &outcome {
            Ok(component) => {
                entries.note_files(&key, component.attached_bytes());
                entries.evict_ready(self.options.cache.components_max);
                entries.evict_files(self.options.cache.attached_bytes_max, &key);
            }
            // Failures are not cached: their cause may be temporary.
            Err(_) => entries.forget_ready(&key, &compilation),
        }
        outcome
    }

    /// Lets all tenants share the code of a component.
    pub(crate) fn share(&self, digest: Digest) {
        self.entries().shared.entry(digest).or_default();
    }

    /// Returns the machine code of a component that all tenants share. The caller must have checked `digest`.
    pub(crate) async fn load_shared(
        &self,
        digest: Digest,
        bytes: &Bytes,
        urgency: CompileUrgency,
    ) -> Result<Component, ComponentError> {
        let compilation = Arc::clone(self.entries().shared.entry(digest).or_default());
        let outcome =
            compilation.run(urgency, |urgency| self.loader.load(Owner::AllTenants, digest, bytes, urgency)).await;

        if outcome.is_err() {
            // The cause may be temporary, so the next caller tries again.
            self.entries().shared.insert(digest, Arc::default());
        }
        outcome
    }

    /// Loads one of the cluster's runtimes. Only the first of several concurrent callers awaits `fetch`.
    pub(crate) async fn load_runtime(
        self: &Arc<Self>,
        digest: Digest,
        fetch: impl Future<Output = Result<Bytes, Failure>>,
    ) -> Result<LoadedRuntime, Failure> {
        let runtime = self.entries().runtimes.entry(digest);
        let turn = Arc::clone(&runtime.loading).lock_owned().await;
        if runtime.component.get().is_some() {
            return Ok(runtime);
        }

        let bytes = fetch.await?;
        let this = Arc::clone(self);
        // In a task of its own, so that a cancelled upload or job does not make other tenants start over.
        let compiling = tokio::spawn(async move {
            let component = this.produce_runtime(digest, bytes).await?;
            runtime.component.get_or_init(|| component);
            drop(turn);
            Ok::<_, ComponentError>(runtime)
        });
        let outcome = compiling.await.map_err(|error| ComponentError::Compiler { message: error.to_string() })?;
        Ok(outcome?)
    }

    /// Returns the component if it is ready.
    pub(crate) fn ready(&self, tenant: &TenantId, digest: &Digest) -> Option<CompiledComponent> {
        self.entries().use_ready(&(tenant.clone(), *digest))
    }

    /// Removes the code of some tenants, apart from what all share.
    pub(crate) fn forget(&self, is_gone: impl Fn(&TenantId) -> bool) {
        self.entries().ready.retain(|(tenant, _), _| !is_gone(tenant));
        self.loader.forget(is_gone);
    }

    /// Removes a component if it has files. Its code is a separate entry, which stays.
    pub(crate) fn forget_files(&self, tenant: &TenantId, digest: &Digest) {
        let key = (tenant.clone(), *digest);
        self.entries().ready.retain(|other, ready| *other != key || ready.attached_bytes == 0);
    }

    /// Returns the number of ready components, and its maximum.
    pub(crate) fn ready_count(&self) -> (usize, usize) {
        let entries = self.entries();
        let is_ready = |ready: &&Ready| matches!(ready.compilation.outcome(), Some(Ok(_)));
        (entries.ready.values().filter(is_ready).count(), self.options.cache.components_max)
    }

    /// Returns the number of completed compilations.
    pub(crate) fn compiled_count(&self) -> u64 {
        self.loader.compiled_count()
    }

    async fn produce(self: &Arc<Self>, key: &Key, bytes: Bytes, urgency: CompileUrgency) -> Outcome {
        let (tenant, digest) = key.clone();
        let whole = bytes.clone();
        if let Some((code, files)) = blocking(move || files::part(&whole)).await? {
            let needs_runtime = is_thin(&bytes);
            let runtime = bound_runtime(&bytes).and_then(|runtime| self.entries().runtimes.ready(&runtime));
            let length = code.len();
            let code_digest = blocking(move || digest_of_code(&bytes, length, &digest)).await?;

            let compiled = if needs_runtime {
                runtime.ok_or(ComponentError::NoRuntime)?.for_tenant(tenant)
            } else {
                self.get(&tenant, &code_digest, code, urgency).await?
            };
            return Ok(compiled.with_files(digest, files));
        }

        let limits = self.options.inspect;
        let checked = bytes.clone();
        let Some(info) = blocking(move || check(&checked, &digest, &limits)).await? else {
            return self.produce_program(key, bytes, urgency).await;
        };

        let is_shared = self.entries().shared.contains_key(&digest);
        let component = if is_shared {
            self.load_shared(digest, &bytes, urgency).await?
        } else {
            self.loader.load(Owner::Tenant(tenant.clone()), digest, &bytes, urgency).await?
        };

        let this = Arc::clone(self);
        blocking(move || CompiledComponent::link(tenant, digest, info, &component, &this.linker)).await
    }

    /// Compiles a runtime. The priority is always normal, because raising it later would restart the compiler.
    async fn produce_runtime(self: Arc<Self>, digest: Digest, bytes: Bytes) -> Outcome {
        let limits = self.options.inspect;
        let checked = bytes.clone();
        let info = blocking(move || check(&checked, &digest, &limits)).await?.ok_or(ComponentError::NoOperator)?;

        let is_shared = self.entries().shared.contains_key(&digest);
        let component = if is_shared {
            self.load_shared(digest, &bytes, CompileUrgency::Awaited).await?
        } else {
            self.loader.load(Owner::AllTenants, digest, &bytes, CompileUrgency::Awaited).await?
        };
        blocking(move || CompiledComponent::link(TenantId::default_tenant(), digest, info, &component, &self.linker))
            .await
    }

    /// Compiles a WASI program, and pairs it with the adapter.
    async fn produce_program(
        self: &Arc<Self>,
        (tenant, digest): &Key,
        bytes: Bytes,
        urgency: CompileUrgency,
    ) -> Outcome {
        let included = self.options.included_program_adapter;
        let (adapter_digest, adapter) =
            blocking(move || included().map_err(|message| ComponentError::NoAdapter { message })).await?;
        if self.options.shares_included {
            self.share(adapter_digest);
        }

        let code = self.loader.load(Owner::Tenant(tenant.clone()), *digest, &bytes, urgency).await?;
        let this = Arc::clone(self);
        let program = blocking(move || CompiledProgram::link(&bytes, &code, &this.linker)).await?;

        let adapter = self.get(tenant, &adapter_digest, adapter, urgency).await?;
        Ok(adapter.with_program(*digest, program))
    }
}

impl Entries {
    fn tick(&mut self) -> u64 {
        self.clock += 1;
        self.clock
    }

    fn compilation(&mut self, key: &Key) -> Arc<Compilation<CompiledComponent>> {
        let used = self.tick();
        let ready = self.ready.entry(key.clone()).or_default();
        ready.used = used;
        Arc::clone(&ready.compilation)
    }

    fn use_ready(&mut self, key: &Key) -> Option<CompiledComponent> {
        let used = self.tick();
        let ready = self.ready.get_mut(key)?;
        ready.used = used;
        ready.compilation.outcome()?.as_ref().ok().cloned()
    }

    fn forget_ready(&mut self, key: &Key, compilation: &Arc<Compilation<CompiledComponent>>) {
        if self.ready.get(key).is_some_and(|ready| Arc::ptr_eq(&ready.compilation, compilation)) {
            self.ready.remove(key);
        }
    }

    fn note_files(&mut self, key: &Key, attached_bytes: usize) {
        if let Some(ready) = self.ready.get_mut(key) {
            ready.attached_bytes = attached_bytes;
        }
    }

    /// Evicts the least recently used components with files, except `newest`, until the remaining files fit.
    fn evict_files(&mut self, bytes_max: usize, newest: &Key) {
        while self.ready.values().map(|ready| ready.attached_bytes).sum::<usize>() > bytes_max {
            let others = self.ready.iter().filter(|(key, ready)| *key != newest && ready.attached_bytes > 0);
            let Some(key) = others.min_by_key(|(_, ready)| ready.used).map(|(key, _)| key.clone()) else { return };
            self.ready.remove(&key);
        }
    }

    /// Evicts the least recently used components. Keeps a component that is still being prepared, unless all its
    /// callers were cancelled.
    fn evict_ready(&mut self, components_max: usize) {
        self.ready
            .retain(|_, ready| ready.compilation.outcome().is_some() || Arc::strong_count(&ready.compilation) > 1);
        while self.ready.len() > components_max.max(1) {
            let done = self.ready.iter().filter(|(_, ready)| ready.compilation.outcome().is_some());
            let Some(key) = done.min_by_key(|(_, ready)| ready.used).map(|(key, _)| key.clone()) else { return };
            self.ready.remove(&key);
        }
    }
}

/// Checks the size and the digest. Returns a component's imports and exports, or `None` for a WASI program.
fn check(
    bytes: &[u8],
    digest: &Digest,
    limits: &crate::inspect::InspectLimits,
) -> Result<Option<ComponentInfo>, ComponentError> {
    check_size(bytes, limits)?;
    let info = if is_program(bytes) { None } else { Some(describe_component(bytes, limits)?) };
    digest_of_code(bytes, bytes.len(), digest)?;
    Ok(info)
}

/// Returns the digest of a component's code without its files, after checking the digest of the whole component.
fn digest_of_code(component: &[u8], code_length: usize, digest: &Digest) -> Result<Digest, ComponentError> {
    let (code, files) = component.split_at(code_length);
    let mut hash = Context::new(&SHA256);
    hash.update(code);
    let mut of_code = [0; 32];
    of_code.copy_from_slice(hash.clone().finish().as_ref());
    hash.update(files);
    if hash.finish().as_ref() != digest.as_bytes() {
        return Err(ComponentError::DigestMismatch { expected: digest.to_string() });
    }
    Ok(Digest::from_bytes(of_code))
}
