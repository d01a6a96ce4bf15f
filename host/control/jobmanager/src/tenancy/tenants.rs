//! Adds, suspends, removes and purges tenants, and sets their quotas and grants.
//!
//! Invariant: a tenant's data is found by its name. So a name is free only when no data is left under it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use millrace_metadata_core::{Command, RemovedTenant, TenantChange, TenantRecord};
use millrace_protocol::ToTaskManager;
use millrace_sandbox::Sandbox;
use millrace_storage::{S3Roots, StorageLocation};
use millrace_types::{Grants, JobId, Quota, TaskManagerId, TenantId, Timestamp};

use crate::checkpoints::checkpoint_folders::of_tenant;
use crate::clock;
use crate::dispatcher::{Dispatcher, TenantDispatcher};
use crate::error::{DispatcherError, blocking};
use crate::mandates::{Mandate, Removal};
use crate::monitoring::job_logs::JobLogs;
use crate::monitoring::metering::Meters;
use crate::named_jobs::service::NamedJobs;
use crate::options::JobManagerOptions;
use crate::records::Records;
use crate::resources::gateway::Gateways;
use crate::resources::resource_manager::ResourceManager;
use crate::scoped::Scoped;
use crate::streams::Streams;
use crate::tables::service::{Tables, TenantTables};
use crate::tenancy::file_meter::FileMeter;
use crate::tenancy::request_rates::RequestRates;
use crate::tenancy::savepoint_list::is_savepoint_name;
use crate::tenancy::{folders, walk};

/// How long a removal waits for a cancelled job to end, and for the tenant's requests.
const END_TIMEOUT: Duration = Duration::from_secs(240);

/// How often TaskManagers are told of the removals that they have missed.
const NOTICE_INTERVAL: Duration = Duration::from_secs(5);

/// Administers tenants. Removing one involves every part that keeps something for it.
pub struct Tenants {
    pub(crate) options: Arc<JobManagerOptions>,
    pub(crate) records: Records,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) named_jobs: Arc<NamedJobs>,
    pub(crate) gateways: Gateways,
    pub(crate) resources: ResourceManager,
    pub(crate) sandbox: Sandbox,
    pub(crate) streams: Streams,
    pub(crate) tables: Arc<Tables>,
    pub(crate) files: FileMeter,
    pub(crate) meters: Meters,
    pub(crate) logs: Arc<JobLogs>,
    pub(crate) request_rates: RequestRates,
    /// Held while a removed tenant's data is deleted.
    pub(crate) purging: tokio::sync::Mutex<()>,
}

impl Tenants {
    /// Returns all tenants.
    pub fn all(&self) -> BTreeMap<TenantId, Arc<TenantRecord>> {
        self.records.tenants()
    }

    /// Returns a tenant, if it exists.
    pub fn get(&self, tenant: &TenantId) -> Option<Arc<TenantRecord>> {
        let state = self.records.state();
        state.knows_tenant(tenant).then(|| state.tenant(tenant).cloned().unwrap_or_default())
    }

    /// Returns the removed tenants that have left data or usage.
    pub fn removed_tenants(&self) -> Vec<RemovedTenant> {
        self.records.state().removed_tenants().to_vec()
    }

