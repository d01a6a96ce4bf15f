//! Builds the options of each subsystem from the configuration.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Error, Result, bail};
use millrace_connector_api::{AccessPolicy, Endpoints, FileRoots, Secrets};
use millrace_jobmanager::{JobManagerOptions, inline_bytes, state_backend};
use millrace_rest::RestOptions;
use millrace_storage::{
    BlobStore, BundleLimits, LocalCopies, S3Options, S3Roots, StorageAccess, StorageLocation, digest_of,
};
use millrace_taskmanager::TaskManagerOptions;
use millrace_types::{CrashAt, CrashPoint, CrashPoints, TaskManagerId};

use crate::cli::AccessPolicyArgs;
use crate::config::{self, Configuration};
use crate::roles::machine::{address, cores, named_job_slots, slots};
use crate::roles::{PROCESS_LOG, members, native, reserved};

/// Returns the folders named by `--file-root` and the configuration, if any.
fn named_roots(configuration: &Configuration, flags: &[PathBuf]) -> Result<Option<FileRoots>> {
    let (folders, s3) = config::split_roots(configuration.text(config::FILE_ROOTS));
    let mut folders: Vec<PathBuf> = folders.iter().map(PathBuf::from).collect();
    folders.extend_from_slice(flags);
    if folders.is_empty() && s3.is_empty() {
        return Ok(None);
    }
    FileRoots::only(&folders).context("--file-root").map(Some)
}

/// Returns the resources that connectors may access, from flags and configuration. `otherwise` has the defaults.
pub(crate) fn policy(
    configuration: &Configuration,
    flags: &AccessPolicyArgs,
    otherwise: AccessPolicy,
) -> Result<AccessPolicy> {
    let listed = |option: &'static str| {
        let texts = configuration.text(option).split(',').map(str::trim).filter(|text| !text.is_empty());
        texts.map(str::to_owned).collect::<Vec<_>>()
    };
    let origins = [listed(config::HTTP_ORIGINS), flags.http_origin.clone()].concat();
    let brokers = [listed(config::KAFKA_BROKERS), flags.kafka_broker.clone()].concat();
    let secrets = Some(configuration.text(config::SECRETS_DIR)).filter(|folder| !folder.is_empty());
    let files = named_roots(configuration, &flags.file_root)?.unwrap_or(otherwise.files);
    Endpoints::none().naming(&origins).context("--http-origin")?;
    let brokers = brokers.iter().map(|broker| format!("kafka://{broker}"));
    Ok(AccessPolicy {
        files: reserved::exclude(configuration, &files)?,
        endpoints: otherwise.endpoints.naming(origins.into_iter().chain(brokers)).context("--kafka-broker")?,
        secrets: Secrets::new(secrets.map(PathBuf::from)),
        ..AccessPolicy::none()
    })
}

/// Returns the folder for the process's data.
pub(crate) fn data_dir(configuration: &mut Configuration, flag: Option<&Path>) -> Result<PathBuf> {
    if let Some(folder) = flag {
        configuration.set(config::DATA_DIR, folder.to_string_lossy().into_owned(), "--data-dir")?;
    }
    std::path::absolute(configuration.text(config::DATA_DIR)).context(config::DATA_DIR)
}

pub(crate) fn rest_options(configuration: &Configuration) -> Result<RestOptions> {
    let listen = address(configuration, config::REST_ADDRESS, config::REST_PORT);
    let tls = configuration.rest_tls()?;
    if !tls.knows_members() && members::is_in_group(configuration)? {
        bail!(
            "JobManagers need a trusted CA to forward HTTPS requests to their leader: set \
             security.ssl.rest.truststore to the CA that issued their certificates"
        );
    }
    Ok(RestOptions {
        authentication: configuration.asks_for_tokens(&listen)?,
        postgres_listen: configuration.postgres_listen(&listen, tls.is_enabled())?,
        audit: configuration.audit_log()?,
        path_prefix: path_prefix(configuration.text(config::REST_PREFIX))?,
        oidc: configuration.oidc()?,
        tls,
        listen,
        allowed_origins: config::origins(configuration.text(config::REST_ORIGINS))?,
        stream_origins: config::origins(configuration.text(config::STREAM_ORIGINS))?,
        upload_bytes_max: configuration.bytes(config::BUNDLE_MAX)?,
        scratch: std::path::absolute(configuration.text(config::DATA_DIR)).context(config::DATA_DIR)?,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        configuration: configuration.all_shown(),
        process_log: PROCESS_LOG.clone(),
        submissions: true,
    })
}

