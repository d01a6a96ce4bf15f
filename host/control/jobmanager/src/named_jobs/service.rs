//! The service for named jobs, and what it needs from mirrors.

use std::sync::Arc;

use async_trait::async_trait;
use millrace_job_core::CompletedCheckpoint;
use millrace_job_core::declared::Declaration;
use tokio::runtime::Handle;

use super::changes::Changes;
use crate::dispatcher::{Dispatcher, TenantDispatcher};
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::job::registry::JobRegistry;
use crate::options::JobManagerOptions;
use crate::records::Records;
use crate::resources::resource_manager::ResourceManager;
use crate::scoped::Scoped;

/// Stores the declarations of all tenants, and carries out their changes.
pub struct NamedJobs {
    pub(super) dispatcher: Dispatcher,
    pub(super) options: Arc<JobManagerOptions>,
    pub(super) records: Records,
    pub(super) registry: JobRegistry,
    pub(super) resources: ResourceManager,
    pub(super) mirrors: Box<dyn MirrorSteps>,
    pub(super) changes: Changes,
    /// Tasks that are spawned here end with the tenure.
    pub(super) runtime: Handle,
}

/// One tenant's named jobs.
pub type TenantNamedJobs = Scoped<NamedJobs>;

/// The steps of a change in which a mirror differs from other named jobs.
#[async_trait]
pub(crate) trait MirrorSteps: Send + Sync {
    /// Reads the state with which a mirror has ended.
    async fn state(
        &self,
        jobs: &TenantNamedJobs,
        name: &DeclaredName,
        from: &str,
    ) -> Result<CompletedCheckpoint, DispatcherError>;

    /// Releases what an ended mirror keeps on other servers. Returns warnings. Does nothing for another kind.
    async fn release(
        &self,
        jobs: &TenantNamedJobs,
        name: &DeclaredName,
        declaration: &Declaration,
    ) -> Result<Vec<String>, DispatcherError>;

    /// Accepts the start of a mirror that a suspension has stopped.
    async fn resume(
        &self,
        jobs: &TenantNamedJobs,
        name: &DeclaredName,
        declaration: Declaration,
    ) -> Result<(), DispatcherError>;
}

impl NamedJobs {
    pub(crate) fn new(
        dispatcher: Dispatcher,
        options: Arc<JobManagerOptions>,
        records: Records,
        registry: JobRegistry,
        resources: ResourceManager,
        mirrors: Box<dyn MirrorSteps>,
        runtime: Handle,
    ) -> Self {
        Self { dispatcher, options, records, registry, resources, mirrors, changes: Changes::new(), runtime }
    }
}

impl TenantNamedJobs {
    /// Returns work with a mandate of its own. It outlives a request and that request's token, but not its tenant.
    pub(crate) fn detached<F: Future, W: FnOnce(Self) -> F>(
        &self,
        work: W,
    ) -> impl Future<Output = F::Output> + use<F, W> {
        let running = self.service.records.mandates.begin(&self.tenant);
        let work = work(Scoped::new(&self.service, &self.tenant, &running.mandate()));
        running.run(std::future::pending(), Box::pin(work))
    }

    /// Returns the Dispatcher that runs the tenant's jobs.
    pub fn dispatcher(&self) -> TenantDispatcher {
        self.service.dispatcher.as_tenant(self.tenant.clone(), &self.mandate)
    }
}
