//! The commands, one per file.

pub(crate) mod apply;
pub(crate) mod build;
pub(crate) mod cancel;
pub(crate) mod certs;
pub(crate) mod check;
pub(crate) mod checkpoints;
pub(crate) mod cluster;
pub(crate) mod config;
mod copying;
mod data_warnings;
pub(crate) mod deployments;
pub(crate) mod dev;
mod drain;
mod embedded;
pub(crate) mod failed;
mod failures;
pub(crate) mod files;
pub(crate) mod harness;
pub(crate) mod info;
pub(crate) mod list;
pub(crate) mod login;
pub(crate) mod logs;
pub(crate) mod manual;
#[cfg(feature = "postgres")]
pub(crate) mod mirror;
pub(crate) mod new;
mod offline;
mod own_cluster;
mod prompt;
pub(crate) mod replay;
pub(crate) mod run;
pub(crate) mod runtimes;
pub(crate) mod savepoint;
pub(crate) mod savepoints;
pub(crate) mod secret;
mod slow_start;
pub(crate) mod sql;
mod staging;
pub(crate) mod state;
pub(crate) mod stop;
pub(crate) mod tenant;
pub(crate) mod token;
mod toolchain;
pub(crate) mod top;
pub(crate) mod upgrade;
mod uploading;
mod usage;
pub(crate) mod yarn;

use std::future::Future;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use millrace_client::api::{JobSummary, OperationStatus};
use millrace_client::{Client, ClientError, ClientOptions};
use serde::Serialize;

use crate::cli::ClusterArgs;
use crate::clusters;
use crate::paths::make_absolute;
use crate::progress::{print_json_text, println_stdout};

/// Interval between queries for the result of an operation.
const POLL: Duration = Duration::from_millis(50);

/// Runs a client command on a new runtime.
pub(crate) fn block_on(command: impl Future<Output = Result<()>>) -> Result<()> {
    // Reading a checkpoint can keep more files open than macOS allows by default.
    millrace_os::process::raise_open_file_limit();

    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    runtime.context("cannot start")?.block_on(command)
}

fn client(cluster: &ClusterArgs) -> Result<Client> {
    clusters::client(cluster, &ClientOptions::default())
}

/// Polls an operation until its result is available.
async fn outcome<T>(ask: impl AsyncFn() -> Result<OperationStatus<T>, ClientError>) -> Result<T> {
    loop {
        if let Some(outcome) = ask().await?.operation {
            return Ok(outcome);
        }
        tokio::time::sleep(POLL).await;
    }
}

fn print_json(value: &impl Serialize) -> Result<()> {
    print_json_text(&serde_json::to_string_pretty(value)?);
    Ok(())
}

/// Prints what a command has done: a sentence, or a value for scripts.
fn print_done(cluster: &ClusterArgs, value: &impl Serialize, sentence: &str) -> Result<()> {
    if cluster.json {
        return print_json(value);
    }
    println_stdout(sentence);
    Ok(())
}

/// Returns a folder argument as an absolute path, because the cluster does not know the current folder.
fn absolute_folder(path: Option<&str>) -> Result<Option<String>> {
    let Some(path) = path else { return Ok(None) };
    let folder = std::env::current_dir().context("cannot determine the current directory")?;
    Ok(Some(make_absolute(path, &folder)))
}

/// Returns the only job whose id begins with this text, or that is running under this name.
async fn resolve_job(client: &Client, text: &str) -> Result<String> {
    let prefix = text.to_ascii_lowercase();
    let jobs = client.jobs().await?.jobs;
    let has_name = |job: &JobSummary| job.name == text && !job.state.is_terminal();
    let mut found = jobs.iter().filter(|job| job.jid.starts_with(&prefix) || has_name(job));
    match (found.next(), found.next()) {
        (Some(job), None) => Ok(job.jid.clone()),
        (Some(_), Some(_)) => {
            bail!(
                "more than one job matches \"{text}\"\n\
                 Use a longer prefix of its id. `millrace list -a` lists all jobs."
            )
        }
        (None, _) => bail!("there is no job \"{prefix}\": `millrace list -a` lists all jobs"),
    }
}
