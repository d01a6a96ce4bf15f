//! Reads, stores and compiles the bundles of all tenants.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_registry::{ComponentLoader, JobComponents};
use millrace_graph::GuestCode;
use millrace_job_core::JobSpec;
use millrace_metadata::MetadataHandle;
use millrace_protocol::ComponentRef;
use millrace_sandbox::{Charge, CompileUrgency, CompiledComponent, Purpose, Sandbox, is_program};
use millrace_storage::{BlobStore, Bundle, BundleLimits, Manifest, StorageError, read_manifest};
use millrace_types::{
    BlobKey, BlobKind, BundleId, Digest, Failure, FailureKind, NodeId, ProtocolVersion, TenantId, Warning,
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::error::{DispatcherError, blocking, lost_task};
use crate::planning::uploads::{BundleUpload, inspect_components};
use crate::query_threads::run_guests;

/// The bundles; cheap to clone.
#[derive(Clone)]
pub(crate) struct BundleStore {
    blobs: BlobStore,
    sandbox: Sandbox,
    metadata: MetadataHandle,
    limits: BundleLimits,
    /// Each tenant's turns to read components that are not compiled yet.
    loads: Arc<Mutex<BTreeMap<TenantId, Weak<Semaphore>>>>,
}

/// Maximum number of a tenant's stored components that are in memory while they wait for a compiler.
const LOADS_PER_TENANT_MAX: usize = 4;

impl BundleStore {
    pub(crate) fn new(blobs: BlobStore, sandbox: Sandbox, metadata: MetadataHandle, limits: BundleLimits) -> Self {
        Self { blobs, sandbox, metadata, limits, loads: Arc::default() }
    }

    pub(crate) fn sandbox(&self) -> &Sandbox {
        &self.sandbox
    }

    /// Parses and inspects an upload on a blocking thread. Returns its bundle and warnings.
    pub(crate) async fn read(&self, upload: BundleUpload) -> Result<(Bundle, Vec<Warning>), DispatcherError> {
        let limits = self.limits.clone();
        blocking(move || {
            let (bundle, mut warnings) = upload.into_bundle(&limits)?;
            warnings.extend(inspect_components(&bundle)?);
            Ok((bundle, warnings))
        })
        .await
    }

    pub(crate) async fn store(&self, key: &BlobKey, bytes: Bytes) -> Result<(), StorageError> {
        if self.metadata.state().version() < ProtocolVersion::BLOB_COPIES {
            return self.blobs.put_as(key, bytes).await;
        }
        self.blobs.put_copy(key, rand::random(), bytes).await
    }

    /// Removes the files of writers that were killed. Returns how many there were.
    pub(crate) async fn remove_unfinished(&self) -> Result<usize, StorageError> {
        self.blobs.remove_unfinished().await
    }

    pub(crate) async fn bytes(&self, tenant: &TenantId, id: &BundleId) -> Result<Bytes, Failure> {
        let key = BlobKey { tenant: tenant.clone(), kind: BlobKind::Bundle, digest: id.digest() };
        self.blobs.get(&key).await.map_err(|error| read_failure(&error))
    }

    /// Returns the manifest of a stored bundle. That of a bare component depends on the file name in the id.
    pub(crate) async fn manifest(&self, tenant: &TenantId, id: &BundleId) -> Result<Manifest, Failure> {
        let budget = self.sandbox.memory_budget();
        let size_bytes = self.metadata.state().bundle(tenant, id).map_or(0, |bundle| bundle.size_bytes);

        let reading = || async {
            // A stored bundle has to stay readable, even if the operator has lowered a limit since its upload.
            let charge = Charge::to_current_work();
            charge.add(size_bytes.min(budget.bytes_max()));
            // The budget can stop this work here, before it has read anything.
            tokio::task::yield_now().await;

            let bytes = self.bytes(tenant, id).await?;
            read_manifest(&bytes, id.file_name(), &BundleLimits::highest())
                .map_err(|error| Failure::new(FailureKind::Internal, format!("{}: {error}", error.code())))
        };
        budget.run(tenant, Purpose::Deployment, reading).await?
    }

    /// Reads a tenant's component, or one of the cluster's runtimes.
    pub(crate) async fn component(&self, tenant: &TenantId, digest: Digest) -> Result<Bytes, Failure> {
        Box::pin(self.blobs.get_code(tenant, digest)).await.map_err(|error| read_failure(&error))
    }

    /// Returns a component that is ready to run; reads and compiles it if necessary.
    pub(crate) async fn compiled(&self, tenant: &TenantId, digest: Digest) -> Result<CompiledComponent, Failure> {
        if let Some(ready) = self.sandbox.compiled(tenant, &digest) {
            return Ok(ready);
        }

        let _turn = self.turn_to_load(tenant).await;
        self.sandbox.load(tenant, digest, CompileUrgency::Awaited, |wanted| self.component(tenant, wanted)).await
    }

    async fn turn_to_load(&self, tenant: &TenantId) -> Option<OwnedSemaphorePermit> {
        let turns = {
            let mut loads = self.loads.lock().unwrap_or_else(PoisonError::into_inner);
            loads.retain(|_, turns| turns.strong_count() > 0);
            let known = loads.get(tenant).and_then(Weak::upgrade);
            let turns = known.unwrap_or_else(|| Arc::new(Semaphore::new(LOADS_PER_TENANT_MAX)));
            loads.insert(tenant.clone(), Arc::downgrade(&turns));
            turns
        };
        // The semaphore is never closed.
        turns.acquire_owned().await.ok()
    }

    /// Returns whether a component is a WASI program, without compiling it.
    pub(crate) async fn is_program(&self, tenant: &TenantId, digest: Digest) -> Result<bool, DispatcherError> {
        if let Some(ready) = self.sandbox.compiled(tenant, &digest) {
            return Ok(ready.program().is_some());
        }

        let _turn = self.turn_to_load(tenant).await;
        let bytes = self.component(tenant, digest).await?;
        tokio::task::spawn_blocking(move || is_program(&bytes)).await.map_err(|error| lost_task(&error))
    }

    /// Returns those of a bundle's components that are WASI programs.
    pub(crate) async fn programs(
        &self,
        tenant: &TenantId,
        components: &BTreeMap<String, Digest>,
    ) -> Result<BTreeMap<String, CompiledComponent>, DispatcherError> {
        let mut programs = BTreeMap::new();
        for (name, digest) in components {
            if self.is_program(tenant, *digest).await? {
                programs.insert(name.clone(), self.compiled(tenant, *digest).await?);
            }
        }
        Ok(programs)
    }

    /// Asks the component's builder for the splits of a guest source, given the number of readers and the run's
    /// arguments and default parallelism.
    pub(crate) async fn guest_splits(
        &self,
        tenant: &TenantId,
        components: &BTreeMap<String, ComponentRef>,
        (args, default_parallelism): (&[String], u32),
        (node, code): (NodeId, &GuestCode),
        readers: u32,
    ) -> Result<Vec<Vec<u8>>, Failure> {
        // Only the component with the builder knows its sources' splits.
        let name = code.component.as_deref();
        let mut with_builder = components.iter().filter(|(_, component)| component.has_builder);
        let found = with_builder.find(|(candidate, _)| name.is_none_or(|name| name == candidate.as_str()));
        let (_, component) = found.ok_or_else(|| {
            let message = "a Wasm source's component has no builder to list its splits";
            Failure::new(FailureKind::Internal, message)
        })?;
        let compiled = self.compiled(tenant, component.digest).await?;
        let (sandbox, args) = (self.sandbox.clone(), args.to_vec());
        run_guests(async move {
            let splits = sandbox.enumerate_splits(&compiled, &args, default_parallelism, node, readers).await?;
            Ok(splits.into_iter().map(Vec::from).collect())
        })
        .await
    }

    /// Returns the code from which a job's connectors are loaded, if they run as guests.
    pub(crate) fn code_of<'a>(&'a self, spec: &'a JobSpec) -> JobComponents<'a> {
        JobComponents {
            loader: self,
            tenant: &spec.tenant,
            settings: &spec.settings.tenant,
            components: &spec.components,
            args: &spec.args,
            env: &spec.env,
            default_parallelism: spec.default_parallelism,
            graph_digest: spec.graph_digest,
        }
    }
}

fn read_failure(error: &StorageError) -> Failure {
    match error {
        StorageError::Missing { .. } | StorageError::Corrupt { .. } => {
            Failure::new(FailureKind::Internal, error.to_string()).with_remedy("upload the bundle again")
        }
        StorageError::CorruptRuntime { .. } => Failure::new(FailureKind::Internal, error.to_string()),
        // The blob may be intact, so report a temporary failure.
        _ => Failure::new(FailureKind::Storage, error.to_string()),
    }
}

#[async_trait]
impl ComponentLoader for BundleStore {
    fn sandbox(&self) -> &Sandbox {
        &self.sandbox
    }

    async fn load(&self, tenant: &TenantId, digest: Digest) -> Result<CompiledComponent, Failure> {
        self.compiled(tenant, digest).await
    }
}
