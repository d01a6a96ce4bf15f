//! The arguments of `millrace top`.

use clap::Args;

use super::ClusterArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace top                       monitor the default cluster
  millrace top 5d1c0c3b              start with this job selected
  millrace top --once                print once and exit")]
pub(crate) struct Top {
    /// The job to select, by id or unique prefix. Defaults to the newest running job.
    pub(crate) job: Option<String>,
    /// Print the current state and exit. This is the default without a terminal.
    #[arg(long)]
    pub(crate) once: bool,
    /// Also show jobs that have ended.
    #[arg(short = 'a', long)]
    pub(crate) all: bool,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}
