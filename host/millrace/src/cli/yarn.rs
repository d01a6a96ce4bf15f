//! The arguments of `millrace yarn`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace yarn start /shared/orders --resourcemanager http://rm.example:8088 -D file.roots=/shared/data
  millrace yarn status /shared/orders
  millrace yarn stop /shared/orders")]
pub(crate) struct Yarn {
    #[command(subcommand)]
    pub(crate) action: YarnAction,
}

#[derive(Debug, Subcommand)]
pub(crate) enum YarnAction {
    /// Start a cluster as a YARN service and wait until it is ready. Jobs from its previous run resume.
    Start(YarnStart),
    /// Show the service, its address and its containers.
    Status(YarnCluster),
    /// Stop the service and all its containers. Jobs and checkpoints are kept in the cluster's directory.
    Stop(YarnCluster),
    /// Run the JobManager in this container.
    #[command(name = "jobmanager", hide = true)]
    JobManager(YarnCluster),
    /// Run a TaskManager in this container.
    #[command(name = "taskmanager", hide = true)]
    TaskManager(YarnCluster),
}

#[derive(Debug, Args)]
pub(crate) struct YarnCluster {
    /// The cluster's shared directory, which must have the same path on every node.
    #[arg(value_name = "DIR")]
    pub(crate) folder: PathBuf,
    /// Print the output as JSON.
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct YarnStart {
    #[command(flatten)]
    pub(crate) cluster: YarnCluster,
    /// The web address of the YARN ResourceManager, or a comma-separated list of addresses.
    #[arg(long, value_name = "URL")]
    pub(crate) resourcemanager: Option<String>,
    /// The YARN service name. Defaults to the name of the cluster's directory.
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// A TOML configuration file for all of the cluster's processes.
    #[arg(long, value_name = "FILE", env = "MILLRACE_CONFIG")]
    pub(crate) config: Option<PathBuf>,
    /// Set an option, overriding the configuration file and environment variables; may be repeated.
    #[arg(short = 'D', value_name = "KEY=VALUE")]
    pub(crate) define: Vec<String>,
}
