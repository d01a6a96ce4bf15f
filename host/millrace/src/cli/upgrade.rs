//! The arguments of `millrace upgrade`.

use std::path::PathBuf;

use clap::Args;

use super::ClusterArgs;
use super::program::ProgramArgs;
use super::variables::VariableArgs;

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  millrace upgrade 5d1c0c3b target/bundles/wordcount.mrb

If only code and names have changed in the job graph, the code is replaced at a checkpoint barrier, without a \
restart. Otherwise, the job is stopped with a savepoint and the new bundle resumes from it. If the new job fails to \
complete a checkpoint, the upgrade is rolled back and the old code resumes as a new job. A bundle whose operators or \
types are incompatible with the stored state is rejected, and the job keeps running. Arguments and options of the \
running job are reused, unless they are overridden. Any --env replaces all of the job's variables.")]
pub(crate) struct Upgrade {
    /// The job id, or a unique prefix of it.
    pub(crate) job: String,
    /// The new bundle, Python or JavaScript source, a single Wasm component, or a WASI program.
    pub(crate) bundle: PathBuf,
    /// New parallelism of operators that do not set their own.
    #[arg(short = 'p', long)]
    pub(crate) parallelism: Option<u32>,
    /// The directory to create the savepoint in, if the upgrade needs a restart. Defaults to
    /// execution.checkpointing.savepoint-dir.
    #[arg(long, value_name = "DIR")]
    pub(crate) savepoint_path: Option<String>,
    /// If the upgrade needs a restart, skip saved state that belongs to operators that are no longer in the
    /// application.
    #[arg(short = 'n', long)]
    pub(crate) allow_non_restored_state: bool,
    /// Replace the job with a new one restored from its latest checkpoint. Use this if the job keeps failing or has
    /// failed.
    #[arg(long)]
    pub(crate) from_checkpoint: bool,
    /// With --from-checkpoint: set an option of the new job; may be repeated.
    #[arg(short = 'D', value_name = "KEY=VALUE", requires = "from_checkpoint")]
    pub(crate) define: Vec<String>,
    /// If the upgrade needs a restart, roll back unless the new job completes a checkpoint within this time. Defaults
    /// to 5 min.
    #[arg(long, value_name = "DURATION", value_parser = millrace_types::parse_duration_ms)]
    pub(crate) timeout: Option<u64>,
    /// Use the cluster's current Python or JavaScript runtime even if the source is unchanged.
    #[arg(long)]
    pub(crate) rebind: bool,
    #[command(flatten)]
    pub(crate) variables: VariableArgs,
    /// Remove all of the job's environment variables.
    #[arg(long, conflicts_with = "env")]
    pub(crate) clear_env: bool,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
    /// New arguments of the application, after `--`.
    #[arg(last = true)]
    pub(crate) args: Vec<String>,
    #[command(flatten)]
    pub(crate) program: ProgramArgs,
}
