//! The arguments of `millrace cluster drain`.

use clap::Args;

use super::ClusterArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace cluster drain worker-3            move its tasks, and wait until it is empty
  millrace cluster drain worker-3 --undo     schedule tasks on it again

Each job moves at a checkpoint barrier once other slots are available. No records are replayed, and the move does \
not count as a restart. The TaskManager stays registered and empty until it is stopped.")]
pub(crate) struct Drain {
    /// The TaskManagers to drain, by id or by a prefix of the id such as the host or pod name.
    #[arg(required = true, value_name = "TASKMANAGER")]
    pub(crate) task_managers: Vec<String>,
    /// Stop draining, and allow tasks to be scheduled on the TaskManagers again.
    #[arg(long)]
    pub(crate) undo: bool,
    /// How long to wait for all tasks to move; 0 returns immediately. Draining continues after the timeout.
    #[arg(long, default_value = "5min", value_name = "DURATION", value_parser = millrace_types::parse_duration_ms)]
    pub(crate) timeout: u64,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}
