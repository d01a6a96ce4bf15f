//! The compiled components of this TaskManager's tasks. Each component is fetched and compiled once, however many tasks
//! need it. The JobManager can request compilation before the tasks arrive.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_registry::ComponentLoader;
use millrace_sandbox::{CompileUrgency, CompiledComponent, Sandbox};
use millrace_types::{Digest, Failure, TenantId};
use tokio::sync::OnceCell;

/// Source of the components' bytes: the blob store.
#[async_trait]
pub trait ComponentSource: Send + Sync + 'static {
    /// Returns the bytes of a tenant's component, or of one of the cluster's runtimes.
    ///
    /// # Errors
    /// If the bytes are not available: the failure says why, and what to do.
    async fn fetch(&self, tenant: &TenantId, digest: &Digest) -> Result<Bytes, Failure>;
}

/// A cached component. It stays in the cache as long as a task holds this.
pub(crate) type Held = Arc<OnceCell<CompiledComponent>>;

/// A cache entry, valid as long as some task holds the component.
type Known = Weak<OnceCell<CompiledComponent>>;

/// The components of a TaskManager.
pub(crate) struct Components {
    source: Arc<dyn ComponentSource>,
    sandbox: Sandbox,
    /// The components that tasks hold. May also contain stale entries for released components.
    known: Mutex<BTreeMap<(TenantId, Digest), Known>>,
}

impl Components {
    pub(crate) fn new(source: Arc<dyn ComponentSource>, sandbox: Sandbox) -> Self {
        Self { source, sandbox, known: Mutex::default() }
    }

    /// Returns the component, ready to be instantiated.
    pub(crate) async fn get(&self, tenant: &TenantId, digest: Digest) -> Result<(Held, CompiledComponent), Failure> {
        let held = self.hold(tenant, digest);
        let component = held.get_or_try_init(|| self.compile(tenant, digest, CompileUrgency::Awaited)).await?.clone();
        Ok((held, component))
    }

    /// Compiles a component in advance, unless that would evict other components. Returns whether it is ready.
    pub(crate) async fn prefetch(&self, tenant: &TenantId, digest: Digest) -> Result<bool, Failure> {
        if self.sandbox.compiled(tenant, &digest).is_some() {
            return Ok(true);
        }
        if !self.sandbox.has_room() {
            return Ok(false);
        }
        self.compile(tenant, digest, CompileUrgency::Ahead).await.map(|_| true)
    }

    async fn compile(
        &self,
        tenant: &TenantId,
        digest: Digest,
        urgency: CompileUrgency,
    ) -> Result<CompiledComponent, Failure> {
        let fetch = |wanted: Digest| async move { self.source.fetch(tenant, &wanted).await };
        self.sandbox.load(tenant, digest, urgency, fetch).await
    }

    fn hold(&self, tenant: &TenantId, digest: Digest) -> Held {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (tenant.clone(), digest);
        if let Some(held) = known.get(&key).and_then(Weak::upgrade) {
            return held;
        }
        known.retain(|_, held| held.strong_count() > 0);
        let held = Held::default();
        known.insert(key, Arc::downgrade(&held));
        held
    }
}

#[async_trait]
impl ComponentLoader for Components {
    fn sandbox(&self) -> &Sandbox {
        &self.sandbox
    }

    async fn load(&self, tenant: &TenantId, digest: Digest) -> Result<CompiledComponent, Failure> {
        self.get(tenant, digest).await.map(|(_, component)| component)
    }
}
