//! `millrace yarn start | status | stop`: a cluster as a YARN service.
//!
//! Invariant: a service that runs another folder's cluster is never changed, and a folder whose service runs is not.

use std::io::Read;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use millrace_platforms::yarn::{ClusterFolder, JOB_MANAGER, Service, Services};
use serde_json::json;

use super::{block_on, certs, print_json};
use crate::cli::{Certs, Yarn, YarnAction, YarnCluster, YarnStart};
use crate::config::platforms::{YARN_ADDRESS, YARN_DIR, YARN_NAME, YARN_USER};
use crate::config::{self, Configuration};
use crate::progress::println_stdout;
use crate::roles;

const ADMIN_TOKEN: &str = "security.authentication.admin-token";
const REST_TLS: &str = "security.ssl.rest.enabled";
const INTERNAL_TLS: &str = "security.ssl.internal.enabled";
const INTERNAL_KEYSTORE: &str = "security.ssl.internal.keystore";

/// Each start makes a new internal certificate, so it only has to outlast the service.
const CERTIFICATE_DAYS: u32 = 3650;

/// How long `start` waits for the JobManager.
const START_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) fn run(options: &Yarn) -> Result<()> {
    match &options.action {
        YarnAction::Start(start_options) => block_on(start(start_options)),
        YarnAction::Status(cluster) => block_on(status(cluster)),
        YarnAction::Stop(cluster) => block_on(stop(cluster)),
        YarnAction::JobManager(cluster) => roles::yarn::job_manager(&ClusterFolder::at(&cluster.folder)?),
        YarnAction::TaskManager(cluster) => block_on(roles::yarn::task_manager(&ClusterFolder::at(&cluster.folder)?)),
    }
}

/// A cluster, by the options that it was last started with.
struct Cluster {
    folder: ClusterFolder,
    configuration: Configuration,
    services: Services,
}

impl Cluster {
    fn open(options: &YarnCluster) -> Result<Self> {
        let folder = ClusterFolder::at(&options.folder)?;
        let file = folder.configuration();
        ensure!(
            file.try_exists()?,
            "{} has no cluster: create one with `millrace yarn start`",
            folder.path().display()
        );
        let configuration = Configuration::load(Some(&file), &[])?;
        Ok(Self { folder, services: configuration.yarn_services()?, configuration })
    }

    /// Returns the cluster's service, if YARN has it.
    async fn service(&self) -> Result<Option<Service>> {
        let Some(service) = self.services.get().await? else { return Ok(None) };
        let unknown = || {
            format!(
                "cannot determine yet whether the service {} belongs to this cluster directory: try again",
                service.id
            )
        };
        Ok(service.runs(&self.folder).with_context(unknown)?.then_some(service))
    }

    /// Returns the URL of the REST API, if the JobManager runs and accepts connections.
    async fn url(&self, service: &Service) -> Option<String> {
        service.component(JOB_MANAGER)?.containers.first()?;
        let address = std::fs::read_to_string(self.folder.rest_address()).ok()?;
        tokio::time::timeout(CONNECT_TIMEOUT, tokio::net::TcpStream::connect(&address)).await.ok()?.ok()?;
        let is_secure = matches!(self.configuration.flag(REST_TLS), Ok(Some(true)));
        Some(format!("{}://{address}", if is_secure { "https" } else { "http" }))
    }

