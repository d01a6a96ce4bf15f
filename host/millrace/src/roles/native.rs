//! Native mode: a JobManager starts and stops its TaskManagers, as processes on this machine or through a platform.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, bail};
use millrace_jobmanager::{JobManagerOptions, ResourceDriver, WorkerOptions};
use millrace_platforms::processes::{MemberSupervisor, ProcessDriver, ProcessOptions};
use millrace_platforms::yarn::YarnDriver;

use crate::cli::JobManagerArgs;
use crate::config::{self, Configuration};
use crate::roles::{kubernetes, machine, members};

/// Options that a TaskManager does not inherit: those specific to a process, and the addresses of JobManagers.
const NOT_INHERITED: [&str; 9] = [
    config::ADVERTISED_ADDRESS,
    config::DATA_DIR,
    config::DATA_PORT,
    config::RESOURCE_ID,
    config::RPC_PEERS,
    config::RAFT_ID,
    config::RAFT_PEERS,
    config::RAFT_JOIN,
    config::DRIVER,
];

/// Applies `--native` as an option, and checks that this system supports the driver.
pub(crate) fn set_driver(configuration: &mut Configuration, options: &JobManagerArgs) -> Result<()> {
    if options.native {
        configuration.set(config::DRIVER, config::PROCESS_DRIVER.to_owned(), "--native")?;
    }

    if configuration.text(config::DRIVER) == config::PROCESS_DRIVER && !millrace_os::is_linux() {
        bail!(
            "--native ({}={}) requires Linux: use `millrace standalone`, or start each `millrace taskmanager` yourself",
            config::DRIVER,
            config::PROCESS_DRIVER
        );
    }
    Ok(())
}

/// Returns the limits for workers; `None` without a driver.
pub(crate) fn worker_options(configuration: &Configuration) -> Result<Option<WorkerOptions>> {
    let slots_per_worker = match configuration.text(config::DRIVER) {
        // The cores of this machine say nothing about a container on another one.
        config::KUBERNETES_DRIVER | config::YARN_DRIVER if configuration.count(config::SLOTS)? == 0 => 1,
        config::PROCESS_DRIVER | config::KUBERNETES_DRIVER | config::YARN_DRIVER => machine::slots(configuration)?,
        _ => return Ok(None),
    };
    let options = WorkerOptions { slots_per_worker, ..configuration.workers()? };
    options.check()?;
    Ok(Some(options))
}

/// Returns the folder for the data of processes on this machine.
fn process_folder(configuration: &Configuration, data_dir: &Path) -> Result<PathBuf> {
    Ok(match configuration.text(config::PROCESS_DIR) {
        "" => data_dir.join("taskmanagers"),
        stated => std::path::absolute(stated).context(config::PROCESS_DIR)?,
    })
}

/// Returns the supervisor, if it is enabled. It restarts the group's JobManagers on this machine when they die.
pub(crate) fn supervisor(configuration: &Configuration, data_dir: &Path) -> Result<Option<Arc<MemberSupervisor>>> {
    let wanted = configuration.flag(config::REPLACES)?.unwrap_or_default();
    let native = configuration.text(config::DRIVER) == config::PROCESS_DRIVER;
    if !(wanted && native && members::is_in_group(configuration)?) {
        return Ok(None);
    }
    let folder = process_folder(configuration, data_dir)?;
    let opened = MemberSupervisor::open(&folder);
    opened
        .map(|supervisor| Some(Arc::new(supervisor)))
        .with_context(|| format!("cannot use the directory {}", folder.display()))
}

/// What starts and stops TaskManagers.
pub(crate) enum Driver {
    Process(Arc<ProcessDriver>),
    Platform(Arc<dyn ResourceDriver>),
}

impl Driver {
    /// Tells local TaskManagers where to connect, once this process listens. Others know it from the options.
    pub(crate) fn connect_to(&self, job_managers: Vec<String>) {
        if let Self::Process(driver) = self {
            driver.connect_to(job_managers);
        }
    }
}

