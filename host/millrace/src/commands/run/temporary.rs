//! Runs source or a WASI program on a temporary cluster, if no other cluster is named or running.

use std::future::Future;
use std::path::Path;
use std::pin::pin;

use anyhow::{Result, bail, ensure};
use millrace_client::Client;
use millrace_client::api::{JobDetails, StopRequest};
use millrace_storage::Runtime;
use millrace_types::{JobStatus, MAX_PARALLELISM_PER_VERTEX};

use crate::cli::Run;
use crate::commands::build::local_runtimes;
use crate::commands::own_cluster::{OwnCluster, cluster_exists};
use crate::commands::stop;
use crate::commands::uploading::pack;
use crate::roles::stop_signal;
use crate::text;

/// The endpoints whose data is stored in the cluster.
const CLUSTER_ENDPOINTS: [&str; 3] = ["stream:", "table:", "files:"];

pub(super) async fn start_if_needed(options: &Run) -> Result<Option<OwnCluster>> {
    let runs_source = is_source(&options.bundle);
    let may_start = runs_source || options.program.from.is_some();
    if !may_start || cluster_exists(&options.cluster).await? {
        return Ok(None);
    }
    ensure!(
        !options.detached,
        "a detached job needs a cluster that outlives this command\n\
         Start one with `millrace standalone`, or select one with -m."
    );

    let (bundle, _) = pack(&options.bundle, &[])?;
    local_runtimes::prepare_for(&bundle)?;
    let slots = options.parallelism.unwrap_or_default().min(MAX_PARALLELISM_PER_VERTEX);
    let cluster = OwnCluster::start_for_command(slots, bundle.manifest.capabilities, &[], &[]).await?;

    let mut endpoints = options.program.from.iter().chain(&options.program.to);
    if endpoints.any(|endpoint| CLUSTER_ENDPOINTS.iter().any(|prefix| endpoint.starts_with(prefix))) {
        eprintln!(
            "Warning: no cluster is running, so this command has started one at {}\n\
             Its streams and tables are deleted when the command ends. To keep them, run `millrace standalone` first.",
            cluster.address
        );
    } else if runs_source {
        eprintln!("No cluster is running, so this command has started a temporary one at {}", cluster.address);
    }
    Ok(Some(cluster))
}

/// Returns whether a file is Python or JavaScript source, or a ZIP of it. The upload reports an unreadable file.
fn is_source(path: &Path) -> bool {
    if path.extension().is_some_and(|extension| extension == "zip") {
        return pack(path, &[]).is_ok_and(|(bundle, _)| !local_runtimes::thin_components(&bundle).is_empty());
    }
    Runtime::of_source_file(&path.to_string_lossy()).is_some()
}

/// Waits for the end of the job, and prints its log, which is about to be deleted. Ctrl-C stops the job cleanly, so that
/// its output so far is committed.
pub(super) async fn supervise(
    client: &Client,
    job: &str,
    following: impl Future<Output = Result<JobDetails>>,
) -> Result<JobDetails> {
    let mut following = pin!(following);
    let interrupted = stop_signal()?;

    tokio::select! {
        details = &mut following => {
            let details = details?;
            // The error of a failed job quotes stderr already.
            if details.state == JobStatus::Finished {
                print_log(client, job).await;
            }
            return Ok(details);
        }
        () = interrupted => eprintln!("Stopping the job. Press Ctrl-C again to discard its uncommitted output."),
    }

    let request = StopRequest::default();
    tokio::select! {
        stopped = async { tokio::try_join!(following, stop::stop(client, job, &request, true)) } => drop(stopped?),
        () = stop_signal()? => bail!("job {job} was interrupted"),
    }
    print_log(client, job).await;
    bail!("job {job} was interrupted, and has committed its output so far")
}

async fn print_log(client: &Client, job: &str) {
    let log = client.log(job, None, None).await.map(|answer| answer.log).unwrap_or_default();
    if !log.is_empty() {
        eprintln!("{}", text::lines(log.trim_end()));
    }
}