    fn print(&self, options: &YarnCluster, service: Option<&Service>, url: Option<&str>) -> Result<()> {
        let name = self.services.name();
        let state = service.map_or("STOPPED", |service| &service.state);
        let components = service.into_iter().flat_map(|service| &service.components);
        let containers =
            components.flat_map(|component| component.containers.iter().map(|found| (&component.name, found)));
        if options.json {
            let containers: Vec<_> = containers
                .map(|(role, found)| json!({"id": found.id, "role": role, "host": found.bare_host}))
                .collect();
            let application = service.map(|service| &service.id);
            return print_json(
                &json!({"name": name, "state": state, "application": application, "url": url, "containers": containers}),
            );
        }
        println_stdout(&match (service.filter(|service| !service.has_ended()), url) {
            (None, _) => format!("The cluster {name} is not running: its YARN service is {state}."),
            (Some(service), None) => {
                format!("The JobManager of the cluster {name} ({}) is not responding.", service.id)
            }
            (Some(service), Some(url)) => format!("The cluster {name} ({}) is up at {url}.", service.id),
        });
        for (role, container) in containers {
            println_stdout(&format!("{role:<11}  {}  {}", container.id, container.bare_host));
        }
        Ok(())
    }
}

/// Returns the options of all processes, but for the admin's token.
fn configure(options: &YarnStart, folder: &ClusterFolder) -> Result<Configuration> {
    let mut configuration = Configuration::load(options.config.as_deref(), &options.define)?;
    for (key, value, flag) in
        [(YARN_ADDRESS, &options.resourcemanager, "--resourcemanager"), (YARN_NAME, &options.name, "--name")]
    {
        if let Some(value) = value {
            configuration.set(key, value.clone(), flag)?;
        }
    }
    for key in [config::RAFT_PEERS, config::RAFT_JOIN, config::RPC_PEERS, config::DATA_DIR, config::RESOURCE_ID] {
        ensure!(!configuration.is_set(key), "{key} cannot be set on YARN, because the service sets it automatically");
    }
    let user = ["HADOOP_USER_NAME", "USER", "LOGNAME"].iter().find_map(|name| std::env::var(name).ok());
    let defaults = [
        (YARN_USER, user),
        (YARN_NAME, folder.path().file_name().map(|name| name.to_string_lossy().into_owned())),
        (config::HA_STORAGE_DIR, Some(folder.storage().display().to_string())),
    ];
    for (key, default) in defaults {
        if !configuration.is_set(key) {
            configuration.set(
                key,
                default.with_context(|| format!("cannot determine a default for {key}: set it explicitly"))?,
                "default",
            )?;
        }
    }
    let origin = "`millrace yarn start`";
    configuration.set(config::DRIVER, config::YARN_DRIVER.to_owned(), origin)?;
    configuration.set(YARN_DIR, folder.path().display().to_string(), origin)?;
    let slots = roles::worker_options(&configuration)?.map_or(1, |workers| workers.slots_per_worker);
    configuration.set(config::SLOTS, slots.to_string(), origin)?;
    Ok(configuration)
}

/// Returns the admin token of the folder, which is made once.
fn admin_token(folder: &ClusterFolder) -> Result<String> {
    let path = folder.admin_token();
    if !path.try_exists()? {
        let mut random = [0_u8; 32];
        std::fs::File::open("/dev/urandom")?.read_exact(&mut random)?;
        folder.write(&path, &format!("mrt_{}", random.map(|byte| format!("{byte:02x}")).concat()))?;
    }
    Ok(std::fs::read_to_string(path)?.trim().to_owned())
}

/// Sets up mutual TLS, unless the options say something about it. Otherwise any application of the Hadoop cluster could
/// register as a TaskManager.
fn protect(configuration: &mut Configuration, folder: &ClusterFolder) -> Result<()> {
    if configuration.is_set(INTERNAL_TLS) {
        return Ok(());
    }
    let made = tempfile::tempdir()?;
    certs::issue_internal(&Certs { folder: made.path().to_owned(), host: Vec::new(), days: CERTIFICATE_DAYS })?;
    for name in ["tls.key", "tls.crt", "ca.crt"] {
        folder
            .write(&folder.private().join(name), &std::fs::read_to_string(made.path().join("internal").join(name))?)?;
    }
    configuration.set(INTERNAL_KEYSTORE, folder.private().display().to_string(), "the cluster's directory")?;
    configuration.set(INTERNAL_TLS, "true".to_owned(), "the cluster's directory")
}