    /// Adds a tenant. `overrides` change the default quotas; `None` removes a limit.
    ///
    /// # Errors
    /// [`DispatcherError::Conflict`] if the name is taken.
    pub async fn add_tenant(
        &self,
        mandate: &Mandate,
        tenant: TenantId,
        overrides: BTreeMap<Quota, Option<u64>>,
    ) -> Result<(), DispatcherError> {
        if is_savepoint_name(tenant.as_str()) || tenant.as_str().parse::<JobId>().is_ok() {
            return Err(DispatcherError::Invalid(format!(
                "the tenant name {tenant} could collide with a savepoint or checkpoint directory: choose another name"
            )));
        }
        let options = &self.options;
        if let Some(folder) = state_folders(options, &tenant)
            .find(|folder| tenant != TenantId::default_tenant() && overlaps(options, folder))
        {
            let text = format!(
                "the checkpoints or savepoints of {tenant} would be stored in {folder}, which is in use: choose \
                 another name"
            );
            return Err(DispatcherError::Conflict(text));
        }

        let mut limits = options.default_quotas.clone();
        limits.extend(overrides);
        let quotas: BTreeMap<_, _> = limits.into_iter().filter_map(|(quota, limit)| Some((quota, limit?))).collect();

        self.records.wait_until_current().await?;
        self.records.write(mandate, Command::AddTenant { tenant: tenant.clone(), at: clock::now(), quotas }).await?;
        self.resources.set_slot_quota(&self.records.state(), &tenant).await;
        Ok(())
    }

    /// Counts a request against the tenant's quota, if it has one.
    ///
    /// # Errors
    /// [`DispatcherError::OverQuota`] if the request has to be rejected.
    pub fn admit_request(&self, tenant: &TenantId) -> Result<(), DispatcherError> {
        let Some(limit) = self.records.state().quota(tenant, Quota::Requests) else { return Ok(()) };
        if self.request_rates.admit(tenant, limit, Instant::now()) {
            return Ok(());
        }

        if limit == 0 {
            let text = format!("{}: ask an admin of the cluster to raise the quota", Quota::Requests.reached(limit));
            return Err(DispatcherError::OverQuota(text));
        }
        Err(DispatcherError::over_quota(Quota::Requests, limit, "send fewer requests per second"))
    }

    /// Suspends or resumes a tenant. Its jobs are stopped in the background.
    ///
    /// # Errors
    /// [`DispatcherError::NotFound`] if there is no such tenant.
    pub async fn set_suspended(
        &self,
        mandate: &Mandate,
        tenant: &TenantId,
        is_suspended: bool,
    ) -> Result<(), DispatcherError> {
        self.records.change_tenant(mandate, tenant, TenantChange::SetSuspended(is_suspended)).await
    }

    /// Resumes a tenant, and the named jobs that its suspension stopped. Returns their names without waiting for them.
    ///
    /// # Errors
    /// [`DispatcherError::Conflict`] if some of the jobs cannot resume. Another call retries those.
    pub async fn resume_with_jobs(&self, mandate: &Mandate, tenant: &TenantId) -> Result<Vec<String>, DispatcherError> {
        self.set_suspended(mandate, tenant, false).await?;

        let mut resumed = Vec::new();
        let mut failures = Vec::new();
        for (job, outcome) in Scoped::new(&self.named_jobs, tenant, mandate).resume_named_jobs().await? {
            match outcome {
                Ok(()) => resumed.push(job.name),
                Err(error) => failures.push(format!("{}: {error}", job.name)),
            }
        }

        if failures.is_empty() {
            return Ok(resumed);
        }
        Err(DispatcherError::Conflict(format!(
            "the tenant {tenant} was resumed, but these jobs were not; repeat the request to retry them:\n{}",
            failures.join("\n")
        )))
    }

    /// Removes a tenant with its tokens and its history. Its name is free at once if it has left no data.
    /// Returns warnings about what its tables leave on other servers.
    ///
    /// # Errors
    /// [`DispatcherError::Conflict`] if it has uploaded bundles, unfinished jobs or tables.
    pub async fn remove_tenant(&self, mandate: &Mandate, tenant: TenantId) -> Result<Vec<String>, DispatcherError> {
        // A removal that is going to be rejected must not disturb the tenant's requests.
        if !self.is_removable(&tenant) {
            return self.remove(mandate, tenant, false).await;
        }
        self.check_no_tables(&tenant, &TenantTables::new(&self.tables, &tenant, mandate))?;

        let removal = self.records.mandates.begin_removal(&tenant, mandate);
        await_idle(&removal).await?;
        self.remove(mandate, tenant, false).await
    }

