//! The arguments of `millrace cluster drain`.

use clap::Args;

use super::ClusterArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace cluster drain worker-3            move its tasks, and wait until it is empty
  millrace cluster drain worker-3 --undo     let it take tasks again

Each job moves once it has other slots, at a barrier: no record is replayed and no restart is counted. The TaskManager \
stays registered and empty until it is stopped.")]
pub(crate) struct Drain {
    /// The id of each TaskManager, or the beginning of it, such as its host's or pod's name.
    #[arg(required = true, value_name = "TASKMANAGER")]
    pub(crate) task_managers: Vec<String>,
    /// Let the TaskManagers take tasks again.
    #[arg(long)]
    pub(crate) undo: bool,
    /// How long to wait until they are empty; 0 does not wait. They go on draining afterwards.
    #[arg(long, default_value = "5min", value_name = "DURATION", value_parser = millrace_types::parse_duration_ms)]
    pub(crate) timeout: u64,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}
