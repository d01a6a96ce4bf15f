//! The Dispatcher's bundles: upload, list, delete, plan.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::try_join_all;
use millrace_metadata_core::{BundleRecord, Command, Response};
use millrace_storage::{Bundle, Manifest, is_generated_for_source};
use millrace_types::{BlobKey, BlobKind, BundleId, Grant, TenantId, Warning, WarningCode};

use crate::clock;
use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::environment::builder_environment;
use crate::dispatcher::jobs::RunRequest;
use crate::dispatcher::runtimes::HeldRuntimes;
use crate::error::DispatcherError;
use crate::job::run_settings::RunSettings;
use crate::mandates::Mandate;
use crate::planning::binding::{Binding, bound_runtimes};
use crate::planning::instance_quotas::{InstanceQuotas, check_parallelism};
use crate::planning::offers;
use crate::planning::planner::{Plan, PlanInput};
use crate::planning::uploads::{BundleUpload, has_source};

/// The option with which deployments and the jobs of WASI programs checkpoint by default.
pub(crate) const DEFAULT_CHECKPOINTS: (&str, &str) = ("execution.checkpointing.interval", "1 s");

/// The directory of the files that a build or the cluster has added to a component.
pub(super) const GENERATED_FILES: &str = ".millrace/";

/// Maximum number of a bundle's files that are listed.
pub(super) const LISTED_FILES_MAX: usize = 1_000;

pub(super) struct CheckedUpload<'a> {
    id: BundleId,
    pub bundle: Bundle,
    pub warnings: Vec<Warning>,
    _runtimes: Option<HeldRuntimes<'a>>,
}

impl TenantDispatcher {
    /// Checks and compiles a bundle, stores its bytes, then records it. The same bytes under the same name yield the
    /// same bundle. Returns its id, and warnings for the user.
    pub async fn upload_bundle(&self, sent: BundleUpload) -> Result<(BundleId, Vec<Warning>), DispatcherError> {
        Box::pin(self.upload_bundle_with(sent, Binding::Keep)).await
    }

    /// Like [`Self::upload_bundle`], with a choice of the runtime for unchanged source.
    pub async fn upload_bundle_with(
        &self,
        sent: BundleUpload,
        binding: Binding,
    ) -> Result<(BundleId, Vec<Warning>), DispatcherError> {
        let services = &self.services;
        let CheckedUpload { id, bundle, warnings, _runtimes } = Box::pin(self.check_upload(sent, binding)).await?;
        let blobs = blobs_of(&self.tenant, &bundle);
        let keys = blobs.iter().map(|(key, _)| key.clone()).collect();
        services.records.wait_until_current().await?;
        let begun = services.records.begin_upload(&self.mandate, &self.tenant, keys).await?;
        let Response::Upload(upload) = begun else {
            return Err(DispatcherError::Internal("an upload was not given an id".to_owned()));
        };
        let record = BundleRecord {
            id: id.clone(),
            size_bytes: bundle.bytes.len() as u64,
            uploaded_at: clock::now(),
            name: bundle.manifest.application.name.clone(),
            version: bundle.manifest.application.version.clone(),
            entry: bundle.manifest.application.entry.clone(),
            components: bundle.components.iter().map(|(name, part)| (name.clone(), part.digest)).collect(),
            runtimes: bound_runtimes(&bundle),
            is_hidden: false,
        };
        let entered = async {
            for (key, bytes) in blobs {
                services.bundles.store(&key, bytes).await?;
            }
            let command = Command::AddBundle { tenant: self.tenant.clone(), upload, bundle: record };
            Ok::<_, DispatcherError>(services.records.write(&self.mandate, command).await?)
        };
        if let Err(error) = entered.await {
            let abandon = Command::AbandonUpload { tenant: self.tenant.clone(), upload };
            // A request that has lost its mandate still has to release what it has reserved.
            if let Err(abandoned) = services.records.write(&Mandate::CLUSTER, abandon).await {
                // The next leader abandons the upload.
                tracing::warn!(error = %abandoned, "a failed upload could not be abandoned");
            }
            return Err(error);
        }
        Ok((id, warnings))
    }

    /// Reads, binds and compiles an upload, without storing it.
    pub(super) async fn check_upload(
        &self,
        sent: BundleUpload,
        binding: Binding,
    ) -> Result<CheckedUpload<'_>, DispatcherError> {
        let services = &self.services;
        // A bare component takes its application name from the file name, also when the stored bundle is read again.
        let file_name = BundleId::nearest_file_name(sent.file_name.rsplit(['/', '\\']).next().unwrap_or_default());
        let sent = self.with_sql_runtime(sent).await?;
        let (bundle, mut warnings) =
            services.bundles.read(BundleUpload { file_name: file_name.clone(), ..sent }).await?;
        warnings.extend(self.unrequested_http_warning(&bundle).map(|text| WarningCode::ManifestDefaults.warning(text)));