    async fn remove(
        &self,
        mandate: &Mandate,
        tenant: TenantId,
        is_purge: bool,
    ) -> Result<Vec<String>, DispatcherError> {
        self.records.wait_until_current().await?;
        let tables = TenantTables::new(&self.tables, &tenant, mandate);
        let mut lock = tables.catalog().lock().await;
        Box::pin(tables.clean_up_until(&mut lock, |catalog| catalog.retired.is_empty())).await?;

        // A tenant whose removal is going to be rejected must lose nothing.
        let mut warnings = Vec::new();
        if self.is_removable(&tenant) {
            if !is_purge {
                self.check_no_tables(&tenant, &tables)?;
            }
            warnings = Box::pin(tables.remove_all_objects(&lock)).await?;
            for warning in &warnings {
                tracing::warn!(%tenant, "{warning}");
            }
            self.delete_bundles(mandate, &tenant).await?;
        }

        self.forget_tenant(mandate, tenant).await?;
        Ok(warnings)
    }

    /// A table that is suspended, finished or failed has no job, but would be lost with the catalog.
    fn check_no_tables(&self, tenant: &TenantId, tables: &TenantTables) -> Result<(), DispatcherError> {
        let listing = tables.catalog().listing()?;
        let mut names: Vec<_> = listing.catalog.materialized_tables().map(|(name, _)| name).collect();
        // Deleting all bundles gives up the tables that their jobs have filled.
        if self.records.state().bundles(tenant).next().is_some() {
            names.extend(listing.of_jobs().map(|(name, _)| name));
        }

        let Some(name) = names.first() else { return Ok(()) };
        Err(DispatcherError::Conflict(format!(
            "the tenant {tenant} still has the table \"{name}\": drop its tables first, or delete all its data with \
             `millrace tenant purge {tenant}`"
        )))
    }

    fn is_removable(&self, tenant: &TenantId) -> bool {
        let state = self.records.state();
        *tenant != TenantId::default_tenant()
            && state.jobs(tenant).all(|job| job.status.is_terminal())
            && state.bundles(tenant).all(|bundle| TenantDispatcher::is_sql_bundle(bundle))
    }

    /// Also deletes the bundles that the tenant's catalog needs.
    async fn delete_bundles(&self, mandate: &Mandate, tenant: &TenantId) -> Result<(), DispatcherError> {
        for bundle in self.dispatcher.as_tenant(tenant.clone(), mandate).bundles() {
            self.records
                .write(mandate, Command::RemoveBundle { tenant: tenant.clone(), bundle: bundle.id.clone() })
                .await?;
        }
        Ok(())
    }

    async fn forget_tenant(&self, mandate: &Mandate, tenant: TenantId) -> Result<(), DispatcherError> {
        self.meters.write_tenant(&tenant).await;
        self.records.write(mandate, Command::RemoveTenant { tenant: tenant.clone(), at: clock::now() }).await?;
        for id in self.gateways.by_id().into_keys() {
            self.tell_of_removal(&id, &tenant).await;
        }
        self.sandbox.forget_tenants(|other| *other == tenant);
        self.streams.forget(&tenant);
        self.files.forget(&tenant);
        self.request_rates.forget(&tenant);
        self.meters.set_stored(&tenant, None);
        if let Err(error) = self.logs.delete(&tenant).await {
            tracing::warn!(%tenant, %error, "a removed tenant's logs could not be deleted: purge the tenant");
        }
        if matches!(has_data(&self.options, &tenant).await, Ok(false)) {
            self.records.write(mandate, Command::TenantPurged { tenant }).await?;
        }
        Ok(())
    }

