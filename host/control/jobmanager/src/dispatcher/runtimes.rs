//! The Dispatcher's runtimes for Python and JavaScript: install, list, and bind an upload to them.

use bytes::Bytes;
use millrace_rest_api::RuntimeInfo;
use millrace_sandbox::{LoadedRuntime, bind_runtime, split_files};
use millrace_storage::{Bundle, BundleLimits, Component, Runtime, SdkVersion, StoredRuntime};
use millrace_types::{Failure, TenantId};
use tokio::sync::RwLockReadGuard;

use crate::dispatcher::{Dispatcher, TenantDispatcher};
use crate::error::{DispatcherError, blocking};
use crate::planning::binding::{Binder, Binding, bound_runtimes, thin_languages};
use crate::planning::runtime_store::{current_runtime, is_duplicate};
use crate::planning::uploads::BundleUpload;

/// The applications that a runtime has to plan before it becomes current.
const PYTHON_PROBE: &str = "from millrace import application, files
@application
def probe(env, args):
    env.read(files.lines(args.inputs)).write(files.write_lines(args.output))
";
const JAVASCRIPT_PROBE: &str = "import { application, files } from 'millrace';
export const functions = application((env, args) => {
  env.read(files.lines(args.inputs)).write(files.writeLines(args.output));
});
";
const PROBE_ARGS: [&str; 4] = ["--input", "/in", "--output", "/out"];

/// Keeps the runtimes of an upload stored and loaded until its bundle is recorded.
pub(super) struct HeldRuntimes<'a> {
    _stored: RwLockReadGuard<'a, ()>,
    _loaded: Vec<LoadedRuntime>,
}

impl Dispatcher {
    /// Returns the cluster's runtimes, newest first.
    pub async fn runtimes(&self) -> Result<Vec<RuntimeInfo>, DispatcherError> {
        self.services.records.wait_until_current().await?;
        let stored = self.services.runtimes.list(&Runtime::INTERPRETERS).await?;

        let distinct = stored.iter().rev().filter(|runtime| !is_duplicate(&stored, runtime));
        Ok(distinct
            .map(|runtime| info_of(runtime, current_runtime(&stored, runtime.language) == Some(runtime)))
            .collect())
    }

    /// Compiles and tries a runtime, and makes it current. The SDK version defaults to this release's.
    pub async fn install_runtime(
        &self,
        language: &str,
        sdk_version: Option<&str>,
        bytes: Bytes,
    ) -> Result<RuntimeInfo, DispatcherError> {
        let Some(language) = Runtime::interpreter(language) else {
            return Err(DispatcherError::NotFound(format!(
                "There is no runtime \"{language:.40}\": choose python or javascript"
            )));
        };
        let sdk_version = match sdk_version {
            Some(text) => text.parse().map_err(DispatcherError::Invalid)?,
            None => SdkVersion::of_this_release(),
        };
        self.services.records.wait_until_current().await?;

        let runtime = blocking(move || {
            // All tenants can download a runtime in a capture, so it must not carry an application's files.
            let (code, _) = split_files(&bytes).map_err(Failure::from)?;
            Ok(Component::new(code))
        })
        .await?;
        Box::pin(self.try_runtime(language, &runtime)).await?;

        let stored = self.services.runtimes.install(language, sdk_version, runtime).await?;
        Ok(info_of(&stored, true))
    }

    /// Plans a small application, because a wrong file would break every tenant's next upload.
    async fn try_runtime(&self, language: Runtime, runtime: &Component) -> Result<(), DispatcherError> {
        let sandbox = self.services.bundles.sandbox();
        let _loaded = sandbox.load_runtime(runtime.digest, std::future::ready(Ok(runtime.bytes.clone()))).await?;

        let upload = match language {
            Runtime::Python => BundleUpload::new("app.py", PYTHON_PROBE.into()),
            _ => BundleUpload::new("app.js", JAVASCRIPT_PROBE.into()),
        };
        let (probe, _) = upload.into_bundle(&BundleLimits::default())?;

        for unbound in probe.components.values() {
            let bound = Component::new(bind_runtime(&unbound.bytes, runtime.digest).into());
            let compiled = sandbox
                .compile(&TenantId::default_tenant(), &bound.digest, bound.bytes)
                .await
                .map_err(Failure::from)?;

            if let Err(error) = sandbox.build_graph(&compiled, &PROBE_ARGS.map(str::to_owned), 1).await {
                return Err(DispatcherError::Invalid(format!(
                    "this component is not a runtime for {}: install one with `millrace runtimes install`. A test \
                     application failed on it: {}",
                    language.name(),
                    error.message
                )));
            }
        }
        Ok(())
    }
}

impl TenantDispatcher {
    /// Binds a bundle's thin components, if it has any, and compiles their runtimes.
    pub(super) async fn bind_runtimes(
        &self,
        bundle: Bundle,
        binding: Binding,
    ) -> Result<(Bundle, Option<HeldRuntimes<'_>>), DispatcherError> {
        let languages = thin_languages(&bundle)?;
        if languages.is_empty() {
            return Ok((bundle, None));
        }

        let services = &self.services;
        services.records.wait_until_current().await?;

        let pin = services.runtimes.pin().await;
        let stored = services.runtimes.list(&languages).await?;
        let binder = Binder::new(stored, &services.records.state(), &self.tenant, binding);
        let limits = services.options.bundle_limits.clone();
        let bundle = blocking(move || binder.bind(bundle, &limits)).await?;

        let mut loaded = Vec::new();
        for digest in bound_runtimes(&bundle).into_values() {
            let fetch = services.bundles.component(&self.tenant, digest);
            loaded.push(services.bundles.sandbox().load_runtime(digest, fetch).await?);
        }
        Ok((bundle, Some(HeldRuntimes { _stored: pin, _loaded: loaded })))
    }
}

fn info_of(runtime: &StoredRuntime, is_current: bool) -> RuntimeInfo {
    RuntimeInfo {
        language: runtime.language.name().to_owned(),
        digest: runtime.digest.to_string(),
        sdk_version: runtime.sdk_version.to_string(),
        size_bytes: runtime.size_bytes,
        current: is_current,
        shipped: runtime.is_shipped,
    }
}
