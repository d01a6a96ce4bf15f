//! Stores, lists and deletes the cluster's Python and JavaScript runtimes (`docs/decisions/105-cluster-runtimes.md`).
//!
//! Invariants:
//! - A runtime is deleted only if it is not current, and no bundle, unfinished job or upload can need it.
//! - A runtime that becomes current again gets a new file, so a former leader's late deletion cannot hit it.
//! - A cluster that uses no runtime sends the storage no requests about them.

use std::collections::BTreeSet;
use std::path::PathBuf;

use millrace_storage::{BlobStore, Component, Runtime, SdkVersion, StoredRuntime};
use millrace_types::{Digest, Timestamp};
use tokio::sync::{Mutex, RwLock, RwLockReadGuard};

use crate::clock;
use crate::error::{DispatcherError, blocking};
use crate::records::Records;

pub(crate) struct RuntimeStore {
    blobs: BlobStore,
    find_shipped: fn(Runtime) -> Option<PathBuf>,
    known: Mutex<Known>,
    /// Shared by uploads, and exclusive while runtimes are deleted.
    deletion: RwLock<()>,
}

#[derive(Default)]
struct Known {
    /// Whether this leader has ever listed the runtimes.
    is_used: bool,
    /// The stored runtimes. Cleared before each change, because a failed request may still have had its effect.
    listed: Option<Vec<StoredRuntime>>,
    /// The languages whose shipped runtime this leader has compared with the current one.
    compared: BTreeSet<Runtime>,
}

impl RuntimeStore {
    pub(crate) fn new(blobs: BlobStore, find_shipped: fn(Runtime) -> Option<PathBuf>) -> Self {
        Self { blobs, find_shipped, known: Mutex::default(), deletion: RwLock::default() }
    }

    /// Prevents deletions until the result is dropped.
    pub(crate) async fn pin(&self) -> RwLockReadGuard<'_, ()> {
        self.deletion.read().await
    }

    /// Returns all runtimes, oldest first, after storing the shipped ones of these languages if necessary.
    pub(crate) async fn list(&self, languages: &[Runtime]) -> Result<Vec<StoredRuntime>, DispatcherError> {
        let mut known = self.known.lock().await;
        for language in languages {
            self.store_shipped(&mut known, *language).await?;
        }
        self.listed(&mut known).await
    }

    /// Makes an administrator's runtime the current one.
    pub(crate) async fn install(
        &self,
        language: Runtime,
        sdk_version: SdkVersion,
        component: Component,
    ) -> Result<StoredRuntime, DispatcherError> {
        let mut known = self.known.lock().await;
        let runtime = next_runtime(&self.listed(&mut known).await?, language, sdk_version, &component, clock::now());
        self.store(&mut known, &runtime, component).await?;
        Ok(runtime)
    }

    pub(crate) async fn delete_unused(&self, records: &Records) -> Result<(), DispatcherError> {
        let Ok(_no_uploads) = self.deletion.try_write() else { return Ok(()) };
        let mut known = self.known.lock().await;
        // Usually all runtimes are current, and no tenant's bundles have to be examined.
        if known.listed.as_ref().is_some_and(|stored| unused(stored, &BTreeSet::new()).is_empty()) {
            return Ok(());
        }

        let used = records.state().used_runtimes();
        if used.is_empty() && !known.is_used {
            return Ok(());
        }

        let stored = self.listed(&mut known).await?;
        if unused(&stored, &used).is_empty() {
            return Ok(());
        }

        // The bundle of a cancelled upload may still be on its way through the log.
        let used = records.barrier().await?.used_runtimes();
        known.listed = None;
        for runtime in unused(&stored, &used) {
            self.blobs.delete_runtime(&runtime).await?;
            tracing::info!(language = runtime.language.name(), digest = %runtime.digest, "an unused runtime was deleted");
        }
        Ok(())
    }

    async fn listed(&self, known: &mut Known) -> Result<Vec<StoredRuntime>, DispatcherError> {
        known.is_used = true;
        if let Some(listed) = &known.listed {
            return Ok(listed.clone());
        }

        let listed = self.blobs.list_runtimes().await?;
        known.listed = Some(listed.clone());
        Ok(listed)
    }

    /// Makes the shipped runtime current, unless the current one is from an administrator or a newer release.
    async fn store_shipped(&self, known: &mut Known, language: Runtime) -> Result<(), DispatcherError> {
        let sdk_version = SdkVersion::of_this_release();
        let stored = self.listed(known).await?;
        let current = current_runtime(&stored, language);
        let may_replace = current.is_none_or(|current| current.is_shipped && current.sdk_version <= sdk_version);
        if !may_replace || known.compared.contains(&language) {
            return Ok(());
        }

        let find = self.find_shipped;
        let Some(component) = blocking(move || Ok(read_shipped(find, language))).await? else { return Ok(()) };

        if current.is_none_or(|current| current.digest != component.digest || current.sdk_version != sdk_version) {
            let runtime = StoredRuntime {
                is_shipped: true,
                ..next_runtime(&stored, language, sdk_version, &component, clock::now())
            };
            self.store(known, &runtime, component).await?;
        }
        known.compared.insert(language);
        Ok(())
    }

    async fn store(
        &self,
        known: &mut Known,
        runtime: &StoredRuntime,
        component: Component,
    ) -> Result<(), DispatcherError> {
        known.listed = None;
        self.blobs.put_runtime(runtime, component.bytes).await?;
        tracing::info!(language = runtime.language.name(), digest = %runtime.digest, "a runtime has become current");
        Ok(())
    }
}

