//! Sets up the Kubernetes driver: what a JobManager passes on to the pods of its TaskManagers.

use anyhow::{Context, Result, ensure};
use millrace_platforms::kubernetes::{ApiAccess, KubernetesDriver, PodOptions};

use crate::config::platforms::{CLUSTER_ID, IMAGE, NAMESPACE, POD_TEMPLATE};
use crate::config::{self, Configuration};
use crate::roles::{machine, members};

/// The beginnings of options that TaskManagers do not read, or that belong to one process. Passing them on would replace
/// all TaskManagers whenever one changes.
const NOT_INHERITED: [&str; 17] = [
    "high-availability.raft.",
    "jobmanager.",
    "kubernetes.",
    "resourcemanager.",
    "rest.",
    "slotmanager.",
    "security.audit.",
    "security.authentication.",
    "security.oidc.",
    "security.ssl.rest.",
    config::ADVERTISED_ADDRESS,
    config::DATA_ADDRESS,
    config::DATA_DIR,
    config::RESOURCE_ID,
    config::SLOTS,
    // It is valid only together with the secret key.
    config::S3_ACCESS_KEY,
    "yarn.",
];

/// `arguments` are flags of this process that TaskManagers get too.
pub(crate) fn driver(configuration: &Configuration, arguments: Vec<String>, slots: u32) -> Result<KubernetesDriver> {
    let options = pod_options(configuration, arguments, slots)?;
    Ok(KubernetesDriver::new(ApiAccess::of_this_pod(configuration.text(NAMESPACE))?, &options)?)
}

fn pod_options(configuration: &Configuration, mut arguments: Vec<String>, slots: u32) -> Result<PodOptions> {
    let template = match configuration.text(POD_TEMPLATE) {
        "" => String::new(),
        path => std::fs::read_to_string(path).with_context(|| format!("{POD_TEMPLATE}: cannot read {path}"))?,
    };
    // The ResourceManager counts on this number, so the template's options must not override it.
    arguments.extend(["--slots".to_owned(), slots.to_string()]);
    Ok(PodOptions {
        cluster_id: configuration.text(CLUSTER_ID).to_owned(),
        template,
        image: configuration.text(IMAGE).to_owned(),
        job_managers: job_managers(configuration)?,
        arguments,
        variables: configuration.to_public_variables(&NOT_INHERITED),
    })
}

/// Returns the addresses at which other pods reach the JobManagers.
fn job_managers(configuration: &Configuration) -> Result<Vec<String>> {
    let members = members::rpc_addresses(configuration)?;
    if !members.is_empty() && configuration.text(config::RPC_PEERS).is_empty() {
        return Ok(members);
    }
    let stated = machine::job_managers(configuration)?;
    let is_own = |address: &String| {
        ["0.0.0.0:", "[::]:", ":::", "127.", "localhost:"].iter().any(|own| address.starts_with(own))
    };
    ensure!(
        !stated.iter().any(is_own),
        "TaskManager pods cannot reach {}: set {} to the HOST:PORT of the JobManager's Service",
        stated.join(","),
        config::RPC_PEERS
    );
    Ok(stated)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(define: &[&str]) -> Result<PodOptions> {
        let define: Vec<String> = define.iter().map(ToString::to_string).collect();
        pod_options(&Configuration::load(None, &define)?, Vec::new(), 2)
    }

    #[test]
    fn pods_get_the_options_of_task_managers_but_no_secret() {
        let options = options(&[
            "high-availability.raft.peers=1=a:1,2=b:2",
            "heartbeat.timeout=9 s",
            "rest.port=1",
            "s3.access-key=id",
            "s3.secret-key=secret",
            "security.secrets.key=secret",
        ]);
        let options = options.unwrap();
        let stated = options.variables.iter().filter(|(name, _)| std::env::var_os(name).is_none());
        assert_eq!(stated.collect::<Vec<_>>(), [&("MILLRACE_HEARTBEAT_TIMEOUT".to_owned(), "9 s".to_owned())]);
        assert_eq!(options.job_managers, ["a:1", "b:2"]);
    }

    #[test]
    fn a_single_job_manager_needs_an_address_that_pods_can_reach() {
        let error = options(&["jobmanager.rpc.address=0.0.0.0"]).unwrap_err().to_string();
        assert!(error.contains("jobmanager.rpc.peers"), "{error}");
        assert_eq!(options(&["jobmanager.rpc.peers=service:6123"]).unwrap().job_managers, ["service:6123"]);
    }
}
