//! The arguments of `millrace upgrade`.

use std::path::PathBuf;

use clap::Args;

use super::ClusterArgs;

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace upgrade 5d1c0c3b target/bundles/wordcount.mrb

The code is replaced at a barrier, without a restart, if the new graph differs in code and names alone; else the job is \
stopped with a savepoint and the new bundle resumes from it. If that reaches no checkpoint, the old code goes on as a \
new job. Code whose operators or types do not fit the stored state is refused, and the job continues. \
Arguments and options of the running job are reused, unless they are overridden.")]
pub(crate) struct Upgrade {
    /// The job's id, or its first characters if these are unique.
    pub(crate) job: String,
    /// The new bundle, or a single Wasm component.
    pub(crate) bundle: PathBuf,
    /// New parallelism of operators that do not set their own.
    #[arg(short = 'p', long)]
    pub(crate) parallelism: Option<u32>,
    /// If a restart is necessary: the directory for the savepoint's folder; by default
    /// execution.checkpointing.savepoint-dir.
    #[arg(long, value_name = "DIR")]
    pub(crate) savepoint_path: Option<String>,
    /// If a restart is necessary: skip state of operators that the new application does not have.
    #[arg(short = 'n', long)]
    pub(crate) allow_non_restored_state: bool,
    /// For a job that keeps failing, or has failed: end it, and start a new job from its last checkpoint.
    #[arg(long)]
    pub(crate) from_checkpoint: bool,
    /// With --from-checkpoint: set an option of the new job; may be repeated.
    #[arg(short = 'D', value_name = "KEY=VALUE", requires = "from_checkpoint")]
    pub(crate) define: Vec<String>,
    /// If a restart is necessary: the time in which the new job has to complete a checkpoint; 5 min by default.
    #[arg(long, value_name = "DURATION", value_parser = millrace_types::parse_duration_ms)]
    pub(crate) timeout: Option<u64>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
    /// New arguments of the application, after `--`.
    #[arg(last = true)]
    pub(crate) args: Vec<String>,
}
