//! The arguments of `millrace apply`.

use std::path::PathBuf;

use clap::Args;

use super::ClusterArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace apply -f jobs.toml --dry-run
  millrace apply -f jobs.toml

Example jobs.toml:
  owner = \"payments\"
  [jobs.counts]
  bundle = \"wordcount.mrb\"
  args = [\"/data/in\", \"/data/out\"]
  parallelism = 2
  options = { \"execution.checkpointing.interval\" = \"10 s\" }

Jobs of the same owner that are no longer in the file are stopped with a savepoint.
Exit status: 0 if the cluster matches the file, 1 after an error, 3 if --check finds a difference.")]
pub(crate) struct Apply {
    /// The jobs file. Relative paths in the file are resolved against its directory.
    #[arg(short = 'f', long, value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// Show the planned changes without applying them.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Like --dry-run, but exit with status 3 if the cluster differs from the file.
    #[arg(long)]
    pub(crate) check: bool,
    /// Use the cluster's current Python or JavaScript runtime even if the source is unchanged.
    #[arg(long, conflicts_with_all = ["dry_run", "check"])]
    pub(crate) rebind: bool,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}
