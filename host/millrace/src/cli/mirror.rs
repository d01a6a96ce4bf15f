//! The arguments of `millrace mirror`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::ClusterArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace mirror create shop --from postgres://cdc@db/shop --to postgres://app@replica/shop
  millrace mirror describe shop
  millrace mirror alter shop --exclude-column users.password")]
pub(crate) struct Mirror {
    #[command(subcommand)]
    pub(crate) action: MirrorAction,
}

/// Actions on mirrors.
#[derive(Debug, Subcommand)]
pub(crate) enum MirrorAction {
    /// Start a mirror, and store its settings on the cluster.
    Create(Box<CreateMirror>),
    /// List the mirrors.
    List {
        #[command(flatten)]
        cluster: ClusterArgs,
    },
    /// Show a mirror's settings, the state of each table, the replication lag and the retained WAL.
    Describe(NamedMirror),
    /// Print a mirror's recent log and failures.
    Logs(NamedMirror),
    /// Commit what a mirror has read, and stop it. Its replication slot stays.
    Pause(NamedMirror),
    /// Resume a mirror that is stopped, was cancelled or has failed.
    Resume(NamedMirror),
    /// Change some settings of a mirror, and keep all others. A running mirror restarts from its position.
    Alter(Box<AlterMirror>),
    /// Take a new snapshot of some tables, which also resumes paused ones. Starts a stopped mirror.
    Resync {
        #[command(flatten)]
        mirror: NamedMirror,
        /// SCHEMA.TABLE or TABLE, with * as a wildcard.
        #[arg(value_name = "TABLE", required = true)]
        tables: Vec<String>,
    },
    /// Compare the source with the target, and report the columns and rows that differ.
    ///
    /// This connects from your machine, and reads each secret NAME from the environment variable MILLRACE_SECRET_NAME.
    Verify {
        #[command(flatten)]
        mirror: NamedMirror,
        /// The replication lag to allow before reporting a mismatch.
        #[arg(long, value_name = "TIME")]
        wait: Option<String>,
    },
    /// Stop a mirror, drop its replication slot and publication, and delete its savepoints. The target keeps its rows.
    Remove {
        #[command(flatten)]
        mirror: NamedMirror,
        /// Do not contact the databases, for example because one is gone. The replication slot stays.
        #[arg(long)]
        forget: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct NamedMirror {
    /// The mirror's name.
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  millrace mirror create shop --from postgres://cdc@db/shop --to postgres://app@replica/shop
  millrace mirror create lake --from postgres://cdc@db/shop --to 'iceberg+https://catalog.example.com?warehouse=lake' \\
      --source 'password=${secret:shop}' --sink 'catalog.token=${secret:catalog}' --sink s3.region=eu-west-1
  millrace mirror create sales --from postgres://cdc@db/shop --to kafka://broker:9092/shop --table 'sales.*'

`millrace connectors` lists the options for --source and --sink.")]
pub(crate) struct CreateMirror {
    /// The source database: postgres://USER@HOST:PORT/DATABASE.
    #[arg(long, value_name = "URL")]
    pub(crate) from: String,
    /// The target: postgres://…, iceberg+https://HOST/PATH?warehouse=NAME&namespace=NAME, or kafka://HOST:PORT/PREFIX.
    #[arg(long, value_name = "URL")]
    pub(crate) to: String,
    #[command(flatten)]
    pub(crate) selection: MirrorSelection,
    #[command(flatten)]
    pub(crate) options: MirrorOptions,
    /// Replace the rows that the target's tables already have.
    #[arg(long)]
    pub(crate) overwrite: bool,
    /// Continue from the savepoint of a mirror with this name that has run on another cluster.
    #[arg(long, value_name = "PATH", conflicts_with_all = ["overwrite", "print_sql", "bundle"])]
    pub(crate) start_from: Option<String>,
    /// Only print the SQL script that prepares the source database. This connects from your machine, and reads each
    /// secret NAME from the environment variable MILLRACE_SECRET_NAME.
    #[arg(long, conflicts_with = "bundle")]
    pub(crate) print_sql: bool,
    /// Only write the mirror's bundle to this file, for use with `millrace apply`.
    #[arg(long, value_name = "FILE")]
    pub(crate) bundle: Option<PathBuf>,
    /// With --bundle: take a new snapshot of these tables when the bundle is applied; may be repeated.
    #[arg(long, value_name = "PATTERN", requires = "bundle")]
    #[arg(conflicts_with_all = ["overwrite", "start_from", "print_sql"])]
    pub(crate) resync: Vec<String>,
    #[command(flatten)]
    pub(crate) mirror: NamedMirror,
}

#[derive(Debug, Args)]
pub(crate) struct AlterMirror {
    /// A new URL of the source, for example after it has moved to another host.
    #[arg(long, value_name = "URL")]
    pub(crate) from: Option<String>,
    /// A new URL of the target. Another database, warehouse, namespace or topic prefix requires --overwrite.
    #[arg(long, value_name = "URL")]
    pub(crate) to: Option<String>,
    /// Also mirror these tables: SCHEMA.TABLE or TABLE, with * as a wildcard; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) add_table: Vec<String>,
    /// Remove a pattern of --table or --add-table; may be repeated. The target keeps its tables.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) drop_table: Vec<String>,
    /// Also exclude these tables; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) exclude: Vec<String>,
    /// Remove a pattern of --exclude, and copy its tables from now on; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) include: Vec<String>,
    /// Also exclude these columns: SCHEMA.TABLE.COLUMN or TABLE.COLUMN, with * as a wildcard; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) exclude_column: Vec<String>,
    /// Remove a pattern of --exclude-column, and copy its columns from now on; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) include_column: Vec<String>,
    #[command(flatten)]
    pub(crate) options: MirrorOptions,
    /// Restore the default of an option: source.KEY, sink.KEY, or the name of a job option; may be repeated.
    #[arg(long, value_name = "KEY")]
    pub(crate) unset: Vec<String>,
    /// Also take a new snapshot of these tables; may be repeated. Starts a stopped mirror.
    #[arg(long, value_name = "PATTERN", conflicts_with = "overwrite")]
    pub(crate) resync: Vec<String>,
    /// Discard the mirror's position, copy all tables again, and replace the target's rows. Starts a stopped mirror.
    #[arg(long)]
    pub(crate) overwrite: bool,
    /// Confirm that --overwrite may copy excluded tables and columns whose current names match no exclusion.
    #[arg(long, requires = "overwrite")]
    pub(crate) forget_renames: bool,
    #[command(flatten)]
    pub(crate) mirror: NamedMirror,
}

#[derive(Debug, Args)]
pub(crate) struct MirrorSelection {
    /// Mirror only these tables: SCHEMA.TABLE or TABLE, with * as a wildcard; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) table: Vec<String>,
    /// Exclude these tables, in the same format as --table; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) exclude: Vec<String>,
    /// Exclude these columns: SCHEMA.TABLE.COLUMN or TABLE.COLUMN, with * as a wildcard; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) exclude_column: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct MirrorOptions {
    /// Set an option of the `postgres` source connector; may be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    pub(crate) source: Vec<String>,
    /// Set an option of the sink connector, such as s3.region=eu-west-1; may be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    pub(crate) sink: Vec<String>,
    /// Set a job option; may be repeated.
    #[arg(short = 'D', value_name = "KEY=VALUE")]
    pub(crate) define: Vec<String>,
}
