//! The bundles from which SQL jobs run: the built-in runtime, together with a tenant's functions.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_connector_api::{ConnectorError, SourceConnector};
use millrace_connector_registry::{JobComponents, source_with_code};
use millrace_graph::NativeConnector;
use millrace_metadata_core::BundleRecord;
use millrace_sandbox::Sandbox;
use millrace_storage::{Application, Capabilities, ComponentSpec, Manifest, digest_of, write_bundle};
use millrace_types::{BundleId, Digest, Failure, JobEnvironment};

use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::bundles::no_such_bundle;
use crate::error::{DispatcherError, blocking};
use crate::planning::sql::{PlannedScript, plan_script};
use crate::planning::uploads::BundleUpload;

/// The name of the application and of its entry component, in the bundles that the cluster makes.
pub(crate) const NAME: &str = "millrace-sql";
/// Number of such bundles that a tenant keeps. There is one for each release and each bundle of functions.
const BUNDLES_MAX: usize = 3;

const WASM_MAGIC: &[u8] = b"\0asm";

/// Returns the manifest of such a bundle, without components.
pub(crate) fn sql_manifest() -> Manifest {
    let application = Application {
        name: NAME.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        edition: None,
        entry: Some(NAME.to_owned()),
        parallelism: None,
    };
    Manifest { application, components: BTreeMap::new(), capabilities: Capabilities::default(), graph: None }
}

/// Returns the built-in component that plans and runs SQL.
pub(crate) async fn sql_runtime(sandbox: Sandbox) -> Result<(Digest, Bytes), DispatcherError> {
    blocking(move || sandbox.included_sql().map_err(DispatcherError::Invalid)).await
}

impl TenantDispatcher {
    /// Plans the script in the arguments of a job, without contacting its connectors.
    pub(crate) async fn describe_script(&self, args: &[String]) -> Result<PlannedScript, DispatcherError> {
        let sandbox = self.services.bundles.sandbox();
        let (digest, bytes) = sql_runtime(sandbox.clone()).await?;
        let runtime = match sandbox.compiled(&self.tenant, &digest) {
            Some(runtime) => runtime,
            None => sandbox.compile(&self.tenant, &digest, bytes).await.map_err(Failure::from)?,
        };
        plan_script(sandbox, &runtime, args).await
    }

    /// Opens a source whose code is native or built in, outside any job.
    pub(crate) async fn built_in_source(
        &self,
        source: &NativeConnector,
    ) -> Result<Box<dyn SourceConnector>, ConnectorError> {
        let code = JobComponents {
            loader: &self.services.bundles,
            tenant: &self.tenant,
            settings: &self.services.calls.settings_of(&self.tenant, None),
            components: &BTreeMap::new(),
            args: &[],
            env: &JobEnvironment::default(),
            default_parallelism: 1,
            graph_digest: digest_of(&[]),
        };
        source_with_code(source, &code).await
    }

    /// Turns the upload of a SQL script into that of the built-in runtime, with the script attached.
    pub(super) async fn with_sql_runtime(&self, mut sent: BundleUpload) -> Result<BundleUpload, DispatcherError> {
        // A stored script has kept its name, and includes the runtime.
        if !sent.file_name.ends_with(".sql") || sent.bytes.starts_with(WASM_MAGIC) {
            return Ok(sent);
        }

        let (_, runtime) = sql_runtime(self.services.bundles.sandbox().clone()).await?;
        let name = sent.file_name.rsplit(['/', '\\']).next().unwrap_or_default().to_owned();
        sent.attached.push((name, std::mem::replace(&mut sent.bytes, runtime)));
        Ok(sent)
    }

    /// Returns whether the cluster has made a bundle for SQL jobs.
    pub(crate) fn is_sql_bundle(bundle: &BundleRecord) -> bool {
        bundle.name == NAME && bundle.id.file_name().starts_with(&format!("{NAME}-"))
    }

    /// Returns the bundle with the runtime and the components of another bundle. Makes it if the tenant lacks it.
    pub(crate) async fn sql_bundle(&self, functions: Option<&str>) -> Result<BundleId, DispatcherError> {
        let (digest, runtime) = sql_runtime(self.services.bundles.sandbox().clone()).await?;
        let contents = digest_of(format!("{digest} {}", functions.unwrap_or_default()).as_bytes()).to_string();
        let file_name = format!("{NAME}-{contents:.16}.mrb");
        let mut made = self.bundles();
        made.retain(|bundle| Self::is_sql_bundle(bundle));
        if let Some(bundle) = made.iter().find(|bundle| bundle.id.file_name() == file_name) {
            return Ok(bundle.id.clone());
        }
        let mut manifest = sql_manifest();
        let mut components = BTreeMap::new();
        if let Some(id) = functions {
            let id: BundleId = id.parse().map_err(|_| no_such_bundle(id))?;
            manifest = Manifest { application: manifest.application, graph: None, ..self.manifest(&id).await? };
            for (name, digest) in &self.bundle(&id)?.components {
                components.insert(name.clone(), self.services.bundles.component(&self.tenant, *digest).await?);
            }
        }
        let spec = ComponentSpec { path: format!("{NAME}.wasm"), ..ComponentSpec::default() };
        manifest.components.insert(NAME.to_owned(), spec);
        components.insert(NAME.to_owned(), runtime);
        let write = move || write_bundle(&manifest, &components).map_err(|error| error.to_string());
        let bytes = blocking(move || write().map_err(DispatcherError::Invalid)).await?;
        for old in made.iter().skip(BUNDLES_MAX - 1) {
            match self.delete_bundle(&old.id).await {
                Ok(()) | Err(DispatcherError::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let (id, _) = self.upload_bundle(BundleUpload::new(&file_name, bytes.into())).await?;
        Ok(id)
    }
}
