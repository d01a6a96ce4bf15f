//! The options of Kubernetes and YARN.

use anyhow::{Context, Result, ensure};
use millrace_platforms::yarn::{ClusterFolder, ServiceOptions, Services};

use super::{Configuration, Kind, OptionSpec, SLOTS, option};

pub(crate) const CLUSTER_ID: &str = "kubernetes.cluster-id";
pub(crate) const NAMESPACE: &str = "kubernetes.namespace";
pub(crate) const POD_TEMPLATE: &str = "kubernetes.pod-template-file.taskmanager";
pub(crate) const IMAGE: &str = "kubernetes.container.image.ref";

pub(crate) const YARN_ADDRESS: &str = "yarn.resourcemanager.webapp.address";
pub(crate) const YARN_NAME: &str = "yarn.application.name";
pub(crate) const YARN_USER: &str = "yarn.user";
pub(crate) const YARN_DIR: &str = "yarn.cluster-dir";
const YARN_QUEUE: &str = "yarn.application.queue";
const YARN_CORES: &str = "yarn.containers.vcores";
const JOB_MANAGER_MEMORY: &str = "jobmanager.memory.process.size";
const TASK_MANAGER_MEMORY: &str = "taskmanager.memory.process.size";

pub(super) const OPTIONS: [OptionSpec; 12] = [
    option(
        CLUSTER_ID,
        Kind::Text,
        "",
        "Kubernetes: name of the cluster within its namespace, used as the prefix of pod names",
    ),
    option(
        NAMESPACE,
        Kind::Text,
        "",
        "Kubernetes: namespace for TaskManager pods; defaults to the JobManager's namespace",
    ),
    option(POD_TEMPLATE, Kind::Text, "", "Kubernetes: pod template file for TaskManagers"),
    option(
        IMAGE,
        Kind::Text,
        "",
        "Kubernetes: container image for TaskManagers; defaults to the image in the pod template",
    ),
    option(YARN_ADDRESS, Kind::Text, "", "YARN: comma-separated web addresses of the ResourceManagers"),
    option(YARN_NAME, Kind::Text, "", "YARN: service name; defaults to the name of the cluster's directory"),
    option(YARN_USER, Kind::Text, "", "YARN: user who owns the service; defaults to HADOOP_USER_NAME or USER"),
    option(YARN_DIR, Kind::Text, "", "YARN: the cluster's shared directory, set by `millrace yarn start`"),
    option(YARN_QUEUE, Kind::Text, "", "YARN: queue to submit the service to; if unset, YARN's default queue is used"),
    option(YARN_CORES, Kind::Count, "0", "YARN: virtual cores per TaskManager; 0 means one per slot"),
    option(JOB_MANAGER_MEMORY, Kind::Memory, "1 gb", "YARN: memory of the JobManager's container"),
    option(TASK_MANAGER_MEMORY, Kind::Memory, "2 gb", "YARN: memory of a TaskManager's container"),
];

impl Configuration {
    pub(crate) fn yarn_services(&self) -> Result<Services> {
        ensure!(
            !self.text(YARN_ADDRESS).is_empty(),
            "the YARN ResourceManager's address is missing: set --resourcemanager ({YARN_ADDRESS})"
        );
        Ok(Services::new(self.text(YARN_ADDRESS), self.text(YARN_USER), self.text(YARN_NAME))?)
    }

    pub(crate) fn yarn_folder(&self) -> Result<ClusterFolder> {
        ensure!(
            !self.text(YARN_DIR).is_empty(),
            "the YARN driver requires a cluster started with `millrace yarn start`"
        );
        ClusterFolder::at(self.text(YARN_DIR).as_ref()).context(YARN_DIR)
    }

    pub(crate) fn yarn_service(&self) -> Result<ServiceOptions> {
        let cores = self.count(YARN_CORES)?;
        Ok(ServiceOptions {
            queue: self.text(YARN_QUEUE).to_owned(),
            job_manager_memory_bytes: self.bytes(JOB_MANAGER_MEMORY)?,
            task_manager_memory_bytes: self.bytes(TASK_MANAGER_MEMORY)?,
            task_manager_cores: if cores == 0 { self.count(SLOTS)? } else { cores },
        })
    }
}
