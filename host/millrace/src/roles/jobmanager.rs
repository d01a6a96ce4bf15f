//! `millrace jobmanager`: Dispatcher, ResourceManager and JobMasters. Its TaskManagers are separate processes.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result};
use millrace_connector_api::AccessPolicy;
use millrace_jobmanager::{JobManager, Lead, Services};
use millrace_metadata::MetadataService;
use millrace_platforms::processes::{MemberNote, MemberSupervisor};
use millrace_rest::{RestOptions, RestServer};
use millrace_sandbox::Sandbox;
use millrace_storage::BlobStore;
use millrace_types::{CrashPoint, CrashPoints};

use crate::cli::{self, JobManagerArgs};
use crate::commands::build::local_runtimes;
use crate::config::{self, Configuration};
use crate::progress::println_stdout;
use crate::roles::{block_on, folder, machine, members, mounts, native, own_key, sandbox, setup, stop_signal, tokens};

pub(crate) fn run(options: &cli::JobManager) -> Result<()> {
    let plan = Plan::with(&options.common, |configuration| join_group(configuration, options))?;
    let crash_points = setup::crash_points(options.crash_at, &CrashPoint::OF_JOB_MANAGERS)?;
    block_on(async move {
        let stop = stop_signal()?;
        setup::announce_crash(options.crash_at);
        let supervisor = native::supervisor(&plan.configuration, &plan.data_dir)?;
        let driver = plan.driver.clone();
        let start = Start { adopts: true, crash_points, driver, supervisor: supervisor.clone(), ..Start::default() };
        let core = Core::start(&plan.configuration, &plan.data_dir, plan.policy.clone(), start).await?;
        let control = plan.listen(&core)?;
        let server = bind_rest(setup::rest_options(&plan.configuration)?, &core.job_manager).await?;
        let note = supervisor.and_then(|supervisor| {
            let noted = supervisor.note_this_process(core.job_manager.group().status().member);
            let warning =
                |error: &std::io::Error| tracing::warn!(%error, "this process will not be restarted if it dies");
            noted.inspect_err(warning).ok()
        });
        announce(&server, control);
        core.serve(server, stop).await?;
        tracing::info!("stopping");
        if let Some(Err(error)) = note.map(MemberNote::remove) {
            tracing::warn!(%error, "other members may start a replacement for this JobManager");
        }
        core.finish().await;
        Ok(())
    })
}

/// Applies the flags that set this process's group and member id.
fn join_group(configuration: &mut Configuration, options: &cli::JobManager) -> Result<()> {
    if let Some(id) = options.id {
        configuration.set(config::RAFT_ID, id.to_string(), "--id")?;
    }
    if let Some(peers) = &options.peers {
        configuration.set(config::RAFT_PEERS, peers.clone(), "--peers")?;
    }
    if options.join {
        configuration.set(config::RAFT_JOIN, "true".to_owned(), "--join")?;
    }
    Ok(())
}

/// Settings from the flags of a process that runs a JobManager.
pub(crate) struct Plan {
    pub(crate) configuration: Configuration,
    pub(crate) data_dir: PathBuf,
    pub(crate) policy: AccessPolicy,
    pub(crate) driver: Option<Arc<native::Driver>>,
}

impl Plan {
    pub(crate) fn new(options: &JobManagerArgs) -> Result<Self> {
        Self::with(options, |_| Ok(()))
    }

    /// `further_flags` are applied first, since the driver reads the options.
    fn with(options: &JobManagerArgs, further_flags: impl FnOnce(&mut Configuration) -> Result<()>) -> Result<Self> {
        let mut configuration = Configuration::load(options.config.config.as_deref(), &options.config.define)?;
        further_flags(&mut configuration)?;
        let rest = options.listen.as_deref();
        machine::set_address(&mut configuration, "--listen", rest, config::REST_ADDRESS, config::REST_PORT)?;
        let rpc = options.rpc.as_deref();
        machine::set_address(&mut configuration, "--rpc", rpc, config::RPC_ADDRESS, config::RPC_PORT)?;
        let data_dir = setup::data_dir(&mut configuration, options.data_dir.as_deref())?;
        // The TaskManagers run elsewhere, so connectors may access nothing by default.
        let policy = setup::policy(&configuration, &options.policy, AccessPolicy::none())?;
        native::set_driver(&mut configuration, options)?;
        let driver = native::driver(&configuration, &data_dir, options)?;
        Ok(Self { configuration, data_dir, policy, driver })
    }

    /// Listens for TaskManagers and other members. Returns the address.
    pub(crate) fn listen(&self, core: &Core) -> Result<SocketAddr> {
        let address = machine::resolve(&machine::address(&self.configuration, config::RPC_ADDRESS, config::RPC_PORT))?;
        let heartbeat_interval = setup::heartbeat_interval(&self.configuration)?;
        let listens = core.job_manager.listen(address, heartbeat_interval, core.metadata.endpoint())?;
        if let Some(driver) = &self.driver {
            driver.connect_to(native::job_managers(&self.configuration, listens)?);
        }
        Ok(listens)
    }
}

/// Longer than any process runs, in milliseconds.
const NEVER_MS: u64 = 1 << 50;

/// Differences between the roles that have a JobManager.
#[derive(Default)]
pub(crate) struct Start {
    /// Whether the JobManager adopts tasks that survived its predecessor. Requires separate TaskManager processes.
    pub(crate) adopts: bool,
    /// Whether this is the cluster's only process, so that a key for secrets can lie in its data folder.
    pub(crate) is_standalone: bool,
    /// Whether runtimes may come from the user's cache, and not only from the package.
    pub(crate) uses_cached_runtimes: bool,
    pub(crate) crash_points: CrashPoints,
    /// Starts and stops TaskManagers.
    pub(crate) driver: Option<Arc<native::Driver>>,
    /// Restarts JobManagers that died.
    pub(crate) supervisor: Option<Arc<MemberSupervisor>>,
}

