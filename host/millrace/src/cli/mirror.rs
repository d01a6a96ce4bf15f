//! The arguments of `millrace mirror`.

use std::path::PathBuf;

use clap::Args;

use super::ClusterArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace mirror --from postgres://cdc@db/shop --to postgres://app@replica/shop -d
  millrace mirror --from postgres://cdc@db/shop --to 'iceberg+https://catalog.example.com?warehouse=lake' \\
      --source 'password=${secret:shop}' --sink 'catalog.token=${secret:catalog}' --sink s3.region=eu-west-1
  millrace mirror --from postgres://cdc@db/shop --to kafka://broker:9092/shop --table 'sales.*'

Rerun the same command to resume a stopped mirror. `millrace connectors` lists the options for --source and --sink. \
--verify, --print-sql and --remove connect from this machine, and read each secret NAME from the environment variable \
MILLRACE_SECRET_NAME.")]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct Mirror {
    /// The source database: postgres://USER@HOST:PORT/DATABASE.
    #[arg(long, value_name = "URL")]
    pub(crate) from: String,
    /// The destination: postgres://…, iceberg+https://HOST/PATH?warehouse=NAME&namespace=NAME, or
    /// kafka://HOST:PORT/PREFIX.
    #[arg(long, value_name = "URL")]
    pub(crate) to: String,
    /// The mirror's name, by which later commands find it even if a host has changed. Defaults to the name of the
    /// existing mirror between these databases, or a generated one.
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// Mirror only these tables: SCHEMA.TABLE or TABLE, with * as a wildcard; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) table: Vec<String>,
    /// Exclude these tables, in the same format as --table; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) exclude: Vec<String>,
    /// Exclude these columns: SCHEMA.TABLE.COLUMN or TABLE.COLUMN, with * as a wildcard; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) exclude_column: Vec<String>,
    /// Confirm that a stopped mirror should no longer apply this pattern of --exclude-column; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) include_column: Vec<String>,
    /// Confirm that a stopped mirror should also copy the tables that an earlier --table or --exclude left out.
    #[arg(long)]
    pub(crate) add_tables: bool,
    /// Set an option of the `postgres` source connector; may be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    pub(crate) source: Vec<String>,
    /// Set an option of the sink connector, such as s3.region=eu-west-1; may be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    pub(crate) sink: Vec<String>,
    /// Set a job option; may be repeated.
    #[arg(short = 'D', value_name = "KEY=VALUE")]
    pub(crate) define: Vec<String>,
    /// Return once the mirror has started, and leave it running on the cluster.
    #[arg(short = 'd', long, group = "action")]
    pub(crate) detached: bool,
    /// Take a new snapshot of all tables, and replace the existing rows in the destination.
    #[arg(long, conflicts_with_all = ["verify", "remove", "status", "stop"])]
    pub(crate) overwrite: bool,
    /// Take a new snapshot of these tables, which also resumes paused ones. Same format as --table; may be repeated.
    #[arg(long, value_name = "PATTERN", conflicts_with_all = ["overwrite", "verify", "remove", "status", "stop"])]
    pub(crate) resync: Vec<String>,
    /// Print the state of each table, the replication lag and the retained WAL. Exits with status 0 even if tables are
    /// paused or the job is restarting.
    #[arg(long, group = "action")]
    pub(crate) status: bool,
    /// Commit what the mirror has read, and stop it. Its replication slot stays.
    #[arg(long, group = "action")]
    pub(crate) stop: bool,
    /// Print the SQL script that prepares the source database, without running it.
    #[arg(long, group = "action")]
    pub(crate) print_sql: bool,
    /// Compare the source with the destination, and report the columns and rows that differ.
    #[arg(long, group = "action")]
    pub(crate) verify: bool,
    /// With --verify: the replication lag to allow before reporting a mismatch.
    #[arg(long, value_name = "TIME", requires = "verify")]
    pub(crate) wait: Option<String>,
    /// Remove the mirror permanently: stop its job, drop its replication slot and publication, and delete its
    /// checkpoints and savepoints. The data in the destination is kept.
    #[arg(long, group = "action")]
    pub(crate) remove: bool,
    /// Write the mirror's bundle to this file for use with `millrace apply`, without starting a job.
    #[arg(long, value_name = "FILE", group = "action")]
    pub(crate) bundle: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}