/// Returns the prefix with a slash before it and none after it.
fn path_prefix(stated: &str) -> Result<String> {
    let names = stated.split('/').filter(|name| !name.is_empty());
    if !names.clone().all(|name| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte))) {
        bail!("{} must be a path of letters, digits and -_.~, such as /millrace", config::REST_PREFIX);
    }
    Ok(names.flat_map(|name| ["/", name]).collect())
}

/// Arms the requested crash point. Fails if this role never passes that point.
pub(crate) fn crash_points(at: Option<CrashAt>, passed: &[CrashPoint]) -> Result<CrashPoints> {
    let Some(at) = at else { return Ok(CrashPoints::default()) };
    anyhow::ensure!(passed.contains(&at.point), "--crash-at {at}: this process never passes that point");
    Ok(CrashPoints::armed(at, die))
}

/// Logs prominently that this process is going to kill itself.
pub(crate) fn announce_crash(at: Option<CrashAt>) {
    if let Some(at) = at {
        tracing::error!(%at, "THIS PROCESS IS GOING TO KILL ITSELF, as requested by --crash-at (for tests only)");
    }
}

/// Kills the process as a power cut would: without flushing data or notifying anyone.
fn die() {
    // If the process cannot kill itself, it aborts.
    let _ = rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::KILL);
    std::process::abort();
}

/// Opens local folders and S3 as configured, with scratch files in a folder.
pub(crate) fn storage(configuration: &Configuration, scratch: PathBuf) -> Result<StorageAccess> {
    let stated = |key| Some(configuration.text(key).to_owned()).filter(|text| !text.is_empty());
    let s3 = S3Options {
        endpoint: configuration.url(config::S3_ENDPOINT)?,
        region: stated(config::S3_REGION),
        access_key: stated(config::S3_ACCESS_KEY),
        secret_key: stated(config::S3_SECRET_KEY),
        path_style: configuration.flag(config::S3_PATH_STYLE)?.unwrap_or_default(),
        retry_timeout: Some(Duration::from_millis(configuration.duration_ms(config::S3_RETRY_TIMEOUT)?)),
    };
    if s3.access_key.is_some() != s3.secret_key.is_some() {
        bail!("{} and {} must be set together or not at all", config::S3_ACCESS_KEY, config::S3_SECRET_KEY);
    }
    Ok(StorageAccess::new(s3, scratch))
}

/// Returns the store for bundles. If `high-availability.storageDir` is set, moves this process's local bundles there,
/// so that all members of the group can read them.
pub(crate) async fn blobs(
    configuration: &Configuration,
    data_dir: &Path,
    storage: &StorageAccess,
) -> Result<BlobStore> {
    let own = StorageLocation::Local(data_dir.join("blobs"));
    let Some(shared) = configuration.location(config::HA_STORAGE_DIR)? else { return Ok(storage.blobs(&own)?) };
    let location = shared.join("blob");
    if let (StorageLocation::Local(root), StorageLocation::Local(landmark)) = (&shared, &location) {
        storage.guard_mount(root, landmark);
    }

    let blobs = storage.blobs(&location)?;
    if data_dir.join("blobs").try_exists()? {
        let moved = blobs.take_over(&storage.blobs(&own)?).await?;
        if moved > 0 {
            tracing::info!(moved, to = %shared, "bundles and components were moved to the storage that all members share");
        }
    }
    Ok(blobs)
}

/// Returns the S3 locations in `file.roots`, where clients may read and write state. If access to local files is
/// unrestricted, so is access to S3.
fn s3_roots(configuration: &Configuration, roots: &FileRoots) -> Result<S3Roots> {
    let named = config::split_roots(configuration.text(config::FILE_ROOTS)).1;
    let named: Result<Vec<_>> =
        named.iter().map(|text| StorageLocation::parse(text).context(config::FILE_ROOTS)).collect();
    Ok(if roots.is_unrestricted() { S3Roots::Unrestricted } else { S3Roots::Only(named?) })
}

/// Returns where the tenants' streams, savepoints and own folders lie.
fn tenants_dir(shared: Option<&StorageLocation>, data_dir: &Path) -> Result<StorageLocation> {
    let own = data_dir.join(reserved::TENANTS);
    let Some(shared) = shared.map(|shared| shared.join(reserved::TENANTS)) else {
        return Ok(StorageLocation::Local(own));
    };
    // The streams would look empty, and their numbers would be used again.
    let is_same =
        matches!(&shared, StorageLocation::Local(path) if path.canonicalize().ok() == own.canonicalize().ok());
    if !is_same && own.try_exists()? {
        bail!(
            "tenant data is stored in {}, but {} is now set: move that directory to {shared}",
            own.display(),
            config::HA_STORAGE_DIR
        );
    }
    Ok(shared)
}

