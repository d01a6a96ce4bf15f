//! `millrace taskmanager`: offers slots to a JobManager in another process.

use std::time::Duration;

use anyhow::{Context, Result};
use millrace_connector_api::AccessPolicy;
use millrace_taskmanager::{DataPlaneOptions, DrainOptions, RemoteOptions, StopRequest, TaskManagerHandle, serve};
use millrace_types::{CrashPoint, TaskManagerId};
use tokio::signal::unix::{SignalKind, signal};

use crate::cli;
use crate::config::{self, Configuration};
use crate::progress::{plural, println_stdout};
use crate::roles::folder::{self, OwnFolder};
use crate::roles::{block_on, data_address, machine, sandbox, setup};
use crate::versions::VERSIONS;

/// Time limit of one attempt to connect to the JobManager.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) fn run(options: &cli::TaskManager) -> Result<()> {
    options.end_with.map_or(Ok(()), machine::end_with)?;
    let mut configuration = Configuration::load(options.config.config.as_deref(), &options.config.define)?;
    if !options.jobmanager.is_empty() {
        configuration.set(config::RPC_PEERS, options.jobmanager.join(","), "--jobmanager")?;
    }
    let data = options.listen.as_deref();
    machine::set_address(&mut configuration, "--listen", data, config::DATA_ADDRESS, config::DATA_PORT)?;
    if let Some(address) = &options.advertise {
        configuration.set(config::ADVERTISED_ADDRESS, address.clone(), "--advertise")?;
    }
    if let Some(slots) = options.slots {
        configuration.set(config::SLOTS, slots.to_string(), "--slots")?;
    }
    let data_dir = setup::data_dir(&mut configuration, options.data_dir.as_deref())?;
    folder::create_private(&data_dir)?;
    let own = OwnFolder::take(&data_dir)?;
    let policy = setup::policy(&configuration, &options.policy, AccessPolicy::none())?;
    let id = TaskManagerId(resource_id(&configuration)?);
    let mut task_manager = setup::task_manager_options(&configuration, id, own.path.clone(), policy)?;
    let tls = configuration.peer_tls()?;
    let data = DataPlaneOptions { tls: tls.clone(), ..data_address::options(&configuration)? };
    task_manager.data = Some(data.clone());
    task_manager.crash_points = setup::crash_points(options.crash_at, &CrashPoint::OF_TASK_MANAGERS)?;
    let remote = RemoteOptions {
        jobmanagers: machine::job_managers(&configuration)?,
        connect_timeout: CONNECT_TIMEOUT,
        heartbeat_timeout: Duration::from_millis(configuration.duration_ms(config::HEARTBEAT_TIMEOUT)?),
        registration_timeout: Duration::from_millis(configuration.duration_ms(config::REGISTRATION_TIMEOUT)?),
        orphan_timeout: Duration::from_millis(configuration.duration_ms(config::ORPHAN_TIMEOUT)?),
        drain: DrainOptions {
            timeout: Duration::from_millis(configuration.duration_ms(config::DRAIN_TIMEOUT)?),
            replacement_timeout: Duration::from_millis(configuration.duration_ms(config::REPLACEMENT_TIMEOUT)?),
        },
        versions: VERSIONS,
        tls,
    };
    block_on(async move {
        let stop = stop_request()?;
        setup::announce_crash(options.crash_at);
        let sandbox = sandbox::of_task_manager(&configuration, &own.path)?;
        let slots = task_manager.slots;
        let stated = remote.jobmanagers.clone();
        let announce = move |handle: &TaskManagerHandle, leader: &str| {
            let slots = plural(u64::from(slots), "slot", "slots");
            println_stdout(&format!("Millrace TaskManager {} is up with {slots}.", handle.id()));
            warn_of_loopback(data.clone(), leader, &stated);
        };
        Ok(serve(task_manager, remote, sandbox, stop, Box::new(announce)).await?)
    })
}

/// Warns if the leader, or a member that may lead later, is on a machine that cannot reach the data port.
fn warn_of_loopback(data: DataPlaneOptions, leader: &str, stated: &[String]) {
    let mut job_managers = vec![leader.to_owned()];
    job_managers.extend(stated.iter().filter(|address| !address.starts_with('@')).cloned());

    // A slow name server must not delay heartbeats.
    tokio::task::spawn_blocking(move || {
        if let Some(warning) = data_address::loopback_warning(&data, &job_managers) {
            tracing::warn!("{warning}");
        }
    });
}

/// Returns a future that completes when the process is told to end. SIGTERM drains, and Ctrl-C does not.
fn stop_request() -> Result<impl Future<Output = StopRequest> + Send> {
    let mut terminate = signal(SignalKind::terminate()).context("cannot handle SIGTERM")?;
    let mut interrupt = signal(SignalKind::interrupt()).context("cannot handle SIGINT")?;
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => StopRequest::Drain,
            _ = interrupt.recv() => StopRequest::AtOnce,
        }
    })
}

/// Returns the common prefix of this process's TaskManager ids.
fn resource_id(configuration: &Configuration) -> Result<String> {
    let stated = configuration.text(config::RESOURCE_ID);
    if !stated.is_empty() {
        return Ok(stated.to_owned());
    }
    let name = rustix::system::uname();
    let host = name.nodename().to_str().context("the host name is not UTF-8: set taskmanager.resource-id")?;
    Ok(format!("{host}-{}", std::process::id()))
}
