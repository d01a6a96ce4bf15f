//! Keeps the cluster's runtimes that this process has loaded. All tenants' thin components use them.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use millrace_types::Digest;
use tokio::sync::Mutex;

use crate::component::CompiledComponent;

/// When a process has this many runtimes, it forgets those that no caller holds. Their code stays in the disk cache.
const RUNTIMES_MAX: usize = 16;

/// Keeps a runtime loaded, so that the thin components that are bound to it can be compiled.
#[derive(Clone, Default)]
pub struct LoadedRuntime {
    /// Locked while the runtime is fetched and compiled.
    pub(super) loading: Arc<Mutex<()>>,
    pub(super) component: Arc<OnceLock<CompiledComponent>>,
}

#[derive(Default)]
pub(super) struct Runtimes(BTreeMap<Digest, LoadedRuntime>);

impl Runtimes {
    /// Returns a runtime's entry, which is empty at first.
    pub(super) fn entry(&mut self, digest: Digest) -> LoadedRuntime {
        if self.0.len() >= RUNTIMES_MAX && !self.0.contains_key(&digest) {
            self.0.retain(|_, runtime| Arc::strong_count(&runtime.component) > 1);
        }
        self.0.entry(digest).or_default().clone()
    }

    pub(super) fn ready(&self, digest: &Digest) -> Option<CompiledComponent> {
        self.0.get(digest)?.component.get().cloned()
    }
}
