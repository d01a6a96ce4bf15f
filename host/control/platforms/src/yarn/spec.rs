//! The description of the service that YARN runs.

use serde_json::{Value, json};

use super::folder::ClusterFolder;

/// The names of the components, and of the commands of `millrace yarn` that their containers run.
pub const JOB_MANAGER: &str = "jobmanager";
pub const TASK_MANAGER: &str = "taskmanager";

const MIB: u64 = 1024 * 1024;

/// What the service asks of YARN.
#[derive(Debug, Clone)]
pub struct ServiceOptions {
    /// The default queue if it is empty.
    pub queue: String,
    pub job_manager_memory_bytes: u64,
    pub task_manager_memory_bytes: u64,
    pub task_manager_cores: u32,
}

/// Returns the launch command of a component. `exec`, so that YARN's signals reach the process.
pub(super) fn launch_command(folder: &ClusterFolder, component: &str) -> String {
    format!("exec {} yarn {component} {}", folder.program().display(), folder.path().display())
}

pub(super) fn service(name: &str, folder: &ClusterFolder, options: &ServiceOptions) -> Value {
    let component = |name, containers: u32, cores: u32, memory_bytes: u64| {
        json!({
            "name": name,
            "number_of_containers": containers,
            "resource": {"cpus": cores, "memory": memory_bytes.div_ceil(MIB).to_string()},
            "launch_command": launch_command(folder, name),
        })
    };
    let mut service = json!({
        "name": name,
        "version": env!("CARGO_PKG_VERSION"),
        "configuration": {"properties": {
            // The check looks containers up in a DNS server that few clusters run.
            "yarn.service.default-readiness-check.enabled": "false",
            // A new container comes within seconds, and a retry in the old one after half a minute.
            "yarn.service.container-failure.retry.max": "0",
            // By default the eleventh container that ends takes the service down, and the third excludes its node for
            // hours. A drained TaskManager counts too.
            "yarn.service.container-failure-per-component.threshold": i32::MAX.to_string(),
            "yarn.service.node-blacklist.threshold": "10",
            "yarn.service.failure-count-reset.window": "300",
            // Otherwise the failures of YARN's application master add up over the life of the service.
            "yarn.service.am-failure.validity-interval-ms": "600000",
        }},
        "components": [
            component(JOB_MANAGER, 1, 1, options.job_manager_memory_bytes),
            component(TASK_MANAGER, 0, options.task_manager_cores, options.task_manager_memory_bytes),
        ],
    });
    if !options.queue.is_empty() {
        service["queue"] = json!(options.queue);
    }
    service
}
