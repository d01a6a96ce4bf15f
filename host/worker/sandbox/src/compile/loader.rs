//! Provides a component's machine code: from the disk cache if possible, and otherwise from a compile child.

use std::fs::File;
use std::io::{self, Read, Seek};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use millrace_types::{Digest, TenantId};
use wasmtime::Engine;
use wasmtime::component::Component;

use super::compilation::CompileUrgency;
use super::directory::PrivateDirectory;
use super::disk_cache::{DiskCache, Owner};
use super::parent;
use super::request::Request;
use super::usage::{self, Report};
use crate::engine;
use crate::error::{ComponentError, SandboxError};
use crate::memory_budget::{Charge, MemoryBudget, Purpose};
use crate::options::SandboxOptions;
use crate::turns::Turns;

/// Niceness of a child that compiles ahead of demand.
const AHEAD_NICENESS: i32 = 10;

pub(super) struct Loader {
    engine: Engine,
    options: SandboxOptions,
    /// Where the children write.
    scratch: PrivateDirectory,
    /// `None` if the cache directory is unusable.
    cache: Option<DiskCache>,
    children: Turns,
    memory: MemoryBudget,
    /// Number of completed compilations.
    compiled: AtomicU64,
    /// Makes the children's file names distinct: a killed child may still run when the next one starts.
    outputs: AtomicU64,
}

impl Loader {
    pub(super) fn new(engine: &Engine, options: &SandboxOptions, memory: MemoryBudget) -> Result<Self, SandboxError> {
        let scratch = PrivateDirectory::new(&options.scratch_dir)
            .map_err(|source| SandboxError::CacheDirectory { path: options.scratch_dir.clone(), source })?;

        let cache = engine::compiler_id(engine)
            .and_then(|compiler_id| DiskCache::open(&options.cache_dir, compiler_id, options.cache.file_bytes_max));
        if let Err(error) = &cache {
            let path = options.cache_dir.display();
            tracing::warn!(%path, %error, "cannot use the compile cache, so compiled code will not survive a restart");
        }

        Ok(Self {
            engine: engine.clone(),
            options: options.clone(),
            scratch,
            cache: cache.ok(),
            children: Turns::new(options.compile.children_max),
            memory,
            compiled: AtomicU64::new(0),
            outputs: AtomicU64::new(0),
        })
    }

    /// Returns the machine code of `bytes`. The caller must have checked `digest`, which is the key in the cache.
    pub(super) async fn load(
        self: &Arc<Self>,
        owner: Owner,
        digest: Digest,
        bytes: &Bytes,
        urgency: CompileUrgency,
    ) -> Result<Component, ComponentError> {
        let this = Arc::clone(self);
        let reader = owner.clone();
        if let Some(component) = blocking(move || Ok(this.load_cached(&reader, &digest))).await? {
            return Ok(component);
        }

        let tenant = match &owner {
            Owner::Tenant(tenant) => tenant.clone(),
            Owner::AllTenants => TenantId::default_tenant(),
        };
        let compiling = || self.compile(&owner, &tenant, bytes, urgency);
        let output = self.memory.run(&tenant, Purpose::Deployment, compiling).await??;

        let this = Arc::clone(self);
        blocking(move || this.load_and_cache(&owner, &digest, &output)).await
    }

    pub(super) fn forget(&self, is_gone: impl Fn(&TenantId) -> bool) {
        if let Some(cache) = &self.cache {
            cache.forget(is_gone);
        }
    }

    pub(super) fn compiled_count(&self) -> u64 {
        self.compiled.load(Ordering::Relaxed)
    }

    fn load_cached(&self, owner: &Owner, digest: &Digest) -> Option<Component> {
        let cache = self.cache.as_ref()?;
        // After a restart, a recovered job may need a built-in runtime before the process has declared it shared.
        let file = cache.get(owner, digest).or_else(|| cache.get(&Owner::AllTenants, digest))?;

        let loaded = self.deserialize(&file);
        if let Err(error) = &loaded {
            tracing::warn!(%digest, %error, "cached code cannot be loaded and will be compiled again");
        }
        loaded.ok()
    }