pub(crate) fn current_runtime(stored: &[StoredRuntime], language: Runtime) -> Option<&StoredRuntime> {
    stored.iter().rfind(|runtime| runtime.language == language)
}

/// Returns whether the same bytes were installed again later.
pub(crate) fn is_duplicate(stored: &[StoredRuntime], runtime: &StoredRuntime) -> bool {
    stored.iter().any(|other| other.digest == runtime.digest && other > runtime)
}

fn unused(stored: &[StoredRuntime], used: &BTreeSet<Digest>) -> Vec<StoredRuntime> {
    let is_unused = |runtime: &StoredRuntime| {
        let is_current = current_runtime(stored, runtime.language) == Some(runtime);
        !is_current && (!used.contains(&runtime.digest) || is_duplicate(stored, runtime))
    };
    stored.iter().copied().filter(is_unused).collect()
}

fn next_runtime(
    stored: &[StoredRuntime],
    language: Runtime,
    sdk_version: SdkVersion,
    component: &Component,
    now: Timestamp,
) -> StoredRuntime {
    // A failed installation may still arrive. The clock gives it a lower number than those that follow it.
    let after_newest = stored.last().map_or(1, |newest| newest.number.saturating_add(1));
    StoredRuntime {
        number: after_newest.max(now.0),
        language,
        sdk_version,
        is_shipped: false,
        digest: component.digest,
        size_bytes: component.bytes.len() as u64,
    }
}

/// Reads a shipped runtime. An unreadable file is only logged, so that the current runtime keeps working.
fn read_shipped(find: fn(Runtime) -> Option<PathBuf>, language: Runtime) -> Option<Component> {
    let path = find(language)?;
    match std::fs::read(&path) {
        Ok(bytes) => Some(Component::new(bytes.into())),
        Err(error) => {
            tracing::warn!(path = %path.display(), %error, "a shipped runtime cannot be read");
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn only_current_runtimes_and_one_copy_of_each_used_runtime_are_kept() {
        let installations = [
            (Runtime::Javascript, "current script"),
            (Runtime::Python, "used"),
            (Runtime::Python, "unused"),
            (Runtime::Python, "used"),
            (Runtime::Python, "current"),
        ];
        let mut stored = Vec::new();
        for (language, content) in installations {
            let component = Component::new(Bytes::from(content));
            stored.push(next_runtime(&stored, language, SdkVersion::of_this_release(), &component, Timestamp(0)));
        }

        assert_eq!(unused(&stored, &BTreeSet::from([stored[1].digest])), stored[1..3]);
        assert_eq!(unused(&stored, &BTreeSet::new()), stored[1..4]);
    }

    #[test]
    fn a_failed_installation_that_arrives_late_does_not_replace_a_later_one() {
        let install = |content: &'static str, at| {
            let component = Component::new(Bytes::from(content));
            next_runtime(&[], Runtime::Python, SdkVersion::of_this_release(), &component, Timestamp(at))
        };
        for (failed, later) in [("a", "b"), ("b", "a")] {
            assert!(install(failed, 1_000) < install(later, 2_000));
        }
    }
}