/// Returns the driver, if there is one.
pub(crate) fn driver(
    configuration: &Configuration,
    data_dir: &Path,
    options: &JobManagerArgs,
) -> Result<Option<Arc<Driver>>> {
    let Some(workers) = worker_options(configuration)? else { return Ok(None) };
    let mut arguments = Vec::new();
    for root in &options.policy.file_root {
        arguments.extend(["--file-root".to_owned(), root.to_string_lossy().into_owned()]);
    }
    for origin in &options.policy.http_origin {
        arguments.extend(["--http-origin".to_owned(), origin.clone()]);
    }
    for broker in &options.policy.kafka_broker {
        arguments.extend(["--kafka-broker".to_owned(), broker.clone()]);
    }
    let unusable = |folder: &Path| format!("cannot use the directory {}", folder.display());
    let driver = match configuration.text(config::DRIVER) {
        config::KUBERNETES_DRIVER => {
            Driver::Platform(Arc::new(kubernetes::driver(configuration, arguments, workers.slots_per_worker)?))
        }
        config::YARN_DRIVER => {
            let folder = configuration.yarn_folder()?;
            let opened = YarnDriver::open(configuration.yarn_services()?, folder.clone());
            Driver::Platform(Arc::new(opened.with_context(|| unusable(&folder.workers()))?))
        }
        _ => {
            let folder = process_folder(configuration, data_dir)?;

            // These TaskManagers get a new data directory at each start, so they use the JobManager's compile cache.
            let mut inherited = configuration.clone();
            let cache = configuration.compile_cache(data_dir)?;
            inherited.set(config::COMPILE_CACHE, cache.to_string_lossy().into_owned(), "the JobManager")?;

            let processes = ProcessOptions {
                program: std::env::current_exe().context("cannot determine the path of this program")?,
                arguments,
                configuration: inherited.to_toml(&NOT_INHERITED),
                folder: folder.clone(),
                end_with_this_process: configuration.flag(config::PROCESS_ENDS)?.unwrap_or_default(),
            };
            Driver::Process(Arc::new(ProcessDriver::open(processes).with_context(|| unusable(&folder))?))
        }
    };
    Ok(Some(Arc::new(driver)))
}

/// Makes the JobManager use the driver.
pub(crate) fn install(options: &mut JobManagerOptions, driver: Option<&Arc<Driver>>) {
    options.driver = driver.map(|driver| match driver.as_ref() {
        Driver::Process(driver) => Arc::clone(driver) as _,
        Driver::Platform(driver) => Arc::clone(driver),
    });
}

/// Returns the addresses that this machine's TaskManagers connect to: the members of the group, or this process.
pub(crate) fn job_managers(configuration: &Configuration, listens: SocketAddr) -> Result<Vec<String>> {
    if !configuration.text(config::RPC_PEERS).is_empty() {
        return machine::job_managers(configuration);
    }
    let members = members::rpc_addresses(configuration)?;
    if !members.is_empty() {
        return Ok(members);
    }
    let host = if listens.ip().is_unspecified() { "127.0.0.1".to_owned() } else { host(listens) };
    Ok(vec![format!("{host}:{}", listens.port())])
}

fn host(address: SocketAddr) -> String {
    match address {
        SocketAddr::V4(address) => address.ip().to_string(),
        SocketAddr::V6(address) => format!("[{}]", address.ip()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn load(define: &[&str]) -> Configuration {
        let define: Vec<String> = define.iter().map(|text| (*text).to_owned()).collect();
        Configuration::load(None, &define).unwrap()
    }

    #[test]
    fn task_managers_take_over_what_is_set_and_not_their_own() {
        let configuration = load(&[
            "taskmanager.numberOfTaskSlots=3",
            "taskmanager.data.port=7777",
            "data.dir=/x",
            "execution.checkpointing.dir=/a \"b\"",
        ]);
        let text = configuration.to_toml(&NOT_INHERITED);
        let table: toml::Table = text.parse().unwrap();
        let keys: Vec<&str> = table.keys().map(String::as_str).collect();
        assert_eq!(keys, ["execution.checkpointing.dir", "taskmanager.numberOfTaskSlots"]);
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("millrace.toml");
        std::fs::write(&path, text).unwrap();
        let read = Configuration::load(Some(&path), &[]).unwrap();
        assert_eq!(read.text(config::CHECKPOINT_DIR), "/a \"b\"");
        assert_eq!(machine::slots(&read).unwrap(), 3);
    }

    #[test]
    fn there_are_workers_only_with_a_driver() {
        assert_eq!(worker_options(&load(&[])).unwrap(), None);
        let native = ["resourcemanager.driver=process", "taskmanager.numberOfTaskSlots=2"];
        assert_eq!(worker_options(&load(&native)).unwrap().unwrap().slots_per_worker, 2);
        let few = [native[0], native[1], "slotmanager.number-of-slots.max=1"];
        assert!(worker_options(&load(&few)).unwrap_err().to_string().contains("number-of-slots.max"));
    }

    #[test]
    fn task_managers_connect_to_where_this_process_listens() {
        let at = |text: &str| job_managers(&load(&[]), text.parse().unwrap()).unwrap().join(",");
        assert_eq!(at("10.0.0.1:6123"), "10.0.0.1:6123");
        assert_eq!(at("0.0.0.0:6123"), "127.0.0.1:6123");
        assert_eq!(at("[::1]:6123"), "[::1]:6123");
        let group = load(&["jobmanager.rpc.peers=a:1,b:2"]);
        assert_eq!(job_managers(&group, "10.0.0.1:6123".parse().unwrap()).unwrap(), ["a:1", "b:2"]);
        let group = load(&["high-availability.raft.peers=1=a:1:2,2=b:3"]);
        assert_eq!(job_managers(&group, "0.0.0.0:1".parse().unwrap()).unwrap(), ["a:1", "b:3"]);
    }
}
