//! `millrace standalone`: all roles in one process.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{AccessPolicy, Endpoints};
use millrace_jobmanager::{GatewayError, NAMED_JOB_SLOTS_MAX, TaskManagerGateway};
use millrace_protocol::{Answer, LogRequest, LogWanted, Question, ToTaskManager};
use millrace_storage::BlobStore;
use millrace_taskmanager::{ComponentSource, TaskManager, TaskManagerHandle, TaskManagerOptions};
use millrace_types::{Digest, Failure, FailureKind, TaskManagerId, TenantId};
use tokio::sync::watch;

use crate::cli::Standalone;
use crate::config::{self, Configuration};
use crate::progress::{plural, println_stdout};
use crate::roles::jobmanager::{Core, Start, bind_rest};
use crate::roles::{block_on, machine, setup, stop_signal};

pub(crate) fn run(options: &Standalone) -> Result<()> {
    options.end_with.map_or(Ok(()), machine::end_with)?;
    let mut configuration = Configuration::load(options.config.config.as_deref(), &options.config.define)?;
    if let Some(slots) = options.slots {
        configuration.set(config::SLOTS, slots.to_string(), "--slots")?;
    }
    let listen = options.listen.as_deref();
    machine::set_address(&mut configuration, "--listen", listen, config::REST_ADDRESS, config::REST_PORT)?;
    let data_dir = setup::data_dir(&mut configuration, options.data_dir.as_deref())?;
    let otherwise = default_policy(&machine::address(&configuration, config::REST_ADDRESS, config::REST_PORT))?;
    let policy = setup::policy(&configuration, &options.policy, otherwise)?;
    // A restarted process is a new TaskManager, so that messages for the old one do not reach it.
    let id = TaskManagerId(format!("standalone-{:08x}", std::process::id()));
    let mut task_manager = setup::task_manager_options(&configuration, id, data_dir.clone(), policy.clone())?;

    // Named jobs hold their slots for good, but are mostly idle. A number of slots that the user has chosen limits them too.
    if configuration.count(config::SLOTS)? == 0 && !configuration.is_set(config::NAMED_JOB_SLOTS) {
        task_manager.named_job_slots = NAMED_JOB_SLOTS_MAX;
    }
    let slots = task_manager.slots;

    block_on(async move {
        let mut stop = Box::pin(stop_signal()?);
        let start = Start { is_standalone: true, uses_cached_runtimes: true, ..Start::default() };
        let core = Core::start(&configuration, &data_dir, policy, start).await?;
        task_manager.policy = task_manager.policy.with_leader(core.job_manager.leader());
        // The TaskManager registers only once, so there must be a leader.
        let Some(services) = core.leads(&mut stop).await? else {
            core.close();
            return Ok(());
        };
        let (refused, mut refusal) = watch::channel(None);
        let task_manager = start_task_manager(task_manager, &core, refused)?;
        tokio::select! {
            () = services.dispatcher.wait_for_slots(slots) => {}
            reason = refusal.wait_for(Option::is_some) => {
                let reason = reason.ok().and_then(|reason| reason.clone()).unwrap_or_default();
                bail!("this process's own TaskManager was refused: {reason}");
            }
            () = &mut stop => {
                task_manager.shutdown().await;
                core.close();
                return Ok(());
            }
        }
        let server = bind_rest(setup::rest_options(&configuration)?, &core.job_manager).await?;
        let slots = plural(u64::from(slots), "slot", "slots");
        println_stdout(&format!("Millrace is up at {} with {slots}.", server.url()));
        core.serve(server, stop).await?;
        tracing::info!("stopping");
        task_manager.shutdown().await;
        core.finish().await;
        Ok(())
    })
}

/// Returns the default access of connectors. A process that listens on loopback allows all files that its user can
/// read, and all brokers; any other process allows nothing. HTTP origins must always be named, because HTTP services on
/// loopback often trust every caller.
fn default_policy(listen: &str) -> Result<AccessPolicy> {
    Ok(if config::is_loopback(listen)? {
        AccessPolicy { endpoints: Endpoints::all_but_http(), ..AccessPolicy::unrestricted() }
    } else {
        AccessPolicy::none()
    })
}

fn start_task_manager(
    options: TaskManagerOptions,
    core: &Core,
    refused: watch::Sender<Option<String>>,
) -> Result<TaskManagerHandle> {
    let id = options.id.clone();
    let components = Arc::new(StoredComponents(core.blobs.clone()));
    let handle = TaskManager::start(options, core.sandbox.clone(), components, core.job_manager.inbox())?;
    core.job_manager.connect(id, Arc::new(LocalGateway { handle: handle.clone(), refused }));
    Ok(handle)
}

/// The TaskManager of this process.
struct LocalGateway {
    handle: TaskManagerHandle,
    /// Why the JobManager refused the TaskManager, if it did.
    refused: watch::Sender<Option<String>>,
}

#[async_trait]
impl TaskManagerGateway for LocalGateway {
    async fn send(&self, message: ToTaskManager) -> Result<(), GatewayError> {
        self.handle.send(message).await.map_err(|error| self.unreachable(&error))
    }

    async fn task_log(&self, wanted: &LogRequest) -> Result<String, GatewayError> {
        self.handle.task_log(wanted.clone()).await.map_err(|error| self.unreachable(&error))
    }

    async fn process_log(&self, bytes_max: u64) -> Result<String, GatewayError> {
        self.handle.log(LogWanted::Process { bytes_max }).await.map_err(|error| self.unreachable(&error))
    }

    async fn ask(&self, question: &Question, timeout: Duration) -> Result<Answer, GatewayError> {
        let answer = tokio::time::timeout(timeout, self.handle.ask(question.clone())).await;
        answer.map_err(|_| self.unreachable(&"the request timed out"))
    }

    fn refuse(&self, reason: &str) {
        // JobManager and TaskManager share a clock and threads, so only a long suspension of the process causes this.
        tracing::error!(reason, "this process's TaskManager was declared lost: restart the process");
        self.refused.send_replace(Some(reason.to_owned()));
    }
}

impl LocalGateway {
    fn unreachable(&self, error: &impl ToString) -> GatewayError {
        GatewayError { task_manager: self.handle.id().clone(), reason: error.to_string() }
    }
}

/// Provides components from the blob store of this process.
struct StoredComponents(BlobStore);

#[async_trait]
impl ComponentSource for StoredComponents {
    async fn fetch(&self, tenant: &TenantId, digest: &Digest) -> Result<Bytes, Failure> {
        let lost = |error: millrace_storage::StorageError| {
            Failure::new(FailureKind::Internal, error.to_string()).with_remedy("upload the bundle again")
        };
        self.0.get_code(tenant, *digest).await.map_err(lost)
    }
}
