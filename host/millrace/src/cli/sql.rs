//! The arguments of `millrace sql`.

use std::path::PathBuf;

use clap::Args;

use super::ClusterArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace sql -i tables.sql
  millrace sql -f report.sql --json
  millrace sql -f orders.sql -d -p 4 -D execution.checkpointing.interval=10s

If you select no cluster and none is running at 127.0.0.1:8081, the command starts a temporary cluster and stops it \
on exit.")]
pub(crate) struct Sql {
    /// Run this script as one job instead of opening the shell. Relative paths are resolved against the script's
    /// directory.
    #[arg(short = 'f', long)]
    pub(crate) file: Option<PathBuf>,
    /// Run the DDL and SET statements in this file first. Without --file, relative paths are resolved against this
    /// file's directory.
    #[arg(short = 'i', long, value_name = "FILE")]
    pub(crate) init: Option<PathBuf>,
    /// The parallelism of operators.
    #[arg(short = 'p', long)]
    pub(crate) parallelism: Option<u32>,
    /// Submit INSERT jobs without waiting for them to finish. Requires a running cluster.
    #[arg(short = 'd', long)]
    pub(crate) detached: bool,
    /// Set a job option, overriding SET statements; may be repeated.
    #[arg(short = 'D', value_name = "KEY=VALUE")]
    pub(crate) define: Vec<String>,
    /// When an INSERT resumes from saved state, discard the state of changed operators and start new operators with
    /// empty state.
    #[arg(long)]
    pub(crate) allow_non_restored_state: bool,
    /// Define a variable to substitute in SQL string literals; may be repeated.
    #[arg(long = "var", value_name = "NAME=VALUE")]
    pub(crate) variables: Vec<String>,
    /// A project, bundle or source file that provides user-defined functions for CREATE FUNCTION.
    #[arg(long, value_name = "PATH")]
    pub(crate) functions: Option<PathBuf>,
    /// Use a temporary local cluster, even if another cluster is selected or running.
    #[arg(long, conflicts_with = "detached")]
    pub(crate) local: bool,
    /// With --local: an origin that connectors may access, such as a schema registry; may be repeated.
    #[arg(long, value_name = "ORIGIN", requires = "local")]
    pub(crate) http_origin: Vec<String>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}
