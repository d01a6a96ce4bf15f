//! Binds the thin components of an upload to the cluster's runtimes.
//!
//! Invariant: every stored thin component is bound to a stored runtime, whichever digest the upload has named.

use std::collections::{BTreeMap, BTreeSet};

use millrace_metadata_core::MetadataState;
use millrace_sandbox::{bind_runtime, bound_runtime, is_thin};
use millrace_storage::{
    Bundle, BundleLimits, Component, ComponentSpec, Runtime, SdkVersion, StoredRuntime, digest_of,
    is_generated_for_source,
};
use millrace_types::{ALL_GRANTED_HOSTS, Digest, JobId, TenantId};

use crate::error::DispatcherError;
use crate::planning::runtime_store::current_runtime;
use crate::planning::uploads::{rejected, repack};

/// Which runtime unchanged source gets. Changed source always gets the current one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Binding {
    /// The runtime that it has in the tenant's bundles and unfinished jobs; the newest, if there are several.
    Keep,
    /// The runtime that it has in this job. If the job is unknown, this is [`Self::Keep`].
    AsInJob(JobId),
    Current,
}

/// The thin components whose bindings an upload keeps, by the digest of their runtime.
type Bound = BTreeMap<Digest, BTreeSet<Digest>>;

pub(crate) struct Binder {
    /// The cluster's runtimes, oldest first.
    stored: Vec<StoredRuntime>,
    /// `None` if the upload asks for the current runtimes.
    kept: Option<Bound>,
}

impl Binder {
    pub(crate) fn new(stored: Vec<StoredRuntime>, state: &MetadataState, tenant: &TenantId, binding: Binding) -> Self {
        let job = match binding {
            Binding::Current => return Self { stored, kept: None },
            Binding::AsInJob(job) => state.job(tenant, job),
            Binding::Keep => None,
        };

        let mut kept = Bound::new();
        let mut keep = |components: &BTreeMap<String, Digest>, runtimes: &BTreeMap<String, Digest>| {
            for (name, runtime) in runtimes {
                kept.entry(*runtime).or_default().extend(components.get(name).copied());
            }
        };

        if let Some(job) = job {
            keep(&job.components, &job.runtimes);
        } else {
            for bundle in state.bundles(tenant) {
                keep(&bundle.components, &bundle.runtimes);
            }
            for job in state.jobs(tenant).filter(|job| !job.status.is_terminal()) {
                keep(&job.components, &job.runtimes);
            }
        }
        Self { stored, kept: Some(kept) }
    }

    /// Returns the bundle with its thin components bound. This is CPU-bound.
    pub(crate) fn bind(&self, mut bundle: Bundle, limits: &BundleLimits) -> Result<Bundle, DispatcherError> {
        let mut runs_ordinary_code = false;
        for ((name, component), spec) in bundle.components.iter_mut().zip(bundle.manifest.components.values()) {
            if is_thin(&component.bytes) {
                let runtime = self.choose(name, spec, &component.bytes)?;
                runs_ordinary_code = runtime.sdk_version >= SdkVersion::RUNS_ORDINARY_CODE;
                *component = Component::new(bind_runtime(&component.bytes, runtime.digest).into());
            }
        }

        // Source that stays on an older runtime also keeps its manifest, so repeating its deployment changes nothing.
        let manifest = &mut bundle.manifest;
        if runs_ordinary_code && is_generated_for_source(manifest) && manifest.capabilities.http.is_empty() {
            manifest.capabilities.http.push(ALL_GRANTED_HOSTS.to_owned());
        }

        repack(&mut bundle, false, limits).map_err(|error| rejected(&error))?;
        Ok(bundle)
    }

    fn choose(&self, name: &str, spec: &ComponentSpec, component: &[u8]) -> Result<&StoredRuntime, DispatcherError> {
        let language = language_of(name, spec)?;
        let mut of_language = self.stored.iter().filter(|runtime| runtime.language == language);
        // The same files have run on this runtime before, even if a newer SDK has packed them now.
        if let Some(runtime) = of_language.rfind(|runtime| self.was_bound(component, runtime.digest)) {
            return Ok(runtime);
        }

        let Some(current) = current_runtime(&self.stored, language) else {
            return Err(DispatcherError::Invalid(format!(
                "the cluster has no runtime for {}: ask an administrator to run `millrace runtimes install`, or upload \
                 a bundle from `millrace build --self-contained`",
                language.name()
            )));
        };

        if let Some(needed) = spec.sdk_version.filter(|needed| *needed > current.sdk_version) {
            return Err(DispatcherError::Invalid(format!(
                "the component \"{name}\" needs SDK {needed}, but the cluster's runtime for {} has SDK {}: ask an \
                 administrator to run `millrace runtimes install` with release {needed}, or upload a bundle from \
                 `millrace build --self-contained`",
                language.name(),
                current.sdk_version
            )));
        }
        Ok(current)
    }

    fn was_bound(&self, component: &[u8], runtime: Digest) -> bool {
        let Some(kept) = &self.kept else { return false };

        // The bundle of a SQL job contains copies of stored components.
        if let Some(named) = bound_runtime(component) {
            return named == runtime;
        }
        kept.get(&runtime).is_some_and(|known| known.contains(&digest_of(&bind_runtime(component, runtime))))
    }
}

