//! The arguments of `millrace cluster`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::ClusterArgs;
use super::drain::Drain;

#[derive(Debug, Args)]
pub(crate) struct Cluster {
    #[command(subcommand)]
    pub(crate) action: ClusterAction,
}

/// Actions on the group of JobManagers.
#[derive(Debug, Subcommand)]
pub(crate) enum ClusterAction {
    /// Show the members of the JobManager group, the leader, and each follower's replication lag.
    #[command(after_help = "Example:\n  millrace cluster status -m jm-1:8081,jm-2:8081,jm-3:8081")]
    Status {
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Add a JobManager to the group. First start it with --join and an id that the group has never used.
    #[command(after_help = "Example:
  millrace jobmanager --id 2 --join --rpc 10.0.0.2:6123 --listen 10.0.0.2:8081 ...     on the new machine
  millrace cluster add 2 10.0.0.2:6123:8081")]
    Add(MemberArgs),
    /// Remove a JobManager from the group, even if it is down.
    Remove {
        /// The member's id. It can never be used again.
        id: u64,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Change the address of a JobManager in the group.
    Readdress(MemberArgs),
    /// Move all tasks off TaskManagers, without replaying records or using up restart attempts.
    Drain(Drain),
    /// Back up the cluster's metadata to a file while jobs keep running. Bundles, checkpoints and streams are not
    /// included.
    #[command(after_help = "Example:\n  millrace cluster backup millrace.backup")]
    Backup {
        /// The backup file to write. Keep it private: it contains job arguments and encrypted secrets.
        file: PathBuf,
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Restore a metadata backup into a data directory, as a new single-member group. Stop all JobManagers first.
    #[command(after_help = "Example:
  millrace cluster restore millrace.backup --data-dir jm-1

Then start this JobManager with the cluster's storage, and the others with empty data directories.")]
    Restore {
        /// A file from `millrace cluster backup`, or a copy of a member's metadata.redb.
        file: PathBuf,
        /// The JobManager's data directory.
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
        /// The id that the JobManager will be started with.
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
        id: u64,
    },
    /// Recover from the loss of a majority by turning a surviving JobManager into a new single-member group. Stop all
    /// JobManagers first.
    #[command(after_help = "Example:
  millrace cluster recover --data-dir jm-2

Then start this JobManager as before, and the others with empty data directories.")]
    Recover {
        /// The surviving member's data directory.
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
    },
}

/// A member and its address.
#[derive(Debug, Args)]
pub(crate) struct MemberArgs {
    /// The member's id.
    pub(crate) id: u64,
    /// The address at which other members, TaskManagers and clients reach the member; the default REST port is 8081.
    #[arg(value_name = "HOST:RPC_PORT[:REST_PORT]")]
    pub(crate) address: String,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}
