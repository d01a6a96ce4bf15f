//! What a YARN container runs: it finds out its addresses and its id, and then becomes a JobManager or a TaskManager.

use std::fs::File;
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use millrace_platforms::yarn::ClusterFolder;

use crate::config::{self, Configuration};

/// How long a container waits for the driver to assign it a worker.
const ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) fn job_manager(folder: &ClusterFolder) -> Result<()> {
    let configuration = Configuration::load(Some(&folder.configuration()), &[])?;
    let host = variable("NM_HOST")?;
    let mut command = command(folder, "jobmanager");
    // A predecessor on a node that YARN has lost may still run, and its addresses have to stay until it ends. As the
    // standard input, the lock lasts as long as this process.
    let lock = File::options().read(true).write(true).open(folder.lock()).and_then(|file| file.lock().map(|()| file));
    command.stdin(lock.with_context(|| format!("cannot lock {}", folder.lock().display()))?);
    command.arg("--data-dir").arg(folder.data());
    let ports =
        [("--rpc", config::RPC_PORT, folder.rpc_address()), ("--listen", config::REST_PORT, folder.rest_address())];
    // Holds the first port, so that the second is another.
    let mut listeners = Vec::new();
    for (flag, key, file) in ports {
        let stated = configuration.text(key).parse().ok().filter(|port| configuration.is_set(key) && *port != 0);
        let listener = listen(stated, &file).with_context(|| format!("cannot listen on {key} of {host}"))?;
        let port = listener.local_addr()?.port();
        folder.write(&file, &format!("{host}:{port}")).with_context(|| format!("cannot write {}", file.display()))?;
        command.args([flag, &format!("0.0.0.0:{port}")]);
        listeners.push(listener);
    }
    drop(listeners);
    Err(command.exec()).context("cannot run the JobManager")
}

/// Binds the stated port. Without one, prefers the port of the previous JobManager, which clients still know.
fn listen(stated: Option<u16>, previous: &Path) -> std::io::Result<TcpListener> {
    let bind = |port| TcpListener::bind((Ipv4Addr::UNSPECIFIED, port));
    let previous = std::fs::read_to_string(previous).ok().and_then(|address| address.rsplit_once(':')?.1.parse().ok());
    stated.map_or_else(|| bind(previous.unwrap_or(0)).or_else(|_| bind(0)), bind)
}

pub(crate) async fn task_manager(folder: &ClusterFolder) -> Result<()> {
    let assignment = folder.workers().join(variable("CONTAINER_ID")?);
    let deadline = Instant::now() + ASSIGNMENT_TIMEOUT;
    while !assignment.try_exists().with_context(|| format!("cannot read {}", assignment.display()))? {
        ensure!(Instant::now() < deadline, "no JobManager has written {}", assignment.display());
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let read = |path: &Path| std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()));
    let mut command = command(folder, "taskmanager");
    // The working directory is the container's own, on the node's disk.
    command.args(["--data-dir", "data", "--jobmanager", &format!("@{}", folder.rpc_address().display())]);
    for (key, value) in [(config::RESOURCE_ID, read(&assignment)?), (config::DATA_ADDRESS, variable("NM_HOST")?)] {
        command.args(["-D", &format!("{key}={value}")]);
    }
    Err(command.exec()).context("cannot run the TaskManager")
}

fn command(folder: &ClusterFolder, role: &str) -> Command {
    let mut command = Command::new(folder.program());
    command.arg(role).arg("--config").arg(folder.configuration());
    command
}

fn variable(name: &str) -> Result<String> {
    std::env::var(name).with_context(|| format!("{name} is not set: this command can run only inside a YARN container"))
}