        // This precedes the measurement, because no tenant pays for compiling the cluster's runtimes.
        let (bundle, _runtimes) = Box::pin(self.bind_runtimes(bundle, binding)).await?;

        services.monitoring.meters.compiling(&self.tenant, services.planner.check(&self.tenant, &bundle)).await?;
        let id = BundleId::new(bundle.digest, &file_name);
        Ok(CheckedUpload { id, bundle, warnings, _runtimes })
    }

    /// Source without a manifest may use all HTTP grants. Adding a manifest for another reason takes them away.
    fn unrequested_http_warning(&self, bundle: &Bundle) -> Option<String> {
        let manifest = &bundle.manifest;
        let grants = self.services.records.state().grants(&self.tenant);
        let loses_grants = manifest.capabilities.http.is_empty() && grants.endpoints.iter().any(Grant::is_http);

        (loses_grants && has_source(bundle) && !is_generated_for_source(manifest)).then(|| {
            "millrace.toml requests no hosts, so the job cannot send HTTP requests. To use all of the tenant's grants, as \
             source without a manifest does, add `http = [\"*\"]` under [capabilities]"
                .to_owned()
        })
    }

    pub fn bundle(&self, id: &BundleId) -> Result<Arc<BundleRecord>, DispatcherError> {
        let state = self.services.records.state();
        state.bundle(&self.tenant, id).cloned().ok_or_else(|| no_such_bundle(&id.to_string()))
    }

    /// Returns the tenant's bundles, newest first.
    pub fn bundles(&self) -> Vec<Arc<BundleRecord>> {
        let mut bundles: Vec<_> = self.services.records.state().bundles(&self.tenant).cloned().collect();
        bundles.sort_by_key(|bundle| std::cmp::Reverse(bundle.uploaded_at));
        bundles
    }

    /// Removes a bundle; jobs that run from it continue.
    pub async fn delete_bundle(&self, id: &BundleId) -> Result<(), DispatcherError> {
        self.catalog().check_no_function_in(id)?;
        let bundle = self.bundle(id)?;
        let command = Command::RemoveBundle { tenant: self.tenant.clone(), bundle: id.clone() };
        self.services.records.write(&self.mandate, command).await?;

        for digest in bundle.components.values() {
            self.services.bundles.sandbox().forget_files(&self.tenant, digest);
        }
        Ok(())
    }

    /// Lets a bundle look deleted to users, but keeps it.
    pub(crate) async fn hide_bundle(&self, id: &BundleId) -> Result<(), DispatcherError> {
        self.catalog().check_no_function_in(id)?;
        self.services
            .records
            .write(&self.mandate, Command::HideBundle { tenant: self.tenant.clone(), bundle: id.clone() })
            .await?;
        Ok(())
    }

    /// Returns the paths of the files that were uploaded with a bundle's entry component.
    pub async fn files_of(&self, id: &BundleId) -> Result<Vec<String>, DispatcherError> {
        let bundle = self.bundle(id)?;
        let Some(entry) = bundle.entry.as_ref().and_then(|name| bundle.components.get(name)) else {
            return Ok(Vec::new());
        };

        let component = self.services.bundles.compiled(&self.tenant, *entry).await?;
        let uploaded = component.file_paths().into_iter().filter(|path| !path.starts_with(GENERATED_FILES));
        Ok(uploaded.take(LISTED_FILES_MAX).map(str::to_owned).collect())
    }

    pub async fn manifest(&self, id: &BundleId) -> Result<Manifest, DispatcherError> {
        self.bundle(id)?;
        Ok(self.services.bundles.manifest(&self.tenant, id).await?)
    }

    /// Returns whether a bundle runs a WASI program on its own, between `--from` and `--to`.
    pub async fn runs_program(&self, id: &BundleId) -> Result<bool, DispatcherError> {
        let bundle = self.bundle(id)?;
        let Some(entry) = bundle.entry.as_ref().and_then(|name| bundle.components.get(name)) else { return Ok(false) };

        let is_program = self.services.bundles.is_program(&self.tenant, *entry).await?;
        Ok(is_program && self.manifest(id).await?.graph.is_none())
    }

    /// Adds the options that a bundle's jobs have unless the run or the cluster sets them.
    pub(super) async fn add_default_options(
        &self,
        id: &BundleId,
        request: &mut RunRequest,
    ) -> Result<(), DispatcherError> {
        let (option, interval) = DEFAULT_CHECKPOINTS;
        let is_set = request.options.contains_key(option) || self.services.options.checkpoints.interval_ms.is_some();

        if !is_set && self.runs_program(id).await? {
            request.options.insert(option.to_owned(), interval.to_owned());
        }
        Ok(())
    }

    /// Returns the plan of a run without starting it.
    pub async fn plan(&self, id: &BundleId, request: &RunRequest) -> Result<Plan, DispatcherError> {
        let mut request = request.clone();
        self.add_default_options(id, &mut request).await?;

        let settings = RunSettings::parse(&request.options)?;
        self.planned(id, &request, &settings).await.map(|(plan, _)| plan)
    }

    /// Returns the plan of a run and its parallelism: the run's own, else the manifest's, else the cluster's.
    pub(crate) async fn planned(
        &self,
        id: &BundleId,
        request: &RunRequest,
        settings: &RunSettings,
    ) -> Result<(Plan, u32), DispatcherError> {
        request.check_size()?;
        let services = &self.services;
        let components = &self.bundle(id)?.components;
        let manifest = services.bundles.manifest(&self.tenant, id).await?;
        let application = &manifest.application;
        request.check_entry(application.entry.as_deref())?;
        let stated = request.parallelism.or(settings.parallelism()).or(application.parallelism);
        let parallelism = stated.unwrap_or(services.options.default_parallelism);
        let builder = match manifest.builder().and_then(|name| components.get(name)) {
            Some(digest) => Some(services.bundles.compiled(&self.tenant, *digest).await?),
            None => None,
        };
        let quotas = InstanceQuotas::of(&services.records.state(), &self.tenant, request.replaces);
        let policy = &services.calls.policy_of(&self.tenant);
        let programs = &services.bundles.programs(&self.tenant, components).await?;
        let builder = builder.as_ref();
        let env = builder_environment(request);
        let input = PlanInput { policy, quotas, manifest: &manifest, components, builder, programs, env };
        let plan = services.planner.plan(input, &request.args, parallelism).await?;
        let others =
            offers::used(&plan.stream_graph).into_iter().filter_map(|name| Some((name, components.get(name)?)));
        try_join_all(others.map(|(name, digest)| async {
            let component = services.bundles.compiled(&self.tenant, *digest).await?;
            services.planner.check_offers(&plan, (name, &component), &request.args, parallelism).await
        }))
        .await?;
        let mut job_graph = plan.job_graph;
        let is_checkpointed = settings.checkpoint_options(&services.options)?.interval_ms.is_some();
        settings.runtime_mode.boundedness(&job_graph)?;
        if let Some(sink) =
            settings.failed_records.sink(&job_graph, is_checkpointed).map_err(DispatcherError::Invalid)?
        {
            services
                .planner
                .check_sink(policy, &sink)
                .await
                .map_err(|failure| failure.in_operator("failed records"))?;
            job_graph.add_dead_letter_sink(sink).map_err(DispatcherError::Invalid)?;
        }
        let job_graph = settings.resize(job_graph, &services.options.graph_limits)?;
        let widest = job_graph.vertices.iter().map(|vertex| vertex.parallelism).max();
        // A successor may be as wide as the job that it replaces, whatever the quota has become.
        let replaced = request.replaces.and_then(|job| self.job(job).ok()).map(|replaced| replaced.view);
        let inherited = replaced.and_then(|view| {
            let running = view.graph.vertices.iter().map(|vertex| vertex.parallelism);
            running.chain(view.desired_parallelism.into_iter().flatten()).max()
        });
        if widest > inherited {
            check_parallelism(&services.records.state(), &self.tenant, widest.unwrap_or_default())?;
        }
        Ok((Plan { job_graph, ..plan }, parallelism))
    }

    /// Returns a stored bundle as if it had been sent again.
    pub async fn stored_upload(&self, id: &BundleId) -> Result<BundleUpload, DispatcherError> {
        self.bundle(id)?;
        Ok(BundleUpload::new(id.file_name(), self.services.bundles.bytes(&self.tenant, id).await?))
    }
}

pub(crate) fn no_such_bundle(id: &str) -> DispatcherError {
    DispatcherError::NotFound(format!("Bundle {id} does not exist: GET /jars lists the uploaded bundles"))
}

/// Returns the bytes of a bundle and of each of its components, by their storage keys.
fn blobs_of(tenant: &TenantId, bundle: &Bundle) -> Vec<(BlobKey, Bytes)> {
    let mut blobs = BTreeMap::new();
    let key = |kind, digest| BlobKey { tenant: tenant.clone(), kind, digest };
    blobs.insert(key(BlobKind::Bundle, bundle.digest), bundle.bytes.clone());
    for component in bundle.components.values() {
        blobs.insert(key(BlobKind::Component, component.digest), component.bytes.clone());
    }
    blobs.into_iter().collect()
}
