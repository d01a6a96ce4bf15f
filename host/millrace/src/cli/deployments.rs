//! The arguments of `millrace deploy` and `millrace deployments`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use millrace_client::api::DeploymentName;

use super::ClusterArgs;
use super::program::ProgramArgs;
use super::variables::VariableArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace deploy totals app.py --env CURRENCY=EUR
  millrace deploy counts count.wasm --from stream:orders --key user --to stream:counts

The command line describes the whole version: no argument, variable or option is inherited from the previous one. \
Repeating a deployment changes nothing.")]
pub(crate) struct Deploy {
    /// Return as soon as the version is accepted.
    #[arg(short = 'd', long)]
    pub(crate) detached: bool,
    /// Raise this number to discard the job's state and start again.
    #[arg(long, value_name = "N")]
    pub(crate) generation: Option<u32>,
    /// The savepoint from which a new job or generation starts.
    #[arg(long, value_name = "PATH")]
    pub(crate) start_from: Option<String>,
    /// Drop the state of operators that are no longer in the application.
    #[arg(short = 'n', long)]
    pub(crate) allow_non_restored_state: bool,
    /// Roll back unless a restarted job completes a checkpoint within this time. Defaults to 5 min.
    #[arg(long, value_name = "DURATION")]
    pub(crate) timeout: Option<String>,
    /// Delete the uploads and savepoints of versions that have left the history.
    #[arg(long)]
    pub(crate) cleanup: bool,
    /// Restart an unchanged job if one of its secrets has a new value.
    #[arg(long)]
    pub(crate) refresh_secrets: bool,
    #[command(flatten)]
    pub(crate) version: VersionArgs,
}

#[derive(Debug, Args)]
pub(crate) struct Deployments {
    #[command(subcommand)]
    pub(crate) action: DeploymentsAction,
}

/// Actions on named jobs.
#[derive(Debug, Subcommand)]
pub(crate) enum DeploymentsAction {
    /// List the named jobs, including those of `millrace apply`.
    List {
        /// List those of all tenants. Only an admin can do this.
        #[arg(long)]
        all_tenants: bool,
        /// Only list those that are failing or have warnings.
        #[arg(long)]
        unhealthy: bool,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Show a named job's status and versions.
    Describe(NamedJob),
    /// Print a named job's recent log and failures, across its versions.
    Logs(NamedJob),
    /// Run code on sample records and print its output, without deploying it.
    #[command(after_help = "Example:\n  millrace deployments test totals app.py --input orders.jsonl")]
    Test {
        /// A file with one record per line. If the job has several sources, repeat this as SOURCE=FILE.
        #[arg(long, value_name = "FILE", required = true)]
        input: Vec<String>,
        /// A file with one response per line for the code's lookups, such as {"status": 200, "body": "yes"}. If it has
        /// several lookups, repeat this as LOOKUP=FILE.
        #[arg(long, value_name = "FILE")]
        answers: Vec<String>,
        #[command(flatten)]
        version: VersionArgs,
    },
    /// Show how a new version's output would differ from the running version's, on recent records.
    Preview(VersionArgs),
    /// Return to an earlier version, keeping the current state.
    Rollback {
        #[command(flatten)]
        job: NamedJob,
        /// The version's number. Defaults to the version that ran before the current one.
        #[arg(value_name = "VERSION")]
        number: Option<u32>,
        /// Drop the state of operators that the earlier version does not have.
        #[arg(short = 'n', long)]
        allow_non_restored_state: bool,
    },
    /// Stop a named job with a savepoint, until it is resumed.
    Pause(NamedJob),
    /// Start a paused, stopped or failed job again from its state.
    Resume(NamedJob),
    /// Stop a named job with a savepoint, and delete its name and history.
    Remove(NamedJob),
}

/// Selects a named job.
#[derive(Debug, Args)]
pub(crate) struct NamedJob {
    /// The job's name.
    name: String,
    /// For a job of `millrace apply`: the owner in its jobs file.
    #[arg(long)]
    owner: Option<String>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

impl NamedJob {
    pub(crate) fn name(&self) -> DeploymentName {
        DeploymentName { name: self.name.clone(), owner: self.owner.clone() }
    }
}

/// Describes a version of a named job.
#[derive(Debug, Args)]
pub(crate) struct VersionArgs {
    #[command(flatten)]
    pub(crate) job: NamedJob,
    /// The bundle, Python or JavaScript source (one file or a ZIP), a SQL script, a single Wasm component, or a WASI program.
    pub(crate) code: PathBuf,
    /// The parallelism of operators that do not set their own.
    #[arg(short = 'p', long)]
    pub(crate) parallelism: Option<u32>,
    /// Set a job option; may be repeated.
    #[arg(short = 'D', value_name = "KEY=VALUE")]
    pub(crate) define: Vec<String>,
    /// Use the cluster's current Python or JavaScript runtime even if the source is unchanged.
    #[arg(long)]
    pub(crate) rebind: bool,
    #[command(flatten)]
    pub(crate) variables: VariableArgs,
    /// The application's arguments, after `--`.
    #[arg(last = true)]
    pub(crate) args: Vec<String>,
    #[command(flatten)]
    pub(crate) program: ProgramArgs,
}