async fn start(options: &YarnStart) -> Result<()> {
    let folder = ClusterFolder::at(&options.cluster.folder)?;
    let path = folder.path().display().to_string();
    let mut configuration = configure(options, &folder)?;
    let services = configuration.yarn_services()?;
    if folder.configuration().try_exists()? {
        let earlier = Cluster::open(&options.cluster)?;
        let file = folder.configuration();
        let unknown = || {
            format!("cannot determine whether the cluster is still running; if it is not, remove {}", file.display())
        };
        match earlier.service().await.with_context(unknown)? {
            Some(service) if service.has_ended() => earlier.services.remove().await?,
            Some(service) => {
                bail!("the cluster is already running as {}\nStop it with `millrace yarn stop {path}`.", service.id)
            }
            None => {}
        }
    }
    ensure!(
        services.get().await?.is_none(),
        "YARN has another service named {}: choose a different name with --name",
        services.name()
    );
    let makes_token = !configuration.is_set(ADMIN_TOKEN);
    let mut write = || -> Result<()> {
        folder.prepare(&std::env::current_exe()?)?;
        protect(&mut configuration, &folder)?;
        if makes_token {
            configuration.set(ADMIN_TOKEN, admin_token(&folder)?, "the cluster's directory")?;
        }
        Ok(folder.write(&folder.configuration(), &configuration.to_toml(&[]))?)
    };
    write().with_context(|| format!("cannot prepare the directory {path}"))?;
    services.create(&folder, &configuration.yarn_service()?).await?;
    let created = services.get().await?.context("the YARN service was removed during startup")?;
    folder.write(&folder.application(), &created.id).with_context(|| format!("cannot write to {path}"))?;
    let cluster = Cluster { folder, configuration, services };
    let (service, url) = wait_until_up(&cluster).await?;
    cluster.print(&options.cluster, Some(&service), Some(&url))?;
    if makes_token && !options.cluster.json {
        let (file, name) = (cluster.folder.admin_token(), cluster.services.name());
        println_stdout(&format!("To log in: MILLRACE_TOKEN=$(cat {}) millrace login {name} -m {url}", file.display()));
    }
    Ok(())
}

async fn wait_until_up(cluster: &Cluster) -> Result<(Service, String)> {
    /// After this many containers, the JobManager is taken to fail at each start.
    const CONTAINERS_MAX: usize = 3;
    let deadline = Instant::now() + START_TIMEOUT;
    let mut containers = std::collections::BTreeSet::new();
    loop {
        let service = cluster.service().await?.context("the YARN service was removed during startup")?;
        if let Some(url) = cluster.url(&service).await {
            return Ok((service, url));
        }
        containers
            .extend(service.component(JOB_MANAGER).into_iter().flat_map(|own| &own.containers).map(|c| c.id.clone()));
        let (id, path) = (&service.id, cluster.folder.path().display());
        let remedy = format!(
            "find the cause with `yarn logs -applicationId {id}`, and remove the service with `millrace yarn stop \
             {path}`"
        );
        ensure!(!service.has_ended(), "the service is {}: {remedy}", service.state);
        ensure!(containers.len() <= CONTAINERS_MAX, "the JobManager keeps failing: {remedy}");
        ensure!(Instant::now() < deadline, "the JobManager is not up after {} s: {remedy}", START_TIMEOUT.as_secs());
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn status(options: &YarnCluster) -> Result<()> {
    let cluster = Cluster::open(options)?;
    let service = cluster.service().await?;
    let url = match &service {
        Some(service) => cluster.url(service).await,
        None => None,
    };
    cluster.print(options, service.as_ref(), url.as_deref())
}

async fn stop(options: &YarnCluster) -> Result<()> {
    let cluster = Cluster::open(options)?;
    if cluster.service().await?.is_some() {
        cluster.services.remove().await?;
    }
    cluster.print(options, None, None)
}
