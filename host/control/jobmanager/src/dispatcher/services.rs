//! What the Dispatcher needs to run jobs. Other services get a `Dispatcher`, which does not expose these parts.

use std::sync::Arc;

use millrace_sandbox::ProcessLoad;
use tokio::runtime::Handle;

use crate::checkpoints::users::FolderUsers;
use crate::job::operations::Operations;
use crate::job::registry::JobRegistry;
use crate::job::unready_jobs::UnreadyJobs;
use crate::job_master::launcher::Launcher;
use crate::leadership::control_server::ControlServerSlot;
use crate::leadership::own_storage::OwnStorage;
use crate::monitoring::flame_graphs::FlameGraphs;
use crate::monitoring::job_logs::JobLogs;
use crate::monitoring::metering::Meters;
use crate::monitoring::stats::StatsStore;
use crate::options::JobManagerOptions;
use crate::planning::bundle_store::BundleStore;
use crate::planning::planner::Planner;
use crate::planning::runtime_store::RuntimeStore;
use crate::probes::Probes;
use crate::records::Records;
use crate::resources::gateway::Gateways;
use crate::resources::resource_manager::ResourceManager;
use crate::tables::catalogs::Catalogs;
use crate::tenancy::calls::Calls;
use crate::tenancy::quotas::Quotas;

/// The parts of a leading JobManager that run jobs. All of them run on the runtime of its tenure.
pub(crate) struct JobServices {
    pub(crate) options: Arc<JobManagerOptions>,
    pub(crate) records: Records,
    pub(crate) bundles: BundleStore,
    pub(crate) runtimes: RuntimeStore,
    pub(crate) planner: Planner,
    pub(crate) folders: FolderUsers,
    pub(crate) gateways: Gateways,
    pub(crate) resources: ResourceManager,
    pub(crate) probes: Probes,
    pub(crate) own_storage: OwnStorage,
    pub(crate) registry: JobRegistry,
    /// The unfinished jobs that have no JobMaster yet.
    pub(crate) unready: UnreadyJobs,
    pub(crate) operations: Operations,
    pub(crate) launcher: Arc<Launcher>,
    pub(crate) monitoring: Monitoring,
    /// Serves the connectors that run while a job is planned.
    pub(crate) calls: Calls,
    /// These two decide whether a job is admitted.
    pub(crate) quotas: Arc<Quotas>,
    pub(crate) catalogs: Arc<Catalogs>,
    /// Tasks that are spawned here end with the tenure.
    pub(crate) runtime: Handle,
}

millrace_types::prove_once!(JobServices {
    options, records, bundles, runtimes, planner, folders, gateways, resources, registry, unready, operations, launcher,
    probes, own_storage, monitoring, calls, quotas, catalogs, runtime
}: Send + Sync);

/// The sources of metrics, flame graphs, logs and usage.
pub(crate) struct Monitoring {
    pub(crate) stats: StatsStore,
    pub(crate) flame_graphs: FlameGraphs,
    pub(crate) meters: Meters,
    pub(crate) logs: Arc<JobLogs>,
    pub(crate) load: ProcessLoad,
    pub(crate) control_server: ControlServerSlot,
}