    /// A TaskManager may have been away when a tenant was removed.
    pub(crate) async fn tell_of_removed_tenants(self: Arc<Self>) {
        let mut told_until = BTreeMap::<TaskManagerId, Timestamp>::new();
        loop {
            tokio::time::sleep(NOTICE_INTERVAL).await;
            let state = self.records.state();
            let earlier = std::mem::take(&mut told_until);
            for id in self.gateways.by_id().into_keys() {
                let mut until = earlier.get(&id).copied().unwrap_or_default();
                let mut news: Vec<_> = state.removed_tenants().iter().filter(|it| it.removed_at > until).collect();
                news.sort_by_key(|removed| removed.removed_at);
                for removed in news {
                    if !self.tell_of_removal(&id, &removed.name).await {
                        break;
                    }
                    until = removed.removed_at;
                }
                told_until.insert(id, until);
            }
        }
    }

    /// Lets a TaskManager delete a removed tenant's logs and code, unless the name is in use again. Returns `false` if
    /// the TaskManager cannot be reached.
    async fn tell_of_removal(&self, task_manager: &TaskManagerId, tenant: &TenantId) -> bool {
        let records = &self.records;
        let message = ToTaskManager::DeleteLogs { epoch: records.epoch, tenant: tenant.clone() };
        records.state().knows_tenant(tenant) || self.gateways.send(task_manager, message).await.is_ok()
    }

    /// Removes a tenant, whatever it has, and deletes its data. After a failure, another call goes on.
    /// Returns the warnings of [`Self::remove_tenant`].
    ///
    /// # Errors
    /// [`DispatcherError::NotFound`] if there is no such tenant, and nothing is left of one.
    pub async fn purge_tenant(&self, mandate: &Mandate, tenant: TenantId) -> Result<Vec<String>, DispatcherError> {
        let is_removed = self.records.state().has_leftovers(&tenant);
        if !is_removed {
            // This also rejects the default tenant, before any of its requests is ended.
            self.set_suspended(mandate, &tenant, true).await?;
        }

        // Some work waits for a job, and some may have been storing a new job just now.
        let removal = self.records.mandates.begin_removal(&tenant, mandate);
        let dispatcher = self.dispatcher.as_tenant(tenant.clone(), mandate);
        end_jobs(&dispatcher).await?;
        await_idle(&removal).await?;

        let mut warnings = Vec::new();
        if !is_removed {
            end_jobs(&dispatcher).await?;
            self.delete_bundles(mandate, &tenant).await?;
            warnings = self.remove(mandate, tenant.clone(), true).await?;
        }
        // A second purge must not delete the data of a tenant that got the name after the first.
        let _turn = self.purging.lock().await;
        if self.records.state().has_leftovers(&tenant) {
            delete_data(&self.options, &tenant).await?;
            self.records.write(mandate, Command::TenantPurged { tenant }).await?;
        }
        Ok(warnings)
    }

    /// Deletes the usage of the removed tenants of a name.
    ///
    /// # Errors
    /// [`DispatcherError::NotFound`] if there is none.
    pub async fn forget_usage(&self, mandate: &Mandate, tenant: TenantId) -> Result<(), DispatcherError> {
        self.records.write(mandate, Command::ForgetUsage { tenant }).await?;
        Ok(())
    }

    /// Changes what a tenant's code may access, from the next attempt of each task on.
    ///
    /// # Errors
    /// [`DispatcherError::NotFound`] if there is no such tenant.
    pub async fn set_grants(
        &self,
        mandate: &Mandate,
        tenant: &TenantId,
        grants: Grants,
    ) -> Result<(), DispatcherError> {
        self.records.change_tenant(mandate, tenant, TenantChange::SetGrants(grants)).await
    }

    /// Changes a tenant's quotas; `None` removes a limit.
    ///
    /// # Errors
    /// [`DispatcherError::NotFound`] if there is no such tenant.
    pub async fn set_quotas(
        &self,
        mandate: &Mandate,
        tenant: TenantId,
        quotas: BTreeMap<Quota, Option<u64>>,
    ) -> Result<(), DispatcherError> {
        self.records.write(mandate, Command::SetQuotas { tenant: tenant.clone(), quotas }).await?;
        self.resources.set_slot_quota(&self.records.state(), &tenant).await;
        Ok(())
    }
}