/// Returns the options of a JobManager whose data is below `data_dir`, without its keys for secrets.
pub(crate) fn job_manager_options(
    configuration: &Configuration,
    data_dir: &Path,
    storage: StorageAccess,
    policy: AccessPolicy,
) -> Result<JobManagerOptions> {
    let shared = configuration.location(config::HA_STORAGE_DIR)?;
    let private_checkpoint_dir = StorageLocation::Local(data_dir.join("checkpoints"));
    let mut options = JobManagerOptions {
        admin_token: configuration.admin_token()?,
        tenants_dir: tenants_dir(shared.as_ref(), data_dir)?,
        tls: configuration.peer_tls()?,
        default_parallelism: configuration.count(config::PARALLELISM)?,
        restart: configuration.restart()?,
        scheduler: configuration.scheduler()?,
        checkpoints: configuration.checkpoints()?,
        storage,
        checkpoint_dir: match configuration.location(config::CHECKPOINT_DIR)? {
            Some(stated) => stated,
            None => shared.map_or_else(|| private_checkpoint_dir.clone(), |shared| shared.join("checkpoints")),
        },
        private_checkpoint_dir: Some(private_checkpoint_dir),
        savepoint_dir: configuration.location(config::SAVEPOINT_DIR)?,
        inline_bytes_max: inline_bytes(configuration.text(config::INLINE_MAX)).map_err(Error::msg)?,
        state_backend: state_backend(configuration.text(config::STATE_BACKEND)).map_err(Error::msg)?,
        s3_roots: s3_roots(configuration, &policy.files)?,
        policy,
        bundle_limits: BundleLimits::for_upload_size(configuration.bytes(config::BUNDLE_MAX)?),
        ..JobManagerOptions::default()
    };
    configuration.apply(JobManagerOptions::SETTINGS, &mut options)?;
    options.resources.heartbeat_timeout_ms = configuration.duration_ms(config::HEARTBEAT_TIMEOUT)?;
    options.resources.workers = native::worker_options(configuration)?;
    Ok(options)
}

pub(crate) fn heartbeat_interval(configuration: &Configuration) -> Result<Duration> {
    Ok(Duration::from_millis(configuration.duration_ms(config::HEARTBEAT_INTERVAL)?))
}

/// Returns where a TaskManager keeps local copies of state. No other process uses `data_dir`.
fn local_copies(configuration: &Configuration, data_dir: &Path) -> Result<LocalCopies> {
    let stated = config::split_folders(configuration.text(config::LOCAL_DIRS));
    // Several processes may share these folders. Each has its own part, named after its data folder.
    let own = digest_of(data_dir.to_string_lossy().as_bytes()).to_string();
    let own = own.get(..16).unwrap_or(&own).to_owned();
    let mut folders = Vec::new();
    for text in stated {
        folders.push(std::path::absolute(text).context(config::LOCAL_DIRS)?.join(format!("millrace-{own}")));
    }
    if folders.is_empty() {
        folders.push(data_dir.join("local-state"));
    }
    LocalCopies::new(folders, configuration.bytes(config::LOCAL_MAX)?).context(config::LOCAL_DIRS)
}

/// Returns the options of a TaskManager whose data is below `data_dir`.
pub(crate) fn task_manager_options(
    configuration: &Configuration,
    id: TaskManagerId,
    data_dir: PathBuf,
    policy: AccessPolicy,
) -> Result<TaskManagerOptions> {
    let slots = slots(configuration)?;
    let local_state = local_copies(configuration, &data_dir)?;
    let storage = storage(configuration, data_dir.clone())?;
    let mut options = TaskManagerOptions::new(id, slots, data_dir);
    configuration.apply(TaskManagerOptions::SETTINGS, &mut options)?;
    options.named_job_slots = named_job_slots(configuration)?;
    options.local_state = Some(local_state);
    options.process_log = PROCESS_LOG.clone();
    options.storage = storage;
    options.cores = cores();
    options.policy = policy;
    let buffers = configuration.bytes(config::NETWORK_MEMORY)?;
    options.buffer_bytes =
        u32::try_from(buffers).with_context(|| format!("{} is too large", config::NETWORK_MEMORY))?;
    options.heartbeat_interval = heartbeat_interval(configuration)?;
    Ok(options)
}