/// Returns the language of each thin component.
pub(crate) fn thin_languages(bundle: &Bundle) -> Result<Vec<Runtime>, DispatcherError> {
    let mut languages = Vec::new();
    for ((name, component), spec) in bundle.components.iter().zip(bundle.manifest.components.values()) {
        if is_thin(&component.bytes) {
            languages.push(language_of(name, spec)?);
        }
    }
    Ok(languages)
}

/// Returns the runtimes of a bound bundle, by component name.
pub(crate) fn bound_runtimes(bundle: &Bundle) -> BTreeMap<String, Digest> {
    let components = bundle.components.iter();
    components.filter_map(|(name, component)| Some((name.clone(), bound_runtime(&component.bytes)?))).collect()
}

fn language_of(name: &str, spec: &ComponentSpec) -> Result<Runtime, DispatcherError> {
    spec.runtime.filter(|runtime| Runtime::INTERPRETERS.contains(runtime)).ok_or_else(|| {
        DispatcherError::Invalid(format!(
            "the component \"{name}\" has files but no code: upload it in a bundle whose millrace.toml sets its `runtime` \
             to python or javascript"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::planning::uploads::BundleUpload;

    fn source(text: &'static str) -> Bundle {
        BundleUpload::new("app.py", text.into()).into_bundle(&BundleLimits::default()).unwrap().0
    }

    fn runtime(number: u8) -> StoredRuntime {
        StoredRuntime {
            number: number.into(),
            language: Runtime::Python,
            sdk_version: "0.9".parse().unwrap(),
            is_shipped: false,
            digest: Digest::from_bytes([number; 32]),
            size_bytes: 1,
        }
    }

    fn bind(bundle: Bundle, numbers: &[u8], kept: Option<Bound>) -> Result<Bundle, DispatcherError> {
        let stored = numbers.iter().copied().map(runtime).collect();
        Binder { stored, kept }.bind(bundle, &BundleLimits::default())
    }

    #[test]
    fn unchanged_source_gets_the_current_runtime_only_on_request() {
        let first = bind(source("a"), &[1], None).unwrap();
        let kept = Bound::from([(runtime(1).digest, BTreeSet::from([first.components["app"].digest]))]);
        assert_eq!(bind(source("a"), &[1, 2], Some(kept.clone())).unwrap(), first);

        let changed = bind(source("b"), &[1, 2], Some(kept)).unwrap();
        assert_eq!(bound_runtimes(&changed)["app"], runtime(2).digest);

        let rebound = bind(source("a"), &[1, 2], None).unwrap();
        assert_eq!(bound_runtimes(&rebound)["app"], runtime(2).digest);
        assert_ne!(rebound.digest, first.digest);
    }

    #[test]
    fn source_gets_http_only_with_a_runtime_for_ordinary_code() {
        let upload = || BundleUpload::new("app.js", "a".into()).into_bundle(&BundleLimits::default()).unwrap().0;
        let newer = StoredRuntime { language: Runtime::Javascript, ..runtime(2) };
        let older = StoredRuntime { language: Runtime::Javascript, sdk_version: "0.6".parse().unwrap(), ..runtime(1) };
        let bind = |bundle, stored: &[&StoredRuntime], kept| {
            let stored = stored.iter().copied().cloned().collect();
            Binder { stored, kept }.bind(bundle, &BundleLimits::default()).unwrap()
        };
        let kept = |runtime: &StoredRuntime, bundle: &Bundle| {
            Some(Bound::from([(runtime.digest, BTreeSet::from([bundle.components["app"].digest]))]))
        };

        let first = bind(upload(), &[&older], None);
        assert!(first.manifest.capabilities.http.is_empty());
        assert_eq!(bind(upload(), &[&older, &newer], kept(&older, &first)), first);

        let rebound = bind(first, &[&older, &newer], None);
        assert_eq!(rebound.manifest.capabilities.http, [ALL_GRANTED_HOSTS]);
        assert_eq!(bind(upload(), &[&older, &newer], kept(&newer, &rebound)), rebound);
    }

    #[test]
    fn an_upload_can_name_only_a_stored_runtime() {
        let bound = bind(source("a"), &[1], None).unwrap();
        assert_eq!(bind(bound.clone(), &[1, 2], Some(Bound::new())).unwrap(), bound);

        let elsewhere = bind(bound, &[2], Some(Bound::new())).unwrap();
        assert_eq!(bound_runtimes(&elsewhere)["app"], runtime(2).digest);
    }

    #[test]
    fn a_missing_or_older_runtime_is_reported_with_the_remedy() {
        let error = bind(source("a"), &[], None).unwrap_err().to_string();
        assert!(error.contains("no runtime for python") && error.contains("millrace runtimes install"), "{error}");

        let mut newer = source("a");
        newer.manifest.components.get_mut("app").unwrap().sdk_version = "0.10".parse().ok();
        let error = bind(newer, &[1], None).unwrap_err().to_string();
        assert!(error.contains("needs SDK 0.10") && error.contains("has SDK 0.9"), "{error}");
    }
}