async fn await_idle(removal: &Removal) -> Result<(), DispatcherError> {
    let late =
        |_| DispatcherError::Unavailable("a request of the tenant has not ended yet: try again later".to_owned());
    tokio::time::timeout(END_TIMEOUT, removal.idle()).await.map_err(late)
}

/// Cancels a tenant's jobs, and waits for their end.
async fn end_jobs(dispatcher: &TenantDispatcher) -> Result<(), DispatcherError> {
    let unfinished = dispatcher.job_records().into_iter().filter(|record| !record.status.is_terminal());
    let jobs: Vec<JobId> = unfinished.map(|record| record.submission.id).collect();
    for job in &jobs {
        dispatcher.cancel(*job).await?;
    }
    for job in jobs {
        let late =
            |_| DispatcherError::Unavailable(format!("job {job} has not ended yet: purge the tenant again later"));
        match tokio::time::timeout(END_TIMEOUT, dispatcher.wait_until_ended(job)).await.map_err(late)? {
            // It has left the history.
            Ok(_) | Err(DispatcherError::NotFound(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

fn state_folders(options: &JobManagerOptions, tenant: &TenantId) -> impl Iterator<Item = StorageLocation> {
    [&options.checkpoint_dir].into_iter().chain(&options.savepoint_dir).map(|folder| of_tenant(folder, tenant))
}

/// A tenant may have the name of a folder that the cluster or a file root lies in.
fn overlaps(options: &JobManagerOptions, folder: &StorageLocation) -> bool {
    options.policy.files.overlaps(std::path::Path::new(&folder.to_string()))
}

/// Returns the folders of the cluster's storage and of S3 that have a tenant's data.
fn stored_folders(options: &JobManagerOptions, tenant: &TenantId) -> Vec<StorageLocation> {
    let in_s3 = match options.s3_roots.of_tenant(tenant) {
        S3Roots::Only(roots) => roots,
        S3Roots::None | S3Roots::Unrestricted => Vec::new(),
    };
    let of_secrets = options.policy.secrets.folder_of(tenant).and_then(|folder| std::path::absolute(folder).ok());
    let of_secrets = of_secrets.filter(|folder| folder.is_dir()).map(StorageLocation::Local);
    let shared =
        state_folders(options, tenant).chain(in_s3).chain(of_secrets).filter(|folder| !overlaps(options, folder));
    shared.chain([folders::stored(options, tenant)]).collect()
}

async fn has_data(options: &Arc<JobManagerOptions>, tenant: &TenantId) -> Result<bool, DispatcherError> {
    for folder in stored_folders(options, tenant) {
        if let Some(store) = folders::open(&options.storage, &folder).await?
            && !store.objects(None).await?.is_empty()
        {
            return Ok(true);
        }
    }
    let (options, tenant) = (options.clone(), tenant.clone());
    let is_empty = |folder: &std::path::PathBuf| {
        folder.read_dir().map_or(!folder.exists(), |mut entries| entries.next().is_none())
    };
    blocking(move || Ok(!folders::file_folders(&options, &tenant).iter().all(is_empty))).await
}

async fn delete_data(options: &Arc<JobManagerOptions>, tenant: &TenantId) -> Result<(), DispatcherError> {
    for folder in stored_folders(options, tenant) {
        options.storage.delete_folder(&folder).await?;
    }
    let (options, tenant) = (options.clone(), tenant.clone());
    blocking(move || {
        let roots = folders::roots_with_own(&options, &tenant).of_tenant(&tenant);
        folders::file_folders(&options, &tenant).iter().try_for_each(|folder| {
            let failed = |error| DispatcherError::Conflict(format!("cannot delete {}: {error}", folder.display()));
            walk::delete_tree(&roots, folder).map_err(failed)
        })
    })
    .await
}
