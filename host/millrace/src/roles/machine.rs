//! Addresses, processors and slots from the configuration.

use std::net::{SocketAddr, ToSocketAddrs};

use anyhow::{Context, Result, bail};
use millrace_jobmanager::{NAMED_JOB_SLOTS_MAX, SLOTS_PER_TASK_MANAGER_MAX};

use crate::config::{self, Configuration};

/// Sets two options from the `HOST:PORT` of a flag.
pub(crate) fn set_address(
    configuration: &mut Configuration,
    flag: &str,
    stated: Option<&str>,
    host_key: &str,
    port_key: &str,
) -> Result<()> {
    if let Some(address) = stated {
        let (host, port) = address.rsplit_once(':').with_context(|| format!("{flag} {address} is not HOST:PORT"))?;
        configuration.set(host_key, host.to_owned(), flag)?;
        configuration.set(port_key, port.to_owned(), flag)?;
    }
    Ok(())
}

/// Returns `HOST:PORT` from two options.
pub(crate) fn address(configuration: &Configuration, host: &'static str, port: &'static str) -> String {
    format!("{}:{}", configuration.text(host), configuration.text(port))
}

/// Returns the RPC addresses of the JobManagers. `@FILE` stands for the address that a file has when it is needed.
pub(crate) fn job_managers(configuration: &Configuration) -> Result<Vec<String>> {
    let peers = configuration.text(config::RPC_PEERS);
    let peers: Vec<String> =
        peers.split(',').map(str::trim).filter(|peer| !peer.is_empty()).map(str::to_owned).collect();
    let mut addresses = peers.iter().filter(|peer| !peer.starts_with('@'));
    if let Some(wrong) = addresses.find(|peer| peer.rsplit_once(':').is_none_or(|(host, _)| host.is_empty())) {
        bail!("\"{wrong}\" is not the address of a JobManager: expected HOST:PORT");
    }
    let only = || vec![address(configuration, config::RPC_ADDRESS, config::RPC_PORT)];
    Ok(if peers.is_empty() { only() } else { peers })
}

/// Resolves `HOST:PORT` to its first address.
pub(crate) fn resolve(address: &str) -> Result<SocketAddr> {
    let found = address.to_socket_addrs().with_context(|| format!("cannot listen on {address}"))?.next();
    found.with_context(|| format!("{address} does not resolve to an address"))
}

/// Returns the number of processors that this process may use.
pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}

/// Returns the number of slots of a TaskManager.
pub(crate) fn slots(configuration: &Configuration) -> Result<u32> {
    let stated = configuration.count(config::SLOTS)?;
    if stated > SLOTS_PER_TASK_MANAGER_MAX {
        bail!(
            "{} is {stated}, but a TaskManager has at most {SLOTS_PER_TASK_MANAGER_MAX} slots: start several \
             TaskManagers",
            config::SLOTS
        );
    }
    let cores = u32::try_from(cores()).unwrap_or(u32::MAX);
    Ok(if stated == 0 { cores.min(SLOTS_PER_TASK_MANAGER_MAX) } else { stated })
}

/// Returns the number of further slots that a TaskManager offers to named jobs.
pub(crate) fn named_job_slots(configuration: &Configuration) -> Result<u32> {
    let stated = configuration.count(config::NAMED_JOB_SLOTS)?;
    if stated > NAMED_JOB_SLOTS_MAX {
        bail!(
            "{} is {stated}, but a TaskManager has at most {NAMED_JOB_SLOTS_MAX} such slots: start several TaskManagers",
            config::NAMED_JOB_SLOTS
        );
    }
    Ok(stated)
}

/// Makes the system send this process SIGINT when its parent exits.
pub(super) fn end_with(parent: u32) -> Result<()> {
    millrace_os::process::end_with_parent(parent).with_context(|| format!("--end-with {parent}"))
}