    async fn compile(
        &self,
        owner: &Owner,
        tenant: &TenantId,
        bytes: &[u8],
        urgency: CompileUrgency,
    ) -> Result<Output, ComponentError> {
        let directory = self.scratch.subdirectory(tenant.as_str()).map_err(|error| compiler_error(&error))?;
        let number = self.outputs.fetch_add(1, Ordering::Relaxed);
        let output = Output(directory.join(format!("{number}.cwasm")));

        let request = Request {
            cpu_seconds_max: self.options.compile.cpu_seconds_max,
            address_space_bytes_max: self.options.compile.address_space_bytes_max,
            artifact_bytes_max: self.options.compile.artifact_bytes_max,
            component_bytes_max: self.options.inspect.component_bytes_max,
            niceness: match urgency {
                CompileUrgency::Awaited => 0,
                CompileUrgency::Ahead => AHEAD_NICENESS,
            },
            output: output.0.clone(),
        };

        let _turn = self.children.take(tenant).await;
        let is_tenants_code = matches!(owner, Owner::Tenant(_));
        // The cluster needs its runtimes, so they may take the whole budget but are never refused.
        let charged_bytes_max = if is_tenants_code { u64::MAX } else { self.memory.bytes_max() };

        let charge = Charge::to_current_work();
        let mut latest = Report::default();
        let on_report = |report: Report| {
            charge.add(report.resident_bytes.min(charged_bytes_max).saturating_sub(charge.bytes()));
            latest = report;
        };
        let outcome = parent::run(&self.options.compiler, &self.options.compile, &request, bytes, on_report).await;
        if is_tenants_code {
            usage::bill(latest.cpu_time);
        }
        outcome?;

        self.compiled.fetch_add(1, Ordering::Relaxed);
        Ok(output)
    }

    fn load_and_cache(&self, owner: &Owner, digest: &Digest, output: &Output) -> Result<Component, ComponentError> {
        let file = File::open(&output.0).map_err(|error| compiler_error(&error))?;
        let component = self.deserialize(&file)?;

        if let Some(cache) = &self.cache
            && let Err(error) = cache.insert(owner, digest, &output.0)
        {
            tracing::warn!(%digest, %error, "cannot add compiled code to the cache");
        }
        Ok(component)
    }

    #[allow(unsafe_code, reason = "loading compiled code is unsafe by nature: it is as good as the file")]
    fn deserialize(&self, file: &File) -> Result<Component, ComponentError> {
        // SAFETY: A compile child wrote the file: either just now, into this process's private directory, or earlier, in
        // which case `DiskCache::get` has verified it. Millrace never changes such a file. Only this process's user
        // could, and that user could also change the process itself.
        let component = unsafe {
            // Wasmtime maps a file only by its path, and another process may have evicted this one since it was opened.
            match millrace_os::files::descriptor_path(file) {
                Some(path) => Component::deserialize_file(&self.engine, path),
                None => Component::deserialize(&self.engine, read_all(file).map_err(|error| compiler_error(&error))?),
            }
        };
        component.map_err(|error| compiler_error(&format!("{error:#}")))
    }
}

fn read_all(mut file: &File) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The path to which a child writes. Dropping this value deletes whatever the cache has not taken.
struct Output(PathBuf);

impl Drop for Output {
    fn drop(&mut self) {
        // Usually neither file exists. A killed child leaves the second one.
        let _ = std::fs::remove_file(&self.0);
        let _ = std::fs::remove_file(self.0.with_extension("tmp"));
    }
}

fn compiler_error(error: &dyn std::fmt::Display) -> ComponentError {
    ComponentError::Compiler { message: error.to_string() }
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ComponentError> + Send + 'static,
) -> Result<T, ComponentError> {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|error| Err(compiler_error(&error)))
}
