//! The cluster that commands such as `millrace dev` and `millrace sql` start for themselves.

use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result};
use millrace_client::api::TenantGrants;
use millrace_client::{Client, ClientOptions};
use millrace_storage::{BundleLimits, Capabilities};

use super::build::{self, local_runtimes};
use super::uploading::pack;
use crate::cli::ClusterArgs;
use crate::clusters;
use crate::config::{BUNDLE_MAX, COMPILE_CACHE, COMPILE_PREPARE};

/// Slots cost little, and an application may give its operators a higher parallelism than the run's.
const SLOTS_MIN: u32 = 16;

/// How long a server at the default address may take to show that it is a cluster.
const PROBE_TIMEOUT_MS: u64 = 5_000;

/// A temporary cluster. Dropping this value stops the cluster and deletes its data.
pub(super) struct OwnCluster {
    process: Child,
    pub(super) address: String,
    _data: tempfile::TempDir,
}

impl OwnCluster {
    /// Starts the cluster, and grants a project what its manifest asks for, and further origins: the user wrote both.
    /// The project is a directory, a source file or a ZIP of sources.
    pub(super) async fn start(project: &Path, slots: u32, origins: &[String]) -> Result<Self> {
        let wanted = if project.is_file() {
            let (bundle, _) = pack(project, &[])?;
            local_runtimes::prepare_for(&bundle)?;
            bundle.manifest.capabilities
        } else {
            // A manifest that cannot be read is reported by the build.
            build::manifest(project).map(|manifest| manifest.capabilities).unwrap_or_default()
        };
        Self::spawn(slots, |_| {})?.grant(wanted, origins).await
    }

    /// Starts a cluster that survives Ctrl-C but not this thread. Each of `options` is `KEY=VALUE`.
    pub(super) async fn start_for_command(
        slots: u32,
        wanted: Capabilities,
        origins: &[String],
        options: &[&str],
    ) -> Result<Self> {
        let own = Self::spawn(slots, |command| {
            command.process_group(0).arg("--end-with").arg(std::process::id().to_string());
            command.args(options.iter().flat_map(|option| ["-D", option]));
        })?;
        own.grant(wanted, origins).await
    }

    async fn grant(self, wanted: Capabilities, origins: &[String]) -> Result<Self> {
        let http =
            wanted.http.iter().flat_map(|host| ["http", "https"].map(|scheme| format!("private:{scheme}://{host}")));
        let http = http.chain(origins.iter().map(|origin| format!("private:{origin}")));
        let grants = TenantGrants { http: http.collect(), env: wanted.env, ..TenantGrants::default() };
        Client::new(&self.address, &ClientOptions::default())?.set_grants("default", &grants).await?;
        Ok(self)
    }

    fn spawn(slots: u32, adapt: impl FnOnce(&mut Command)) -> Result<Self> {
        let data = tempfile::tempdir()?;
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["standalone", "--listen", "127.0.0.1:0", "--data-dir"]).arg(data.path());
        command.arg("--slots").arg(slots.max(SLOTS_MIN).to_string());
        command
            .arg("-D")
            .arg(format!("execution.checkpointing.savepoint-dir={}", data.path().join("savepoints").display()));

        // There is no operator whom the user could ask for a higher limit.
        command.arg("-D").arg(format!("{BUNDLE_MAX}={}", BundleLimits::highest().bundle_bytes_max));

        // The cluster is short-lived, so it compiles only what it runs, and keeps that code for the user's next command.
        command.arg("-D").arg(format!("{COMPILE_PREPARE}=false"));
        if let Some(user_cache) = crate::paths::cache("compiled") {
            command.arg("-D").arg(format!("{COMPILE_CACHE}={}", user_cache.display()));
        }

        adapt(&mut command);
        let process = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let mut own = Self { process, address: String::new(), _data: data };
        let output = own.process.stdout.take().context("the cluster has no output")?;
        let mut line = String::new();
        BufReader::new(output).read_line(&mut line)?;
        let address = line.split_whitespace().find(|word| word.starts_with("http"));
        address
            .context("the cluster did not start: run `millrace standalone` to see why")?
            .clone_into(&mut own.address);
        Ok(own)
    }
}

impl Drop for OwnCluster {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Returns whether a cluster is named, or runs at the default address. Flink and schema registries use that port too.
pub(super) async fn cluster_exists(cluster: &ClusterArgs) -> Result<bool> {
    if clusters::is_named(cluster)? {
        return Ok(true);
    }
    let once = ClientOptions { request_timeout_ms: PROBE_TIMEOUT_MS, retry_timeout_ms: 0, ..ClientOptions::default() };
    let refusal = clusters::client(cluster, &once)?.session().await.err();
    Ok(refusal.is_none_or(|error| [401, 403, 503].into_iter().any(|status| error.is_status(status))))
}
