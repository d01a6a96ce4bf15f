//! The options of Kubernetes and YARN.

use anyhow::{Context, Result, ensure};
use millrace_platforms::yarn::{ClusterFolder, ServiceOptions, Services};
use millrace_types::Setting;

use super::{Configuration, SLOTS, checks};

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
pub(super) const JOB_MANAGER_MEMORY: &str = "jobmanager.memory.process.size";
const TASK_MANAGER_MEMORY: &str = "taskmanager.memory.process.size";

pub(super) const OPTIONS: &[Setting<()>] = &[
    Setting::new(
        CLUSTER_ID,
        "",
        "Kubernetes: name of the cluster within its namespace, used as the prefix of pod names",
        checks::TEXT,
    ),
    Setting::new(
        NAMESPACE,
        "",
        "Kubernetes: namespace for TaskManager pods; defaults to the JobManager's namespace",
        checks::TEXT,
    ),
    Setting::new(POD_TEMPLATE, "", "Kubernetes: pod template file for TaskManagers", checks::TEXT),
    Setting::new(
        IMAGE,
        "",
        "Kubernetes: container image for TaskManagers; defaults to the image in the pod template",
        checks::TEXT,
    ),
    Setting::new(YARN_ADDRESS, "", "YARN: comma-separated web addresses of the ResourceManagers", checks::TEXT),
    Setting::new(YARN_NAME, "", "YARN: service name; defaults to the name of the cluster's directory", checks::TEXT),
    Setting::new(YARN_USER, "", "YARN: user who owns the service; defaults to HADOOP_USER_NAME or USER", checks::TEXT),
    Setting::new(YARN_DIR, "", "YARN: the cluster's shared directory, set by `millrace yarn start`", checks::TEXT),
    Setting::new(
        YARN_QUEUE,
        "",
        "YARN: queue to submit the service to; if unset, YARN's default queue is used",
        checks::TEXT,
    ),
    Setting::new(YARN_CORES, "0", "YARN: virtual cores per TaskManager; 0 means one per slot", checks::COUNT),
    Setting::new(JOB_MANAGER_MEMORY, "1 gb", "YARN: memory of the JobManager's container", checks::SIZE),
    Setting::new(TASK_MANAGER_MEMORY, "2 gb", "YARN: memory of a TaskManager's container", checks::SIZE),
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