/// The parts of every process with a JobManager.
pub(crate) struct Core {
    pub(crate) job_manager: JobManager,
    pub(crate) blobs: BlobStore,
    pub(crate) sandbox: Sandbox,
    metadata: MetadataService,
    has_default_quotas: bool,
}

impl Core {
    /// Opens the stores and starts the JobManager.
    pub(crate) async fn start(
        configuration: &Configuration,
        data_dir: &Path,
        policy: AccessPolicy,
        start: Start,
    ) -> Result<Self> {
        folder::create_private(data_dir)?;
        let mut of_metadata = members::metadata_options(configuration, data_dir)?;
        for warning in members::timeout_warnings(configuration)? {
            tracing::warn!("{warning}");
        }
        let storage = setup::storage(configuration, data_dir.to_owned())?;
        let restore_marker = millrace_metadata::restore_marker(&of_metadata.path);
        mounts::check_restored(configuration, &restore_marker)?;
        let mount_points = mounts::check(configuration, data_dir, &storage)?;

        of_metadata.is_first_run = members::note_run(configuration, &storage, &of_metadata).await?;
        let (metadata, handle) = MetadataService::open(&of_metadata)?;
        let blobs = setup::blobs(configuration, data_dir, &storage).await?;
        let sandbox = sandbox::of_job_manager(configuration, data_dir)?;
        let mut options = setup::job_manager_options(configuration, data_dir, storage, policy)?;
        options.checkpoint_landmark =
            members::guard_checkpoints(configuration, &options.storage, of_metadata.member).await?;
        options.secret_keys = own_key::secret_keys(configuration, data_dir, start.is_standalone)?;
        options.restore_marker = Some(restore_marker);
        options.mount_points = Some(mount_points);
        options.shipped_runtime =
            if start.uses_cached_runtimes { local_runtimes::packaged_or_cached } else { local_runtimes::packaged };
        options.crash_points = start.crash_points;
        native::install(&mut options, start.driver.as_ref());
        options.supervisor = start.supervisor.map(|supervisor| supervisor as _);
        if start.adopts {
            options.adoption_timeout_ms = Some(configuration.duration_ms(config::ADOPTION_TIMEOUT)?);
        } else {
            // The only TaskManager runs in this process. A busy machine may delay its heartbeats, but it is never lost.
            options.resources.heartbeat_timeout_ms = NEVER_MS;
        }
        let has_default_quotas = !options.default_quotas.is_empty();
        let job_manager = JobManager::start(options, handle, blobs.clone(), sandbox.clone());
        Ok(Self { job_manager, blobs, sandbox, metadata, has_default_quotas })
    }

    /// Waits until this process leads. Returns `None` if it was told to stop, and an error if the metadata service
    /// fails.
    pub(crate) async fn leads(&self, stop: &mut (impl Future<Output = ()> + Unpin)) -> Result<Option<Arc<Services>>> {
        tokio::select! {
            services = self.job_manager.leads() => Ok(Some(services?)),
            cause = self.metadata.fatal() => Err(cause.into()),
            () = stop => Ok(None),
        }
    }

    /// Serves until the process is told to stop. Returns an error if the metadata service fails.
    pub(crate) async fn serve(
        &self,
        server: RestServer,
        stop: impl Future<Output = ()> + Send + 'static,
    ) -> Result<()> {
        let asks_for_tokens = server.asks_for_tokens();
        if asks_for_tokens && !self.has_default_quotas {
            tracing::warn!(
                "new tenants have no quotas, so one of them can use up this cluster. Set defaults, such as -D \
                 tenants.default-quotas=jobs=10,slots=10,memory=1gb,stream-bytes=1gb,requests=100"
            );
        }

        let lead = self.job_manager.lead();
        let stop = async move {
            stop.await;
            let lead = lead.borrow().clone();
            if let Lead::Here(services) = lead {
                services.dispatcher.pause_jobs().await;
            }
        };
        tokio::select! {
            served = server.run(stop) => served.context("the REST server failed"),
            never = self.announce_tokens(asks_for_tokens) => match never {},
            cause = self.metadata.fatal() => Err(cause.into()),
        }
    }

    async fn announce_tokens(&self, asks_for_tokens: bool) -> Infallible {
        if asks_for_tokens {
            tokens::announce(&self.job_manager).await;
        }
        std::future::pending().await
    }

    /// Persists the tenants' usage and logs, and hands over if this process is the leader. Then shuts down.
    pub(crate) async fn finish(self) {
        let lead = self.job_manager.lead().borrow().clone();
        if let Lead::Here(services) = lead {
            Box::pin(services.flush()).await;
        }
        self.metadata.hand_over().await;
        self.close();
    }

    pub(crate) fn close(self) {
        drop(self.job_manager);
        self.metadata.close();
    }
}

pub(crate) async fn bind_rest(options: RestOptions, job_manager: &JobManager) -> Result<RestServer> {
    let listen = options.postgres_listen.iter().fold(options.listen.clone(), |rest, port| format!("{rest} or {port}"));
    let server = RestServer::bind(options, job_manager).await;
    server.with_context(|| format!("cannot listen on {listen}: is another cluster running there?"))
}

/// Prints the addresses of the process, for users and scripts.
pub(crate) fn announce(server: &RestServer, control: SocketAddr) {
    println_stdout(&format!("Millrace JobManager is up at {} and takes TaskManagers at {}.", server.url(), control));
}
